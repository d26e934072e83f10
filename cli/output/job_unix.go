//go:build unix

package output

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// InBackground reports whether reading from the terminal tty would suspend this process.
func InBackground(tty *os.File) bool {
	foreground, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground != syscall.Getpgrp()
}
