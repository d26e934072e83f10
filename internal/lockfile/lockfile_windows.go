package lockfile

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// lock only shares the handle, because Windows refuses to remove a file that is open.
func lock(f *os.File, cmd *exec.Cmd) error {
	h := syscall.Handle(f.Fd())
	cmd.SysProcAttr = &syscall.SysProcAttr{AdditionalInheritedHandles: []syscall.Handle{h}}
	if err := syscall.SetHandleInformation(h, syscall.HANDLE_FLAG_INHERIT, syscall.HANDLE_FLAG_INHERIT); err != nil {
		return fmt.Errorf("pass %q to the process: %w", f.Name(), err)
	}
	return nil
}

func removeUnlocked(path string) error { return os.Remove(path) }
