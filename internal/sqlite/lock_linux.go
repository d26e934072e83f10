package sqlite

import "golang.org/x/sys/unix"

func excludeFD(fd uintptr, lock *unix.Flock_t) error {
	_, err := unix.FcntlInt(fd, unix.F_SETLEASE, unix.F_WRLCK)
	if err == nil {
		return nil
	}
	if err == unix.EAGAIN && !isNetworkFile(fd) {
		return err
	}
	return unix.FcntlFlock(fd, unix.F_OFD_SETLK, lock)
}

// isNetworkFile reports whether a server may refuse a lease although nobody has the file open.
func isNetworkFile(fd uintptr) bool {
	var st unix.Statfs_t
	_ = unix.Fstatfs(int(fd), &st)
	kind := uint32(st.Type)
	return kind == unix.NFS_SUPER_MAGIC || kind == unix.SMB2_SUPER_MAGIC || kind == unix.CIFS_SUPER_MAGIC
}
