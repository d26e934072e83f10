package materialize

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// undoExchange rolls back an exchange that displaced an unexpected entry. If the user has
// changed the path again, the newest entry stays there and the older one is preserved.
func (c *commit) undoExchange(s *step, in *intent) error {
	// The first exchange is the rollback. The second happens only if that displaced a newer change.
	for range 2 {
		beforeUndo, _ := c.fs.Lstat(s.path)
		if err := c.renameAt("materialize/before-undo", in.stage, s.path, vfs.Exchange); err != nil {
			if errors.Is(err, fs.ErrNotExist) && c.rename(in.stage, s.path, vfs.NoReplace) == nil {
				return nil // The user removed the new entry, so a plain rename restored the old one.
			}
			break
		}
		swappedOut, err := c.fs.Lstat(in.stage)
		if err != nil {
			return err
		}
		if swappedOut.SameIgnoringCTime(in.new) {
			return c.preserveRolledBack(s, in, swappedOut, beforeUndo)
		}
		// The user changed the new entry too. That change is the newest, so swap it back.
	}
	// The rollback did not leave the staged entry at the staging path, or failed. What is there instead must
	// not be deleted with the staging directory.
	swappedOut, err := c.fs.Lstat(in.stage)
	if err != nil {
		// The entry may be the user's. Fail the commit so that it survives until Recover.
		c.fatal = fmt.Errorf("stat file moved from %q to %q: %w", s.path, in.stage, err)
		return err
	}
	if swappedOut.Kind == vfs.Absent || swappedOut.SameIgnoringCTime(in.new) {
		return nil
	}
	c.preserveUserEntry(in, in.stage, s.path)
	return nil
}

// preserveReversed handles what a reversed rename has brought back to the staging path. The staged entry was
// briefly visible, so the user may have opened, modified or replaced it.
func (c *commit) preserveReversed(s *step, in *intent) error {
	returned, err := c.fs.Lstat(in.stage)
	if err != nil {
		// The entry may be the user's. Fail the commit so that it survives until Recover.
		c.fatal = fmt.Errorf("stat file moved from %q to %q: %w", s.path, in.stage, err)
		return err
	}
	// The entry becomes a batch of its own, so that Sweep also finds it after a restart. The current batch
	// may have no log, and if it has one, in.kept stands there for the old version.
	batch := randomName()
	separate := *in
	separate.kept = keptDir.Join(batch + "-0")
	tracked := len(c.displacedFiles)
	if returned.SameIgnoringCTime(in.new) {
		// There is no stat from while it was visible, so only its hash decides whether a big file is intact.
		err = c.preserveRolledBack(s, &separate, returned, c.exchanged)
	} else {
		c.preserveUserEntry(&separate, in.stage, s.path)
	}
	if len(c.displacedFiles) == tracked {
		return err
	}
	displaced := c.displacedFiles[tracked]
	displaced.batch = batch
	removal := intent{op: opRemove, path: s.path, kept: displaced.File, was: displaced.Was, wasVer: displaced.WasVersion}
	return writeIntents(c.fs, batchPath(batch), []intent{removal})
}

// preserveRolledBack handles a staged entry that was briefly visible at its final path, where a
// program may have opened or modified it. st is its current stat, and before is its stat just
// before the rollback.
func (c *commit) preserveRolledBack(s *step, in *intent, st, before vfs.Stat) error {
	item := &c.staged.plan.items[s.item]
	switch {
	case st.Kind == vfs.Dir:
		// Sweep cannot reingest a directory, so one that the user has changed must become visible again.
		if c.subtreeUnmodified(s.item) {
			return nil
		}
		if err := MoveToRecoveredName(c.fs, in.stage, s.path, c.markDirty); err != nil {
			c.fatal = fmt.Errorf("restore local changes in %q from %q: %w", s.path, in.stage, err)
		}
		return nil
	case st.Kind != vfs.File, st.Size >= bigFile && before.Same(c.exchanged) && c.stagedUnmodified(in):
		return nil // An intact big file stays staged so that it is not pulled again.
	}
	// A program may still have the file open. Treat it as a displaced copy of the new version, so that
	// Sweep reingests it if it turns out to differ from that.
	rolledBack := *in
	rolledBack.was = item.Want
	rolledBack.wasVer = item.Version
	if err := c.rename(in.stage, in.kept, vfs.NoReplace); err != nil {
		c.fatal = fmt.Errorf("preserve rolled-back version of %q at %q: %w", s.path, in.stage, err)
		return err
	}
	c.trackDisplaced(&rolledBack, in.kept, s.path, st, false)
	return nil
}

// stagedUnmodified reports whether the staged file is unmodified and has no writers. It hashes
// the file because a write may have preserved the size and mtime.
func (c *commit) stagedUnmodified(in *intent) bool {
	h, err := c.dirs.Open(in.stage)
	if err != nil {
		return false
	}
	defer h.Close()
	l, err := h.Lease()
	if err != nil {
		return false
	}
	defer l.Release()
	sum, err := hashHandle(h)
	return err == nil && sum == in.content && l.Held()
}

// subtreeUnmodified reports whether the subtree of item top contains exactly what was staged.
func (c *commit) subtreeUnmodified(top int) bool {
	names := 0
	for i, r := range c.staged.plan.roles {
		if r.owner != top || r.stage == entry.Absent || c.results[i].Failed() {
			continue
		}
		p, was := c.staged.entries[i].treePath, c.staged.entries[i].stat
		st, err := c.fs.Lstat(p)
		if err != nil || !st.Same(was) {
			return false
		}
		if st.Kind == vfs.Dir {
			in, err := c.fs.ReadDir(p)
			if err != nil {
				return false
			}
			names += len(in)
		}
		if i != top {
			names--
		}
	}
	return names == 0
}
