//go:build 386 || arm

package vfs

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/filetime"
)

// On 32-bit Linux, packages os and unix use system calls with 32-bit seconds. These silently report
// 2040 as 1903, which would then spread to other machines. This file uses their 64-bit successors.

// widenTimes corrects the times in s, which describes fd.
func widenTimes(fd int, s Stat) (Stat, error) { return restat(fd, "", s) }

// widenFileTimes corrects the times in s, which describes f.
func widenFileTimes(f *os.File, s Stat) (Stat, error) {
	err := onFile(f, func(fd int) (err error) {
		s, err = widenTimes(fd, s)
		return err
	})
	return s, err
}

// widenEntryTimes corrects the times in s, which describes name in dir.
func widenEntryTimes(dir *os.Root, name string, s Stat) (Stat, error) {
	err := onRoot(dir, func(fd int) (err error) {
		s, err = restat(fd, name, s)
		return err
	})
	return s, err
}

// restat replaces all of s, so that its fields describe one file at one moment.
func restat(dir int, name string, s Stat) (Stat, error) {
	const flags = unix.AT_EMPTY_PATH | unix.AT_SYMLINK_NOFOLLOW | unix.AT_NO_AUTOMOUNT
	var x unix.Statx_t
	err := retry(func() error { return unix.Statx(dir, name, flags, unix.STATX_BASIC_STATS, &x) })
	if err == unix.ENOSYS { // before Linux 4.11
		return s, nil
	}
	if err != nil {
		return Stat{}, err
	}
	return statOfStatx(&x), nil
}

// setEntryMTime sets the mtime of name in dir.
func setEntryMTime(dir *os.Root, name string, t filetime.Time) error {
	return onRoot(dir, func(fd int) error { return setMTimeAt(fd, name, t, unix.AT_SYMLINK_NOFOLLOW) })
}

// setMTimeAt is like setNativeMTime, but also sets times that do not fit in 32 bits.
func setMTimeAt(dir int, name string, t filetime.Time, flags int) error {
	path, err := unix.BytePtrFromString(name)
	if err != nil {
		return err
	}
	times := [2]struct{ seconds, nanos int64 }{{0, unix.UTIME_NOW}, {t.Seconds, int64(t.Nanos)}}
	_, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT_TIME64,
		uintptr(dir), uintptr(unsafe.Pointer(path)), uintptr(unsafe.Pointer(&times)), uintptr(flags), 0, 0)
	switch errno {
	case 0:
		return nil
	case unix.ENOSYS, unix.EPERM: // before Linux 5.1, or in a sandbox that does not know the call
		return setNativeMTime(dir, name, t, flags)
	}
	return errno
}

// onRoot runs fn on a descriptor of dir.
func onRoot(dir *os.Root, fn func(fd int) error) error {
	f, err := dir.OpenFile(".", unix.O_PATH, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	return onFile(f, fn)
}
