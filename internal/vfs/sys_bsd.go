//go:build darwin || freebsd

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// OpenReal returns an FS rooted at dir. Symlinks in dir itself are followed. The FS keeps the
// directory open, which prevents unmounting, so close it when idle.
func OpenReal(dir string) (FS, error) { return openRoot(dir) }

// openFlags prevents open from blocking on a FIFO.
const openFlags = syscall.O_NONBLOCK

func statOf(fi fs.FileInfo) Stat {
	s := basicStat(fi)
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		s.CTime = ctimeOf(st)
		s.Ino = uint64(st.Ino)
		s.Dev = uint64(st.Dev)
		s.Nlink = uint32(st.Nlink)
		s.UID = st.Uid
		s.GID = st.Gid
		s.Allocated = uint64(max(0, st.Blocks)) * 512
	}
	return s
}

func setFileMTime(f *os.File, t time.Time) error {
	return onFile(f, func(fd int) error {
		var st unix.Stat_t // UTIME_OMIT is not always available, so preserve the atime explicitly.
		if err := unix.Fstat(fd, &st); err != nil {
			return err
		}
		return unix.Futimes(fd, []unix.Timeval{
			unix.NsecToTimeval(atimeOf(&st)), unix.NsecToTimeval(t.UnixNano())})
	})
}

func syncDirFile(f *os.File) error { return f.Sync() }

// syncFilesystem syncs all filesystems, because these systems have no syncfs. On macOS, every
// os.File.Sync uses F_FULLFSYNC, which also flushes the drive's cache.
func syncFilesystem(f *os.File) error { return errors.Join(unix.Sync(), f.Sync()) }

func space(f *os.File) (free, total uint64, err error) {
	err = onFile(f, func(fd int) error {
		var st unix.Statfs_t
		err := unix.Fstatfs(fd, &st)
		free, total = uint64(max(int64(st.Bavail), 0))*uint64(st.Bsize), st.Blocks*uint64(st.Bsize)
		return err
	})
	return free, total, err
}
