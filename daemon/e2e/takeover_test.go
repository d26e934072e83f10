package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// slowReplication delays the re-replication of each file, to simulate a large folder.
const slowTakeOver = failpoint.Env + "=takeover/file=slow"

// writeTagged writes a few files on n, syncs them and tags the revision "then".
func someTagged(t *testing.T, ctx context.Context, n *harness.Node) harness.Tree {
	t.Helper()
	for i := range 5 {
		writeFile(t, n, fmt.Sprint("f", i), noise(byte(i), 1000+50_000*i))
	}
	lockstep(t, ctx, n, 0, "wait", folderName, "--all")
	lockstep(t, ctx, n, 0, "tag", "then", folderName)
	return snapshot(t, n)
}

// checkSurvivesOverwrite overwrites all files in place and checks that the revision tagged
// "then" can still be restored.
func survivesWritingOver(t *testing.T, ctx context.Context, n *harness.Node, then harness.Tree) {
	t.Helper()
	for p := range then {
		writeFile(t, n, p, []byte("overwritten"))
	}
	lockstep(t, ctx, n, 0, "wait", folderName)
	restoresAs(t, ctx, n, "then", then)
}

// checkRestore checks that a tagged revision restores to want.
func restoresAs(t *testing.T, ctx context.Context, n *harness.Node, tag string, want harness.Tree) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), tag)
	lockstep(t, ctx, n, 0, "restore", folderName+"@"+tag, "--to", dir)
	got, err := harness.Snapshot(dir)
	if diff := harness.Diff(want, got); err != nil || len(diff) > 0 {
		t.Errorf("restored tree differs: %q, %v", diff, err)
	}
}

// When `node rm` returns, a remaining node has stored the current versions that the removed
// node wrote or kept for a thin peer. The node that runs the command need not sync the folder.
func TestWrittenOverRightAfterARemoval(t *testing.T) {
	t.Parallel()
	for _, thin := range []bool{false, true} {
		t.Run(fmt.Sprint("thin ", thin), func(t *testing.T) {
			t.Parallel()
			ctx := within(t, 3*time.Minute)
			c := shared(t, ctx, 2)
			stays, goes := c.Nodes[0], c.Nodes[1]
			must(t, stays.Stop(ctx))
			must(t, stays.Start(ctx, slowTakeOver))
			other, err := c.Add(ctx, "c")
			must(t, err)
			must(t, c.WaitVoters(ctx, 3))
			var then harness.Tree
			if thin {
				then = someTagged(t, ctx, stays)
				lockstep(t, ctx, stays, 0, "folder", "set", folderName, "history=thin")
				must(t, harness.Until(ctx, "the files to be evicted from the packs", func() error {
					if got := collected(t, ctx, stays).Needed; got > 5000 {
						return fmt.Errorf("%d live bytes", got)
					}
					return nil
				}))
			} else {
				then = someTagged(t, ctx, goes)
			}
			must(t, harness.Until(ctx, "all members to be online", func() error { return seesAll(ctx, other, 3) }))
			lockstep(t, ctx, other, 0, "node", "rm", goes.Name)
			must(t, goes.Kill())
			survivesWritingOver(t, ctx, stays, then)
		})
	}
}

// When `folder set history=full` returns, overwriting files no longer loses versions. The
// verify and cat commands attribute earlier losses to --accept-loss.
func TestWrittenOverRightAfterThin(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	n := shared(t, ctx, 1).Nodes[0]
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx, slowTakeOver))
	if r, err := n.Run(ctx, "folder", "set", folderName, "history=thin"); err == nil && r.Code == 0 {
		t.Skip("needs a filesystem without reflinks")
	}
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin", "--accept-loss")
	writeFile(t, n, "f0", []byte("given up"))
	lockstep(t, ctx, n, 0, "wait", folderName)
	collected(t, ctx, n)
	then := someTagged(t, ctx, n)
	collected(t, ctx, n)

	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=full")
	survivesWritingOver(t, ctx, n, then)
	if v := decode[control.VerifyResult](t, lastLine(lockstep(t, ctx, n, 0, "verify", "--json").Stdout)); v.GivenUp != 1 || v.Problems != 0 {
		t.Errorf("verify: %+v", v)
	}
	if r := lockstep(t, ctx, n, 1, "cat", folderName+":f0@1"); !strings.Contains(r.Stderr, "--accept-loss") {
		t.Errorf("cat: %s", r.Stderr)
	}
}

// `node rm --force` does not wait for re-replication, and status reports the files that are
// still at risk.
func TestTakeOverIsTold(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 2)
	stays, goes := c.Nodes[0], c.Nodes[1]
	must(t, stays.Stop(ctx))
	must(t, stays.Start(ctx, failpoint.Env+"=takeover/file=error"))
	someTagged(t, ctx, goes)
	must(t, harness.Until(ctx, "all members to be online", func() error { return seesAll(ctx, stays, 2) }))
	if r := lockstep(t, ctx, stays, 1, "node", "rm", goes.Name); !strings.Contains(r.Stderr, "cannot store the newest versions") {
		t.Errorf("node rm does not report the failed re-replication: %s", r.Stderr)
	}
	lockstep(t, ctx, stays, 0, "node", "rm", goes.Name, "--force")
	if out := lockstep(t, ctx, stays, 0, "status").Stdout; !strings.Contains(strings.Join(strings.Fields(out), " "), "5 files are still to be stored in the home") {
		t.Errorf("status:\n%s", out)
	}
}

// If the remaining node has uncommitted edits or deletions, only the departing node has the
// committed versions. The removal must fetch them.
func TestRemovalBesideChangesThatWait(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 2)
	stays, goes := c.Nodes[0], c.Nodes[1]
	then := someTagged(t, ctx, goes)
	lockstep(t, ctx, stays, 0, "folder", "pause", folderName)
	writeFile(t, stays, "f3", []byte("overwritten"))
	must(t, os.Remove(at(stays, "f4")))
	must(t, harness.Until(ctx, "all members to be online", func() error { return seesAll(ctx, stays, 2) }))
	lockstep(t, ctx, stays, 0, "node", "rm", goes.Name)
	must(t, goes.Kill())
	restoresAs(t, ctx, stays, "then", then)
}

// A folder whose disk is missing does not count as a replica.
func TestRemovalBesideAHaltedFolder(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 2)
	stays, goes := c.Nodes[0], c.Nodes[1]
	someTagged(t, ctx, goes)
	must(t, os.Rename(stays.Tree, stays.Tree+".away"))
	must(t, harness.Until(ctx, "the folder to halt", func() error {
		st, err := stays.Folder(ctx, folderName)
		if err == nil && st.State != control.StateHalted {
			err = fmt.Errorf("state is %s", st.State)
		}
		return err
	}))
	refused(t, ctx, stays, 1, []string{"no other node that is online is known to have all"}, "node", "rm", goes.Name)
}

// If the node chosen as the re-replication target dies, another node takes over.
func TestRemovalWhileItsHeirIsKilled(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 3)
	heir, other, goes := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	var ids []string
	for _, n := range []*harness.Node{heir, other} {
		st, err := n.Client().Status(ctx, control.StatusRequest{})
		must(t, err)
		ids = append(ids, st.Node.ID)
	}
	if ids[1] < ids[0] {
		heir, other = other, heir
	}
	must(t, errors.Join(heir.Stop(ctx), heir.Start(ctx, failpoint.Env+"=takeover/file=kill")))
	must(t, errors.Join(other.Stop(ctx), other.Start(ctx, slowTakeOver)))
	then := someTagged(t, ctx, goes)
	must(t, harness.Until(ctx, "all members to be online", func() error { return errors.Join(seesAll(ctx, other, 3), seesAll(ctx, heir, 3)) }))
	lockstep(t, ctx, other, 0, "node", "demote", heir.Name)
	lockstep(t, ctx, other, 0, "node", "rm", goes.Name)
	must(t, goes.Kill())
	survivesWritingOver(t, ctx, other, then)
}
