package cli

import (
	"io/fs"
	"os"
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

// backgroundJob returns false, because Windows has no job control.
func backgroundJob(*os.File) bool { return false }

// ownerID returns -1, as os.Geteuid does.
func ownerID(fs.FileInfo) int { return -1 }
