package materialize

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// errGone is returned by guard if the path does not exist.
var errGone = fmt.Errorf("no longer exists: %w", ErrChanged)

// A guard detects writers between the check of a file and its rename, using a read lease where
// one is available. It must be released quickly, because the lease blocks programs that open
// the file for writing.
type guard struct {
	file  vfs.Handle
	lease vfs.Lease
}

// guard takes a lease on path if it is a file and checks that it matches expect, including the
// ctime. The path can still be replaced afterwards, so the caller must verify the entry again
// after renaming it.
//
// It returns errGone, ErrChanged, vfs.ErrBusy or a filesystem error on failure.
func (c *commit) guard(path id.Path, expect vfs.Stat) (*guard, error) {
	g := &guard{}
	if expect.Kind == vfs.File {
		if err := g.acquire(c.dirs, path); err != nil {
			return nil, err
		}
	}
	var st vfs.Stat
	var err error
	if g.file != nil {
		st, err = g.file.Stat()
	} else {
		st, err = c.dirs.Lstat(path)
	}
	switch {
	case err != nil:
	case st.Kind == vfs.Absent:
		err = errGone
	case !c.withOriginalMode(path, st).Same(expect):
		err = ErrChanged
	}
	if err != nil {
		g.release()
		return nil, err
	}
	return g, nil
}

// guardUnused is like guard for a step that displaces a file, and also calls Item.InUse.
func (c *commit) guardUnused(s *step) (*guard, error) {
	g, err := c.guard(s.path, s.expect)
	if err == nil && c.isInUse(s) {
		g.release()
		return nil, vfs.ErrBusy
	}
	return g, err
}

func (c *commit) isInUse(s *step) bool {
	inUse := c.staged.plan.items[s.item].InUse
	return inUse != nil && inUse(c.fs, s.path)
}

// acquire opens path and takes a lease on it. It succeeds without a lease if the file is
// unreadable or leases are unsupported.
func (g *guard) acquire(dirs vfs.DirPool, path id.Path) error {
	h, err := dirs.Open(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errGone
	case errors.Is(err, vfs.ErrBusy):
		return err
	case errors.Is(err, fs.ErrPermission), errors.Is(err, vfs.ErrNotSupported):
		return nil // Rely on the stat alone.
	case err != nil:
		return err
	}
	g.file = h
	l, err := h.Lease()
	if err != nil && !errors.Is(err, vfs.ErrNotSupported) {
		g.release()
		return err
	}
	g.lease = l
	return nil
}

// checkNoWriters returns vfs.ErrBusy if the file is known to be open for writing, which means
// that its content is not final.
func (g *guard) checkNoWriters() error {
	if g.file == nil {
		return nil
	}
	l, err := g.file.Lease()
	if errors.Is(err, vfs.ErrBusy) {
		return err
	}
	if err == nil {
		l.Release()
	}
	return nil
}

func (g *guard) leased() bool { return g.lease != nil }

// detectsWrites reports whether the entry with the stat st cannot be written without g noticing.
func (g *guard) detectsWrites(st vfs.Stat) bool { return g.leased() || st.Kind != vfs.File }

// intact reports whether no writer has tried to break the lease. It is true if there is no
// lease.
func (g *guard) intact() bool { return g.lease == nil || g.lease.Held() }

func (g *guard) release() {
	if g.file != nil {
		_ = g.file.Close() // The handle is read-only. Closing it releases the lease.
		g.file = nil
		g.lease = nil
	}
}

// updateAttrs sets a file's mode and mtime in place. The lease ensures that the new mtime does
// not hide a concurrent write. Without a lease, the result has Rescan set.
func (c *commit) updateAttrs(s *step) error {
	it := &c.staged.plan.items[s.item]
	expect := s.expect
	g, err := c.guard(s.path, expect)
	if err != nil {
		return err
	}
	defer g.release()
	upToDate := attrsMatch(expect, it.Want) && it.Adjust == nil
	if expect.Kind == vfs.Symlink || upToDate {
		c.markDone(s.item, expect)
		return nil
	}
	if g.file == nil {
		if expect, err = c.openUnreadable(g, s.path, expect, vfs.WithoutSetID(it.Want.Mode)); err != nil {
			return err
		}
	}
	if err := failpoint.Hit("materialize/before-attr"); err != nil {
		return err
	}
	// There is no rename to verify afterwards, so check once more that the file is still at its
	// path and that the user has not changed its attributes.
	if st, err := c.fs.Lstat(s.path); err != nil || !st.Same(expect) {
		return errors.Join(ErrChanged, err)
	}
	if err := c.adjustInPlace(it, expect); err != nil {
		return err
	}
	st, err := c.setAttrs(g.file, s.path, expect, it.Want)
	if err != nil {
		return err
	}
	c.attrs++
	if !useSyncAll(c.fs, c.attrs, syncfsMinFiles) {
		if err := g.file.Sync(); err != nil {
			// Restore the old attributes so that a retry dirties the inode again. The kernel
			// may not retry a failed write by itself.
			return errors.Join(err, g.file.Chmod(expect.Mode), g.file.SetMTime(expect.MTime))
		}
	}
	c.markDone(s.item, st)
	if !g.leased() {
		c.results[s.item].Stat.Invalidate()
		c.results[s.item].Rescan = true
	}
	return nil
}

// openUnreadable adds owner read permission to p, opens it in g and returns its new stat.
func (c *commit) openUnreadable(g *guard, p id.Path, expect vfs.Stat, mode uint32) (vfs.Stat, error) {
	if err := failpoint.Hit("materialize/before-readable"); err != nil {
		return expect, err
	}
	if err := c.fs.ChmodSame(p, expect, mode|0o400); err != nil {
		return expect, err
	}
	var err error
	if g.file, err = c.fs.Open(p); err != nil {
		return expect, err
	}
	st, err := g.file.Stat()
	if err == nil && st.Ino != expect.Ino {
		err = ErrChanged
	}
	return st, err
}

// setAttrs sets the mode and mtime of h, which was opened at p. If the file is no longer at p
// afterwards, the user may have moved it out of the folder, so its old attributes are restored.
func (c *commit) setAttrs(h vfs.Handle, p id.Path, was vfs.Stat, want entry.Entry) (st vfs.Stat, err error) {
	if err := failpoint.Hit("materialize/before-set"); err != nil {
		return st, err
	}
	var set vfs.Stat // Some systems clear bits of the requested mode.
	if err = h.Chmod(vfs.WithoutSetID(want.Mode)); err == nil {
		set, err = h.Stat()
	}
	if err == nil {
		err = failpoint.Hit("materialize/mode-set")
	}
	if err == nil {
		err = h.SetMTime(want.ModTime)
	}
	if err == nil {
		if st, err = c.fs.Lstat(p); err == nil && st.Ino != was.Ino {
			err = ErrChanged
		}
	}
	if err != nil {
		return st, errors.Join(err, h.Chmod(was.Mode), h.SetMTime(was.MTime))
	}
	st, err = h.Stat()
	if err != nil {
		return st, err
	}
	if st.Size != was.Size || st.Mode != set.Mode {
		return st, ErrChanged
	}
	return st, nil
}

// setDirMode sets a directory's mode. It runs after all steps inside the directory.
func (c *commit) setDirMode(s *step) error {
	it := &c.staged.plan.items[s.item]
	expect := s.expect
	if st := c.results[s.item].Stat; st.Kind == vfs.Dir {
		expect = st // An earlier step installed it.
	}
	st, err := c.fs.Lstat(s.path)
	if err != nil {
		return err
	}
	if !c.withOriginalMode(s.path, st).Same(expect) {
		return ErrChanged
	}
	if err := c.adjustInPlace(it, st); err != nil {
		return err
	}
	if st.Mode != it.Want.Mode {
		if err := failpoint.Hit("materialize/before-dir-mode"); err != nil {
			return err
		}
		if err := c.fs.ChmodSame(s.path, st, it.Want.Mode); err != nil {
			return err
		}
		c.markDirty(s.path)
		if st, err = c.fs.Lstat(s.path); err != nil {
			return err
		}
		if st.Kind != vfs.Dir || st.Ino != expect.Ino {
			return ErrChanged
		}
	}
	delete(c.overrides, s.path)
	c.markDone(s.item, st)
	return nil
}
