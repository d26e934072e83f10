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

// slowTakeOver has a daemon take its time for each file whose newest version it stores, as in a large folder.
const slowTakeOver = failpoint.Env + "=takeover/file=slow"

// someTagged writes a few files on a node, has all disks hold them, and names that revision "then".
func someTagged(t *testing.T, ctx context.Context, n *harness.Node) harness.Tree {
	t.Helper()
	for i := range 5 {
		writeFile(t, n, fmt.Sprint("f", i), noise(byte(i), 1000+50_000*i))
	}
	lockstep(t, ctx, n, 0, "wait", folderName, "--all")
	lockstep(t, ctx, n, 0, "tag", "then", folderName)
	return snapshot(t, n)
}

// survivesWritingOver writes over all files in place, and finds the revision "then" as it was.
func survivesWritingOver(t *testing.T, ctx context.Context, n *harness.Node, then harness.Tree) {
	t.Helper()
	for p := range then {
		writeFile(t, n, p, []byte("written over"))
	}
	lockstep(t, ctx, n, 0, "wait", folderName)
	restoresAs(t, ctx, n, "then", then)
}

// restoresAs finds a tagged revision as it was.
func restoresAs(t *testing.T, ctx context.Context, n *harness.Node, tag string, want harness.Tree) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), tag)
	lockstep(t, ctx, n, 0, "restore", folderName+"@"+tag, "--to", dir)
	got, err := harness.Snapshot(dir)
	if diff := harness.Diff(want, got); err != nil || len(diff) > 0 {
		t.Errorf("what was written over: %q, %v", diff, err)
	}
}

// TestWrittenOverRightAfterARemoval: when `node rm` has ended, who stays has the newest versions in a home that were in that of
// who went: those that it had made, and those that it kept for a thin machine. Who removes it need not have the folder.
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
				must(t, harness.Until(ctx, "the home to do without the files", func() error {
					if got := collected(t, ctx, stays).Needed; got > 5000 {
						return fmt.Errorf("it needs %d bytes", got)
					}
					return nil
				}))
			} else {
				then = someTagged(t, ctx, goes)
			}
			must(t, harness.Until(ctx, "all to be seen", func() error { return seesAll(ctx, other, 3) }))
			lockstep(t, ctx, other, 0, "node", "rm", goes.Name)
			must(t, goes.Kill())
			survivesWritingOver(t, ctx, stays, then)
		})
	}
}

// TestWrittenOverRightAfterThin: when `folder set history=full` has ended, what is written over is in history. Until then status
// says that it may not be, and what went before is told by `verify` and `cat` as what it is.
func TestWrittenOverRightAfterThin(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	n := shared(t, ctx, 1).Nodes[0]
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx, slowTakeOver))
	if r, err := n.Run(ctx, "folder", "set", folderName, "history=thin"); err == nil && r.Code == 0 {
		t.Skip("SKIPPED: this disk shares blocks between files")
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

// TestTakeOverIsTold: a machine that is removed by force is not waited for, and status says what that means for now.
func TestTakeOverIsTold(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 2)
	stays, goes := c.Nodes[0], c.Nodes[1]
	must(t, stays.Stop(ctx))
	must(t, stays.Start(ctx, failpoint.Env+"=takeover/file=error"))
	someTagged(t, ctx, goes)
	must(t, harness.Until(ctx, "all to be seen", func() error { return seesAll(ctx, stays, 2) }))
	if r := lockstep(t, ctx, stays, 1, "node", "rm", goes.Name); !strings.Contains(r.Stderr, "cannot store the newest versions") {
		t.Errorf("where they cannot be stored: %s", r.Stderr)
	}
	lockstep(t, ctx, stays, 0, "node", "rm", goes.Name, "--force")
	if out := lockstep(t, ctx, stays, 0, "status").Stdout; !strings.Contains(strings.Join(strings.Fields(out), " "), "5 files are still to be stored in the home") {
		t.Errorf("status:\n%s", out)
	}
}

// TestRemovalBesideChangesThatWait: what who stays has written over or deleted, and not committed, is in the home of who goes
// alone. It is fetched from there.
func TestRemovalBesideChangesThatWait(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 2)
	stays, goes := c.Nodes[0], c.Nodes[1]
	then := someTagged(t, ctx, goes)
	lockstep(t, ctx, stays, 0, "folder", "pause", folderName)
	writeFile(t, stays, "f3", []byte("written over"))
	must(t, os.Remove(at(stays, "f4")))
	must(t, harness.Until(ctx, "all to be seen", func() error { return seesAll(ctx, stays, 2) }))
	lockstep(t, ctx, stays, 0, "node", "rm", goes.Name)
	must(t, goes.Kill())
	restoresAs(t, ctx, stays, "then", then)
}

// TestRemovalBesideAHaltedFolder: a folder whose disk is gone has nothing, whatever it had.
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
			err = fmt.Errorf("it is %s", st.State)
		}
		return err
	}))
	refused(t, ctx, stays, 1, []string{"no other node that is online is known to have all"}, "node", "rm", goes.Name)
}

// TestRemovalWhileItsHeirIsKilled: of two that have the folder one stores the files. The other does where that one ends.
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
	must(t, harness.Until(ctx, "all to be seen", func() error { return errors.Join(seesAll(ctx, other, 3), seesAll(ctx, heir, 3)) }))
	lockstep(t, ctx, other, 0, "node", "demote", heir.Name)
	lockstep(t, ctx, other, 0, "node", "rm", goes.Name)
	must(t, goes.Kill())
	survivesWritingOver(t, ctx, other, then)
}
