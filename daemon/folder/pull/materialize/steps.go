package materialize

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// runStep executes one step and updates the result of its item. If the result is not Done, the
// item's later steps are skipped.
func (c *commit) runStep(s *step, in *intent) {
	if err := failpoint.Hit("materialize/before-step"); err != nil {
		c.setResult(s.item, Blocked, err)
		return
	}
	var err error
	switch s.op {
	case opRemove:
		err = c.remove(s, in)
	case opRmdir:
		err = c.rmdir(s)
	case opInstall:
		err = c.install(s, in)
	case opAttr:
		err = c.updateAttrs(s)
	case opDirMode:
		err = c.setDirMode(s)
	}
	r := &c.results[s.item]
	if err != nil {
		r.State = classify(err)
		r.Err = fmt.Errorf("%v %q: %w", s.op, s.path, err)
		r.Stat = vfs.Stat{}
		c.unfinished[s.path.Dir()] = true
	}
}

// String returns the verb that error messages use for the operation.
func (o op) String() string {
	switch o {
	case opRemove:
		return "remove"
	case opRmdir:
		return "remove directory"
	case opInstall:
		return "install"
	case opAttr, opDirMode:
		return "set attributes of"
	}
	return "unknown step at"
}

// classify maps the error of a step to the state of its item.
func classify(err error) State {
	switch {
	case err == nil:
		return Done
	case errors.Is(err, vfs.ErrBusy):
		return Busy
	case errors.Is(err, ErrChanged), errors.Is(err, vfs.ErrChanged), errors.Is(err, fs.ErrExist), errors.Is(err, fs.ErrNotExist),
		errors.Is(err, vfs.ErrEscape), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.EISDIR):
		return Raced
	}
	return Blocked
}

// markDone records that item i is installed and has the stat st.
func (c *commit) markDone(i int, st vfs.Stat) {
	c.results[i].State = Done
	c.results[i].Stat = st
}

// rename renames from to to and marks both parent directories for syncing.
func (c *commit) rename(from, to id.Path, m vfs.RenameMode) error {
	err := c.withWritableDirs([]id.Path{from.Dir(), to.Dir(), from, to}, to, func() error { return c.dirs.Rename(from, to, m) })
	if err == nil {
		if len(c.overrides) > 0 {
			c.rebaseOverrides(from, to, m)
		}
		c.markDirty(from.Dir())
		c.markDirty(to.Dir())
	}
	return err
}

// renameAt hits the failpoint named window and then renames. Tests use the failpoint to act
// between the caller's checks and the rename.
func (c *commit) renameAt(window string, from, to id.Path, m vfs.RenameMode) error {
	if err := failpoint.Hit(window); err != nil {
		return err
	}
	return c.rename(from, to, m)
}

// place is like renameAt for the rename of a staged entry to its final path.
func (c *commit) place(window string, s *step, in *intent, m vfs.RenameMode) error {
	err := c.renameAt(window, in.stage, s.path, m)
	if errors.Is(err, vfs.ErrReversed) {
		return errors.Join(err, c.preserveReversed(s, in))
	}
	return err
}

// markDirty schedules dir to be synced at the end of the batch. Staging directories are skipped
// because stale entries in them are harmless, even second names of installed files.
func (c *commit) markDirty(dir id.Path) {
	if !dir.Within(tmpDir) {
		c.dirtyDirs[dir] = true
	}
}

// remove deletes a file or symlink by moving it to the kept directory.
func (c *commit) remove(s *step, in *intent) error {
	if s.expect.Kind != vfs.Absent && s.expect.Kind != vfs.File && s.expect.Kind != vfs.Symlink {
		return fmt.Errorf("cannot remove a %v: %w", s.expect.Kind, ErrChanged)
	}
	g, err := c.guardUnused(s)
	if err != nil {
		return err
	}
	defer g.release()
	if err := c.renameAt("materialize/before-remove", s.path, in.kept, vfs.NoReplace); err != nil {
		return err
	}
	if err := c.verifyDisplaced(g, in, in.kept); err != nil {
		return c.putBack(in, in.kept, s.path, err)
	}
	c.results[s.item].Displaced = in.kept
	c.markDone(s.item, vfs.Stat{})
	return nil
}

// verifyDisplaced checks that the entry just renamed to p is the expected one and is
// unmodified. If p is its final location, it is tracked for Sweep.
func (c *commit) verifyDisplaced(g *guard, in *intent, p id.Path) error {
	if err := failpoint.Hit("materialize/displaced"); err != nil {
		return err
	}
	st, err := c.dirs.Lstat(p)
	if err != nil {
		return err
	}
	if !c.withOriginalMode(p, st).SameIgnoringCTime(in.expect) {
		return ErrChanged
	}
	if st.Kind == vfs.Symlink && in.was.Kind == entry.Symlink {
		if target, err := c.fs.Readlink(p); err != nil || target != in.was.Target {
			return errors.Join(ErrChanged, err)
		}
	}
	if !g.intact() {
		return vfs.ErrBusy // Another process is waiting to write to it.
	}
	if p == in.kept || in.displacesInPlace() {
		c.trackDisplaced(in, p, in.path, st, g.leased() || st.Kind == vfs.Symlink)
	}
	return nil
}

// putBack moves an entry that should not have been displaced from p back to path. It returns
// cause, the reason for the rollback.
func (c *commit) putBack(in *intent, p, path id.Path, cause error) error {
	switch err := c.renameAt("materialize/before-put-back", p, path, vfs.NoReplace); {
	case err == nil:
	case classify(err) == Raced:
		c.preserveUserEntry(in, p, path)
	default:
		// A scan would mistake the missing path for a deletion by the user. Fail the commit so
		// that Recover tries again.
		c.fatal = fmt.Errorf("move %q back to %q: %w", p, path, errors.Join(cause, err))
	}
	return cause
}

// install moves a staged entry to its final path.
func (c *commit) install(s *step, in *intent) error {
	if s.expect.Kind == vfs.Absent && c.isInUse(s) {
		return vfs.ErrBusy
	}
	var err error
	c.exchanged = vfs.Stat{}
	switch s.expect.Kind {
	case vfs.Absent:
		err = c.place("materialize/before-create", s, in, vfs.NoReplace)
	case vfs.File, vfs.Symlink:
		err = c.replace(s, in)
	case vfs.Dir:
		err = c.replaceDir(s, in)
	default:
		err = fmt.Errorf("cannot replace a %v: %w", s.expect.Kind, ErrChanged)
	}
	if err != nil {
		return err
	}
	return c.verifyInstalled(s, in)
}

// doneIfVanished reports whether a newly installed file or symlink is already gone, as happens
// in a spool directory. If so, it marks the item Done and sets Rescan, so that the removal counts as
// a change to the new version. Installing the file again would undo that change.
func (c *commit) doneIfVanished(s *step, now, installed vfs.Stat) bool {
	if now.Kind != vfs.Absent || installed.Kind == vfs.Dir {
		return false
	}
	c.markDone(s.item, installed)
	c.results[s.item].Rescan = true
	return true
}

// verifyInstalled checks the newly installed entry and sets the result of its item.
func (c *commit) verifyInstalled(s *step, in *intent) error {
	if err := failpoint.Hit("materialize/placed"); err != nil {
		return err
	}
	current, err := c.dirs.Lstat(s.path)
	if err != nil {
		return err
	}
	if c.doneIfVanished(s, current, in.new) {
		return nil
	}
	if current.Kind != in.new.Kind || current.Ino != in.new.Ino {
		// The user has already replaced it. The replacement is not derived from this version,
		// so the version must not be recorded.
		return ErrChanged
	}
	// The rename changed the ctime, so that of the staged file says nothing. The one from just after the
	// exchange reveals even a write that kept the size and mtime.
	wasExchanged := current.Kind == vfs.File && c.exchanged.Ino == current.Ino
	writtenSinceExchange := wasExchanged && c.exchanged.CTime != current.CTime
	current = c.withOriginalMode(s.path, current)
	if writtenSinceExchange || !current.SameIgnoringCTime(in.new) {
		// The user has modified the new version. Recording the current stat would hide that from every scan.
		c.markDone(s.item, in.new)
		c.results[s.item].Rescan = true
		return nil
	}
	c.markDone(s.item, current)
	return nil
}

// replace exchanges the staged entry with the expected file or symlink, which becomes a
// displaced file.
func (c *commit) replace(s *step, in *intent) error {
	oldFile, err := c.guardUnused(s)
	if err != nil {
		return err
	}
	defer oldFile.release()
	// A plain rename would destroy a file that the user has saved since the check. An exchange keeps whatever
	// was there, so it can be examined afterwards and put back.
	err = c.exchange("materialize/before-exchange", s, in)
	if errors.Is(err, vfs.ErrNotSupported) {
		return c.replaceWithoutExchange(oldFile, s, in)
	}
	if err != nil {
		return err
	}
	if err := failpoint.Hit("materialize/exchanged"); err != nil {
		return errors.Join(err, c.undoExchange(s, in))
	}
	if err := c.verifyDisplaced(oldFile, in, in.stage); err != nil {
		return errors.Join(err, c.undoExchange(s, in))
	}
	if in.displacesInPlace() {
		c.results[s.item].Displaced = in.stage
		return nil
	}
	// The old file must leave the staging directory, which is deleted after the batch. A program may still
	// write to it, and Sweep looks for that.
	if err := c.renameAt("materialize/before-keep", in.stage, in.kept, vfs.NoReplace); err != nil {
		return errors.Join(err, c.undoExchange(s, in))
	}
	// The rename changed the ctime again. Sweep may trust the new stat only if no writer can have got in.
	if kept, err := c.fs.Lstat(in.kept); err == nil {
		guarded := oldFile.leased() || kept.Kind == vfs.Symlink
		c.trackDisplaced(in, in.kept, s.path, kept, oldFile.intact() && guarded)
	} else {
		c.trackDisplaced(in, in.kept, s.path, s.expect, false)
	}
	c.results[s.item].Displaced = in.kept
	return nil
}

// exchange swaps the staged entry with the existing one. It stats the new entry immediately, so
// that any later write shows up as a change of ctime.
func (c *commit) exchange(window string, s *step, in *intent) (err error) {
	if in.new.Kind == vfs.File {
		var g guard
		_ = g.acquire(c.dirs, in.stage) // A lease, if there is one, holds off writers until the stat.
		defer g.release()
	}
	if err = c.place(window, s, in, vfs.Exchange); err == nil {
		c.exchanged, _ = c.dirs.Lstat(s.path) // verifyInstalled stats again and reports errors.
	}
	return err
}

// replaceWithoutExchange replaces an entry using two renames. The path does not exist between
// them.
// If a crash comes then, restoreVacated puts the old entry back.
func (c *commit) replaceWithoutExchange(oldFile *guard, s *step, in *intent) error {
	if err := c.renameAt("materialize/before-aside", s.path, in.kept, vfs.NoReplace); err != nil {
		return err
	}
	if err := c.verifyDisplaced(oldFile, in, in.kept); err != nil {
		return c.putBack(in, in.kept, s.path, err)
	}
	if err := c.place("materialize/moved-aside", s, in, vfs.NoReplace); err != nil {
		// Sweep must not take the old file for one that has been replaced. If the user has taken the path
		// meanwhile, putBack tracks it again.
		c.untrackDisplaced(in.kept)
		return c.putBack(in, in.kept, s.path, err)
	}
	c.results[s.item].Displaced = in.kept
	return nil
}

// replaceDir replaces an empty directory with the staged entry.
func (c *commit) replaceDir(s *step, in *intent) error {
	if err := c.checkEmptyDir(s.path, s.expect); err != nil {
		return err
	}
	// Without this sync, removed children could reappear after a power loss and be mistaken for
	// the user's files.
	if err := c.fs.SyncDir(s.path); err != nil {
		return err
	}
	err := c.exchange("materialize/before-exchange-dir", s, in)
	if errors.Is(err, vfs.ErrNotSupported) {
		// The sync took time, and what rmdir removes cannot be put back, so check again.
		if err := c.checkEmptyDir(s.path, s.expect); err != nil {
			return err
		}
		if err := c.rmdirAt(s.path); err != nil {
			return err
		}
		if err = c.place("materialize/removed-dir", s, in, vfs.NoReplace); classify(err) == Blocked {
			c.fatal = fmt.Errorf("replace directory %q: %w", s.path, err) // Recover recreates it; see putBack.
		}
		return err
	}
	if err != nil {
		return err
	}
	if err := failpoint.Hit("materialize/exchanged-dir"); err != nil {
		return errors.Join(err, c.undoExchange(s, in))
	}
	// The user may have replaced the directory or put something in it since the check. The stat shows the
	// first, and rmdir fails on the second.
	displaced, err := c.fs.Lstat(in.stage)
	if err == nil && !c.withOriginalMode(in.stage, displaced).Same(s.expect) {
		err = ErrChanged
	}
	if err == nil {
		err = c.rmdirAt(in.stage)
	}
	if err != nil {
		return errors.Join(err, c.undoExchange(s, in))
	}
	return nil
}

func (c *commit) checkEmptyDir(p id.Path, expect vfs.Stat) error {
	st, err := c.fs.Lstat(p)
	if err != nil {
		return err
	}
	if !c.withOriginalMode(p, st).Same(expect) {
		return ErrChanged
	}
	names, err := c.fs.ReadDir(p)
	if err != nil {
		return err
	}
	if len(names) > 0 || c.unfinished[p] {
		return errNotEmpty
	}
	return nil
}

var errNotEmpty = fmt.Errorf("directory is not empty: %w", vfs.ErrBusy)

// rmdirAt removes the directory p. It returns errNotEmpty if p has entries.
func (c *commit) rmdirAt(p id.Path) error {
	if err := failpoint.Hit("materialize/before-rmdir"); err != nil {
		return err
	}
	err := c.withWritableDirs([]id.Path{p.Dir()}, "", func() error { return c.fs.Rmdir(p) })
	if errors.Is(err, fs.ErrExist) {
		return errNotEmpty
	}
	if err == nil {
		delete(c.overrides, p)
		c.markDirty(p.Dir())
	}
	return err
}

// rmdir removes the step's directory if it is empty and unchanged.
func (c *commit) rmdir(s *step) error {
	st, err := c.fs.Lstat(s.path)
	if err != nil {
		return err
	}
	if !c.withOriginalMode(s.path, st).Same(s.expect) {
		return ErrChanged
	}
	if c.unfinished[s.path] {
		return errNotEmpty // The caller still has a record of something in it.
	}
	if err := c.rmdirAt(s.path); err != nil {
		return err
	}
	c.markDone(s.item, vfs.Stat{})
	return nil
}
