package rootdir

import (
	"errors"
	"io/fs"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// annexedFS is a read-only directory joined with its annex. The annex has .lockstep, and the ignore
// file of the root unless the directory has one itself. Other paths cannot be changed, even if the
// directory has become writable.
type annexedFS struct {
	source, annex vfs.FS
	posix         bool // see volume
}

// Capabilities returns what vfs.Probe cannot measure here. It assumes the least of an unknown filesystem.
func (a *annexedFS) Capabilities() vfs.Capabilities {
	c := vfs.CapabilitiesOf(a.source)
	c.NoExchange = true
	c.IgnoresCase = !a.posix || runtime.GOOS == "darwin"
	if !a.posix {
		c.NoPermissions = true
		c.NoOwners = true
		c.NoXattrs = true
		c.NoCTime = true
		c.NoInodes = true
		c.Precision = 2 * time.Second
	}
	return c
}

func (a *annexedFS) isInAnnex(p id.Path) bool {
	if p != ignore.Name {
		return p.First() == id.ReservedName
	}
	st, err := a.source.Lstat(p)
	return err == nil && st.Kind == vfs.Absent
}

// of returns the filesystem that has p.
func (a *annexedFS) of(p id.Path) vfs.FS {
	if a.isInAnnex(p) {
		return a.annex
	}
	return a.source
}

// checkWrite fails unless all the paths are in the annex.
func (a *annexedFS) checkWrite(op string, paths ...id.Path) error {
	for _, p := range paths {
		if !a.isInAnnex(p) {
			return readOnlyError(op, p)
		}
	}
	return nil
}

func readOnlyError(op string, p id.Path) error {
	return &fs.PathError{Op: op, Path: string(p), Err: syscall.EROFS}
}

func (a *annexedFS) Lstat(p id.Path) (vfs.Stat, error)      { return a.of(p).Lstat(p) }
func (a *annexedFS) Open(p id.Path) (vfs.Handle, error)     { return a.of(p).Open(p) }
func (a *annexedFS) Readlink(p id.Path) (string, error)     { return a.of(p).Readlink(p) }
func (a *annexedFS) OpenInode(p id.Path) (vfs.Inode, error) { return a.of(p).OpenInode(p) }
func (a *annexedFS) Space() (free, total uint64, err error) { return a.annex.Space() }
func (a *annexedFS) SyncAll() error                         { return a.annex.SyncAll() }
func (a *annexedFS) Close() error                           { return errors.Join(a.source.Close(), a.annex.Close()) }

func (a *annexedFS) ReadDir(p id.Path) ([]string, error) {
	names, err := a.of(p).ReadDir(p)
	if err != nil || p != "" {
		return names, err
	}
	own, err := a.annex.ReadDir("")
	if err != nil {
		return nil, err
	}
	for _, name := range own {
		if a.isInAnnex(id.Path(name)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func (a *annexedFS) SyncDir(p id.Path) error {
	if p != "" && !a.isInAnnex(p) {
		return nil // Nothing was written there.
	}
	return a.annex.SyncDir(p)
}

func (a *annexedFS) Create(p id.Path, mode uint32) (vfs.Handle, error) {
	if err := a.checkWrite("create", p); err != nil {
		return nil, err
	}
	return a.annex.Create(p, mode)
}

func (a *annexedFS) Reopen(p id.Path) (vfs.Handle, error) {
	if err := a.checkWrite("open", p); err != nil {
		return nil, err
	}
	return a.annex.Reopen(p)
}

func (a *annexedFS) Mkdir(p id.Path, mode uint32) error {
	if err := a.checkWrite("mkdir", p); err != nil {
		return err
	}
	return a.annex.Mkdir(p, mode)
}

func (a *annexedFS) Symlink(target string, p id.Path) error {
	if err := a.checkWrite("symlink", p); err != nil {
		return err
	}
	return a.annex.Symlink(target, p)
}

func (a *annexedFS) Unlink(p id.Path) error {
	if err := a.checkWrite("unlink", p); err != nil {
		return err
	}
	return a.annex.Unlink(p)
}

func (a *annexedFS) Rmdir(p id.Path) error {
	if err := a.checkWrite("rmdir", p); err != nil {
		return err
	}
	return a.annex.Rmdir(p)
}

func (a *annexedFS) Rename(from, to id.Path, m vfs.RenameMode) error {
	if err := a.checkWrite("rename", from, to); err != nil {
		return err
	}
	return a.annex.Rename(from, to, m)
}

func (a *annexedFS) Chmod(p id.Path, mode uint32) error {
	if err := a.checkWrite("chmod", p); err != nil {
		return err
	}
	return a.annex.Chmod(p, mode)
}

func (a *annexedFS) ChmodSame(p id.Path, was vfs.Stat, mode uint32) error {
	if err := a.checkWrite("chmod", p); err != nil {
		return err
	}
	return a.annex.ChmodSame(p, was, mode)
}

func (a *annexedFS) SetMTime(p id.Path, t filetime.Time) error {
	// The watcher touches .lockstep to cause an event in the directory, and would wait for it in vain.
	if p == id.ReservedName || !a.isInAnnex(p) {
		return readOnlyError("setmtime", p)
	}
	return a.annex.SetMTime(p, t)
}
