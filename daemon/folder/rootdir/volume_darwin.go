package rootdir

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// examine describes the disk at path.
func examine(path string) (volume, error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(path, &disk); err != nil {
		return volume{}, examineError(path, err)
	}
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return volume{}, examineError(path, err)
	}
	v := volume{mount: fmt.Sprintf("mount %d %d", st.Dev, st.Ino)}
	v.posix = unix.ByteSliceToString(disk.Fstypename[:]) == "apfs"
	if v.posix {
		v.proof = fmt.Sprintf("inode %d %d", st.Ino, st.Btim.Nano())
	} else { // The next card in the reader gets the same device number.
		v.proof = fmt.Sprintf("%s %d %d %d", v.mount, disk.Blocks, disk.Bfree, st.Mtim.Nano())
	}
	return v, nil
}
