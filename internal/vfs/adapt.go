package vfs

import (
	"io/fs"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Adapt returns a view of f, which has the capabilities c. Its stats are normalized, its names are
// exact, and setting a mode or time that cannot be stored does nothing. If nothing needs to be
// adapted, it returns f. Closing the result closes f.
func Adapt(f FS, c Capabilities) FS {
	if c.NoPermissions || c.NoModTimes || c.NoCTime || c.NoInodes || c.NoWatches || c.cachesBySpelling() {
		f = adaptedFS{f, &c}
	}
	if c.FoldsNames() {
		f = ExactNames(f)
	}
	return f
}

type adaptedFS struct {
	FS
	caps *Capabilities
}

func (a adaptedFS) capabilities() Capabilities { return *a.caps }

func (a adaptedFS) Lstat(p id.Path) (Stat, error) {
	st, err := a.FS.Lstat(p)
	return a.caps.Normalize(st), err
}

func (a adaptedFS) Open(p id.Path) (Handle, error)   { return a.handle(a.FS.Open(p)) }
func (a adaptedFS) Reopen(p id.Path) (Handle, error) { return a.handle(a.FS.Reopen(p)) }

func (a adaptedFS) Create(p id.Path, mode uint32) (Handle, error) {
	if a.caps.NoPermissions {
		mode |= 0o600 // Nothing would clear a read-only flag again.
	}
	return a.handle(a.FS.Create(p, mode))
}

func (a adaptedFS) handle(h Handle, err error) (Handle, error) {
	if err != nil {
		return nil, err
	}
	if a.caps.cachesBySpelling() {
		DropCache(h)
	}
	return adaptedHandle{h, a.caps}, nil
}

func (a adaptedFS) OpenInode(p id.Path) (Inode, error) {
	n, err := a.FS.OpenInode(p)
	if err != nil {
		return nil, err
	}
	return adaptedInode{n, a.caps}, nil
}

func (a adaptedFS) Rename(from, to id.Path, m RenameMode) error {
	if m == Exchange && a.caps.NoExchange {
		return &fs.PathError{Op: "rename", Path: string(from), Err: ErrNotSupported}
	}
	return a.FS.Rename(from, to, m)
}

func (a adaptedFS) Chmod(p id.Path, mode uint32) error {
	if a.caps.NoPermissions {
		return a.skip("chmod", p)
	}
	return a.FS.Chmod(p, mode)
}

func (a adaptedFS) ChmodSame(p id.Path, was Stat, mode uint32) error {
	st, err := a.FS.Lstat(p)
	switch {
	case err != nil:
		return err
	case !a.caps.Normalize(st).Same(was):
		return &fs.PathError{Op: "chmod", Path: string(p), Err: ErrChanged}
	case a.caps.NoPermissions:
		return nil
	}
	return a.FS.ChmodSame(p, st, mode)
}

func (a adaptedFS) SetMTime(p id.Path, t filetime.Time) error {
	if a.caps.NoModTimes {
		return a.skip("setmtime", p)
	}
	return a.FS.SetMTime(p, t)
}

// skip stands in for setting an attribute of p. It fails if p is not a file or directory.
func (a adaptedFS) skip(op string, p id.Path) error {
	if err := CheckOp(op, p); err != nil {
		return err
	}
	st, err := a.FS.Lstat(p)
	if err != nil {
		return err
	}
	switch st.Kind {
	case File, Dir:
		return nil
	case Absent:
		return notExistError(op, p)
	}
	return &fs.PathError{Op: op, Path: string(p), Err: ErrNotSupported}
}

type adaptedHandle struct {
	Handle
	caps *Capabilities
}

// unadapted returns the handle that implements the optional interfaces.
func unadapted(h Handle) Handle {
	if a, ok := h.(adaptedHandle); ok {
		return a.Handle
	}
	return h
}

func (h adaptedHandle) Stat() (Stat, error) {
	st, err := h.Handle.Stat()
	return h.caps.Normalize(st), err
}

func (h adaptedHandle) Chmod(mode uint32) error {
	if h.caps.NoPermissions {
		return nil
	}
	return h.Handle.Chmod(mode)
}

func (h adaptedHandle) SetMTime(t filetime.Time) error {
	if h.caps.NoModTimes {
		return nil
	}
	return h.Handle.SetMTime(t)
}

type adaptedInode struct {
	Inode
	caps *Capabilities
}

func (n adaptedInode) Stat() (Stat, error) {
	st, err := n.Inode.Stat()
	return n.caps.Normalize(st), err
}

func (n adaptedInode) Chmod(mode uint32) error {
	if n.caps.NoPermissions {
		return nil
	}
	return n.Inode.Chmod(mode)
}

func (n adaptedInode) SetMTime(t filetime.Time) error {
	if n.caps.NoModTimes {
		return nil
	}
	return n.Inode.SetMTime(t)
}
