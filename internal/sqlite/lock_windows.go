package sqlite

import (
	"errors"

	"golang.org/x/sys/windows"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// probeLocks fails, because Windows cannot query a lock without taking it.
func probeLocks(vfs.Handle) (locked, exclusive bool, err error) {
	return false, false, vfs.ErrNotSupported
}

func hasLiveJournal(vfs.Handle) bool { return false }

// exclude keeps other programs out of a database until h is closed, or returns ErrBusy.
func exclude(h vfs.Handle) error {
	err := vfs.Control(h, func(fd uintptr) error {
		const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
		return windows.LockFileEx(windows.Handle(fd), flags, 0, lockSize, 0, &windows.Overlapped{Offset: lockStart})
	})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrBusy
	}
	return err
}
