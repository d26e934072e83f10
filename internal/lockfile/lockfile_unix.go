//go:build unix

package lockfile

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// descriptor is the lock's number in the child. Shell scripts reuse the lower ones.
const descriptor = 19

func lock(f *os.File, cmd *exec.Cmd) error {
	cmd.ExtraFiles = append(make([]*os.File, descriptor-3, descriptor-2), f)
	// The process that tests the lock may belong to another user, if this one is root's.
	return errors.Join(f.Chmod(0o644), syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
}

func removeUnlocked(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); err != nil {
		return err
	}
	return os.Remove(path)
}
