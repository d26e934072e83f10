package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/control/render"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher"
)

// HaltError is why a folder whose root or marker is missing, or whose disk is full, has
// halted, in words that say what to do. It wraps the error that it explains.
type HaltError struct {
	Reason *reason.Reason
	cause  error
}

// Error implements error.
func (e *HaltError) Error() string { return render.Text(e.Reason) }

// Unwrap returns the error that is explained.
func (e *HaltError) Unwrap() error { return e.cause }

// explain says what is at the root of a folder that has halted because of err.
// Other errors are returned as they are.
func explain(root string, f id.Folder, err error) error {
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return &HaltError{Reason: ioReason(reason.DiskFull, err), cause: err}
	case !errors.Is(err, watcher.ErrRootMissing):
		return err
	}
	halt := func(code reason.Code, path, detail string) error {
		return &HaltError{Reason: &reason.Reason{Code: code, Path: path, Detail: detail}, cause: err}
	}
	names, derr := os.ReadDir(root)
	switch {
	case errors.Is(derr, fs.ErrNotExist):
		return halt(reason.RootMissing, root, "")
	case derr != nil:
		return halt(reason.RootUnreadable, root, derr.Error())
	}
	switch data, merr := atomicfile.ReadSmall(MarkerPath(root)); {
	case merr == nil && strings.TrimSpace(string(data)) == f.String():
		return err // it is back already
	case merr == nil:
		return halt(reason.MarkerMismatch, MarkerPath(root), fmt.Sprintf("%.64q", strings.TrimSpace(string(data))))
	case !errors.Is(merr, fs.ErrNotExist):
		return halt(reason.MarkerUnreadable, MarkerPath(root), merr.Error())
	case len(names) == 0:
		return halt(reason.RootEmpty, root, "")
	}
	return halt(reason.MarkerMissing, root, "")
}

// Halted reports whether the engine has halted.
func (e *Engine) Halted() bool {
	e.st.mu.Lock()
	defer e.st.mu.Unlock()
	return e.st.phase == StateHalted
}

// StillHalted tells a halted engine what keeps it from being started again now.
func (e *Engine) StillHalted(err error) {
	err = explain(e.o.Root, e.o.ID, err)
	e.st.mu.Lock()
	defer e.st.mu.Unlock()
	if _, was := errors.AsType[*HaltError](e.st.err); !was || e.st.phase != StateHalted {
		return // it has halted for another reason, which stands
	}
	if err.Error() != e.st.err.Error() {
		e.log.Warn("folder is still halted", "root", e.o.Root, "error", err)
		e.st.err = err
		e.st.bump()
	}
}
