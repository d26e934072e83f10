package accepted

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// childAttributes keeps a child off the console, so that Ctrl-C reaches only the parent and no window opens.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
}
