package vfs

import (
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/filetime"
)

// This file contains the platform hooks for rootFS.

// openFlags prevents open from blocking on a FIFO. It also allows files above 2 GiB on 32-bit
// systems, which os.Root does not do by itself.
const openFlags = syscall.O_NONBLOCK | unix.O_LARGEFILE

func statOf(fi fs.FileInfo) Stat {
	s := basicStat(fi)
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		s.CTime = unix.TimespecToNsec(unix.Timespec(st.Ctim))
		s.Ino = st.Ino
		s.Dev = uint64(st.Dev)
		s.Nlink = uint32(st.Nlink)
		s.UID = st.Uid
		s.GID = st.Gid
		s.Allocated = uint64(max(0, st.Blocks)) * 512
	}
	return s
}

func setFileMTime(f *os.File, t time.Time) error {
	return onFile(f, func(fd int) error { return setMTime(fd, filetime.Of(t)) })
}

func syncDirFile(f *os.File) error { return f.Sync() }

func syncFilesystem(f *os.File) error { return onFile(f, unix.Syncfs) }

func space(f *os.File) (free, total uint64, err error) {
	err = onFile(f, func(fd int) error {
		var st unix.Statfs_t
		err := unix.Fstatfs(fd, &st)
		free, total = st.Bavail*uint64(st.Bsize), st.Blocks*uint64(st.Bsize)
		return err
	})
	return free, total, err
}
