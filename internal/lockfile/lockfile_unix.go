//go:build unix

package lockfile

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// descriptor is the lock's number in the child. Shell scripts reuse the lower ones.
const descriptor = 19

func lock(f *os.File, cmd *exec.Cmd) error {
	cmd.ExtraFiles = append(make([]*os.File, descriptor-3, descriptor-2), f)
	// The process that tests the lock may belong to another user, if this one is root's.
	if err := f.Chmod(0o644); err != nil {
		return err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %q: %w", f.Name(), err)
	}
	return nil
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
