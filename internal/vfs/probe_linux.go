package vfs

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func (r *realFS) capabilities() Capabilities {
	r.detect.Do(func() { r.remote = r.isRemote() })
	return Capabilities{NoEvents: r.remote, NoSyncAll: r.remote}
}

// isRemote recognizes filesystems that another process or machine serves. The kernel does not
// see all their changes, and does not always pass a syncfs on to them.
func (r *realFS) isRemote() bool {
	if r.lockRoot("statfs", "", true) != nil {
		return false
	}
	defer r.unlockRoot()
	var st unix.Statfs_t
	_ = retry(func() error { return unix.Fstatfs(r.fd, &st) })
	switch uint32(st.Type) {
	case unix.NFS_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC,
		unix.V9FS_MAGIC, unix.CEPH_SUPER_MAGIC, unix.AFS_SUPER_MAGIC, unix.CODA_SUPER_MAGIC, unix.NCP_SUPER_MAGIC,
		unix.FUSE_SUPER_MAGIC:
		return true
	}
	return false
}

// probeLink creates a hard link within one directory.
func (r *realFS) probeLink(from, to id.Path) error {
	return r.inParent("link", from, func(dir int, name string) error { return unix.Linkat(dir, name, dir, to.Base(), 0) })
}

// probeMetadata tries to set an extended attribute and, if the process may, another owner.
func (h *realHandle) probeMetadata() (owner, xattr error) {
	xattr = h.withFD("setxattr", func(fd int) error { return unix.Fsetxattr(fd, "user.lockstep", []byte{1}, 0) })
	if os.Geteuid() != 0 {
		return nil, xattr
	}
	return h.withFD("chown", func(fd int) error {
		const other = 1
		if err := unix.Fchown(fd, other, -1); err != nil {
			return err
		}
		if st, err := fstat(fd); err != nil || st.UID != other {
			return ErrNotSupported
		}
		return unix.Fchown(fd, 0, -1)
	}), xattr
}
