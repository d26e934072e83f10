//go:build unix && !linux

package sqlite

import "golang.org/x/sys/unix"

func excludeFD(fd uintptr, lock *unix.Flock_t) error { return unix.FcntlFlock(fd, unix.F_SETLK, lock) }
