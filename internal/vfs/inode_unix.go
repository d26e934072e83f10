//go:build linux || darwin || freebsd

package vfs

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// OpenInode supports only readable files and directories.
func (r *rootFS) OpenInode(p id.Path) (Inode, error) {
	st, err := r.Lstat(p)
	switch {
	case err != nil:
		return nil, err
	case st.Kind == Dir:
		f, err := r.openDir(p)
		if err != nil {
			return nil, rootError("open", p, err)
		}
		return fileInode{f}, nil
	case st.Kind == Symlink:
		return nil, rootError("open", p, ErrNotSupported)
	}
	h, err := r.Open(p)
	if err != nil {
		return nil, err
	}
	return fileInode{h.(*rootHandle).File}, nil
}

// fileInode implements Inode for rootFS.
type fileInode struct{ *os.File }

func (n fileInode) Stat() (Stat, error) { return (&rootHandle{File: n.File}).Stat() }

func (n fileInode) Chmod(mode uint32) error { return n.File.Chmod(fileMode(mode)) }

func (n fileInode) SetMTime(t filetime.Time) error { return setFileMTime(n.File, t.Time()) }

func (n fileInode) Xattrs() (map[string]string, error) {
	if runtime.GOOS == "freebsd" { // Its lists omit the namespaces.
		return nil, nil
	}
	fd := int(n.Fd())
	return readXattrs(
		func(b []byte) (int, error) { return unix.Flistxattr(fd, b) },
		func(name string, b []byte) (int, error) { return unix.Fgetxattr(fd, name, b) })
}

func (n fileInode) SetXattr(name, value string) error {
	name, ok := strings.CutPrefix(name, impliedNamespace())
	if !ok || runtime.GOOS == "freebsd" {
		return ErrNotSupported
	}
	return unix.Fsetxattr(int(n.Fd()), name, []byte(value), 0)
}

func (n fileInode) RemoveXattr(name string) error {
	return unix.Fremovexattr(int(n.Fd()), strings.TrimPrefix(name, impliedNamespace()))
}

func impliedNamespace() string {
	if runtime.GOOS == "darwin" {
		return "user."
	}
	return ""
}

// readXattrs implements Inode.Xattrs, given listxattr(2) and getxattr(2).
func readXattrs(list func([]byte) (int, error), get func(string, []byte) (int, error)) (map[string]string, error) {
	names, err := readSized(list)
	if errors.Is(err, ErrNotSupported) {
		return nil, nil
	} else if err != nil || names == "" {
		return nil, err
	}
	all := map[string]string{}
	for name := range strings.SplitSeq(strings.TrimSuffix(names, "\x00"), "\x00") {
		if all[impliedNamespace()+name], err = readSized(func(b []byte) (int, error) { return get(name, b) }); err != nil {
			return nil, fmt.Errorf("read extended attribute %q: %w", name, err)
		}
	}
	return all, nil
}

// readSized calls read for the size of a value, and then for the value.
func readSized(read func([]byte) (int, error)) (string, error) {
	size, err := read(nil)
	if err != nil || size == 0 {
		return "", err
	}
	b := make([]byte, size)
	if size, err = read(b); err != nil {
		return "", err
	}
	return string(b[:size]), nil
}
