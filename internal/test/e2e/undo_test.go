package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// An undo includes an edit that was only just saved, reaches the other machine, and works without a quorum.
func TestUndo(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	desktop, laptop := c.Nodes[0], c.Nodes[1]
	const name = "d/icon@2x.png"
	writeFile(t, laptop, name, []byte("good"))
	waitSynced(t, ctx, c, laptop)

	writeFile(t, laptop, name, []byte("bad"))
	for _, want := range []string{"good", "bad", "good"} {
		lockstep(t, ctx, laptop, 0, "undo", treePath(laptop, name))
		waitContent(t, ctx, treePath(laptop, name), want)
		waitContent(t, ctx, treePath(desktop, name), want)
	}
	must(t, os.RemoveAll(treePath(laptop, "d")))
	lockstep(t, ctx, laptop, 0, "undo", treePath(laptop, "d"))
	waitContent(t, ctx, treePath(laptop, name), "good")
	waitIdle(t, ctx, c)

	must(t, desktop.Kill())
	must(t, os.Rename(treePath(laptop, "d"), treePath(laptop, "e")))
	lockstep(t, ctx, laptop, 0, "undo", treePath(laptop, "e"))
	waitContent(t, ctx, treePath(laptop, name), "good")
}

// Each command that brings a conflict copy back reopens the conflict on every machine.
func TestGoingBackReopensConflict(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	const name = "d/plan"
	writeFile(t, a, name, []byte("base"))
	waitSynced(t, ctx, c, a)
	before := waitIdle(t, ctx, c).HeadRevision
	partition(t, b, harness.Reset)
	start := time.Now()
	writeFile(t, a, name, []byte("by a"))
	writeFile(t, b, name, []byte("by b"))
	waitQueued(t, b, name, start)
	lockstep(t, ctx, a, 0, "wait")
	b.Heal()
	copyPath := waitOneConflict(t, ctx, c, name, "by a", "by b")
	conflicted := waitIdle(t, ctx, c).HeadRevision

	dirAt := func(revision uint64) string { return fmt.Sprintf("%s:d@%d", folderName, revision) }
	for _, tt := range []struct{ closes, reopens []string }{
		{[]string{"rollback", dirAt(before)}, []string{"rollback", dirAt(conflicted)}},
		{[]string{"rollback", dirAt(before)}, []string{"undo", folderName}},
		{[]string{"conflicts", "resolve", folderName + "#1", "--keep", "other"}, []string{"undo", folderName}},
		{[]string{"conflicts", "resolve", folderName + "#1", "--keep", "current"}, []string{"undo", "--deleted", folderName + ":" + copyPath}},
	} {
		lockstep(t, ctx, a, 0, tt.closes...)
		if open := conflicts(t, ctx, a); len(open) != 0 {
			t.Fatalf("after %q, the open conflicts are %+v", tt.closes, open)
		}
		lockstep(t, ctx, a, 0, tt.reopens...)
		waitOneConflict(t, ctx, c, name, "by a", "by b")
	}
}
