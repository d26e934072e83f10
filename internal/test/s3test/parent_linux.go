package s3test

import (
	"os/exec"
	"syscall"
)

// exitWithParent keeps a test that crashes from leaving its server running.
func exitWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
