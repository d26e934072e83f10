//go:build unix

package harness

import "syscall"

// procAttr starts a process in its own process group. A nonzero uid sets its user and group.
func procAttr(uid uint32) *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setpgid: true}
	if uid != 0 {
		a.Credential = &syscall.Credential{Uid: uid, Gid: uid, NoSetGroups: true}
	}
	return a
}
