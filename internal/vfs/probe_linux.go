package vfs

import (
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
