package e2e

import (
	"os"
	"testing"
	"time"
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
