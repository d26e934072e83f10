package home

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/dustin/go-humanize"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// minFree is what a node leaves free on its home's disk, in bytes: its stores and the
// Raft log write there even while no folder does, and cannot go on when they cannot.
const minFree = 16 << 20

// advice says what to do about a store that cannot be written.
func (h Dir) advice(err error) string {
	if errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) {
		return fmt.Sprintf("the disk of %s fails: see what the system's log says of it before you start again", h)
	}
	return fmt.Sprintf("is the disk of %s full? free some space and start again", h)
}

// advised adds the advice to an error that the disk has caused.
func (h Dir) WithDiskHint(err error) error {
	for _, e := range []error{syscall.EIO, syscall.EROFS, syscall.ENOSPC, syscall.EDQUOT} {
		if errors.Is(err, e) {
			return fmt.Errorf("%w; %s", err, h.advice(err))
		}
	}
	return err
}

// room says why nothing more can be kept in the home, nil while there is space.
func (h Dir) CheckSpace() error { return h.spare(0) }

// roomToPack is room for what the disk has already, in a file that its user may write over.
func (h Dir) CheckSpaceToPack() error { return h.spare(100) }

// roomForOthers is room for what this node keeps only because others want to do without: its own user's files come
// first.
func (h Dir) CheckSpaceForPeers() error { return h.spare(10) }

// spare is room with a part of the disk that must stay free: 1/part, at least minFree.
func (h Dir) spare(part uint64) error {
	f, err := vfs.OpenReal(string(h))
	if err != nil {
		return err
	}
	defer f.Close()
	free, total, err := f.Space()
	if errors.Is(err, vfs.ErrNotSupported) {
		return nil // the stores will say so
	}
	need := uint64(minFree)
	if part > 0 {
		need = max(need, total/part)
	}
	if err == nil && free < need {
		err = fmt.Errorf("the disk of the node's home %s is full: %s are free, %s are needed; free some space", h, humanize.IBytes(free), humanize.IBytes(need))
	}
	return err
}

// unlessFatal does something with the home's stores, whose Options.Fatal is stop.
func (h Dir) Guard(do func(stop func(error)) error) error {
	fatal, done := make(chan error, 1), make(chan error, 1)
	go func() {
		done <- do(func(err error) {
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
		return h.AbortError(err)
	}
}

// stopped is the error to end with where a store's writer hangs for good, so that nothing can be
// ended in order: the process has to end now, as if it were killed.
func (h Dir) AbortError(err error) error {
	return fmt.Errorf("stopped at once, nothing is lost: %w; %s", err, h.advice(err))
}
