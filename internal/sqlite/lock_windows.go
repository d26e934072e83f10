package sqlite

import (
	"errors"
	"fmt"

	"golang.org/x/sys/windows"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// isWriteLocked relies on a lock denying reads, because Windows cannot query a lock without taking it.
// Not every filesystem enforces that, so false proves nothing.
func isWriteLocked(h vfs.Handle, offset int64) bool {
	_, err := h.ReadAt(make([]byte, 1), offset)
	return errors.Is(err, vfs.ErrBusy)
}

// probeLocks fails unless it finds an exclusive lock.
func probeLocks(h vfs.Handle) (locked, exclusive bool, err error) {
	if isWriteLocked(h, sharedStart) {
		return true, true, nil
	}
	return false, false, vfs.ErrNotSupported
}

func hasLiveJournal(h vfs.Handle) bool { return isWriteLocked(h, lockStart+1) }

// exclude keeps other programs out of a database until h is closed, or returns ErrBusy.
func exclude(h vfs.Handle) error {
	err := vfs.Control(h, func(fd uintptr) error {
		const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
		return windows.LockFileEx(windows.Handle(fd), flags, 0, lockSize, 0, &windows.Overlapped{Offset: lockStart})
	})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrBusy
	}
	if err != nil {
		return fmt.Errorf("lock the database: %w", err)
	}
	return nil
}
