package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// OpenReal returns an FS rooted at dir. Symlinks in dir itself are followed. The FS keeps the
// directory open, so it follows renames of dir and prevents unmounting. Close it when idle.
//
// If the kernel or sandbox does not provide openat2, OpenReal falls back to the portable
// implementation, which supports neither Exchange nor leases.
func OpenReal(dir string) (FS, error) {
	var fd int
	err := retry(func() (err error) {
		fd, err = unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: dir, Err: err}
	}
	if !probeOpenat2(fd) {
		unix.Close(fd)
		return openRoot(dir)
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		unix.Close(fd)
		return nil, &fs.PathError{Op: "stat", Path: dir, Err: err}
	}
	return &realFS{fd: fd, dev: uint64(st.Dev)}, nil
}

// realFS implements FS with openat2. Other system calls only receive a single path component,
// relative to a directory that openat2 resolved.
type realFS struct {
	// mu is read-locked by every operation, so that fd cannot be closed and reused while it is
	// in use.
	mu  sync.RWMutex
	fd  int // the root; -1 once closed. Guarded by mu.
	dev uint64

	detect sync.Once // sets remote
	remote bool
}

var _ FS = (*realFS)(nil)

// lockRoot validates p and keeps the root open until unlockRoot. The empty path is only valid
// if rootOK is set.
func (r *realFS) lockRoot(op string, p id.Path, rootOK bool) error {
	if p != "" || !rootOK {
		if err := CheckOp(op, p); err != nil {
			return err
		}
	}
	r.mu.RLock()
	if r.fd < 0 {
		r.mu.RUnlock()
		return &fs.PathError{Op: op, Path: string(p), Err: fs.ErrClosed}
	}
	return nil
}

func (r *realFS) unlockRoot() { r.mu.RUnlock() }

func (r *realFS) Lstat(p id.Path) (Stat, error) {
	if err := r.lockRoot("lstat", p, true); err != nil {
		return Stat{}, err
	}
	defer r.unlockRoot()
	s, err := r.lstat(p)
	return lstatResult(p, s, err)
}

// lstatResult converts a system call result to the conventions of FS.Lstat.
func lstatResult(p id.Path, s Stat, err error) (Stat, error) {
	switch err {
	case unix.ENOENT, unix.ENOTDIR, unix.ENAMETOOLONG:
		return Stat{}, nil // A name that is too long cannot exist either.
	}
	return s, pathError("lstat", p, err)
}

func (r *realFS) lstat(p id.Path) (Stat, error) {
	if p == "" {
		return fstat(r.fd)
	}
	if p.Dir() == "" {
		return statAt(r.fd, string(p), r.dev)
	}
	fd, err := r.resolve(p, unix.O_PATH|unix.O_NOFOLLOW)
	if err != nil {
		return Stat{}, err
	}
	defer unix.Close(fd)
	s, err := fstat(fd)
	if err == nil && s.Kind == Dir && s.Dev != r.dev {
		err = unix.EXDEV // A btrfs subvolume is a separate device but not a mount.
	}
	return s, err
}

func (r *realFS) openListing(p id.Path) (*os.File, error) {
	if err := r.lockRoot("readdir", p, true); err != nil {
		return nil, err
	}
	defer r.unlockRoot()
	fd, err := r.openNoAtime(p, unix.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return nil, pathError("readdir", p, err)
	}
	return os.NewFile(uintptr(fd), string(p)), nil
}

func (r *realFS) everyName(dir id.Path, ok func(string) bool) (bool, error) {
	f, err := r.openListing(dir)
	if err != nil {
		return false, err
	}
	defer f.Close()
	for {
		switch names, err := f.Readdirnames(1); {
		case err == io.EOF:
			return true, nil
		case err != nil:
			return false, pathError("readdir", dir, errnoOf(err))
		case !ok(names[0]):
			return false, nil
		}
	}
}

func (r *realFS) ReadDir(p id.Path) ([]string, error) {
	f, err := r.openListing(p)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(-1)
	if err != nil {
		return nil, pathError("readdir", p, errnoOf(err))
	}
	slices.Sort(names)
	return names, nil
}

func (r *realFS) Open(p id.Path) (Handle, error) { return r.open(p, unix.O_RDONLY) }

func (r *realFS) Reopen(p id.Path) (Handle, error) { return r.open(p, unix.O_RDWR) }

func (r *realFS) open(p id.Path, access uint64) (Handle, error) {
	if err := r.lockRoot("open", p, false); err != nil {
		return nil, err
	}
	defer r.unlockRoot()
	fd, err := r.openNoAtime(p, access|fileFlags)
	return openResult(p, fd, err)
}

// fileFlags are the flags for opening existing files. O_NONBLOCK prevents blocking on a FIFO or
// on another program's write lease.
const fileFlags = unix.O_NOFOLLOW | unix.O_NONBLOCK | unix.O_NOCTTY

// openResult converts the result of an open to a Handle. It rejects anything but a regular
// file.
func openResult(p id.Path, fd int, err error) (Handle, error) {
	switch err {
	case nil:
	case unix.EAGAIN: // another program holds a write lease
		return nil, &fs.PathError{Op: "open", Path: string(p), Err: withSentinel(ErrBusy, err)}
	case unix.ENXIO, unix.ENODEV: // a socket, or a device without a driver
		return nil, &fs.PathError{Op: "open", Path: string(p), Err: withSentinel(ErrNotSupported, err)}
	default:
		return nil, pathError("open", p, err)
	}
	s, err := fstat(fd)
	if err == nil && s.Kind != File {
		err = withSentinel(ErrNotSupported, errors.New("is a "+s.Kind.String()))
	}
	if err != nil {
		unix.Close(fd)
		return nil, pathError("open", p, err)
	}
	return newHandle(fd, p), nil
}

func (r *realFS) Create(p id.Path, mode uint32) (Handle, error) {
	if err := r.lockRoot("create", p, false); err != nil {
		return nil, err
	}
	defer r.unlockRoot()
	dir, err := r.parent(p)
	if err != nil {
		return nil, pathError("create", p, err)
	}
	defer r.release(dir)
	return createIn(dir, p, mode)
}

// createIn creates p, given the descriptor of its parent.
func createIn(dir int, p id.Path, mode uint32) (Handle, error) {
	var fd int
	err := retry(func() (err error) {
		fd, err = unix.Openat(dir, p.Base(), unix.O_RDWR|unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, mode&0o7777)
		return err
	})
	if err != nil {
		return nil, pathError("create", p, err)
	}
	return newHandle(fd, p), nil
}

// inParent calls f with the parent directory and base name of p, retrying on EINTR.
func (r *realFS) inParent(op string, p id.Path, f func(dir int, name string) error) error {
	if err := r.lockRoot(op, p, false); err != nil {
		return err
	}
	defer r.unlockRoot()
	dir, err := r.parent(p)
	if err != nil {
		return pathError(op, p, err)
	}
	defer r.release(dir)
	return pathError(op, p, retry(func() error { return f(dir, p.Base()) }))
}

func (r *realFS) Mkdir(p id.Path, mode uint32) error {
	return r.inParent("mkdir", p, func(dir int, name string) error {
		return unix.Mkdirat(dir, name, mode&0o7777)
	})
}

func (r *realFS) Symlink(target string, p id.Path) error {
	return r.inParent("symlink", p, func(dir int, name string) error {
		return unix.Symlinkat(target, dir, name)
	})
}

func (r *realFS) Unlink(p id.Path) error {
	return r.inParent("unlink", p, func(dir int, name string) error {
		return mountBusy(unix.Unlinkat(dir, name, 0))
	})
}

func (r *realFS) Rmdir(p id.Path) error {
	return r.inParent("rmdir", p, func(dir int, name string) error {
		return mountBusy(unix.Unlinkat(dir, name, unix.AT_REMOVEDIR))
	})
}

func (r *realFS) Readlink(p id.Path) (target string, err error) {
	err = r.inParent("readlink", p, func(dir int, name string) error {
		target, err = readlinkAt(dir, name)
		return err
	})
	return target, err
}

func (r *realFS) Rename(from, to id.Path, m RenameMode) error {
	if err := CheckOp("rename", to); err != nil {
		return err
	}
	if err := r.lockRoot("rename", from, false); err != nil {
		return err
	}
	defer r.unlockRoot()
	src, err := r.parent(from)
	if err != nil {
		return pathError("rename", from, err)
	}
	defer r.release(src)
	dst := src
	if to.Dir() != from.Dir() {
		if dst, err = r.parent(to); err != nil {
			return pathError("rename", to, err)
		}
		defer r.release(dst)
	}
	return r.renameIn(from, openDir{fd: src}, to, openDir{fd: dst}, m)
}

// renameIn renames from to to, given their open parent directories.
func (r *realFS) renameIn(from id.Path, src openDir, to id.Path, dst openDir, m RenameMode) error {
	err := renameAt(src.fd, from, dst.fd, to, m)
	if err == nil && m != Replace {
		err = r.verifyRename(from, src, to, dst, m)
	}
	if err == unix.EINVAL && m == Exchange && !from.Within(to) && !to.Within(from) {
		err = withSentinel(ErrNotSupported, err) // The filesystem does not support the flag.
	}
	return pathError("rename", from, mountBusy(err))
}

// obeysRenameFlags is false for FUSE, whose drivers may take an exchange for a plain rename. The other way round,
// that would move the user's file away.
func obeysRenameFlags(dir int) bool {
	var st unix.Statfs_t
	return unix.Fstatfs(dir, &st) == nil && st.Type != unix.FUSE_SUPER_MAGIC
}

// renameAt is renameat2. It emulates NoReplace on filesystems without rename flags.
func renameAt(src int, from id.Path, dst int, to id.Path, m RenameMode) error {
	if m == Exchange && obeysRenameFlags(dst) {
		// The result is the same both ways round, but the events are not. The last one for the destination must be
		// an arrival, or file managers take the file for deleted.
		src, dst = dst, src
		from, to = to, from
	}
	err := retry(func() error { return unix.Renameat2(src, from.Base(), dst, to.Base(), renameFlags(m)) })
	unsupported := err == unix.EINVAL || err == unix.EOPNOTSUPP
	if m != NoReplace || !unsupported {
		return err
	}
	// A link never replaces anything. But the unlink could remove a file that the user has just saved,
	// so this is safe only if the source is private.
	if id.IsReserved(from.First()) && !id.IsReserved(to.First()) && unix.Linkat(src, from.Base(), dst, to.Base(), 0) == nil {
		err := retry(func() error { return unix.Unlinkat(src, from.Base(), 0) })
		// FUSE caches attributes by name, so it would report the new ctime only later.
		_ = unix.Statx(dst, to.Base(), unix.AT_SYMLINK_NOFOLLOW|unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, new(unix.Statx_t))
		return err
	}
	return retry(func() error {
		err := unix.Fstatat(dst, to.Base(), new(unix.Stat_t), unix.AT_SYMLINK_NOFOLLOW)
		if err == nil {
			return unix.EEXIST
		}
		if err != unix.ENOENT {
			return err
		}
		return unix.Renameat(src, from.Base(), dst, to.Base())
	})
}

// verifyRename reverses a rename and returns ErrReversed if either parent directory has moved since
// it was resolved, because it may now be outside the root.
func (r *realFS) verifyRename(from id.Path, src openDir, to id.Path, dst openDir, m RenameMode) error {
	if err := failpoint.Hit("vfs/renamed"); err != nil {
		return err
	}
	inPlace := r.isAt(from.Dir(), src)
	if inPlace && dst.fd != src.fd {
		inPlace = r.isAt(to.Dir(), dst)
	}
	if inPlace {
		return nil
	}
	// The reverse rename undoes both NoReplace and Exchange.
	err := renameAt(dst.fd, to, src.fd, from, m)
	return withSentinel(ErrEscape, errors.Join(ErrReversed, err))
}

// isAt reports whether the open directory d is at p.
func (r *realFS) isAt(p id.Path, d openDir) bool {
	if d.fd == r.fd {
		return true
	}
	now, err := r.resolve(p, unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return false
	}
	defer unix.Close(now)
	if d.ino == 0 { // The identity is not cached.
		s, err := fstat(d.fd)
		if err != nil {
			return false
		}
		d.ino = s.Ino
		d.dev = s.Dev
	}
	s, err := fstat(now)
	return err == nil && s.Ino == d.ino && s.Dev == d.dev
}

func renameFlags(m RenameMode) uint {
	switch m {
	case NoReplace:
		return unix.RENAME_NOREPLACE
	case Exchange:
		return unix.RENAME_EXCHANGE
	}
	return 0
}

func (r *realFS) Chmod(p id.Path, mode uint32) error {
	return r.onInode("chmod", p, func(fd int) error { return chmodPathFD(fd, mode&0o7777) })
}

func (r *realFS) ChmodSame(p id.Path, was Stat, mode uint32) error {
	return chmodSameError(r.onInode("chmod", p, func(fd int) error {
		if now, err := fstat(fd); err != nil || !now.Same(was) {
			return errors.Join(ErrChanged, err)
		}
		return chmodPathFD(fd, mode&0o7777)
	}))
}

func (r *realFS) SetMTime(p id.Path, t filetime.Time) error {
	return r.onInode("setmtime", p, func(fd int) error { return setMTime(fd, t) })
}

// onInode runs f on an O_PATH descriptor of p, which must be a file or directory
// on the root's filesystem.
func (r *realFS) onInode(op string, p id.Path, f func(fd int) error) error {
	if err := r.lockRoot(op, p, false); err != nil {
		return err
	}
	defer r.unlockRoot()
	fd, err := r.resolve(p, unix.O_PATH|unix.O_NOFOLLOW)
	if err != nil {
		return pathError(op, p, err)
	}
	defer unix.Close(fd)
	s, err := fstat(fd)
	if err == nil && s.Kind != File && s.Kind != Dir {
		err = withSentinel(ErrNotSupported, errors.New("is a "+s.Kind.String()))
	}
	if err == nil {
		err = retry(func() error { return f(fd) })
	}
	return pathError(op, p, err)
}

func (r *realFS) SyncDir(p id.Path) error {
	if err := r.lockRoot("syncdir", p, true); err != nil {
		return err
	}
	defer r.unlockRoot()
	if p == "" {
		return pathError("syncdir", p, fsyncDir(r.fd))
	}
	fd, err := r.resolve(p, unix.O_RDONLY|unix.O_DIRECTORY)
	if err == unix.EACCES { // An unreadable directory cannot be opened for fsync.
		return pathError("syncdir", p, retry(func() error { return unix.Syncfs(r.fd) }))
	}
	if err != nil {
		return pathError("syncdir", p, err)
	}
	defer unix.Close(fd)
	return pathError("syncdir", p, fsyncDir(fd))
}

// fsyncDir succeeds on filesystems that have no such operation, as some network mounts do.
func fsyncDir(fd int) error {
	err := retry(func() error { return unix.Fsync(fd) })
	if err == unix.EINVAL || errors.Is(err, ErrNotSupported) {
		return nil
	}
	return err
}

func (r *realFS) SyncAll() error {
	partial := r.capabilities().NoSyncAll
	if err := r.lockRoot("syncall", "", true); err != nil {
		return err
	}
	defer r.unlockRoot()
	err := retry(func() error { return unix.Syncfs(r.fd) })
	if err == nil && partial {
		err = fsyncDir(r.fd) // FUSE drivers for disks flush the whole device for this.
	}
	return pathError("syncall", "", err)
}

func (r *realFS) Space() (free, total uint64, err error) {
	if err := r.lockRoot("statfs", "", true); err != nil {
		return 0, 0, err
	}
	defer r.unlockRoot()
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Fstatfs(r.fd, &st) }); err != nil {
		return 0, 0, pathError("statfs", "", err)
	}
	return st.Bavail * uint64(st.Bsize), st.Blocks * uint64(st.Bsize), nil
}

func (r *realFS) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fd < 0 {
		return nil
	}
	err := unix.Close(r.fd)
	r.fd = -1
	return err
}
