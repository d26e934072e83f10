// Package fileops opens, removes and renames files that something else may have open.
//
// On Unix its functions are those of package os. Windows refuses to remove or rename a file while it is open, unless
// the opener has allowed that, which package os does not. So [Open] allows it. Antivirus programs and indexers also
// hold new files for a moment, so every function tries again for a few seconds.
//
// Windows never renames a directory while a file in it is open, so callers must still close their own files first.
// Synced files are handled by package vfs. All functions are safe for concurrent use, and return the errors of their
// counterparts in package os.
package fileops

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

const (
	// patience is how long a refused operation is repeated. Windows reports some holds as a lack of permission,
	// so a real lack is reported this late too.
	patience = 5 * time.Second
	// maxPause is the longest pause between two attempts.
	maxPause = 250 * time.Millisecond
)

// Open is like os.Open, but the file can be removed while it is open.
func Open(path string) (f *os.File, err error) {
	err = retryWhile(isExclusive, func() error {
		f, err = open(path)
		return err
	})
	return f, err
}

// OpenRegular is like Open, but refuses a FIFO, a socket or a device. Opening or reading one could block for ever.
func OpenRegular(path string) (*os.File, error) {
	const special = fs.ModeNamedPipe | fs.ModeSocket | fs.ModeDevice
	if info, err := os.Stat(path); err == nil && info.Mode()&special != 0 {
		return nil, &fs.PathError{Op: "open", Path: path, Err: errors.New("not a regular file")}
	}
	return Open(path)
}

// Remove is like os.Remove.
func Remove(path string) error {
	return Retry(func() error { return os.Remove(path) })
}

// RemoveAll is like os.RemoveAll.
func RemoveAll(path string) error {
	return retryWhile(isTreeHeld, func() error { return os.RemoveAll(path) })
}

// Rename is like os.Rename.
func Rename(from, to string) error {
	return Retry(func() error { return os.Rename(from, to) })
}

// Retry calls change, which removes or renames a file, and repeats the call while the file seems to be held.
// It returns the last error.
func Retry(change func() error) error { return retryWhile(isHeld, change) }

func retryWhile(mayPass func(error) bool, attempt func() error) error {
	var waited time.Duration
	for pause := time.Millisecond; ; pause = min(2*pause, maxPause) {
		err := attempt()
		if !mayPass(err) || waited >= patience {
			return err
		}
		time.Sleep(pause)
		waited += pause
	}
}
