package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// failingKeeper is an environment setting that keeps a node from storing the history that it receives.
const failingKeeper = failpoint.Env + "=keeper/store=error,keeper/arrival=error"

// waitReplication waits until n's status satisfies ok. Unlike `wait --copies`, it does not hurry the keepers.
func waitReplication(t *testing.T, ctx context.Context, n *harness.Node, ok func(api.Replication) bool) {
	t.Helper()
	must(t, harness.Until(ctx, "the keepers", func() error {
		st, err := n.Folder(ctx, folderName)
		if err == nil && !ok(*st.Replication) {
			err = fmt.Errorf("%+v", *st.Replication)
		}
		return err
	}))
}

// waitKeepers waits until exactly the named nodes are keepers, and they have caught up.
func waitKeepers(t *testing.T, ctx context.Context, n *harness.Node, names ...string) {
	t.Helper()
	waitReplication(t, ctx, n, func(r api.Replication) bool {
		return r.CompleteCopies == len(names) && slices.EqualFunc(r.Keepers, names, func(k api.Keeper, name string) bool { return k.Name == name })
	})
}

// saveVersions commits three versions of a file, and returns them newest first.
func saveVersions(t *testing.T, ctx context.Context, n *harness.Node, path string) (saved []string) {
	t.Helper()
	for i, size := range []int{300_000, 100, 200_000} {
		data := randomBytes(3*path[0]+byte(i), size)
		writeFile(t, n, path, data)
		lockstep(t, ctx, n, 0, "wait", folderName)
		saved = slices.Insert(saved, 0, string(data))
	}
	return saved
}

func TestKeeperCopiesVersionsFromBeforeItJoined(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 1)
	saved := saveVersions(t, ctx, c.Nodes[0], "thesis")
	b, err := c.Add(ctx, "b")
	must(t, err)
	addFolder(t, ctx, b)
	waitKeepers(t, ctx, b, "a", "b")
	must(t, c.Nodes[0].Kill())
	checkVersions(t, ctx, b, "thesis", saved...)
}

func TestKeepersSurviveLossOfAnyNode(t *testing.T) {
	t.Parallel()
	for victim := range 3 {
		t.Run(fmt.Sprint(victim), func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 3*time.Minute)
			c := startCluster(t, ctx, 3, withoutCheckpoints)
			saved := map[string][]string{}
			for _, n := range c.Nodes {
				must(t, os.WriteFile(filepath.Join(n.Home, "config.toml"), []byte(eraseAtOnce+"cache_size = 0\n"), 0o600))
			}
			restartAll(t, ctx, c)
			for i, n := range c.Nodes { // Another node misses each node's old versions.
				lockstep(t, ctx, c.Nodes[(i+1)%3], 0, "folder", "pause", folderName)
				saved[n.Name] = saveVersions(t, ctx, n, n.Name)
				lockstep(t, ctx, c.Nodes[(i+1)%3], 0, "folder", "resume", folderName)
				runGC(t, ctx, n)
			}
			waitSynced(t, ctx, c, c.Nodes[2])
			for _, n := range c.Nodes {
				lockstep(t, ctx, n, 0, "wait", folderName, "--copies", "2")
			}
			// Chunks that are read or packed during one collection survive until the next.
			must(t, harness.Until(ctx, "the eviction", func() error {
				evicted := 0
				for _, n := range c.Nodes {
					if runGC(t, ctx, n).Needed < 300_000 {
						evicted++
					}
				}
				if evicted != 1 {
					return fmt.Errorf("%d nodes have evicted their old versions, want 1", evicted)
				}
				return nil
			}))
			lost := c.Nodes[victim]
			must(t, errors.Join(lost.Kill(), os.RemoveAll(lost.Home), os.RemoveAll(lost.Tree)))
			for _, n := range slices.Delete(slices.Clone(c.Nodes), victim, victim+1) {
				for path, want := range saved {
					checkVersions(t, ctx, n, path, want...)
				}
			}
		})
	}
}

func TestKeeperPacksReceivedVersionWithoutQuorum(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	waitKeepers(t, ctx, b, "a", "b")
	data := randomBytes(1, 500_000)
	writeFile(t, a, "x", data)
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	must(t, a.Kill())
	received := fmt.Sprintf("%s:x@%d", folderName, versions(t, ctx, b, "x")[0].Revision)
	waitPacked(t, ctx, b, int64(len(data)))
	writeFile(t, b, "x", []byte("overwritten"))
	if lockstep(t, ctx, b, 0, "history", "cat", received).Stdout != string(data) {
		t.Error("the received version has the wrong content")
	}
}

// destroyPacks restarts n without its packs.
func destroyPacks(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	must(t, errors.Join(n.Stop(ctx), os.RemoveAll(filepath.Join(n.Home, "packs")), n.Start(ctx)))
}

func TestKeeperLosesPacksWhilePeerIsOffline(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	saved := saveVersions(t, ctx, a, "x")
	lockstep(t, ctx, a, 0, "wait", folderName, "--copies", "2")
	must(t, b.Stop(ctx))
	destroyPacks(t, ctx, a)
	waitReplication(t, ctx, a, func(r api.Replication) bool { return r.CompleteCopies == 1 })
	must(t, b.Start(ctx))
	waitKeepers(t, ctx, a, "a", "b")
	must(t, b.Kill())
	checkVersions(t, ctx, a, "x", saved...)
}

func TestKeepersSkipVersionsThatNobodyHas(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	saveVersions(t, ctx, a, "x")
	destroyPacks(t, ctx, a)
	saved := saveVersions(t, ctx, a, "y")
	b, err := c.Add(ctx, "b")
	must(t, err)
	addFolder(t, ctx, b)
	lockstep(t, ctx, b, 0, "wait", folderName, "--copies", "2")
	waitReplication(t, ctx, b, func(r api.Replication) bool { return strings.Contains(r.Summary, "could not obtain") })
	oldest := versions(t, ctx, b, "x")[2].Revision
	checkFails(t, ctx, b, 1, []string{"no member has the content"}, "rollback", fmt.Sprintf("%s:x@%d", folderName, oldest))
	lockstep(t, ctx, b, 0, "machine", "rm", "a")
	must(t, a.Kill())
	checkVersions(t, ctx, b, "y", saved...)
}

func TestKeeperDetachesFolder(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "copies=1")
	saved := saveVersions(t, ctx, a, "x")
	waitKeepers(t, ctx, a, "a")
	b, err := c.Add(ctx, "b")
	must(t, err)
	addFolder(t, ctx, b)
	lockstep(t, ctx, a, 0, "folder", "rm", folderName)
	waitKeepers(t, ctx, b, "b")
	must(t, a.Kill())
	checkVersions(t, ctx, b, "x", saved...)
}

func TestRemovalDoesNotTrustOfflineKeeper(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b, partial := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	lockstep(t, ctx, partial, 0, "folder", "set", folderName, "only=/other")
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "copies=3")
	saveVersions(t, ctx, a, "x")
	waitKeepers(t, ctx, partial, "a", "b")
	lockstep(t, ctx, partial, 0, "folder", "set", folderName, "only=", "history=thin")
	waitSynced(t, ctx, c, a)
	must(t, b.Stop(ctx))
	must(t, harness.Until(ctx, "the offline keeper to stop counting", func() error {
		if len(dryRunRemove(t, ctx, partial, "a").HistoryAtRisk) == 0 {
			return errors.New("no history is at risk")
		}
		return nil
	}))
}
