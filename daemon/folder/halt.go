package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/folder/rootdir"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher"
)

// HaltError explains a halt that the user can fix: a missing root or marker, a restored root, a root that
// another daemon syncs, or a full disk.
type HaltError struct {
	Reason *reason.Reason
	cause  error
}

// Error implements error.
func (e *HaltError) Error() string { return e.Reason.String() }

// Unwrap returns the explanation for users, and the underlying error.
func (e *HaltError) Unwrap() []error {
	return []error{reason.Explain(e.Reason), e.cause}
}

var errRootInUse = errors.New("another daemon syncs the directory")

// explain converts err to a *HaltError if it can, by examining the root.
func explain(root string, f id.Folder, err error) error {
	if restored, ok := errors.AsType[*workspace.RestoredError](err); ok {
		return &HaltError{Reason: restoredReason(root, restored), cause: err}
	}
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return &HaltError{Reason: workspace.IOReason(reason.DiskFull.Code(), err), cause: err}
	case errors.Is(err, fs.ErrPermission) && isDenied(root):
		return &HaltError{Reason: reason.RootDenied(root), cause: err}
	case !errors.Is(err, watcher.ErrRootMissing):
		return err
	}
	if why := examineRoot(root, f, err); why != nil {
		return &HaltError{Reason: why, cause: err}
	}
	return err
}

// examineRoot says why the root has failed with err, a watcher.ErrRootMissing. It returns nil if there is nothing to fix.
func examineRoot(root string, f id.Folder, err error) *reason.Reason {
	switch {
	case errors.Is(err, rootdir.ErrEmpty):
		return readOnlyRootGone(root, "is empty: its disk is not mounted, or it was erased")
	case errors.Is(err, rootdir.ErrOtherDisk):
		return readOnlyRootGone(root, "lacks most of the files that were synced from it: another disk is mounted there, or it was erased")
	case errors.Is(err, workspace.ErrOtherFilesystem):
		return nil // The next start adapts to it.
	}
	names, dirErr := os.ReadDir(root)
	switch {
	case errors.Is(dirErr, fs.ErrNotExist):
		return rootGone(root, "is missing: it was moved or deleted, or its disk is not mounted")
	case dirErr != nil:
		return unusable("the directory", root, "cannot be read: "+dirErr.Error()).WithHint(untilRootIsBack)
	}
	marker := MarkerPath(root)
	data, markerErr := atomicfile.ReadSmall(marker)
	marked := strings.TrimSpace(string(data))
	switch {
	case markerErr == nil && marked == f.String():
		return nil // The marker is back.
	case markerErr == nil:
		state := fmt.Sprintf("belongs to another folder (%.64q): another disk is mounted there, "+
			"or that folder was copied there with its .lockstep directory", marked)
		return unusable("the marker", marker, state).
			WithHint(untilRootIsBack+"; if it is a copy, delete the marker").
			WithActions(removeFolder.If("once you have deleted it"), addAgain)
	case !errors.Is(markerErr, fs.ErrNotExist):
		return unusable("the folder marker", marker, "cannot be read: "+markerErr.Error()).WithHint(untilRootIsBack)
	case len(names) == 0:
		return rootGone(root, "is empty and has no folder marker: its disk is not mounted, or it was moved or emptied")
	}
	return unusable("the directory", root, "has no folder marker: another disk is mounted there, or its .lockstep directory was deleted").
		WithHint(untilRootIsBack+"; removing the folder here and adding it again leaves identical files untouched").
		WithActions(removeFolder.If("if only .lockstep was deleted"), addAgain)
}

const untilRootIsBack = "no files are deleted on other machines, and syncing resumes when the folder is back"

var (
	locateFolder = action.MoveFolder(reason.ThisFolder).If("if you moved it")
	removeFolder = action.RemoveFolder(reason.ThisFolder)
	addAgain     = action.SyncHere("", reason.ThisFolder).If("then")
)

func unusable(noun, path, state string) *reason.Reason {
	return reason.RootUnusable(noun + " " + render.Quoted(path) + " " + state)
}

func rootGone(root, state string) *reason.Reason {
	return unusable("the directory", root, state).
		WithHint(untilRootIsBack + "; if you deleted it, remove the folder here and sync it again to get the files back").
		WithActions(locateFolder)
}

func readOnlyRootGone(root, state string) *reason.Reason {
	return unusable("the read-only directory", root, state).
		WithHint("no files are deleted on other machines, and syncing resumes when the disk is back; "+
			"to send what is there now instead, stop syncing the folder here, and add it again as send-only").
		WithActions(locateFolder, removeFolder.If("to stop syncing it"),
			action.TerminalAdvice("add it again with `lockstep folder add PATH --name NAME --mode send`"))
}

// isDenied reports whether the system refuses to list the directory root.
func isDenied(root string) bool {
	_, err := os.ReadDir(root)
	return errors.Is(err, fs.ErrPermission)
}

// Halted reports whether the engine has halted.
func (e *Engine) Halted() bool { return e.board.get().phase == StateHalted }

// CheckRoot returns an error unless the folder's directory is available.
func (e *Engine) CheckRoot() error { return e.ws.CheckRoot() }

// RootReturned reports whether the engine halted because of a missing root that is now back.
func (e *Engine) RootReturned() bool {
	return errors.Is(e.board.get().err, watcher.ErrRootMissing) && e.ws.CheckRoot() == nil
}

// StillHalted replaces a halted engine's *HaltError with the reason that it cannot restart now.
func (e *Engine) StillHalted(err error) {
	err = explain(e.ws.Root, e.ws.ID, err)
	if old, ok := errors.AsType[*HaltError](e.board.get().err); ok && err.Error() != old.Error() {
		e.ws.Log.Warn("folder is still halted", "root", e.ws.Root, "error", err)
		e.board.update(func(s *snapshot) { s.err = err })
	}
}

func restoredReason(root string, restored *workspace.RestoredError) *reason.Reason {
	r := reason.RootRestored(root)
	if restored.Found.Time != 0 {
		r.Time = time.Unix(0, restored.Found.Time)
	}
	return r
}
