//go:build unix

package procgroup

import (
	"os/exec"
	"syscall"
)

// Set runs cmd in its own process group, so that cancellation also reaches its children.
func Set(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
}

// Kill kills any processes that cmd left running.
func Kill(cmd *exec.Cmd) { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
