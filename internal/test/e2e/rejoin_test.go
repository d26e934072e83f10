package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A node whose home directory is restored from an old copy detects this and rejoins
// automatically. No old version overwrites a newer file.
func TestStaleHomeRejoins(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, tt := range []struct {
		name  string
		nodes int
		back  int // index of the node whose home directory is restored
	}{{"a voter", 3, 2}, {"a learner", 2, 1}, {"the only voter", 2, 0}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 2*time.Minute)
			c := startCluster(t, ctx, tt.nodes)
			old, other := c.Nodes[tt.back], c.Nodes[(tt.back+1)%tt.nodes]
			writeFile(t, other, "f", []byte("one"))
			waitSynced(t, ctx, c, other)
			lockstep(t, ctx, other, 0, "wait", "--all")

			must(t, old.Stop(ctx))
			saved := old.Home + ".saved"
			copyDir(t, old.Home, saved)
			must(t, old.Start(ctx))
			for i := range 5 {
				writeFile(t, old, "f", fmt.Appendf(nil, "edit %d after the copy", i))
				lockstep(t, ctx, old, 0, "wait", "--all")
			}
			writeFile(t, other, "g", []byte("two"))
			lockstep(t, ctx, other, 0, "wait", "--all")
			must(t, old.Stop(ctx))
			must(t, os.RemoveAll(old.Home))
			must(t, os.Rename(saved, old.Home))
			writeFile(t, old, "new", []byte("created offline"))
			must(t, old.Start(ctx))
			if tt.back == 0 { // The only voter keeps its key, and takes back what it has forgotten.
				waitAlert(t, ctx, old, reason.WentBackInTime.Code())
			} else {
				waitNotice(t, ctx, old, "old copy")
			}
			waitSynced(t, ctx, c, old)
			if head := waitIdle(t, ctx, c); head.ConflictsOpen != 0 {
				t.Errorf("%d conflicts on files with a single writer: %v", head.ConflictsOpen, contents(t, old))
			}
			if st, err := api.OpStatus.Call(ctx, old.Client(), api.StatusRequest{}); err != nil || len(st.Cluster.Nodes) != tt.nodes {
				t.Errorf("unexpected members: %+v, %v", st.Cluster.Nodes, err)
			}
		})
	}
}

// The only voter is restored from an old copy and commits while the learner is offline, which
// forks the history. When they reconnect, the voter takes the learner's history, although its own
// is the longer one, and commits its own saves again on top.
func TestForkedHistory(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("one"))
	writeFile(t, a, "g", []byte("one"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, a.Stop(ctx))
	copyDir(t, filepath.Dir(a.Home), filepath.Dir(a.Home)+".saved")
	must(t, a.Start(ctx))
	writeFile(t, a, "f", []byte("abandoned branch"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	writeFile(t, b, "only", []byte("only on the abandoned branch"))
	lockstep(t, ctx, b, 0, "wait", "--all")
	must(t, b.Stop(ctx))
	must(t, a.Stop(ctx))
	must(t, os.RemoveAll(filepath.Dir(a.Home)))
	must(t, os.Rename(filepath.Dir(a.Home)+".saved", filepath.Dir(a.Home)))
	must(t, a.Start(ctx))
	for i := range 8 { // Make this branch the longer one.
		writeFile(t, a, "f", fmt.Appendf(nil, "surviving branch %d", i))
		lockstep(t, ctx, a, 0, "wait")
	}
	// After another restart, a can no longer be recognized as an old copy.
	must(t, a.Stop(ctx))
	must(t, a.Start(ctx))
	must(t, b.Start(ctx))
	waitAlert(t, ctx, a, reason.WentBackInTime.Code())
	waitIdle(t, ctx, c)
	must(t, c.WaitEqual(ctx))
	got := contents(t, a)
	for name, want := range map[string]string{"f": "surviving branch 7|abandoned branch", "g": "one", "only": "only on the abandoned branch"} {
		x, y, _ := strings.Cut(want, "|") // Either version may be the conflict copy.
		if have := strings.Join(got[name], "|"); have != want && have != y+"|"+x {
			t.Errorf("%s = %q, want %q", name, have, want)
		}
	}
}

// A node that loses its Raft state rejoins if it has peers, and otherwise continues alone.
func TestLostRaftState(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprintf("%d machines", nodes), func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 90*time.Second)
			c := startCluster(t, ctx, nodes)
			n := c.Nodes[nodes-1]
			writeFile(t, n, "f", []byte("one"))
			lockstep(t, ctx, n, 0, "wait", "--all")
			must(t, n.Stop(ctx))
			must(t, os.RemoveAll(filepath.Join(n.Home, "raft")))
			writeFile(t, n, "g", []byte("created offline"))
			must(t, n.Start(ctx))
			done := map[int]string{1: "carried on alone", 2: "rejoined the others"}[nodes]
			waitNotice(t, ctx, n, done) // Until then, commands fail with exit code 4.
			lockstep(t, ctx, n, 0, "wait", "--all", "--timeout", "60s")
			waitSynced(t, ctx, c, n)
			if v := versions(t, ctx, n, "f"); len(v) != 1 {
				t.Errorf("unchanged file has versions %+v, want one", v)
			}
		})
	}
}

// The key of an interrupted rejoin may have been admitted and removed meanwhile. The cluster refuses it for good.
func TestRejoinWithFormerPendingKey(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 3)
	a, b, gone := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	must(t, gone.Stop(ctx))
	lockstep(t, ctx, a, 0, "machine", "rm", gone.Name, "--force", "--yes")
	must(t, b.Stop(ctx))
	must(t, os.Rename(home.Dir(gone.Home).IdentityDir(), home.Dir(b.Home).Path(home.NextIdentityDir)))
	must(t, b.Start(ctx))
	waitNotice(t, ctx, b, "rejoined the others")
	writeFile(t, b, "f", []byte("back"))
	lockstep(t, ctx, b, 0, "wait", "--all", "--timeout", "60s")
}

// After `recover` on one node, the other two return and form their own quorum. Once they reach
// the recovered node, they report the split. They can join its cluster and keep their changes.
func TestRecover(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("one"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, b.Kill())
	must(t, c.Nodes[2].Kill())
	checkFails(t, ctx, a, 2, []string{"--i-know-the-others-are-gone"}, "recover")
	must(t, harness.Until(ctx, "no quorum", func() error {
		st, err := api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
		if err == nil && st.Cluster.HasQuorum {
			err = fmt.Errorf("the node still has a quorum")
		}
		return err
	}))
	if r := lockstep(t, ctx, a, 0, "recover", "--dry-run"); !strings.Contains(r.Stdout, "b, c") {
		t.Errorf("recover --dry-run does not list b and c: %q", r.Stdout)
	}
	lockstep(t, ctx, a, 0, "recover", "--i-know-the-others-are-gone")
	writeFile(t, a, "f", []byte("written on a"))
	lockstep(t, ctx, a, 0, "wait")

	must(t, a.Partition(harness.Reset))
	must(t, b.Start(ctx))
	must(t, c.Nodes[2].Start(ctx))
	writeFile(t, b, "f", []byte("written on b"))
	writeFile(t, b, "g", []byte("written on b"))
	lockstep(t, ctx, b, 0, "wait", "--timeout", "60s")
	extra := b.Tree + ".extra"
	must(t, os.Mkdir(extra, 0o755))
	must(t, os.WriteFile(filepath.Join(extra, "x"), []byte("in b's new folder"), 0o644))
	lockstep(t, ctx, b, 0, "folder", "add", extra, "--name", "extra")
	lockstep(t, ctx, b, 0, "wait", "extra", "--timeout", "60s")
	a.Heal()
	for _, n := range c.Nodes[1:] {
		waitNotice(t, ctx, n, "the cluster has split")
		lockstep(t, ctx, n, 0, "machine", "rejoin")
	}
	waitIdle(t, ctx, c)
	must(t, c.WaitEqual(ctx))
	must(t, harness.Until(ctx, "b's new folder to reach a", func() error {
		if r, err := a.Run(ctx, "history", "cat", "extra:x@head"); err != nil || r.Stdout != "in b's new folder" {
			return fmt.Errorf("%v: %s%s", err, r.Stdout, r.Stderr)
		}
		return nil
	}))
	got := contents(t, a)
	if len(got["f"]) < 2 || got["f"][1] != "written on a" && got["f"][0] != "written on a" || len(got["g"]) == 0 {
		t.Errorf("an edit was lost: %q", got)
	}
	if !strings.Contains(strings.Join(got["f"], "|"), "written on b") {
		t.Errorf("an edit was lost: %q", got)
	}
}

// The only member is killed before its store has the latest commits, and then loses its Raft
// log. Its files are newer than its history, so it must commit them without conflicts and
// without restoring older versions.
func TestSingleNodeLosesRaftLog(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, when := range []string{"first run", "after a restart"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 90*time.Second)
			a := startCluster(t, ctx, 1).Nodes[0]
			save := func(files map[string]string) {
				for name, text := range files {
					writeFile(t, a, name, []byte(text))
				}
				lockstep(t, ctx, a, 0, "wait", "--timeout", "30s")
				lockstep(t, ctx, a, 0, "invite")
			}
			save(map[string]string{"edited": "one", "back": "one", "d": "a file at first"})
			save(map[string]string{"back": "two"})
			if when == "after a restart" {
				must(t, a.Stop(ctx))
				must(t, a.Start(ctx))
			}
			must(t, os.Remove(treePath(a, "d")))
			want := map[string]string{"edited": "two", "back": "one", "d/new": "one"}
			save(want)
			must(t, a.Kill())
			must(t, os.Remove(filepath.Join(a.Home, "raft/log")))
			must(t, a.Start(ctx))
			waitNotice(t, ctx, a, "carried on alone")
			save(map[string]string{"after": "one"})
			want["after"] = "one"
			for name, text := range want {
				got, err := os.ReadFile(treePath(a, name))
				if r := lockstep(t, ctx, a, 0, "history", "cat", folderName+":"+name+"@head"); err != nil || r.Stdout != text || string(got) != text {
					t.Errorf("%s is %q in history and %q on disk, want %q; read error: %v", name, r.Stdout, got, text, err)
				}
			}
			if got := snapshot(t, a); len(got) != len(want)+1 {
				t.Errorf("unexpected files: %v", got)
			}
		})
	}
}
