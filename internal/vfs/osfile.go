package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// rootError wraps err in an *fs.PathError for p, mapping ELOOP to ErrEscape and EXDEV to
// ErrMount.
func rootError(op string, p id.Path, err error) error {
	if err == nil {
		return nil
	}
	var pe *fs.PathError
	var le *os.LinkError
	switch {
	case errors.As(err, &pe):
		err = pe.Err
	case errors.As(err, &le):
		err = le.Err
	}
	switch {
	case errors.Is(err, syscall.ELOOP):
		err = withSentinel(ErrEscape, err)
	case errors.Is(err, syscall.EXDEV):
		err = withSentinel(ErrMount, err)
	}
	return &fs.PathError{Op: op, Path: string(p), Err: err}
}

// withSentinel returns an error that wraps both sentinel and err.
func withSentinel(sentinel, err error) error { return fmt.Errorf("%w: %w", sentinel, err) }

// onFile runs fn on f's descriptor.
func onFile(f *os.File, fn func(fd int) error) error {
	c, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var ferr error
	if err := c.Control(func(fd uintptr) { ferr = fn(int(fd)) }); err != nil {
		return err
	}
	return ferr
}
