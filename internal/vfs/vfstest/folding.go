package vfstest

import (
	"errors"
	"io/fs"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Folding wraps f to simulate a filesystem that preserves names but ignores case and Unicode
// normalization, as on macOS. It is slow and not atomic. A test that modifies f directly must
// not create colliding names.
func Folding(f vfs.FS) vfs.FS { return folding{f} }

type folding struct{ vfs.FS }

func foldName(name string) string { return norm.NFC.String(strings.ToLower(norm.NFC.String(name))) }

// lookup returns the stored spelling of p and reports whether it may exist.
func (f folding) lookup(p id.Path) (at id.Path, exists bool) {
	if p == "" {
		return "", true
	}
	dir, ok := f.lookup(p.Dir())
	if !ok {
		return p, false
	}
	names, err := f.FS.ReadDir(dir)
	if err != nil { // Let the actual operation report the error.
		return dir.Join(p.Base()), true
	}
	for _, n := range names {
		if foldName(n) == foldName(p.Base()) {
			return dir.Join(n), true
		}
	}
	return dir.Join(p.Base()), false
}

// resolveNew returns the path at which to create p, or fs.ErrExist if its name is taken.
func (f folding) resolveNew(op string, p id.Path) (id.Path, error) {
	at, exists := f.lookup(p)
	if exists {
		if st, err := f.FS.Lstat(at); err != nil || st.Kind != vfs.Absent {
			return at, &fs.PathError{Op: op, Path: string(p), Err: errors.Join(fs.ErrExist, err)}
		}
	}
	return at, nil
}

func (f folding) resolve(p id.Path) id.Path { at, _ := f.lookup(p); return at }

func (f folding) Lstat(p id.Path) (vfs.Stat, error)    { return f.FS.Lstat(f.resolve(p)) }
func (f folding) ReadDir(p id.Path) ([]string, error)  { return f.FS.ReadDir(f.resolve(p)) }
func (f folding) Open(p id.Path) (vfs.Handle, error)   { return f.FS.Open(f.resolve(p)) }
func (f folding) Reopen(p id.Path) (vfs.Handle, error) { return f.FS.Reopen(f.resolve(p)) }
func (f folding) Readlink(p id.Path) (string, error)   { return f.FS.Readlink(f.resolve(p)) }
func (f folding) Unlink(p id.Path) error               { return f.FS.Unlink(f.resolve(p)) }
func (f folding) Rmdir(p id.Path) error                { return f.FS.Rmdir(f.resolve(p)) }
func (f folding) Chmod(p id.Path, mode uint32) error   { return f.FS.Chmod(f.resolve(p), mode) }
func (f folding) ChmodSame(p id.Path, was vfs.Stat, mode uint32) error {
	return f.FS.ChmodSame(f.resolve(p), was, mode)
}
func (f folding) SetMTime(p id.Path, t filetime.Time) error { return f.FS.SetMTime(f.resolve(p), t) }
func (f folding) SyncDir(p id.Path) error                   { return f.FS.SyncDir(f.resolve(p)) }
func (f folding) Create(p id.Path, mode uint32) (vfs.Handle, error) {
	at, err := f.resolveNew("create", p)
	if err != nil {
		return nil, err
	}
	return f.FS.Create(at, mode)
}

func (f folding) Mkdir(p id.Path, mode uint32) error {
	at, err := f.resolveNew("mkdir", p)
	if err != nil {
		return err
	}
	return f.FS.Mkdir(at, mode)
}

func (f folding) Symlink(target string, p id.Path) error {
	at, err := f.resolveNew("symlink", p)
	if err != nil {
		return err
	}
	return f.FS.Symlink(target, at)
}

func (f folding) Rename(from, to id.Path, m vfs.RenameMode) error {
	src, dst := f.resolve(from), f.resolve(to)
	if src == dst && m == vfs.Replace { // Only the spelling changes.
		return f.FS.Rename(src, dst.Dir().Join(to.Base()), vfs.NoReplace)
	}
	return f.FS.Rename(src, dst, m)
}
