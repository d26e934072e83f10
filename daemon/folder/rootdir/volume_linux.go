package rootdir

import (
	"fmt"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

const zfsMagic = 0x2fc12fc1

// bootID is empty if it is unknown.
var bootID = sync.OnceValue(func() string {
	text, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(text))
})

// examine describes the disk at path with the most lasting proof that the kernel offers.
func examine(path string) (volume, error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(path, &disk); err != nil {
		return volume{}, examineError(path, err)
	}
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return volume{}, examineError(path, err)
	}
	var x unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME|unix.STATX_MNT_ID|unix.STATX_MNT_ID_UNIQUE, &x); err != nil {
		x = unix.Statx_t{} // Old kernels and some sandboxes lack the call.
	}
	v := volume{mount: fmt.Sprintf("mount %s %d %d %d", bootID(), x.Mnt_id, st.Dev, st.Ino)}
	switch uint32(disk.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, zfsMagic,
		unix.BCACHEFS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.NFS_SUPER_MAGIC,
		unix.CEPH_SUPER_MAGIC, unix.SQUASHFS_MAGIC, unix.EROFS_SUPER_MAGIC_V1:
		v.posix = true
	}
	hasBirthTime := x.Mask&unix.STATX_BTIME != 0 && x.Btime.Sec > 0
	switch {
	case v.posix && hasBirthTime: // This survives a reboot.
		v.proof = fmt.Sprintf("inode %x %d %d.%d", disk.Fsid.Val, st.Ino, x.Btime.Sec, x.Btime.Nsec)
	case x.Mask&unix.STATX_MNT_ID_UNIQUE != 0 && bootID() != "":
		v.proof = v.mount
	default: // Before Linux 6.8, the next card in the reader gets the same mount ID.
		v.proof = fmt.Sprintf("%s %d %d %d", v.mount, disk.Blocks, disk.Bfree, st.Mtim.Nano())
	}
	return v, nil
}
