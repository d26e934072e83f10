//go:build unix && !linux

package sqlite

import "golang.org/x/sys/unix"

// excludeFD uses flock, which on BSD systems conflicts with SQLite's record locks. A record lock would
// end as soon as any goroutine closed another descriptor of the file.
func excludeFD(fd uintptr, _ *unix.Flock_t) error {
	return unix.Flock(int(fd), unix.LOCK_EX|unix.LOCK_NB)
}
