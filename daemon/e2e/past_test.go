package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// copyDir keeps a copy of a directory, as a backup program would.
func copyDir(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		t.Fatalf("copy %s: %v\n%s", from, err, out)
	}
}

// tells waits until a node's status says something in its line about the cluster.
func tells(t *testing.T, ctx context.Context, n *harness.Node, what string) {
	t.Helper()
	must(t, harness.Until(ctx, n.Name+" to say "+what, func() error {
		st, err := n.Client().Status(ctx, control.StatusRequest{})
		if err == nil && !strings.Contains(st.Cluster.Notice, what) {
			err = fmt.Errorf("it says %q", st.Cluster.Notice)
		}
		return err
	}))
}

// contents lists what the files of a tree hold, with conflict copies under the name of
// their file.
func contents(t *testing.T, n *harness.Node) map[string][]string {
	t.Helper()
	out := make(map[string][]string)
	names, err := filepath.Glob(at(n, "*"))
	must(t, err)
	for _, p := range names {
		if filepath.Base(p) == ".lockstep" {
			continue
		}
		data, err := os.ReadFile(p)
		must(t, err)
		name, _, _ := strings.Cut(filepath.Base(p), " (conflict")
		out[name] = append(out[name], string(data))
	}
	return out
}

// A home comes back as it was some commits ago, while its files are those of now: the node
// is known for what it is, re-joins by itself, and nothing old comes over what is newer.
func TestOldHome(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		nodes int
		back  int // whose home comes back
	}{{"a voter", 3, 2}, {"a learner", 2, 1}, {"the only voter", 2, 0}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx := within(t, 2*time.Minute)
			c := shared(t, ctx, tt.nodes)
			old, other := c.Nodes[tt.back], c.Nodes[(tt.back+1)%tt.nodes]
			writeFile(t, other, "f", []byte("one"))
			everywhere(t, ctx, c, other)
			lockstep(t, ctx, other, 0, "wait", "--all")

			must(t, old.Stop(ctx))
			saved := old.Home + ".saved"
			copyDir(t, old.Home, saved)
			must(t, old.Start(ctx))
			for i := range 5 {
				writeFile(t, old, "f", fmt.Appendf(nil, "%d of the machine that comes back", i))
				lockstep(t, ctx, old, 0, "wait", "--all")
			}
			writeFile(t, other, "g", []byte("two"))
			lockstep(t, ctx, other, 0, "wait", "--all")
			must(t, old.Stop(ctx))
			must(t, os.RemoveAll(old.Home))
			must(t, os.Rename(saved, old.Home))
			writeFile(t, old, "new", []byte("made while it was off"))
			must(t, old.Start(ctx))
			tells(t, ctx, old, "older copy")
			everywhere(t, ctx, c, old)
			if head := settled(t, ctx, c); head.ConflictsOpen != 0 {
				t.Errorf("%d conflicts, of one writer a file: %v", head.ConflictsOpen, contents(t, old))
			}
			if st, err := old.Client().Status(ctx, control.StatusRequest{}); err != nil || len(st.Cluster.Nodes) != tt.nodes {
				t.Errorf("members: %+v, %v", st.Cluster.Nodes, err)
			}
		})
	}
}

// The only voter comes back from an old copy, home and files, while the other machine is off,
// and goes on alone. The two histories meet: the other machine takes that of the voter, and
// what only it has is a conflict.
func TestForkedHistory(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("one"))
	writeFile(t, a, "g", []byte("one"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, a.Stop(ctx))
	copyDir(t, filepath.Dir(a.Home), filepath.Dir(a.Home)+".saved")
	must(t, a.Start(ctx))
	writeFile(t, a, "f", []byte("of the history that a forgets"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	writeFile(t, b, "only", []byte("in that history"))
	lockstep(t, ctx, b, 0, "wait", "--all")
	must(t, b.Stop(ctx))
	must(t, a.Stop(ctx))
	must(t, os.RemoveAll(filepath.Dir(a.Home)))
	must(t, os.Rename(filepath.Dir(a.Home)+".saved", filepath.Dir(a.Home)))
	must(t, a.Start(ctx))
	for i := range 8 { // further than the other history
		writeFile(t, a, "f", fmt.Appendf(nil, "%d of the history that stays", i))
		lockstep(t, ctx, a, 0, "wait")
	}
	// Its start is forgotten by now: it does not seem to be an old copy any more.
	must(t, a.Stop(ctx))
	must(t, a.Start(ctx))
	must(t, b.Start(ctx))
	tells(t, ctx, b, "another one than that of most voters")
	settled(t, ctx, c)
	must(t, c.WaitEqual(ctx))
	got := contents(t, a)
	for name, want := range map[string]string{"f": "7 of the history that stays|of the history that a forgets", "g": "one", "only": "in that history"} {
		if have := strings.Join(got[name], "|"); have != want && have != strings.Join([]string{after(want), before(want)}, "|") {
			t.Errorf("%s holds %q, want %q", name, have, want)
		}
	}
}

func before(s string) string { a, _, _ := strings.Cut(s, "|"); return a }
func after(s string) string  { _, b, _ := strings.Cut(s, "|"); return b }

// What a node's Raft had on its disk is lost. With others it re-joins; alone it has all that
// there is, and goes on.
func TestLostRaftState(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprintf("%d nodes", nodes), func(t *testing.T) {
			t.Parallel()
			ctx := within(t, 90*time.Second)
			c := shared(t, ctx, nodes)
			n := c.Nodes[nodes-1]
			writeFile(t, n, "f", []byte("one"))
			lockstep(t, ctx, n, 0, "wait", "--all")
			must(t, n.Stop(ctx))
			must(t, os.RemoveAll(filepath.Join(n.Home, "raft")))
			writeFile(t, n, "g", []byte("made while it was off"))
			must(t, n.Start(ctx))
			done := map[int]string{1: "went on with the cluster alone", 2: "re-joined as a new member"}[nodes]
			tells(t, ctx, n, done) // until then commands are refused: exit 4
			lockstep(t, ctx, n, 0, "wait", "--all", "--timeout", "60s")
			everywhere(t, ctx, c, n)
			if v := versions(t, ctx, n, "f"); len(v) != 1 {
				t.Errorf("versions of a file that nobody changed: %+v", v)
			}
		})
	}
}

// After `recover` on one machine the others come back. They had a quorum and went on, and
// join the recovered cluster all the same, with all that they have.
func TestRecover(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("one"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, b.Kill())
	must(t, c.Nodes[2].Kill())
	refused(t, ctx, a, 2, []string{"--i-know-the-others-are-gone"}, "recover")
	must(t, harness.Until(ctx, "no quorum", func() error {
		st, err := a.Client().Status(ctx, control.StatusRequest{})
		if err == nil && st.Cluster.HasQuorum {
			err = fmt.Errorf("there is one")
		}
		return err
	}))
	if r := lockstep(t, ctx, a, 0, "recover", "--dry-run"); !strings.Contains(r.Stdout, "b, c") {
		t.Errorf("recover --dry-run says %q", r.Stdout)
	}
	lockstep(t, ctx, a, 0, "recover", "--i-know-the-others-are-gone")
	writeFile(t, a, "f", []byte("of a alone"))
	lockstep(t, ctx, a, 0, "wait")

	must(t, a.Cut(harness.Reset))
	must(t, b.Start(ctx))
	must(t, c.Nodes[2].Start(ctx))
	writeFile(t, b, "f", []byte("of the others"))
	writeFile(t, b, "g", []byte("of the others"))
	lockstep(t, ctx, b, 0, "wait", "--timeout", "60s")
	extra := b.Tree + ".extra"
	must(t, os.Mkdir(extra, 0o755))
	must(t, os.WriteFile(filepath.Join(extra, "x"), []byte("in a folder of the others"), 0o644))
	lockstep(t, ctx, b, 0, "folder", "add", extra, "--name", "extra")
	lockstep(t, ctx, b, 0, "wait", "extra", "--timeout", "60s")
	a.Heal()
	tells(t, ctx, b, "recovered on a without it")
	tells(t, ctx, c.Nodes[2], "recovered on a without it")
	settled(t, ctx, c)
	must(t, c.WaitEqual(ctx))
	must(t, harness.Until(ctx, "the folder of the others", func() error {
		if r, err := a.Run(ctx, "cat", "extra:x@head"); err != nil || r.Stdout != "in a folder of the others" {
			return fmt.Errorf("%v: %s%s", err, r.Stdout, r.Stderr)
		}
		return nil
	}))
	got := contents(t, a)
	if len(got["f"]) < 2 || got["f"][1] != "of a alone" && got["f"][0] != "of a alone" || len(got["g"]) == 0 {
		t.Errorf("the files hold %q", got)
	}
	if !strings.Contains(strings.Join(got["f"], "|"), "of the others") {
		t.Errorf("the files hold %q", got)
	}
}

// The only member is killed, so that its store lacks its last commits, and its log is lost. It goes on with what its
// folder holds, which is newer than all that history has: no conflict, and no older version comes back.
func TestAloneWithoutItsLog(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"in its first run", "in a later one"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			ctx := within(t, 90*time.Second)
			a := shared(t, ctx, 1).Nodes[0]
			save := func(files map[string]string) {
				for name, text := range files {
					writeFile(t, a, name, []byte(text))
				}
				lockstep(t, ctx, a, 0, "wait", "--timeout", "30s")
				lockstep(t, ctx, a, 0, "invite")
			}
			save(map[string]string{"edited": "one", "back": "one", "d": "a file at first"})
			save(map[string]string{"back": "two"})
			if when == "in a later one" {
				must(t, a.Stop(ctx))
				must(t, a.Start(ctx))
			}
			must(t, os.Remove(at(a, "d")))
			want := map[string]string{"edited": "two", "back": "one", "d/new": "one"}
			save(want)
			must(t, a.Kill())
			must(t, os.Remove(filepath.Join(a.Home, "raft/log")))
			must(t, a.Start(ctx))
			tells(t, ctx, a, "went on with the cluster alone")
			save(map[string]string{"after": "one"})
			want["after"] = "one"
			for name, text := range want {
				got, err := os.ReadFile(at(a, name))
				if r := lockstep(t, ctx, a, 0, "cat", folderName+":"+name+"@head"); err != nil || r.Stdout != text || string(got) != text {
					t.Errorf("at %s history has %q and the disk %q, want %q; %v", name, r.Stdout, got, text, err)
				}
			}
			if got := snapshot(t, a); len(got) != len(want)+1 {
				t.Errorf("the folder holds %v", got)
			}
		})
	}
}

// A folder is removed everywhere and another one made under its name while a member is off:
// that one keeps its files to itself until it is told to join.
func TestFolderMadeAgain(t *testing.T) {
	t.Parallel()
	ctx := within(t, 90*time.Second)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("of the first folder"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, b.Stop(ctx))
	writeFile(t, b, "away", []byte("made while it was off"))
	lockstep(t, ctx, a, 0, "folder", "rm", folderName, "--everywhere")
	must(t, os.Remove(at(a, "f")))
	writeFile(t, a, "g", []byte("of the second folder"))
	lockstep(t, ctx, a, 0, "folder", "add", a.Tree, "--name", folderName)
	lockstep(t, ctx, a, 0, "wait")
	was := snapshot(t, b)
	must(t, b.Start(ctx))
	tells(t, ctx, b, "its files stay at "+b.Tree)
	if d := harness.Diff(was, snapshot(t, b)); len(d) > 0 {
		t.Errorf("b's files have changed: %s", harness.Summary(d))
	}
	if got := contents(t, a); len(got) != 1 || len(got["g"]) != 1 {
		t.Errorf("a holds %q", got)
	}
	lockstep(t, ctx, b, 0, "folder", "add", b.Tree, "--name", folderName)
	lockstep(t, ctx, b, 0, "wait", "--all")
	must(t, c.WaitEqual(ctx))
	if got := contents(t, a); len(got) != 3 {
		t.Errorf("together they hold %q", got)
	}
}
