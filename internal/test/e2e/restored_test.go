package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// saveDirs stops n and copies directories. It returns a function that stops n and puts the copies back.
func saveDirs(t *testing.T, ctx context.Context, n *harness.Node, dirs ...string) (restore func()) {
	must(t, n.Stop(ctx))
	for _, dir := range dirs {
		copyDir(t, dir, dir+".saved")
	}
	must(t, n.Start(ctx))
	return func() {
		must(t, n.Stop(ctx))
		for _, dir := range dirs {
			must(t, os.RemoveAll(dir))
			copyDir(t, dir+".saved", dir)
		}
	}
}

func TestRestoredFolderAwaitsChoice(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "thesis", []byte("one"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	old := snapshot(t, a)
	restore := saveDirs(t, ctx, b, b.Tree)
	writeFile(t, a, "thesis", []byte("two"))
	for i := range 60 { // The mass-delete guard must not ask again.
		writeFile(t, a, fmt.Sprint("new", i), fmt.Append(nil, i))
	}
	lockstep(t, ctx, a, 0, "wait", "--all")
	newer := snapshot(t, a)

	restoreAndChoose := func(command, want string) {
		t.Helper()
		restore()
		must(t, b.Start(ctx))
		if r := lockstep(t, ctx, b, 1, "wait"); !strings.Contains(r.Stderr, "lockstep folder revert "+folderName) {
			t.Errorf("wait does not say how to catch up: %s", r.Stderr)
		}
		lockstep(t, ctx, b, 5, "status", "--check")
		must(t, harness.Until(ctx, "the other node to report the restore", func() error {
			if !strings.Contains(lockstep(t, ctx, a, 0, "status").Stdout, "restored") {
				return errors.New("its status does not mention it")
			}
			return nil
		}))
		lockstep(t, ctx, b, 0, "folder", command, folderName, "--dry-run")
		lockstep(t, ctx, b, 1, "wait")
		must(t, harness.WaitTree(ctx, newer, a))
		if out := lockstep(t, ctx, b, 0, "folder", command, folderName).Stdout; !strings.Contains(out, want) {
			t.Errorf("folder %s does not say %q: %s", command, want, out)
		}
		lockstep(t, ctx, b, 0, "wait")
	}
	restoreAndChoose("revert", "bringing back 61 newer files")
	must(t, harness.WaitTree(ctx, newer, a, b))
	restoreAndChoose("allow", "deleted 60 files")
	must(t, harness.WaitTree(ctx, old, a, b))
}

func TestMachineRestoredFromBeforeRetainedHistory(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	for _, name := range []string{"revised", "deleted", "edited"} {
		writeFile(t, a, name, []byte("old "+name))
	}
	lockstep(t, ctx, a, 0, "wait", "--all")
	restore := saveDirs(t, ctx, b, b.Home, b.Tree)
	must(t, os.Remove(treePath(a, "deleted")))
	for i := range 3 {
		writeFile(t, a, "revised", fmt.Append(nil, "draft ", i))
		lockstep(t, ctx, a, 0, "wait", "--all")
	}
	restore()
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention=last=1")
	lockstep(t, ctx, a, 0, "folder", "retention", folderName, "--apply")
	lockstep(t, ctx, a, 0, "history", "gc")
	writeFile(t, b, "edited", []byte("today"))
	must(t, b.Start(ctx))
	waitNotice(t, ctx, b, "rejoined the others")
	lockstep(t, ctx, b, 0, "wait", "--all")
	must(t, c.WaitEqual(ctx))
	if got, want := fmt.Sprint(contents(t, a)), "map[edited:[today] revised:[draft 2]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A backup holds queued edits, which were then sent, superseded and pruned. The restored machine does not
// repeat them, but it sends the edit that it queues under a sequence number that was used since.
func TestRestoredQueueIsNotRepeated(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	queue := func(name, text string) {
		since := time.Now()
		writeFile(t, b, name, []byte(text))
		waitQueued(t, b, name, since)
	}
	writeFile(t, a, "revised", []byte("first"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, a.Stop(ctx))
	queue("deleted", "queued")
	queue("revised", "queued")
	restore := saveDirs(t, ctx, b, b.Home, b.Tree)
	must(t, a.Start(ctx))
	lockstep(t, ctx, b, 0, "wait", "--all", "--timeout", "60s")
	must(t, os.Remove(treePath(b, "deleted")))
	for i := range 3 {
		writeFile(t, b, "revised", fmt.Append(nil, "draft ", i))
		lockstep(t, ctx, b, 0, "wait", "--all")
	}
	restore()
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention=last=1")
	lockstep(t, ctx, a, 0, "folder", "retention", folderName, "--apply")
	lockstep(t, ctx, a, 0, "history", "gc")

	must(t, a.Stop(ctx))
	must(t, b.Start(ctx))
	queue("new", "after the restore")
	must(t, b.Stop(ctx))
	must(t, a.Start(ctx))
	must(t, b.Start(ctx))
	waitNotice(t, ctx, b, "rejoined the others")
	lockstep(t, ctx, b, 0, "wait", "--all", "--timeout", "60s")
	must(t, c.WaitEqual(ctx))
	checkContents(t, a, map[string]string{"new": "after the restore", "revised": "draft 2"})
}
