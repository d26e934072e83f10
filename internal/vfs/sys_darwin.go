package vfs

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func ctimeOf(st *syscall.Stat_t) int64 { return st.Ctimespec.Nano() }
func atimeOf(st *unix.Stat_t) int64    { return st.Atim.Nano() }

// onRoot runs fn on a descriptor of dir.
func onRoot(dir *os.Root, fn func(fd int) error) error {
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer f.Close()
	return onFile(f, fn)
}

// renameAtomically implements atomicRenamer.
func (*rootFS) renameAtomically(src *os.Root, from string, dst *os.Root, to string, m RenameMode) error {
	return onRoot(src, func(srcFD int) error {
		flag := uint32(unix.RENAME_EXCL)
		if m == Exchange {
			// A driver that ignored this flag would destroy the target.
			var st unix.Statfs_t
			if unix.Fstatfs(srcFD, &st) != nil || unix.ByteSliceToString(st.Fstypename[:]) != "apfs" {
				return ErrNotSupported
			}
			flag = unix.RENAME_SWAP
		}
		return onRoot(dst, func(dstFD int) error { return unix.RenameatxNp(srcFD, from, dstFD, to, flag) })
	})
}

var _ atomicRenamer = (*rootFS)(nil)

// CloneFrom implements Cloner. clonefile(2) can only create a file, so the clone replaces h at its
// path. No other method of h may run meanwhile.
func (h *rootHandle) CloneFrom(from Handle) error {
	src, ok := from.(*rootHandle)
	if !ok {
		return ErrNotSupported
	}
	was, err := h.File.Stat()
	if err != nil {
		return err
	}
	return h.fs.inParent("clone", h.path, func(dir *os.Root, name string) error {
		if now, err := dir.Lstat(name); err != nil || !os.SameFile(was, now) {
			return ErrChanged
		}
		temp := name + ".clone"
		err := onFile(src.File, func(srcFD int) error {
			var st unix.Stat_t
			if unix.Fstat(srcFD, &st) != nil || st.Flags&(unix.UF_IMMUTABLE|unix.UF_APPEND|unix.SF_IMMUTABLE|unix.SF_APPEND) != 0 {
				return ErrNotSupported // The clone would be locked too.
			}
			return onRoot(dir, func(dirFD int) error { return unix.Fclonefileat(srcFD, dirFD, temp, unix.CLONE_NOOWNERCOPY) })
		})
		if errors.Is(err, unix.EXDEV) {
			return ErrNotSupported
		} else if err != nil {
			return err
		}
		defer func() { _ = dir.Remove(temp) }()
		if err := dir.Chmod(temp, 0o600); err != nil {
			return err
		}
		clone, err := dir.OpenFile(temp, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		if err := dir.Rename(temp, name); err != nil {
			return errors.Join(err, clone.Close())
		}
		old := h.File
		h.File = clone
		return errors.Join(old.Close(), clone.Chmod(was.Mode()))
	})
}
