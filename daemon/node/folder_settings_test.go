package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// Settings, pausing and moving take effect at once and survive restarts. Invalid requests
// change nothing.
func TestFolderOperations(t *testing.T) {
	base, h := newHome(t)
	ctx := testContext(t)
	stop := startNode(t, ctx, h)
	defer func() { stop() }()
	c := api.NewClient(h)
	root := mkdir(t, base, "docs")
	if err := os.WriteFile(filepath.Join(root, "f"), []byte("0"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	wait := func() error {
		_, err := api.OpWait.Call(ctx, c, api.WaitRequest{Folder: "docs", Timeout: time.Minute})
		return err
	}
	status := func() api.FolderStatus {
		t.Helper()
		st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{})
		if err != nil || len(st.Folders) != 1 {
			t.Fatalf("status: %+v, %v", st, err)
		}
		return st.Folders[0]
	}
	if err := wait(); err != nil {
		t.Fatal(err)
	}
	rev := status().AppliedRevision

	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "receive", "colour": "red"}}); api.CodeOf(err) != api.CodeUsage {
		t.Errorf("unknown setting: %v", err)
	}
	if st := status(); st.Mode != "both" {
		t.Errorf("a refused set left mode %s", st.Mode)
	}
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "receive", "conflicts": "copy"}}); err != nil {
		t.Fatal(err)
	}
	if err := wait(); err != nil { // the restarted engine rescans
		t.Fatal(err)
	}
	for _, name := range []string{"docs", "nothing"} {
		_, err := api.OpFolderAllow.Call(ctx, c, api.FolderAllowRequest{Name: name})
		_, err2 := api.OpFolderRevert.Call(ctx, c, api.FolderRevertRequest{Name: name})
		if err == nil || err2 == nil {
			t.Errorf("allow and revert of %s with nothing held: %v, %v", name, err, err2)
		}
	}
	if _, err := api.OpFolderPause.Call(ctx, c, api.FolderPauseRequest{Name: "docs", Paused: true}); err != nil {
		t.Fatal(err)
	}
	for start := range 2 {
		if st := status(); st.State != api.StatePaused || st.Mode != "receive" || st.AppliedRevision != rev {
			t.Errorf("start %d: %+v", start, st)
		}
		err := wait()
		if e, ok := err.(*api.Error); !ok || e.Code != api.CodeFailed || len(e.Paths) != 1 {
			t.Errorf("wait for a paused folder: %v", err)
		}
		stop()
		stop = startNode(t, ctx, h)
	}
	list, err := api.OpFolders.Call(ctx, c, api.FoldersRequest{})
	if err != nil || len(list) != 1 || list[0].Settings["mode"] != "receive" || list[0].State != api.StatePaused {
		t.Errorf("folders: %+v, %v", list, err)
	}

	// Moving a paused folder is reconciled when it resumes.
	moved := filepath.Join(base, "moved")
	for name, p := range map[string]string{"nowhere": moved, "current root": root, "unmarked": mkdir(t, base, "other"), "parent of home": base, "inside": mkdir(t, root, "in")} {
		if r, err := api.OpFolderMove.Call(ctx, c, api.FolderMoveRequest{Name: "docs", Path: api.RawPath(p)}); err == nil {
			t.Errorf("moved to %s: %+v", name, r)
		}
	}
	if err := os.Rename(root, moved); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(moved, "f")); err != nil {
		t.Fatal(err)
	}
	r, err := api.OpFolderMove.Call(ctx, c, api.FolderMoveRequest{Name: "docs", Path: api.RawPath(moved)})
	if err != nil || r.Path != moved || r.Previous != root || r.PreviousExists {
		t.Errorf("move: %+v, %v", r, err)
	}
	stop()
	stop = startNode(t, ctx, h)
	if st := status(); st.State != api.StatePaused || st.Path != moved {
		t.Errorf("after the move: %+v", st)
	}
	if _, err := api.OpFolderPause.Call(ctx, c, api.FolderPauseRequest{Name: "docs"}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "both"}}); err != nil {
		t.Fatal(err)
	}
	if err := wait(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(moved, "f")); err != nil {
		t.Errorf("file lost in the move was not restored: %v", err)
	}

	// A folder that halted because its root disappeared resumes at the new root.
	disk := mkdir(t, base, "disk")
	again := filepath.Join(disk, "again")
	if err := os.Rename(moved, again); err != nil {
		t.Fatal(err)
	}
	for status().State != api.StateHalted {
		if ctx.Err() != nil {
			t.Fatal("the folder did not halt")
		}
		time.Sleep(20 * time.Millisecond)
	}
	if _, err := api.OpFolderMove.Call(ctx, c, api.FolderMoveRequest{Name: "docs", Path: api.RawPath(disk)}); err == nil || !strings.Contains(err.Error(), "root is "+again) {
		t.Errorf("moved to the directory above: %v", err)
	}
	if _, err := api.OpFolderMove.Call(ctx, c, api.FolderMoveRequest{Name: "docs", Path: api.RawPath(again)}); err != nil {
		t.Fatal(err)
	}
	if err := wait(); err != nil {
		t.Error(err)
	}
	// Removing a folder discards its local settings.
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "send"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpFolderRemove.Call(ctx, c, api.FolderRemoveRequest{Name: "docs"}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(folder.MarkerPath(again)); !os.IsNotExist(err) {
		t.Errorf("the marker after rm: %v", err)
	}
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "send"}}); err == nil || !strings.Contains(err.Error(), "not on this machine") {
		t.Errorf("FolderSet on a removed folder: %v", err)
	}
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(again), Name: "docs"}); err != nil {
		t.Fatal(err)
	}
	if st := status(); st.Mode != "both" {
		t.Errorf("a folder that is added again has mode %s", st.Mode)
	}
	if _, err := api.OpFolderRemove.Call(ctx, c, api.FolderRemoveRequest{Name: "docs", Everywhere: true}); err != nil {
		t.Fatal(err)
	}
	if list, err := api.OpFolders.Call(ctx, c, api.FoldersRequest{}); err != nil || len(list) != 0 {
		t.Errorf("after rm --everywhere: %+v, %v", list, err)
	}
	if _, err := os.Stat(filepath.Join(again, "f")); err != nil {
		t.Errorf("the user's file: %v", err)
	}
}

// An edit made right after widening "only" must not conflict with the version already on disk.
func TestWideningOnlyWaitsForReconciliation(t *testing.T) {
	ctx := testContext(t)
	c, file := folderWithBig(t, ctx)
	if err := setOnly(ctx, c, "small"); err != nil {
		t.Fatal(err)
	}
	returned := make(chan struct{})
	var early sync.Once
	defer failpoint.Reset()
	failpoint.Set("folder/widened", func() error {
		select {
		case <-returned:
			early.Do(func() { t.Error("the command returned before reconciliation finished") })
		case <-time.After(200 * time.Millisecond):
		}
		return nil
	})
	err := setOnly(ctx, c, "*")
	close(returned)
	if err := errors.Join(err, os.WriteFile(file, []byte("second version"), 0o644)); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpWait.Call(ctx, c, api.WaitRequest{Folder: "docs", Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	err = api.OpConflicts.Call(ctx, c, api.ConflictsRequest{}, func(x api.Conflict) error {
		t.Errorf("conflict %+v", x)
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// The user may delete excluded files as soon as narrowing "only" succeeds, so they must be
// stored by then.
func TestNarrowingOnlyStoresExcludedFiles(t *testing.T) {
	ctx := testContext(t)
	c, _ := folderWithBig(t, ctx)
	defer failpoint.Reset()
	failpoint.Set("folder/leaving", func() error { return syscall.ENOSPC })
	if err := setOnly(ctx, c, "small"); err == nil || !strings.Contains(err.Error(), "not stored in history yet") {
		t.Errorf("with a full disk: %v", err)
	}
	failpoint.Reset()
	var stored atomic.Bool
	failpoint.Set("folder/leaving", func() error {
		time.Sleep(100 * time.Millisecond)
		stored.Store(true)
		return nil
	})
	if err := errors.Join(setOnly(ctx, c, "*"), setOnly(ctx, c, "other")); err != nil {
		t.Fatal(err)
	}
	if !stored.Load() {
		t.Error("the command returned before the excluded files were stored")
	}
}

// folderWithBig starts a node that syncs a folder "docs" with one file, big/f.
func folderWithBig(t *testing.T, ctx context.Context) (c *api.Client, file string) {
	t.Helper()
	base, h := newHome(t)
	root := filepath.Join(base, "docs")
	file = filepath.Join(root, "big", "f")
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte("1"), 0o644)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(startNode(t, ctx, h))
	c = api.NewClient(h)
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	return c, file
}

func setOnly(ctx context.Context, c *api.Client, only string) error {
	_, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"only": only}})
	return err
}

// A send-only node must not report a rollback as applied to its disk.
func TestRollbackOnSendOnlyNode(t *testing.T) {
	base, h := newHome(t)
	ctx := testContext(t)
	defer startNode(t, ctx, h)()
	c := api.NewClient(h)
	root := mkdir(t, base, "docs")
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	write := func(text string) uint64 {
		t.Helper()
		if err := os.WriteFile(filepath.Join(root, "f"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		res, err := api.OpWait.Call(ctx, c, api.WaitRequest{Folder: "docs", Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		return res.Folders[0].Revision
	}
	first := write("0")
	write("1")
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "send"}}); err != nil {
		t.Fatal(err)
	}
	write("2")
	res, err := api.OpRollback.Call(ctx, c, api.RollbackRequest{Target: api.Target{Folder: "docs"}, Rev: api.Rev{Kind: api.RevNumber, Number: first}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "f"))
	if err != nil || string(text) != "2" || res.OnDisk {
		t.Errorf("file contains %q, %v; revision %d has OnDisk = %v", text, err, res.Revision, res.OnDisk)
	}
}
