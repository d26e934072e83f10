//go:build unix

package sqlite

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// lockOn returns the type of a lock that another process has in a range, without taking one.
func lockOn(h vfs.Handle, start, size int64) (int16, error) {
	lock := unix.Flock_t{Type: unix.F_WRLCK, Start: start, Len: size}
	if err := vfs.Control(h, func(fd uintptr) error { return unix.FcntlFlock(fd, unix.F_GETLK, &lock) }); err != nil {
		return unix.F_UNLCK, fmt.Errorf("check the database's locks: %w", err)
	}
	return lock.Type, nil
}

// probeLocks reports whether a connection has any lock on a database, and whether that is exclusive.
func probeLocks(h vfs.Handle) (locked, exclusive bool, err error) {
	kind, err := lockOn(h, sharedStart, sharedSize)
	return kind != unix.F_UNLCK, kind == unix.F_WRLCK, err
}

// hasLiveJournal reports whether a connection has the reserved lock, which makes the journal its own.
func hasLiveJournal(h vfs.Handle) bool {
	kind, _ := lockOn(h, lockStart+1, 1)
	return kind == unix.F_WRLCK
}

// exclude keeps other programs out of a database until h is closed, or returns ErrBusy. It prefers a
// lease, which makes them wait rather than fail.
func exclude(h vfs.Handle) error {
	err := vfs.Control(h, func(fd uintptr) error {
		return excludeFD(fd, &unix.Flock_t{Type: unix.F_WRLCK, Start: lockStart, Len: lockSize})
	})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return ErrBusy
	}
	if err != nil {
		return fmt.Errorf("lock the database: %w", err)
	}
	return nil
}
