// Command windowless runs a console program without a console window, and waits for it. The installer contains it, because
// Windows Installer would open a window for each action that runs lockstep.exe. It must be linked with -H=windowsgui.
//
// Usage: windowless PROGRAM [ARGUMENT...]
package main

import (
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

func main() {
	if len(os.Args) < 2 {
		os.Exit(2)
	}
	cmd := exec.Command(os.Args[1], os.Args[2:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}
	if err := cmd.Run(); err != nil {
		os.Exit(1) // There is nowhere to print the error. The installer logs the exit code.
	}
}
