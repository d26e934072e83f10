package cli

import (
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

// detachedProcess returns the attributes of a process that outlives its console.
func detachedProcess() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
}

// closeInheritedOnExec does nothing, because a child inherits only the handles that it is given.
func closeInheritedOnExec() {}

// terminate kills p, because a process without a console cannot be interrupted.
func terminate(p *os.Process) error { return p.Kill() }

// replaceProcess hands over to program, after which this process must exit. Windows cannot replace a process,
// so one in the foreground waits for its successor, to keep the console.
func replaceProcess(program string, args []string, inBackground bool) error {
	cmd := exec.Command(program, args...)
	cmd.Stderr = os.Stderr
	if inBackground {
		cmd.SysProcAttr = detachedProcess()
		return cmd.Start()
	}
	return cmd.Run()
}
