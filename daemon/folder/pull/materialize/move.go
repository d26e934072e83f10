package materialize

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// A Move renames an entry to a path that does not exist.
type Move struct {
	From, To id.Path
	// Expect is the recorded stat of From. Only its kind and inode number must still match, so a file
	// can be moved while it is open or after it was edited.
	Expect vfs.Stat
	// InUse is as in Item.
	InUse func(vfs.FS, id.Path) bool
	// Check, if set, is called after the earlier moves have run. An error prevents the move.
	Check func(vfs.FS) error
}

// Move runs moves in order, makes them durable and passes their results to record. If an entry
// may have changed, its result has Rescan set and keeps the expected stat. Errors must be
// handled like those of Commit.
func (x *Executor) Move(moves []Move, record func([]Result) error) error {
	c, err := x.begin(&Staged{plan: &plan{}})
	if err != nil {
		return err
	}
	defer c.close()
	for _, m := range moves {
		r, err := c.move(m)
		r.State = classify(err)
		r.Err = err
		c.results = append(c.results, r)
	}
	if err := c.finish(record); err != nil {
		return fmt.Errorf("move files: %w", err)
	}
	return nil
}

// move runs one Move. An edit does not prevent it, but the result must not have a stat that hides the edit.
func (c *commit) move(m Move) (Result, error) {
	if m.Expect.Kind == vfs.Dir {
		c.restoreModes() // Recover would not find overridden directories below the new path.
		if err := c.syncUnreachable(m); err != nil {
			return Result{}, err
		}
	}
	st, err := c.fs.Lstat(m.From)
	if err != nil {
		return Result{}, err
	}
	if st.Kind != m.Expect.Kind || st.Ino != m.Expect.Ino {
		return Result{}, ErrChanged
	}
	if m.Check != nil {
		if err := m.Check(c.fs); err != nil {
			return Result{}, err
		}
	}
	// The rename changes the ctime, so only a lease can show that a file was not written meanwhile.
	source, err := c.guard(m.From, m.Expect)
	// If the file is open for writing or has been edited, it is moved unguarded, and rescanned.
	if err == nil {
		defer source.release()
	}
	if m.InUse != nil && m.InUse(c.fs, m.From) {
		return Result{}, vfs.ErrBusy
	}
	unchanged := err == nil && source.detectsWrites(st)
	if err := c.renameAt("materialize/before-move", m.From, m.To, vfs.NoReplace); err != nil {
		return Result{}, err
	}
	if st.Kind == vfs.Dir {
		c.movedDir(m)
	}
	if err = failpoint.Hit("materialize/moved"); err == nil {
		st, err = c.fs.Lstat(m.To)
	}
	st = c.withOriginalMode(m.To, st)
	if err == nil && unchanged && source.intact() && st.SameIgnoringCTime(m.Expect) {
		return Result{Stat: st}, nil
	}
	return Result{Stat: m.Expect, Rescan: true}, nil
}

// syncUnreachable syncs the changed directories that m gives a path which is too long to sync them later.
func (c *commit) syncUnreachable(m Move) error {
	if useSyncAll(c.fs, len(c.dirtyDirs), syncfsMinDirs) {
		return nil
	}
	for d := range c.dirtyDirs {
		if !d.Within(m.From) || len(d.Rebase(m.From, m.To)) <= id.MaxPath {
			continue
		}
		if err := c.fs.SyncDir(d); err != nil && classify(err) != Raced { // Raced means that d no longer exists.
			return err
		}
		delete(c.dirtyDirs, d)
	}
	return nil
}

// movedDir updates the paths of the directories that are yet to be synced.
func (c *commit) movedDir(m Move) {
	if useSyncAll(c.fs, len(c.dirtyDirs), syncfsMinDirs) {
		return // The whole filesystem will be synced.
	}
	for d := range c.dirtyDirs {
		if d.Within(m.From) {
			c.markDirty(d.Rebase(m.From, m.To))
		}
	}
}
