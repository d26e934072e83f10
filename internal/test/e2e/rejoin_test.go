package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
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
			waitNotice(t, ctx, old, "old copy")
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
// forks the history. When they reconnect, the learner adopts the voter's history and preserves
// its own versions as new files or conflicts.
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
	waitNotice(t, ctx, b, "diverged from that of most voters")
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
		t.Run(fmt.Sprintf("%d nodes", nodes), func(t *testing.T) {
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
			done := map[int]string{1: "recovered the cluster as its only member", 2: "rejoined as a new member"}[nodes]
			waitNotice(t, ctx, n, done) // Until then, commands fail with exit code 4.
			lockstep(t, ctx, n, 0, "wait", "--all", "--timeout", "60s")
			waitSynced(t, ctx, c, n)
			if v := versions(t, ctx, n, "f"); len(v) != 1 {
				t.Errorf("unchanged file has versions %+v, want one", v)
			}
		})
	}
}

// After `recover` on one node, the other two return and form their own quorum. Once they reach
// the recovered node, they join its cluster and keep their changes.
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
	waitNotice(t, ctx, b, "recovered on a without this node")
	waitNotice(t, ctx, c.Nodes[2], "recovered on a without this node")
	waitIdle(t, ctx, c)
	must(t, c.WaitEqual(ctx))
	must(t, harness.Until(ctx, "b's new folder to reach a", func() error {
		if r, err := a.Run(ctx, "cat", "extra:x@head"); err != nil || r.Stdout != "in b's new folder" {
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
			waitNotice(t, ctx, a, "recovered the cluster as its only member")
			save(map[string]string{"after": "one"})
			want["after"] = "one"
			for name, text := range want {
				got, err := os.ReadFile(treePath(a, name))
				if r := lockstep(t, ctx, a, 0, "cat", folderName+":"+name+"@head"); err != nil || r.Stdout != text || string(got) != text {
					t.Errorf("%s is %q in history and %q on disk, want %q; read error: %v", name, r.Stdout, got, text, err)
				}
			}
			if got := snapshot(t, a); len(got) != len(want)+1 {
				t.Errorf("unexpected files: %v", got)
			}
		})
	}
}

// cloneNode copies a stopped node, including its key. The clone gets its own addresses and
// tree.
func cloneNode(t *testing.T, ctx context.Context, c *harness.Cluster, src *harness.Node) *harness.Node {
	t.Helper()
	clone, err := c.NewNode("clone")
	must(t, err)
	must(t, clone.Init(ctx, "init")) // only to allocate addresses
	var fresh, copied map[string]any
	read := func(home string, v *map[string]any) {
		data, err := os.ReadFile(filepath.Join(home, "node.json"))
		must(t, err)
		must(t, json.Unmarshal(data, v))
	}
	read(clone.Home, &fresh)
	must(t, errors.Join(os.RemoveAll(clone.Home), os.RemoveAll(clone.Tree)))
	copyDir(t, src.Home, clone.Home)
	copyDir(t, src.Tree, clone.Tree)
	read(clone.Home, &copied)
	copied["listen"], copied["advertise"] = fresh["listen"], fresh["advertise"]
	data, err := json.Marshal(copied)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(clone.Home, "node.json"), data, 0o600))

	db, err := local.Open(filepath.Join(clone.Home, "local"), local.Options{})
	must(t, err)
	all, err := db.Folders()
	must(t, err)
	b := db.NewBatch()
	for _, f := range all { // A real clone would have the same path on another machine.
		f.Root = clone.Tree
		b.SetFolder(f)
	}
	must(t, b.Commit(true))
	must(t, db.Close())
	return clone
}

// When two daemons share a key, one continues and the other halts and explains why. Both have
// uncommitted edits, some queued before the copy was made. Every edit stays in history or on
// disk until the halted node joins under its own identity.
func TestClonedHome(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("one"))
	waitSynced(t, ctx, c, a)
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, a.Stop(ctx))
	t0 := time.Now()
	writeFile(t, b, "queued", []byte("before the copy was made"))
	waitQueued(t, b, "queued", t0)
	must(t, b.Stop(ctx))
	clone := cloneNode(t, ctx, c, b)
	for _, n := range []*harness.Node{b, clone} {
		writeFile(t, n, "f", []byte("edited on "+n.Name))
		writeFile(t, n, "new on "+n.Name, []byte(n.Name))
	}

	must(t, b.Partition(harness.Reset)) // Make both nodes queue edits with the same sequence numbers.
	t0 = time.Now()
	must(t, b.Start(ctx))
	waitQueued(t, b, "f", t0)
	must(t, a.Start(ctx))
	must(t, clone.Start(ctx))
	lockstep(t, ctx, clone, 0, "wait", "--timeout", "60s")
	b.Heal()
	active, halted := waitOneHalted(t, ctx, b, clone)
	checkFails(t, ctx, halted, 1, []string{"copy of this home"}, "folder", "ls")
	lockstep(t, ctx, active, 0, "wait", "--timeout", "60s")
	must(t, harness.WaitTree(ctx, snapshot(t, active), a))
	if got := contents(t, halted); !slices.Contains(got["f"], "edited on "+halted.Name) || len(got["new on "+halted.Name]) != 1 {
		t.Errorf("halted node %s lost its edits: %q", halted.Name, got)
	}
	st, err := api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
	if err != nil || len(st.Cluster.Nodes) != 2 {
		t.Errorf("unexpected members: %+v, %v", st.Cluster.Nodes, err)
	}

	// Follow the advice in the notice: move the home directory away and join with a new token.
	must(t, halted.Stop(ctx))
	must(t, os.Rename(halted.Home, halted.Home+".away"))
	inv, err := api.OpInvite.Call(ctx, a.Client(), api.InviteRequest{Role: "auto", TTL: time.Hour})
	must(t, err)
	must(t, halted.Init(ctx, "join", inv.Token))
	must(t, halted.Start(ctx))
	lockstep(t, ctx, halted, 0, "folder", "add", halted.Tree, "--name", folderName)
	lockstep(t, ctx, halted, 0, "wait", "--all", "--timeout", "60s")
	waitSynced(t, ctx, c, halted)
	got := contents(t, a)
	for name, want := range map[string]string{"queued": "before the copy was made", "new on b": "b", "new on clone": "clone"} {
		if have := strings.Join(got[name], "|"); have != want {
			t.Errorf("%s = %q, want %q", name, have, want)
		}
	}
	for _, n := range []string{"b", "clone"} {
		if !inHistory(t, ctx, a, "f", "edited on "+n) {
			t.Errorf("the edit of f on %s is missing from history", n)
		}
	}
}

// waitOneHalted waits until one of two daemons that share a key has halted and the other has a
// quorum.
func waitOneHalted(t *testing.T, ctx context.Context, x, y *harness.Node) (active, halted *harness.Node) {
	t.Helper()
	must(t, harness.Until(ctx, "one of the two daemons to halt", func() error {
		var states []string
		active, halted = nil, nil
		for _, n := range []*harness.Node{x, y} {
			st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
			if err != nil {
				return err
			}
			states = append(states, fmt.Sprintf("%s: halted %t, %q", n.Name, st.Cluster.Halted, st.Cluster.Notice))
			switch {
			case st.Cluster.Halted && strings.Contains(st.Cluster.Notice, "copy of this home"):
				halted = n
			case !st.Cluster.Halted && st.Cluster.HasQuorum:
				active = n
			}
		}
		if active == nil || halted == nil {
			return errors.New(strings.Join(states, "; "))
		}
		return nil
	}))
	return active, halted
}

// inHistory reports whether any version of file or its conflict copies has the content text.
func inHistory(t *testing.T, ctx context.Context, n *harness.Node, file, text string) bool {
	t.Helper()
	names, err := filepath.Glob(treePath(n, file+"*"))
	must(t, err)
	for _, name := range names {
		for _, v := range versions(t, ctx, n, filepath.Base(name)) {
			if v.Content == hexSum([]byte(text)) {
				return true
			}
		}
	}
	return false
}
