package vfs

import (
	"errors"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// OpenInode returns ErrNotSupported for a symlink on a FUSE or network mount.
func (r *realFS) OpenInode(p id.Path) (Inode, error) {
	remote := r.capabilities().NoEvents
	if err := r.lockRoot("open", p, true); err != nil {
		return nil, err
	}
	defer r.unlockRoot()
	fd, err := r.resolve(p, unix.O_PATH|unix.O_NOFOLLOW)
	if err != nil {
		return nil, pathError("open", p, err)
	}
	if remote { // An SFTP server would apply changes to a symlink's target, which may be outside the root.
		st, err := fstat(fd)
		if err == nil && st.Kind == Symlink {
			err = ErrNotSupported
		}
		if err != nil {
			_ = unix.Close(fd)
			return nil, pathError("open", p, err)
		}
	}
	return pathInode(fd), nil
}

// pathInode implements Inode with an O_PATH descriptor.
type pathInode int

// link returns a path to the inode. The calls for extended attributes reject O_PATH descriptors.
func (n pathInode) link() string { return "/proc/self/fd/" + strconv.Itoa(int(n)) }

func (n pathInode) Stat() (Stat, error) { return fstat(int(n)) }

func (n pathInode) Chown(uid, gid int) error {
	return retry(func() error { return unix.Fchownat(int(n), "", uid, gid, unix.AT_EMPTY_PATH) })
}

func (n pathInode) Chmod(mode uint32) error {
	return retry(func() error { return chmodPathFD(int(n), mode) })
}

func (n pathInode) SetMTime(t filetime.Time) error {
	return retry(func() error { return setMTime(int(n), t) })
}

func (n pathInode) Xattrs() (map[string]string, error) {
	all, err := readXattrs(
		func(b []byte) (int, error) { return unix.Listxattr(n.link(), b) },
		func(name string, b []byte) (int, error) { return unix.Getxattr(n.link(), name, b) })
	if err == unix.ENOENT {
		err = withSentinel(ErrNotSupported, errors.New("/proc is not mounted"))
	}
	return all, err
}

func (n pathInode) SetXattr(name, value string) error {
	return retry(func() error { return unix.Setxattr(n.link(), name, []byte(value), 0) })
}

func (n pathInode) RemoveXattr(name string) error {
	return retry(func() error { return unix.Removexattr(n.link(), name) })
}

func (n pathInode) Close() error { return unix.Close(int(n)) }
