package vfs

import (
	"errors"
	"io/fs"
	"math"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// confined makes openat2 reject paths that leave the root, follow a symlink or cross a mount.
// Do not combine O_NOFOLLOW with O_DIRECTORY, or a symlink yields ENOTDIR instead of ELOOP.
const confined = unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_XDEV

// maxSyscallPath is PATH_MAX without the terminating NUL.
const maxSyscallPath = 4095

// probeOpenat2 reports whether this kernel and sandbox have openat2 (Linux 5.6).
func probeOpenat2(root int) bool {
	fd, err := openat2(root, ".", unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return false
	}
	unix.Close(fd)
	return true
}

func openat2(dir int, path string, flags uint64) (fd int, err error) {
	// A 32-bit kernel opens files above 2 GiB only with O_LARGEFILE, which is invalid with O_PATH.
	if flags&unix.O_PATH == 0 {
		flags |= unix.O_LARGEFILE
	}
	how := unix.OpenHow{Flags: flags | unix.O_CLOEXEC, Resolve: confined}
	err = retry(func() error {
		fd, err = unix.Openat2(dir, path, &how)
		return err
	})
	return fd, err
}

// resolve opens p. The empty path is the root.
func (r *realFS) resolve(p id.Path, flags uint64) (int, error) {
	if p == "" {
		return openat2(r.fd, ".", flags)
	}
	if len(p) <= maxSyscallPath {
		return openat2(r.fd, string(p), flags)
	}
	dir, err := r.parent(p) // The parent's path is always short enough.
	if err != nil {
		return -1, err
	}
	defer r.release(dir)
	return openat2(dir, p.Base(), flags)
}

// parent returns a descriptor for the parent of p. The caller must pass it to release.
func (r *realFS) parent(p id.Path) (int, error) {
	d := p.Dir()
	if d == "" {
		return r.fd, nil
	}
	return openat2(r.fd, string(d), unix.O_PATH|unix.O_DIRECTORY)
}

func (r *realFS) release(dir int) {
	if dir != r.fd {
		unix.Close(dir)
	}
}

// openNoAtime opens p with O_NOATIME if permitted, which requires ownership or CAP_FOWNER.
func (r *realFS) openNoAtime(p id.Path, flags uint64) (int, error) {
	fd, err := r.resolve(p, flags|unix.O_NOATIME)
	if err == unix.EPERM {
		fd, err = r.resolve(p, flags)
	}
	return fd, err
}

// statAt stats name in dir without following symlinks. It returns EXDEV for mount points,
// including bind mounts, and for subvolumes. Only the device numbers of directories are
// compared, because overlayfs gives files different ones.
func statAt(dir int, name string, dev uint64) (Stat, error) {
	var x unix.Statx_t
	err := retry(func() error {
		return unix.Statx(dir, name, unix.AT_SYMLINK_NOFOLLOW|unix.AT_NO_AUTOMOUNT, unix.STATX_BASIC_STATS, &x)
	})
	if err != nil {
		return Stat{}, err
	}
	if x.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return Stat{}, unix.EXDEV
	}
	s := statOfStatx(&x)
	if s.Kind == Dir && s.Dev != dev {
		return Stat{}, unix.EXDEV
	}
	return s, nil
}

func statOfStatx(x *unix.Statx_t) Stat {
	return Stat{
		Kind:  kindOf(uint32(x.Mode)),
		Mode:  uint32(x.Mode) & 0o7777,
		Size:  int64(x.Size),
		MTime: filetime.Unix(x.Mtime.Sec, int64(x.Mtime.Nsec)),
		CTime: x.Ctime.Sec*1e9 + int64(x.Ctime.Nsec),
		Ino:   x.Ino,
		Dev:   unix.Mkdev(x.Dev_major, x.Dev_minor),
		Nlink: x.Nlink,
		UID:   x.Uid,
		GID:   x.Gid,

		Allocated: x.Blocks * 512,
	}
}

func fstat(fd int) (Stat, error) {
	var st unix.Stat_t
	if err := retry(func() error { return unix.Fstat(fd, &st) }); err != nil {
		return Stat{}, err
	}
	return widenTimes(fd, Stat{
		Kind:  kindOf(st.Mode),
		Mode:  st.Mode & 0o7777,
		Size:  st.Size,
		MTime: filetime.Unix(st.Mtim.Unix()),
		CTime: st.Ctim.Nano(),
		Ino:   st.Ino,
		Dev:   uint64(st.Dev),
		Nlink: uint32(st.Nlink),
		UID:   st.Uid,
		GID:   st.Gid,

		Allocated: uint64(max(0, st.Blocks)) * 512,
	})
}

func kindOf(mode uint32) Kind {
	switch mode & unix.S_IFMT {
	case unix.S_IFREG:
		return File
	case unix.S_IFDIR:
		return Dir
	case unix.S_IFLNK:
		return Symlink
	}
	return Other
}

func readlinkAt(dir int, name string) (string, error) {
	for size := 256; ; size *= 2 { // a target is at most PATH_MAX bytes
		buf := make([]byte, size)
		n, err := unix.Readlinkat(dir, name, buf)
		if err != nil {
			return "", err
		}
		if n < size {
			return string(buf[:n]), nil
		}
	}
}

// chmodPathFD changes the mode of an O_PATH descriptor, which must not be a symlink. It falls
// back to /proc if fchmodat2 (Linux 6.6) is unavailable.
func chmodPathFD(fd int, mode uint32) error {
	if mode != WithoutSetID(mode) {
		if st, err := fstat(fd); err != nil || st.Kind != Dir {
			mode = WithoutSetID(mode)
		}
	}
	err := unix.Fchmodat(fd, "", mode, unix.AT_EMPTY_PATH)
	if err != unix.EOPNOTSUPP && err != unix.EPERM && err != unix.EINVAL {
		return err
	}
	return unix.Fchmodat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(fd), mode, 0)
}

// setMTime sets the mtime of fd, which may be an O_PATH descriptor.
func setMTime(fd int, t filetime.Time) error {
	return setMTimeAt(fd, "", t, unix.AT_EMPTY_PATH) // Linux 5.8
}

// setNativeMTime calls utimensat with the nearest time that it can express.
func setNativeMTime(dir int, name string, t filetime.Time, flags int) error {
	mtime, err := unix.TimeToTimespec(time.Unix(t.Seconds, int64(t.Nanos)))
	if err != nil { // The system has 32-bit times.
		mtime = unix.NsecToTimespec(min(max(t.Seconds, math.MinInt32), math.MaxInt32) * 1e9)
	}
	ts := []unix.Timespec{{Nsec: unix.UTIME_NOW}, mtime} // libfuse 2 ignores a request that omits the atime.
	return unix.UtimesNanoAt(dir, name, ts, flags)
}

// retry calls f again while it is interrupted by a signal.
func retry(f func() error) error {
	for {
		if err := f(); err != unix.EINTR {
			return err
		}
	}
}

// mountBusy maps EBUSY from unlink, rmdir or rename to ErrMount.
func mountBusy(err error) error {
	if err == unix.EBUSY {
		return withSentinel(ErrMount, err)
	}
	return err
}

// pathError wraps err in an *fs.PathError, mapping ELOOP to ErrEscape and EXDEV to ErrMount.
// EXDEV could also result from "..", but validated paths never contain it.
func pathError(op string, p id.Path, err error) error {
	switch err {
	case nil:
		return nil
	case unix.ELOOP:
		err = withSentinel(ErrEscape, err)
	case unix.EXDEV:
		err = withSentinel(ErrMount, err)
	}
	return &fs.PathError{Op: op, Path: string(p), Err: err}
}

func errnoOf(err error) error {
	var e unix.Errno
	if errors.As(err, &e) {
		return e
	}
	return err
}
