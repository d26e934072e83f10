package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// recoverAlone runs `recover` once n has noticed that the other nodes are off.
func recoverAlone(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	waitNotice(t, ctx, n, "to add to history again")
	lockstep(t, ctx, n, 0, "recover", "--i-know-the-others-are-gone")
}

func checkContents(t *testing.T, n *harness.Node, want map[string]string) {
	t.Helper()
	got := make(map[string]string)
	for name, texts := range contents(t, n) {
		got[name] = strings.Join(texts, "|")
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s has %v, want %v", n.Name, got, want)
	}
}

// `recover` on a laptop that is away does not override the cluster at home. Both report the split
// until the laptop rejoins with its edits.
func TestRecoverWhileAway(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b, laptop := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	writeFile(t, a, "thesis", []byte("draft"))
	for _, name := range []string{"edited", "deleted", "moved"} {
		writeFile(t, a, name, []byte(name))
	}
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, a.Kill())
	must(t, b.Kill())
	recoverAlone(t, ctx, laptop)
	writeFile(t, laptop, "trip", []byte("notes"))
	writeFile(t, laptop, "edited", []byte("away"))
	must(t, os.Remove(treePath(laptop, "deleted")))
	must(t, os.Rename(treePath(laptop, "moved"), treePath(laptop, "moved here")))
	lockstep(t, ctx, laptop, 0, "wait")
	must(t, laptop.Stop(ctx))

	must(t, a.Start(ctx))
	must(t, b.Start(ctx))
	writeFile(t, a, "thesis", []byte("final"))
	lockstep(t, ctx, a, 0, "wait", "--timeout", "60s") // The second keeper may be the laptop.
	must(t, harness.WaitTree(ctx, snapshot(t, a), b))
	lockstep(t, ctx, a, 0, "history", "tag", "submitted", folderName)
	must(t, laptop.Start(ctx))
	waitNotice(t, ctx, laptop, "the cluster has split")
	waitNotice(t, ctx, a, "the cluster has split")

	t.Log("the laptop remembers the split while it is away again")
	partition(t, laptop, harness.Reset)
	must(t, laptop.Stop(ctx))
	must(t, laptop.Start(ctx))
	if r := lockstep(t, ctx, laptop, 5, "status", "--check"); strings.Contains(r.Stdout, "in sync") {
		t.Errorf("status on the laptop: %s", r.Stdout)
	}
	checkFails(t, ctx, laptop, 1, []string{"nothing was changed"}, "machine", "rejoin")
	laptop.Heal()

	checkFails(t, ctx, laptop, 2, []string{"has split", "--continue-with"}, "recover")
	checkFails(t, ctx, laptop, 1, []string{"--continue-with others"}, "recover", "--continue-with", "this")
	lockstep(t, ctx, laptop, 0, "recover", "--continue-with", "others")
	lockstep(t, ctx, laptop, 0, "wait", "--all", "--timeout", "60s")
	waitIdle(t, ctx, c)
	for _, n := range c.Nodes {
		checkContents(t, n, map[string]string{"thesis": "final", "trip": "notes", "edited": "away", "moved here": "moved"})
		lockstep(t, ctx, n, 0, "history", "cat", folderName+":thesis@submitted")
		if st := decode[api.Status](t, lockstep(t, ctx, n, 0, "status", "--json").Stdout); st.Cluster.Split != nil {
			t.Errorf("%s still reports %v", n.Name, st.Cluster.Split)
		}
	}
}

// A node that returns alone, and has nothing that the recovered node lacks, needs no command.
func TestSurvivorFollowsRecovery(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, b.Stop(ctx))
	writeFile(t, a, "f", []byte("one"))
	lockstep(t, ctx, a, 0, "wait", "--timeout", "60s")
	must(t, c.Nodes[2].Kill())
	recoverAlone(t, ctx, a)
	writeFile(t, b, "g", []byte("two"))
	must(t, b.Start(ctx))
	waitNotice(t, ctx, b, "rejoined the others")
	lockstep(t, ctx, b, 0, "wait", "--all", "--timeout", "60s")
	checkContents(t, a, map[string]string{"f": "one", "g": "two"})
}

// A thief removes all other machines. They form a cluster again, with their history and without the thief.
func TestCarryOnWithoutThief(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b, thief := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	for _, text := range []string{"one", "two"} {
		writeFile(t, a, "f", []byte(text))
		lockstep(t, ctx, a, 0, "wait", "--all", "--copies", "2")
		lockstep(t, ctx, a, 0, "history", "tag", text, folderName)
	}
	token := decode[api.Invite](t, lockstep(t, ctx, thief, 0, "invite", "--json").Stdout).Token
	for _, n := range []*harness.Node{a, b} {
		lockstep(t, ctx, thief, 0, "machine", "rm", n.Name, "--force")
		waitNotice(t, ctx, n, `removed from the cluster by "c"`)
	}
	writeFile(t, thief, "f", []byte("encrypted"))
	lockstep(t, ctx, thief, 0, "wait")

	t.Log("a removed machine remembers it when the thief has gone")
	must(t, thief.Stop(ctx))
	must(t, a.Stop(ctx))
	must(t, a.Start(ctx))
	if r := lockstep(t, ctx, a, 5, "status", "--check"); !strings.Contains(r.Stdout, "--remove-others") {
		t.Errorf("status does not say how to carry on: %s", r.Stdout)
	}
	must(t, thief.Start(ctx))

	// In b's state, a has been removed as well.
	writeFile(t, a, "g", []byte("written while removed"))
	lockstep(t, ctx, b, 0, "recover", "--i-know-the-others-are-gone", "--remove-others")
	lockstep(t, ctx, a, 0, "machine", "join", decode[api.Invite](t, lockstep(t, ctx, b, 0, "invite", "--json").Stdout).Token)
	lockstep(t, ctx, a, 0, "wait", "--all", "--copies", "2", "--timeout", "60s")
	for _, n := range []*harness.Node{a, b} {
		checkContents(t, n, map[string]string{"f": "two", "g": "written while removed"})
		if got := lockstep(t, ctx, n, 0, "history", "cat", folderName+":f@one").Stdout; got != "one" {
			t.Errorf("the first version on %s is %q", n.Name, got)
		}
	}

	lockstep(t, ctx, thief, 1, "machine", "rejoin")
	intruder, err := c.NewNode("intruder")
	must(t, err)
	must(t, thief.Stop(ctx))
	if err := intruder.Init(ctx, "join", token); err == nil {
		t.Error("the thief's invite still works")
	}
	if nodes := decode[[]api.ClusterMember](t, lockstep(t, ctx, b, 0, "machine", "ls", "--json").Stdout); len(nodes) != 2 {
		t.Errorf("members: %+v", nodes)
	}
}

// An invite undoes a mistaken `recover --remove-others`, which the working cluster did not follow.
func TestReturnAfterRemovingOthers(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	lockstep(t, ctx, b, 0, "recover", "--i-know-the-others-are-gone", "--remove-others")
	writeFile(t, b, "f", []byte("one"))
	lockstep(t, ctx, b, 0, "wait")
	waitNotice(t, ctx, a, "the cluster has split")
	checkFails(t, ctx, a, 1, []string{"have removed this one"}, "machine", "rejoin")
	lockstep(t, ctx, b, 0, "machine", "join", decode[api.Invite](t, lockstep(t, ctx, a, 0, "invite", "--json").Stdout).Token)
	lockstep(t, ctx, b, 0, "wait", "--all", "--timeout", "60s")
	checkContents(t, a, map[string]string{"f": "one"})
}
