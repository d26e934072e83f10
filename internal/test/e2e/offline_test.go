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
)

// waitSave waits until path's newest version is a queued save with the given action and content.
func waitSave(t *testing.T, ctx context.Context, n *harness.Node, path, action, content string) (v api.LogVersion) {
	t.Helper()
	must(t, harness.Until(ctx, "a queued save of "+path, func() error {
		r := api.LogRequest{Target: api.Target{Folder: folderName, Rel: api.RawPath(path)}, Limit: 1}
		_, err := api.OpLog.Call(ctx, n.Client(), r, func(e api.LogEntry) error { v = *e.Version; return nil })
		if err == nil && (v.Queued == "" || v.Action != action || content != "" && v.Content != hexSum([]byte(content))) {
			err = fmt.Errorf("the newest version is %+v", v)
		}
		return err
	}))
	return v
}

func TestOfflineHistory(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2, withoutCheckpoints)
	desktop, laptop := c.Nodes[0], c.Nodes[1]
	files := []string{"mine", "both", "moved"}
	for _, p := range append(files, "gone", "old") {
		writeFile(t, laptop, p, []byte("first "+p))
	}
	waitSynced(t, ctx, c, laptop)
	head := waitIdle(t, ctx, c).HeadRevision
	partition(t, laptop, harness.Reset)

	var good []string // ways to name the good versions
	for _, text := range []string{"draft\n", "good\n", "oops\n"} {
		for _, p := range files {
			writeFile(t, laptop, p, []byte(text))
			if v := waitSave(t, ctx, laptop, p, "modify", text); text == "good\n" {
				good = append(good, folderName+":"+p+"@"+v.Queued, folderName+":"+p+"@"+time.Now().Format(time.RFC3339Nano))
			}
		}
	}
	must(t, os.Rename(treePath(laptop, "old"), treePath(laptop, "renamed")))
	waitSave(t, ctx, laptop, "renamed", "rename", "")
	writeFile(t, laptop, "dir/new", []byte("new"))
	waitSave(t, ctx, laptop, "dir/new", "create", "new")
	must(t, os.Remove(treePath(laptop, "gone")))
	deleted := waitSave(t, ctx, laptop, "gone", "delete", "")
	writeFile(t, desktop, "both", []byte("desktop"))
	must(t, os.Rename(treePath(desktop, "moved"), treePath(desktop, "elsewhere")))
	lockstep(t, ctx, desktop, 0, "wait", folderName)

	runGC(t, ctx, laptop)
	must(t, laptop.Kill())
	must(t, laptop.Start(ctx))
	waitSave(t, ctx, laptop, "gone", "delete", "")
	prints := func(n *harness.Node, want string, args ...string) {
		t.Helper()
		if got := lockstep(t, ctx, n, 0, args...).Stdout; !strings.Contains(got, want) {
			t.Errorf("%s on %s printed %q, want %q", args, n.Name, got, want)
		}
	}
	checkGood := func(n *harness.Node) {
		t.Helper()
		checkVersions(t, ctx, n, "mine", "oops\n", "good\n", "draft\n", "first mine")
		for _, version := range good {
			prints(n, "good\n", "history", "cat", version)
		}
		prints(n, "-good\n+oops\n", "history", "diff", good[0])
	}
	checkGood(laptop)
	prints(laptop, deleted.Queued, "log", folderName)
	prints(laptop, deleted.Queued, "ls", "--deleted", folderName)
	prints(laptop, "renamed", "ls", folderName)
	checkRestore(t, ctx, laptop, "head", snapshot(t, laptop))
	checkFails(t, ctx, laptop, 1, []string{"no revision"}, "history", "diff", fmt.Sprintf("%s@%d", folderName, head+1))
	checkFails(t, ctx, desktop, 1, []string{"no save"}, "history", "cat", good[0])

	time.Sleep(time.Until(deleted.Time.Add(time.Second))) // A shorter delay is not shown in the log.
	laptop.Heal()
	lockstep(t, ctx, laptop, 0, "wait", folderName)
	waitIdle(t, ctx, c)
	checkGood(laptop)
	checkGood(desktop)
	prints(desktop, "(saved ", "log", folderName+":mine")
	lockstep(t, ctx, desktop, 0, "rollback", good[3])
	waitContent(t, ctx, treePath(laptop, "both"), "good\n")
}

func TestOfflineRollback(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	desktop, laptop := c.Nodes[0], c.Nodes[1]
	for _, p := range []string{"file", "d/edited", "d/sub/deleted", "kind", "moved/f", "mode"} {
		writeFile(t, laptop, p, []byte("first "+p))
	}
	waitSynced(t, ctx, c, laptop)
	first, rev := snapshot(t, laptop), waitIdle(t, ctx, c).HeadRevision
	writeFile(t, desktop, "received", []byte("from the desktop"))
	waitSynced(t, ctx, c, desktop)
	waitIdle(t, ctx, c)
	must(t, desktop.Kill())

	rollBack := func(path string, to uint64, args ...string) api.RollbackResult {
		t.Helper()
		args = append([]string{"rollback", folderName + ":" + path + "@" + api.FormatRevision(to), "--json"}, args...)
		return decode[api.RollbackResult](t, lockstep(t, ctx, laptop, 0, args...).Stdout)
	}
	checkTree := func(want harness.Tree) {
		t.Helper()
		if d := harness.Diff(want, snapshot(t, laptop)); len(d) > 0 {
			t.Fatal(harness.Summary(d))
		}
	}
	writeFile(t, laptop, "file", []byte("just saved"))
	if r := rollBack("file", rev); !r.Local || r.Changes != 1 || !api.IsQueued(r.Revision) {
		t.Errorf("unexpected result %+v", r)
	}
	before := snapshot(t, laptop)
	must(t, os.RemoveAll(treePath(laptop, "d")))
	lockstep(t, ctx, laptop, 0, "undo", "--deleted", folderName+":d")
	checkTree(before)
	must(t, os.RemoveAll(treePath(laptop, "d/sub")))
	writeFile(t, laptop, "d/added", []byte("added"))
	rollBack("d", rev)
	checkTree(before)

	must(t, os.Remove(treePath(laptop, "kind")))
	writeFile(t, laptop, "kind/now/a/directory", []byte("x"))
	writeFile(t, laptop, "d/edited", []byte("second"))
	must(t, os.Rename(treePath(laptop, "moved"), treePath(laptop, "d/moved")))
	must(t, os.Chmod(treePath(laptop, "mode"), 0o600))
	second := snapshot(t, laptop)
	r := rollBack("", rev)
	checkTree(first)
	rollBack("", r.Previous, "--if-unchanged-since", fmt.Sprint(r.Revision))
	checkTree(second)

	must(t, desktop.Start(ctx))
	must(t, harness.WaitTree(ctx, second, c.Nodes...))
	waitIdle(t, ctx, c)
	checkVersions(t, ctx, desktop, "file", "first file", "just saved", "first file")
	if list := conflicts(t, ctx, desktop); len(list) > 0 {
		t.Errorf("unexpected conflicts: %+v", list)
	}
}

func TestOfflineRollbackChangesNothingIfItCannotFinish(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	desktop, laptop := c.Nodes[0], c.Nodes[1]
	lockstep(t, ctx, laptop, 0, "folder", "set", folderName, "history=thin")
	for _, p := range []string{"d/a", "d/b"} {
		writeFile(t, laptop, p, []byte("first "+p))
	}
	waitSynced(t, ctx, c, laptop)
	lockstep(t, ctx, laptop, 0, "folder", "pause", folderName)
	writeFile(t, desktop, "missed", []byte("never on the laptop"))
	lockstep(t, ctx, desktop, 0, "history", "tag", "then", folderName+"@head")
	writeFile(t, desktop, "missed", []byte("second"))
	must(t, os.Remove(treePath(desktop, "d/b")))
	lockstep(t, ctx, desktop, 0, "wait", folderName)
	lockstep(t, ctx, laptop, 0, "status", "--linearizable")
	lockstep(t, ctx, laptop, 0, "folder", "resume", folderName)
	waitSynced(t, ctx, c, desktop)
	waitIdle(t, ctx, c)
	must(t, desktop.Kill())

	refused := func(path, cause string) {
		t.Helper()
		before := snapshot(t, laptop)
		checkFails(t, ctx, laptop, 1, []string{"nothing was changed", cause}, "rollback", folderName+":"+path+"@then")
		if d := harness.Diff(before, snapshot(t, laptop)); len(d) > 0 {
			t.Error(harness.Summary(d))
		}
	}
	writeFile(t, laptop, "d/a", []byte("second"))
	refused("", "no online machine has its content")

	// An ignored file is not in history.
	writeFile(t, laptop, ".lockstepignore", []byte("b\n"))
	waitSave(t, ctx, laptop, ".lockstepignore", "create", "")
	writeFile(t, laptop, "d/b", []byte("private"))
	refused("d", `"d/b"`)
}

// The laptop loses the quorum just after it gets the folder, usually before it is made a keeper.
func TestOfflineBeforeBecomingKeeper(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	desktop, laptop := c.Nodes[0], c.Nodes[1]
	received := randomBytes(1, 64<<10)
	writeFile(t, desktop, "file", received)
	waitSynced(t, ctx, c, desktop)
	must(t, desktop.Kill())
	waitPacked(t, ctx, laptop, int64(len(received)))
	must(t, os.WriteFile(treePath(laptop, "file"), []byte("oops"), 0o644))
	lockstep(t, ctx, laptop, 0, "rollback", folderName+":file@head~1")
	waitContent(t, ctx, treePath(laptop, "file"), string(received))
}
