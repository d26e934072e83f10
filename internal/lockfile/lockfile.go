// Package lockfile tells whether a process, or any descendant that inherited its lock, is still running.
package lockfile

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
)

// Create creates and locks a file as os.CreateTemp does, and makes cmd inherit the lock when it starts.
// The lock lasts until the caller and all of those processes have closed the file or exited.
func Create(dir, pattern string, cmd *exec.Cmd) (*os.File, error) {
	f, err := os.CreateTemp(dir, pattern)
	if err != nil {
		return nil, err
	}
	if err := lock(f, cmd); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	return f, nil
}

// RemoveIfUnlocked removes a file from Create if its lock has ended, and reports whether it is gone.
func RemoveIfUnlocked(path string) bool {
	err := removeUnlocked(path)
	return err == nil || errors.Is(err, fs.ErrNotExist)
}

// Abandon is like RemoveIfUnlocked, but marks a file that is still locked as given up by its creator.
func Abandon(path string) bool {
	if RemoveIfUnlocked(path) {
		return true
	}
	return errors.Is(os.Truncate(path, 1), fs.ErrNotExist)
}

// IsAbandoned reports whether Abandon has marked a file.
func IsAbandoned(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() > 0
}
