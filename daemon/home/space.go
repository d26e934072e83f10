package home

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/dustin/go-humanize"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// minFree is the number of bytes reserved for the stores and the Raft log, which must be able
// to write even when no folder is syncing.
const minFree = 16 << 20

// diskHint tells the user what to do about a failed write.
func (h Dir) diskHint(err error) string {
	if errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) {
		return fmt.Sprintf("the disk holding %s is failing; check the system log before you restart", h)
	}
	return fmt.Sprintf("the disk holding %s may be full; free some space and restart", h)
}

// WithDiskHint adds advice to an error caused by a full or failing disk. It returns other
// errors unchanged.
func (h Dir) WithDiskHint(err error) error {
	for _, e := range []error{syscall.EIO, syscall.EROFS, syscall.ENOSPC, syscall.EDQUOT} {
		if errors.Is(err, e) {
			return fmt.Errorf("%w; %s", err, h.diskHint(err))
		}
	}
	return err
}

// CheckSpace returns an error if the disk is too full even for metadata, which may use the
// free-space reserve. Folders do not sync meanwhile.
func (h Dir) CheckSpace() error {
	f, err := vfs.OpenReal(string(h))
	if err != nil {
		return err
	}
	defer f.Close()
	free, _, err := f.Space()
	if errors.Is(err, vfs.ErrNotSupported) {
		return nil // a full disk will show up as a write error
	}
	if err == nil && free < minFree {
		err = fmt.Errorf("the disk holding the home directory %s is full (%s free, %s needed); free some space", h, humanize.IBytes(free), humanize.IBytes(minFree))
	}
	return err
}

// Guard runs fn, which must pass fatal as the Fatal option of any store it opens. If fatal is
// called, Guard returns without waiting for fn, which is then blocked forever, and the process
// must exit.
func (h Dir) Guard(fn func(fatal func(error)) error) error {
	fatal, done := make(chan error, 1), make(chan error, 1)
	go func() {
		done <- fn(func(err error) {
			select {
			case fatal <- err:
			default:
			}
		})
	}()
	select {
	case err := <-done:
		return h.WithDiskHint(err)
	case err := <-fatal:
		return h.abortError(err)
	}
}

// abortError wraps a store error that makes an orderly shutdown impossible.
func (h Dir) abortError(err error) error {
	return fmt.Errorf("stopped immediately, no data was lost: %w; %s", err, h.diskHint(err))
}
