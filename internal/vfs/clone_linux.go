package vfs

import "golang.org/x/sys/unix"

// clone implements cloner: btrfs, xfs and some others.
func (h *realHandle) CloneFrom(from Handle) error {
	src, ok := from.(*realHandle)
	if !ok {
		return ErrNotSupported
	}
	return h.on("clone", func(to int) error {
		return src.on("clone", func(fd int) error {
			err := unix.IoctlFileClone(to, fd)
			switch err {
			case unix.EOPNOTSUPP, unix.ENOTTY, unix.EINVAL, unix.EXDEV, unix.ENOSYS:
				return joined(ErrNotSupported, err)
			}
			return err
		})
	})
}
