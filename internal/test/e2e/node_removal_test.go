package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// noHeartbeats is an environment setting that suppresses a node's periodic heartbeats.
const noHeartbeats = "LOCKSTEP_FAILPOINTS=peers/heartbeat=error"

// dryRunRemove runs `machine rm --dry-run` on n to find the data that only other has.
func dryRunRemove(t *testing.T, ctx context.Context, n *harness.Node, other string) api.NodeRemoveResult {
	t.Helper()
	return decode[api.NodeRemoveResult](t, lockstep(t, ctx, n, 0, "machine", "rm", other, "--dry-run", "--json").Stdout)
}

// `machine rm` accounts for commits that the target made after its last heartbeat.
func TestRemoveNodeWithRecentCommits(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "x", []byte("1"))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	restartAll(t, ctx, c, noHeartbeats)
	lockstep(t, ctx, b, 0, "folder", "pause", folderName)
	writeFile(t, a, "y", []byte("2"))
	lockstep(t, ctx, a, 0, "wait", folderName)
	if got := dryRunRemove(t, ctx, b, "a"); len(got.FilesAtRisk) != 1 {
		t.Errorf("dry run does not report that only a has y: %+v", got)
	}
	checkFails(t, ctx, b, 1, []string{folderName, "--force"}, "machine", "rm", "a")
	lockstep(t, ctx, b, 0, "folder", "resume", folderName)
	lockstep(t, ctx, b, 0, "wait", folderName)
	lockstep(t, ctx, b, 0, "machine", "rm", "a")
	if got := snapshot(t, b); len(got) != 2 {
		t.Errorf("b has %v", got)
	}
}

// A removed node's versions stay readable after the remaining node overwrites them. This
// includes a renamed file whose original revision has been pruned.
func TestOverwriteRenamedFileAfterNodeRemoval(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	files := map[string]string{"small": string(randomBytes(2, 20_000)), "moved": string(randomBytes(1, 1_000_000))}
	for name, text := range files {
		writeFile(t, a, name, []byte(text))
	}
	waitSynced(t, ctx, c, a)
	must(t, os.Rename(treePath(b, "moved"), treePath(b, "large")))
	waitSynced(t, ctx, c, b)
	lockstep(t, ctx, b, 0, "history", "tag", "then", folderName)
	lockstep(t, ctx, b, 0, "folder", "set", folderName, "retention=last=1")
	lockstep(t, ctx, b, 0, "folder", "retention", folderName, "--apply")
	lockstep(t, ctx, b, 0, "machine", "rm", "a")
	must(t, a.Kill())
	waitPacked(t, ctx, b, 1_020_000)
	for _, name := range []string{"small", "large"} {
		writeFile(t, b, name, []byte("2"))
	}
	lockstep(t, ctx, b, 0, "wait", folderName)
	for now, then := range map[string]string{"small": "small", "large": "moved"} {
		if got := lockstep(t, ctx, b, 0, "history", "cat", folderName+":"+now+"@then").Stdout; got != files[then] {
			t.Errorf("%s has wrong content (%d bytes)", now, len(got))
		}
	}
}

// A node that joins late or has been offline pulls only the latest version of a file. Removing
// the author first re-replicates the older versions.
func TestRemoveNodeReplicatesOldVersions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for name, joinsLate := range map[string]bool{"joined late": true, "was offline": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 2*time.Minute)
			nodes := 2
			if joinsLate {
				nodes = 1
			}
			c := startCluster(t, ctx, nodes)
			a := c.Nodes[0]
			writeFile(t, a, "x", []byte("0"))
			lockstep(t, ctx, a, 0, "wait", folderName, "--all")
			if !joinsLate {
				must(t, c.Nodes[1].Stop(ctx))
			}
			for _, text := range []string{"1", "2", "3"} {
				writeFile(t, a, "x", []byte(text))
				lockstep(t, ctx, a, 0, "wait", folderName)
			}
			if joinsLate {
				n, err := c.Add(ctx, "b")
				must(t, err)
				must(t, errors.Join(n.Stop(ctx), n.Start(ctx, failingKeeper)))
				addFolder(t, ctx, n)
			} else {
				must(t, c.Nodes[1].Start(ctx, failingKeeper))
			}
			b := c.Nodes[1]
			waitSynced(t, ctx, c, a)

			if got := dryRunRemove(t, ctx, b, "a"); !slices.Equal(got.HistoryAtRisk, []string{folderName}) || len(got.FilesAtRisk) != 0 {
				t.Errorf("dry run for a = %+v, want only old versions at risk", got)
			}
			checkFails(t, ctx, b, 1, []string{"may exist only on a", "--force"}, "machine", "rm", "a")
			if got := dryRunRemove(t, ctx, a, "b"); len(got.HistoryAtRisk)+len(got.FilesAtRisk) != 0 {
				t.Errorf("dry run for b = %+v, want nothing at risk", got)
			}
			must(t, errors.Join(b.Stop(ctx), b.Start(ctx)))
			waitSynced(t, ctx, c, a)
			got := decode[api.NodeRemoveResult](t, lockstep(t, ctx, b, 0, "machine", "rm", "a", "--json").Stdout)
			if len(got.HistoryAtRisk)+len(got.FilesAtRisk) != 0 {
				t.Errorf("node rm = %+v, want nothing lost", got)
			}
			waitRoles(t, ctx, b, map[string]string{"b": "voter"})
			must(t, a.Kill())
			checkVersions(t, ctx, b, "x", "3", "2", "1", "0")
		})
	}
}

// A member that syncs only part of a folder does not count as a replica when another member is
// removed.
func TestRemoveLastFullReplicaIsRefused(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "docs/x", []byte("1"))
	writeFile(t, a, "big/y", []byte("2"))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	only := func() []string {
		t.Helper()
		return decode[api.NodeRemoveResult](t, lockstep(t, ctx, b, 0, "machine", "rm", "a", "--dry-run", "--json").Stdout).FilesAtRisk
	}
	if got := only(); len(got) != 0 {
		t.Errorf("b has a full copy, but folders %v are reported as only on a\n%s\n%s", got, lockstep(t, ctx, b, 0, "status", "--json").Stdout, lockstep(t, ctx, a, 0, "status", "--json").Stdout)
	}
	lockstep(t, ctx, b, 0, "folder", "set", folderName, "only=/docs")
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	if got := only(); len(got) != 1 || got[0] != folderName {
		t.Errorf("folders only on a = %v, want the folder that b syncs partially", got)
	}
	checkFails(t, ctx, b, 1, []string{folderName, "--force"}, "machine", "rm", "a")
}

// The daemon running `machine rm` is killed after demoting the target, either before or after
// re-replicating its versions. The target remains a working member. Running the command again
// completes the removal and loses no version.
func TestKillDuringNodeRemoval(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, point := range []string{"node/remove", "node/removing"} {
		t.Run(path.Base(point), func(t *testing.T) {
			t.Parallel()
			testKillDuringNodeRemoval(t, point)
		})
	}
}

func testKillDuringNodeRemoval(t *testing.T, point string) {
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b, gone := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	writeFile(t, gone, "x", []byte("0"))
	waitSynced(t, ctx, c, gone)
	write := func(versions ...string) {
		for _, text := range versions {
			writeFile(t, gone, "x", []byte(text))
			lockstep(t, ctx, gone, 0, "wait", folderName)
		}
	}
	must(t, a.Stop(ctx))
	write("1", "2", "3")
	must(t, a.Start(ctx, failpoint.Env+"="+point+"=kill@1"))
	waitSynced(t, ctx, c, gone)
	if r, err := a.Run(ctx, "machine", "rm", gone.Name); err != nil || r.Code == 0 {
		t.Fatalf("node rm: exit %d, %v; want failure because the daemon is killed\n%s%s", r.Code, err, r.Stdout, r.Stderr)
	}
	must(t, waitExit(ctx, a))
	must(t, a.Kill()) // Kill reaps the exited process.
	st, err := api.OpStatus.Call(ctx, b.Client(), api.StatusRequest{})
	if err != nil || len(st.Cluster.Nodes) != 3 {
		t.Errorf("members after the kill: %+v, %v", st.Cluster.Nodes, err)
	}
	write("4", "5")

	must(t, a.Start(ctx))
	waitSynced(t, ctx, c, gone)
	lockstep(t, ctx, a, 0, "machine", "rm", gone.Name)
	must(t, gone.Kill())
	st, err = api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
	if err != nil || len(st.Cluster.Nodes) != 2 {
		t.Errorf("members at the end: %+v, %v", st.Cluster.Nodes, err)
	}
	for _, n := range []*harness.Node{a, b} {
		all := versions(t, ctx, n, "x")
		if len(all) != 6 {
			t.Errorf("%s has %d versions, want 6", n.Name, len(all))
		}
		for i, v := range all {
			if got := lockstep(t, ctx, n, 0, "history", "cat", fmt.Sprintf("%s:x@%d", folderName, v.Revision)).Stdout; got != strconv.Itoa(len(all)-1-i) {
				t.Errorf("revision %d on %s is %q", v.Revision, n.Name, got)
			}
		}
	}
}

// slowReplication delays the re-replication of each batch, to simulate a large folder.
const slowReplication = failpoint.Env + "=keeper/store=slow,keeper/arrival=error"

// writeTagged writes a few files on n, syncs them and tags the revision "then".
func writeTagged(t *testing.T, ctx context.Context, n *harness.Node) harness.Tree {
	t.Helper()
	for i := range 5 {
		writeFile(t, n, fmt.Sprint("f", i), randomBytes(byte(i), 1000+50_000*i))
	}
	lockstep(t, ctx, n, 0, "wait", folderName, "--all")
	lockstep(t, ctx, n, 0, "history", "tag", "then", folderName)
	return snapshot(t, n)
}

// checkSurvivesOverwrite overwrites all files in place and checks that the revision tagged
// "then" can still be restored.
func checkSurvivesOverwrite(t *testing.T, ctx context.Context, n *harness.Node, tagged harness.Tree) {
	t.Helper()
	for p := range tagged {
		writeFile(t, n, p, []byte("overwritten"))
	}
	lockstep(t, ctx, n, 0, "wait", folderName)
	checkRestore(t, ctx, n, "then", tagged)
}

// When `machine rm` returns, a remaining node has stored the current versions that the removed
// node wrote or kept for a thin peer. The node that runs the command need not sync the folder.
func TestOverwriteAfterNodeRemoval(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, thin := range []bool{false, true} {
		t.Run(fmt.Sprint("thin ", thin), func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 3*time.Minute)
			c := startCluster(t, ctx, 2, withoutCheckpoints)
			remaining, leaving := c.Nodes[0], c.Nodes[1]
			must(t, remaining.Stop(ctx))
			must(t, remaining.Start(ctx, slowReplication))
			other, err := c.Add(ctx, "c")
			must(t, err)
			must(t, c.WaitVoters(ctx, 3))
			var tagged harness.Tree
			if thin {
				tagged = writeTagged(t, ctx, remaining)
				lockstep(t, ctx, remaining, 0, "folder", "set", folderName, "history=thin", "copies=1")
				waitKeepers(t, ctx, remaining, leaving.Name)
				if got := runGC(t, ctx, remaining).Needed; got > 5000 {
					t.Fatalf("%d bytes were not evicted", got)
				}
				checkFails(t, ctx, other, 1, []string{"history=auto"}, "machine", "rm", leaving.Name)
				lockstep(t, ctx, remaining, 0, "folder", "set", folderName, "history=auto")
			} else {
				tagged = writeTagged(t, ctx, leaving)
			}
			must(t, harness.Until(ctx, "all members to be online", func() error { return checkOnline(ctx, other, 3) }))
			lockstep(t, ctx, other, 0, "machine", "rm", leaving.Name)
			must(t, leaving.Kill())
			checkSurvivesOverwrite(t, ctx, remaining, tagged)
		})
	}
}

// `machine rm --force` does not wait for re-replication, and status reports the history that is
// still at risk.
func TestForcedRemovalReportsPendingReplication(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	remaining, leaving := c.Nodes[0], c.Nodes[1]
	must(t, remaining.Stop(ctx))
	must(t, remaining.Start(ctx, failingKeeper))
	writeTagged(t, ctx, leaving)
	must(t, harness.Until(ctx, "all members to be online", func() error { return checkOnline(ctx, remaining, 2) }))
	if r := lockstep(t, ctx, remaining, 1, "machine", "rm", leaving.Name); !strings.Contains(r.Stderr, "cannot store the latest versions") {
		t.Errorf("node rm does not report the failed re-replication: %s", r.Stderr)
	}
	lockstep(t, ctx, remaining, 0, "machine", "rm", leaving.Name, "--force")
	out := strings.Join(strings.Fields(lockstep(t, ctx, remaining, 0, "status").Stdout), " ")
	if !strings.Contains(out, "history is not safely stored anywhere") || strings.Contains(out, "recent history") {
		t.Errorf("status:\n%s", out)
	}
}

// If the remaining node has uncommitted edits or deletions, only the departing node has the
// committed versions. The removal must fetch them, which it cannot while the folder is paused.
func TestRemoveNodeWithUncommittedLocalChanges(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	remaining, leaving := c.Nodes[0], c.Nodes[1]
	must(t, remaining.Stop(ctx))
	// Its keeper stores only when it is asked to.
	must(t, remaining.Start(ctx, "LOCKSTEP_FAILPOINTS=keeper/suspended=error,keeper/arrival=error"))
	tagged := writeTagged(t, ctx, leaving)
	lockstep(t, ctx, remaining, 0, "wait", folderName)
	lockstep(t, ctx, remaining, 0, "folder", "pause", folderName)
	writeFile(t, remaining, "f3", []byte("overwritten"))
	must(t, os.Remove(treePath(remaining, "f4")))
	must(t, harness.Until(ctx, "all members to be online", func() error { return checkOnline(ctx, remaining, 2) }))
	checkFails(t, ctx, remaining, 1, []string{"is paused on", "resume"}, "machine", "rm", leaving.Name)
	lockstep(t, ctx, remaining, 0, "folder", "resume", folderName)
	lockstep(t, ctx, remaining, 0, "wait", folderName)
	lockstep(t, ctx, remaining, 0, "machine", "rm", leaving.Name)
	must(t, leaving.Kill())
	checkRestore(t, ctx, remaining, "then", tagged)
}

// A folder whose disk is missing does not count as a replica.
func TestRemoveNodeWithHaltedFolder(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	remaining, leaving := c.Nodes[0], c.Nodes[1]
	writeTagged(t, ctx, leaving)
	must(t, os.Rename(remaining.Tree, remaining.Tree+".away"))
	must(t, harness.Until(ctx, "the folder to halt", func() error {
		st, err := remaining.Folder(ctx, folderName)
		if err == nil && st.State != api.StateHalted {
			err = fmt.Errorf("state is %s", st.State)
		}
		return err
	}))
	checkFails(t, ctx, remaining, 1, []string{"may have the only up-to-date copy"}, "machine", "rm", leaving.Name)
}

// If the other keeper has died, another node takes over.
func TestRemoveNodeWhenReplicationTargetDies(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	successor, other, leaving := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	lockstep(t, ctx, other, 0, "machine", "demote", successor.Name)
	for _, n := range []*harness.Node{successor, leaving} {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=full")
	}
	waitKeepers(t, ctx, other, successor.Name, leaving.Name)
	must(t, successor.Kill())
	tagged := writeTagged(t, ctx, leaving)
	lockstep(t, ctx, other, 0, "machine", "rm", leaving.Name)
	must(t, leaving.Kill())
	checkSurvivesOverwrite(t, ctx, other, tagged)
}

// The leader of three machines leaves, but not while it has the only copy of some history.
func TestLeaderLeaves(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 3)
	must(t, c.WaitVoters(ctx, 3))
	leaver := waitLeader(t, ctx, c)
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == leaver })
	for _, n := range others {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
		lockstep(t, ctx, n, 0, "folder", "pause", folderName)
	}
	for _, text := range []string{"old", "new"} {
		writeFile(t, leaver, "f", []byte(text))
		lockstep(t, ctx, leaver, 0, "wait")
	}
	for _, n := range others {
		lockstep(t, ctx, n, 0, "folder", "resume", folderName)
	}
	lockstep(t, ctx, leaver, 0, "wait", "--all")
	checkFails(t, ctx, leaver, 1, []string{"old versions", "--force"}, "machine", "leave", "--yes")

	lockstep(t, ctx, others[0], 0, "folder", "set", folderName, "history=full")
	must(t, harness.Until(ctx, "the departure", func() error {
		res, err := api.OpLeave.Call(ctx, leaver.Client(), api.LeaveRequest{})
		if err == nil && !res.HandedOver {
			t.Errorf("the hand-over is not confirmed: %+v", res)
		}
		return err
	}))
	writeFile(t, others[0], "later", []byte("later"))
	lockstep(t, ctx, others[0], 0, "wait", "--all")
	checkMemberNames(t, ctx, others[0], others[0].Name, others[1].Name)
	if got := lockstep(t, ctx, others[0], 0, "history", "cat", folderName+":f@1").Stdout; got != "old" {
		t.Errorf("the first version is %q, want old", got)
	}
}
