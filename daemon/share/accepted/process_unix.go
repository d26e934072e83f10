//go:build unix

package accepted

import "syscall"

// childAttributes gives a child its own process group, so that Ctrl-C reaches only the parent.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
