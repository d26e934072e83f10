package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The history commands work on either node, including for files that have been renamed or
// deleted.
func TestHistoryCommands(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "notes.txt", []byte("one\ntwo\n"))
	writeFile(t, a, "dir/pic", []byte("\x00\x01"))
	must(t, os.WriteFile(treePath(a, "dir/gone.txt"), []byte("was here\n"), 0o600))
	must(t, os.Mkdir(treePath(a, "dir/empty"), 0o700))
	must(t, os.Symlink("../notes.txt", treePath(a, "dir/link")))
	waitSynced(t, ctx, c, a)
	waitIdle(t, ctx, c)
	tag := decode[api.Tag](t, lockstep(t, ctx, b, 0, "history", "tag", "v1", folderName, "--json").Stdout)
	then := snapshot(t, a)

	writeFile(t, b, "notes.txt", []byte("one\n2\n"))
	waitSynced(t, ctx, c, b)
	must(t, os.Rename(treePath(b, "dir"), treePath(b, "moved")))
	waitSynced(t, ctx, c, b)
	must(t, os.Remove(treePath(b, "moved/gone.txt")))
	waitSynced(t, ctx, c, b)
	head := waitIdle(t, ctx, c).HeadRevision

	// Node a can find out who deleted the file, under either of its paths.
	log := versions(t, ctx, a, "moved/gone.txt")
	if len(log) != 3 || log[0].Action != "delete" || log[0].Node != "b" || log[1].From != "dir/gone.txt" || log[2].Revision > tag.Revision {
		t.Errorf("unexpected log: %+v", log)
	}
	if log := versions(t, ctx, a, "dir/gone.txt"); len(log) == 0 || log[0].To != "moved/gone.txt" {
		t.Errorf("log of the old path %+v", log)
	}
	show := lockstep(t, ctx, a, 0, "history", "show", fmt.Sprintf("%s@%d", folderName, head)).Stdout
	if !strings.Contains(show, "by        b (edit)\n") || !strings.Contains(show, "delete  file   9 B  moved/gone.txt\n1 file deleted\n") {
		t.Errorf("show\n%s", show)
	}
	if out := lockstep(t, ctx, a, 0, "history", "diff", folderName+"@v1").Stdout; !strings.Contains(out, "moved <- dir\n") ||
		!strings.Contains(out, fmt.Sprintf("%[1]s@%[2]d to %[1]s@%[3]d: 1 file modified, 2 renamed, 1 deleted\n", folderName, tag.Revision, head)) {
		t.Errorf("diff\n%s", out)
	}
	if out := lockstep(t, ctx, b, 0, "history", "diff", treePath(b, "notes.txt")+"@v1", "@head").Stdout; !strings.HasSuffix(out, "--- a/notes.txt\n+++ b/notes.txt\n@@ -1,2 +1,2 @@\n one\n-two\n+2\n") {
		t.Errorf("unexpected text diff:\n%s", out)
	}
	if out := lockstep(t, ctx, b, 0, "history", "cat", folderName+":dir/gone.txt@v1").Stdout; out != "was here\n" {
		t.Errorf("cat %q", out)
	}
	if r := lockstep(t, ctx, b, 1, "history", "cat", folderName+":moved/gone.txt@head"); !strings.Contains(r.Stderr, "deleted in revision") {
		t.Errorf("%s", r.Stderr)
	}

	// Restore a's tagged tree on b, outside the folder.
	dest := filepath.Join(t.TempDir(), "then")
	lockstep(t, ctx, b, 0, "restore", folderName+"@v1", "--to", dest)
	got, err := harness.Snapshot(dest)
	must(t, err)
	if d := harness.Diff(then, got); len(d) > 0 {
		t.Errorf("restored tree differs: %s", harness.Summary(d))
	}
	// A file restored into the folder syncs as an ordinary change.
	lockstep(t, ctx, b, 0, "restore", folderName+":dir/gone.txt@v1", "--to", treePath(b, "moved")+"/")
	waitSynced(t, ctx, c, b)
	waitIdle(t, ctx, c)
	if log := versions(t, ctx, a, "moved/gone.txt"); log[0].Action != "create" || log[0].Mode != "0600" || log[0].Content != hexSum([]byte("was here\n")) {
		t.Errorf("unexpected log: %+v", log[0])
	}

	// Roll back a directory that no longer exists. The dry run must predict the result.
	dry := decode[api.RollbackResult](t, lockstep(t, ctx, a, 0, "rollback", folderName+":dir@v1", "--dry-run", "--json").Stdout)
	done := decode[api.RollbackResult](t, lockstep(t, ctx, a, 0, "rollback", folderName+":dir@v1", "--json").Stdout)
	if dry.Changes != 5 || dry.Counts["create"] != 5 || done.Changes != dry.Changes {
		t.Errorf("dry run %+v, done %+v", dry, done)
	}
	lockstep(t, ctx, a, 1, "history", "tag", "v1", folderName+"@head")
	lockstep(t, ctx, a, 0, "history", "tag", "--delete", "v1", folderName)
	lockstep(t, ctx, a, 1, "history", "cat", folderName+":notes.txt@v1")
	lockstep(t, ctx, a, 1, "history", "show", folderName+"@3 years ago")
	if out := lockstep(t, ctx, a, 0, "history", "cat", folderName+":notes.txt@0s ago").Stdout; out != "one\n2\n" {
		t.Errorf("cat at the current time = %q", out)
	}
}

// A version stored only on a peer is readable before the first heartbeat from that peer
// arrives.
func TestReadFromPeerBeforeFirstHeartbeat(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	for _, text := range []string{"old", "new"} {
		writeFile(t, a, "file", []byte(text))
		lockstep(t, ctx, a, 0, "wait")
	}
	b, err := c.Add(ctx, "b")
	must(t, err)
	must(t, errors.Join(b.Stop(ctx), b.Start(ctx, failingKeeper)))
	addFolder(t, ctx, b)
	lockstep(t, ctx, b, 0, "folder", "set", folderName, "history=thin")
	waitSynced(t, ctx, c, a)
	must(t, errors.Join(b.Stop(ctx), a.Stop(ctx)))
	for _, n := range c.Nodes {
		must(t, n.Start(ctx, failpoint.Env+"=peers/heartbeat=error"))
	}
	if got := lockstep(t, ctx, b, 0, "history", "cat", folderName+":file@1").Stdout; got != "old" {
		t.Errorf("got %q", got)
	}
}

// A received file remains the source of its version if it is read while it is being renamed.
func TestReadDuringRename(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2, withoutProxies)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, errors.Join(a.Stop(ctx), a.Start(ctx, failingKeeper)))
	writeFile(t, b, "file", []byte("content"))
	waitSynced(t, ctx, c, b)
	must(t, b.Kill())
	lockstep(t, ctx, a, 0, "folder", "pause", folderName)

	must(t, os.Rename(treePath(a, "file"), treePath(a, "moved")))
	lockstep(t, ctx, a, 1, "history", "cat", folderName+":file@head")
	must(t, os.Rename(treePath(a, "moved"), treePath(a, "file")))
	if got := lockstep(t, ctx, a, 0, "history", "cat", folderName+":file@head").Stdout; got != "content" {
		t.Errorf("cat printed %q", got)
	}
}
