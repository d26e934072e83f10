package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A clone halts beside its original, which keeps syncing. One command then joins it as a new
// machine, and its edits merge without conflicts.
func TestCloneJoinsAsNewMachine(t *testing.T) {
	t.Parallel()
	for i, tt := range []struct {
		name     string
		nodes    int
		original int
		running  bool // the copy is made while the daemon runs
		isolated bool // the clone is cut off while its files are edited
	}{
		{name: "only voter with its own commits", nodes: 2, running: true, isolated: true},
		{name: "only voter", nodes: 2},
		{name: "only machine", nodes: 1},
		{name: "one of three voters", nodes: 3, original: 1},
		{name: "learner", nodes: 2, original: 1, running: true, isolated: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if i > 0 {
				testutil.SkipUnlessExtended(t)
			}
			t.Parallel()
			ctx := testContext(t, 3*time.Minute)
			c := startCluster(t, ctx, tt.nodes)
			members := slices.Clone(c.Nodes)
			original, other := members[tt.original], members[(tt.original+1)%tt.nodes]
			for _, name := range []string{"edited", "deleted", "moved", "edited on the original", "deleted on the original"} {
				writeFile(t, original, name, []byte(name))
			}
			lockstep(t, ctx, original, 0, "wait", "--all")
			if !tt.running {
				must(t, original.Stop(ctx))
			}
			clone := cloneNode(t, ctx, c, original)
			if !tt.running {
				must(t, original.Start(ctx))
			}
			writeFile(t, original, "edited on the original", []byte("original"))
			must(t, os.Remove(treePath(original, "deleted on the original")))
			lockstep(t, ctx, original, 0, "wait", "--all")
			must(t, harness.WaitTree(ctx, snapshot(t, original), members...))
			if tt.nodes == 3 {
				waitConnected(t, ctx, original)
			}

			if tt.isolated {
				partition(t, clone, harness.Reset)
			}
			must(t, clone.Start(ctx))
			since := time.Now()
			must(t, os.Remove(treePath(clone, "deleted")))
			must(t, os.Rename(treePath(clone, "moved"), treePath(clone, "moved here")))
			writeFile(t, clone, "edited", []byte("clone"))
			if tt.isolated && tt.original == 0 {
				lockstep(t, ctx, clone, 0, "wait")
			} else if tt.isolated {
				waitQueued(t, clone, "edited", since)
			}
			clone.Heal()
			waitNotice(t, ctx, clone, "lockstep machine rejoin --name")
			lockstep(t, ctx, clone, 5, "status", "--check")
			waitNotice(t, ctx, other, fmt.Sprintf("a copy of %q", original.Name))

			if tt.nodes == 1 {
				checkFails(t, ctx, clone, 1, []string{"still running"}, "machine", "rejoin", "--take-over")
			}

			writeFile(t, clone, "new", []byte("clone"))
			writeFile(t, other, "later", []byte("other"))
			must(t, harness.WaitTree(ctx, snapshot(t, other), members...))
			lockstep(t, ctx, original, 0, "wait", "--all")

			lockstep(t, ctx, clone, 0, "machine", "rejoin", "--name", "clone")
			waitNotice(t, ctx, clone, "it was a copy")
			lockstep(t, ctx, clone, 0, "wait", "--all", "--timeout", "60s")
			waitIdle(t, ctx, c)
			must(t, c.WaitEqual(ctx))
			want := map[string][]string{
				"edited": {"clone"}, "moved here": {"moved"}, "new": {"clone"},
				"edited on the original": {"original"}, "later": {"other"},
			}
			if got := contents(t, original); !reflect.DeepEqual(got, want) {
				t.Errorf("files are %q, want %q", got, want)
			}
			st, err := api.OpStatus.Call(ctx, other.Client(), api.StatusRequest{})
			must(t, err)
			if len(st.Cluster.Nodes) != tt.nodes+1 || strings.Contains(st.Cluster.Notice, "a copy of") {
				t.Errorf("after the clone has joined: members %+v, notice %q", st.Cluster.Nodes, st.Cluster.Notice)
			}
		})
	}
}

// A halted clone stays halted while its original is off, until the user lets it take over. The
// original then halts, and can return with an invite.
func TestCloneTakesOver(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("one"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	clone := cloneNode(t, ctx, c, a)
	writeFile(t, a, "g", []byte("original"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	partition(t, clone, harness.Reset)
	must(t, clone.Start(ctx))
	writeFile(t, clone, "f", []byte("clone"))
	lockstep(t, ctx, clone, 0, "wait")
	clone.Heal()
	waitNotice(t, ctx, clone, "--take-over")
	checkFails(t, ctx, clone, 1, []string{"still running"}, "machine", "rejoin", "--take-over")

	must(t, a.Stop(ctx))
	must(t, clone.Kill())
	must(t, clone.Start(ctx))
	waitNotice(t, ctx, clone, "--take-over")
	checkFails(t, ctx, clone, 1, []string{"copy of a machine"}, "folder", "ls")

	lockstep(t, ctx, clone, 0, "machine", "rejoin", "--take-over")
	waitNotice(t, ctx, clone, "took over")
	lockstep(t, ctx, clone, 0, "wait", "--all", "--timeout", "60s")
	must(t, harness.WaitTree(ctx, snapshot(t, clone), b))
	want := map[string][]string{"f": {"clone"}, "g": {"original"}}
	if got := contents(t, b); !reflect.DeepEqual(got, want) {
		t.Errorf("files are %q, want %q", got, want)
	}

	must(t, a.Start(ctx))
	waitNotice(t, ctx, a, "replaced it")
	checkFails(t, ctx, a, 1, []string{"lockstep machine join TOKEN"}, "machine", "rejoin", "--name", "old")
	invite, err := api.OpInvite.Call(ctx, b.Client(), api.InviteRequest{})
	must(t, err)
	shared, err := transport.LoadIdentity(home.Dir(a.Home).IdentityDir())
	must(t, err)
	lockstep(t, ctx, a, 0, "machine", "join", invite.Token, "--name", "old")
	waitSynced(t, ctx, c, b)
	archived, err := transport.LoadIdentity(home.Dir(rejoin.PreviousHomes(home.Dir(a.Home))[0]).IdentityDir())
	must(t, err)
	if archived.ID() == shared.ID() {
		t.Error("the halted machine has archived the key that it shared")
	}
}

// A machine that was wrongly told that it is a copy resumes, even if it is the only voter.
func TestMistakenHaltResumes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a := c.Nodes[0]
	must(t, a.Stop(ctx))
	ident, err := transport.LoadIdentity(home.Dir(a.Home).IdentityDir())
	must(t, err)
	must(t, home.WriteJSON(home.Dir(a.Home).Path(home.CopyFile), map[string]any{"node": ident.ID(), "reason": "it is a copy"}))
	writeFile(t, a, "f", []byte("written while halted"))
	must(t, a.Start(ctx))
	waitNotice(t, ctx, a, "--resume")
	lockstep(t, ctx, a, 0, "machine", "rejoin", "--resume")
	lockstep(t, ctx, a, 0, "wait", "--all", "--timeout", "60s")
	checkContents(t, c.Nodes[1], map[string]string{"f": "written while halted"})
}

// waitConnected waits until n is connected to all other members.
func waitConnected(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	must(t, harness.Until(ctx, n.Name+" to connect", func() error {
		st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
		for _, m := range st.Cluster.Nodes {
			if !m.Online {
				return fmt.Errorf("%s is offline", m.Name)
			}
		}
		return err
	}))
}

// cloneNode copies an idle or stopped node, including its key. The clone gets its own addresses and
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

// Both runs of a key have queued edits under the same sequence numbers, some from before the copy was
// made. The run that connects second halts, even if it is the original, and no edit is lost.
func TestClonedQueue(t *testing.T) {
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

	partition(t, b, harness.Reset)
	t0 = time.Now()
	must(t, b.Start(ctx))
	waitQueued(t, b, "f", t0)
	must(t, a.Start(ctx))
	must(t, clone.Start(ctx))
	lockstep(t, ctx, clone, 0, "wait", "--timeout", "60s")
	writeFile(t, clone, "queued", []byte("edited since"))
	lockstep(t, ctx, clone, 0, "wait", "--timeout", "60s")
	b.Heal()
	waitNotice(t, ctx, b, "lockstep machine rejoin --name")
	must(t, harness.WaitTree(ctx, snapshot(t, clone), a))

	lockstep(t, ctx, b, 0, "machine", "rejoin")
	waitNotice(t, ctx, b, "it was a copy")
	lockstep(t, ctx, b, 0, "wait", "--all", "--timeout", "60s")
	waitIdle(t, ctx, c)
	must(t, c.WaitEqual(ctx))
	got := contents(t, a)
	slices.Sort(got["f"])
	want := map[string][]string{
		"queued": {"edited since"}, "new on b": {"b"}, "new on clone": {"clone"},
		"f": {"edited on b", "edited on clone"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("files are %q, want %q", got, want)
	}
}
