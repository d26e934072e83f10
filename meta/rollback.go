package meta

import (
	"cmp"
	"iter"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// rollback plans the changes that bring back the state of an earlier revision.
type rollback struct {
	// follows is RollbackCmd.Follow.
	follows bool
	c       *commit
	paths   history.Paths
	target  id.Revision
	// structural holds the changes that have to be applied together.
	structural []entry.Change
	// dirs holds the directories that ensureDir has found or planned.
	dirs map[id.Path]entry.ID
}

func (w revisionWriter) rollbackCmd(e logEntry, cmd command.RollbackCmd) (Outcome, error) {
	header := Commit{Folder: cmd.Folder, Origin: command.OriginRollback, Message: cmd.Message, Target: cmd.Target}
	header.ID = cmd.Key.CommitID()
	if !header.ID.IsZero() {
		_, isRepeat, err := w.txn.Get(commitIDKey(cmd.Folder, header.ID))
		if err != nil || isRepeat {
			return Outcome{Kind: Unchanged}, err
		}
	}
	out, err := w.runCommit(e, header, func(c *commit) error { return c.applyRollback(cmd) })
	if err == nil && out.Kind != Refused && !header.ID.IsZero() {
		w.txn.set(commitIDKey(cmd.Folder, header.ID), []byte{})
	}
	return out, err
}

func (c *commit) applyRollback(cmd command.RollbackCmd) error {
	if target := (command.Base{Revision: cmd.Target, Hash: cmd.TargetHash}); !target.IsNone() {
		if err := c.checkBase(target); err != nil {
			return err
		}
	}
	_, pruned, err := reader{c.t}.pruned(cmd.Folder)
	if err != nil {
		return err
	}
	if run, ok := pruned.find(cmd.Target); ok {
		return refusalError(prunedRefusal(run, cmd.Target))
	}
	c.conflicts.reopens = cmd.Reopen
	r := rollback{c: c, paths: history.Paths{Tree: c.base, Retained: pruned.nearest}, target: cmd.Target, dirs: map[id.Path]entry.ID{"": entry.Root}}
	r.follows = cmd.Follow
	switch {
	case len(cmd.Undelete) > 0:
		return r.undelete(cmd.Undelete)
	case cmd.Path == "":
		return r.applyInPhases(r.planFolder)
	}
	if err := cmd.Path.Check(); err != nil {
		return refusef("%v", err)
	}
	if now := r.paths.Live(cmd.Path, c.head); r.follows && now.IsLive() {
		if then := r.paths.Locate(now.ID, r.target); then.IsLive() {
			return r.restoreRenamed(then, now)
		}
	}
	if then := r.paths.Live(cmd.Path, r.target); then.Purged {
		return refusef("that version was purged")
	} else if then.IsLive() {
		if _, err := r.ensureDir(cmd.Path.Dir()); err != nil {
			return err
		}
	} else if now := r.paths.Live(cmd.Path, c.head); now.IsLive() {
		if then := r.paths.Locate(now.ID, r.target); then.IsLive() {
			return r.restoreRenamed(then, now)
		}
	}
	return r.applyInPhases(r.planSubtree(cmd.Path))
}

// restoreRenamed restores an entry that had another path at the target, and leaves it where it is.
func (r *rollback) restoreRenamed(then, now history.Item) error {
	if now.Kind == entry.Dir {
		return refusef("the directory was named %q at revision %d", string(then.Path), r.target)
	}
	if then.Purged {
		return refusef("that version was purged")
	}
	then.Location = now.Location
	return r.applyInPhases(slices.Values([]entry.Change{r.c.change(now.ID, then.Entry)}))
}

// value returns what to restore for a version at the target. In place of purged content it uses that
// of the file that is now at the same path, or else of the same entry. If neither exists, it is zero.
func (r *rollback) value(then history.Record) entry.Entry {
	if !then.Purged {
		return then.Entry
	}
	samePath := r.paths.Live(r.paths.Locate(then.ID, r.target).Path, r.c.head)
	if IsWithheldAt(r.c.base, samePath.Path) && !r.wasWithheld(samePath.Path) {
		samePath = history.Item{} // A person's content must not fill a machine's file.
	}
	for _, now := range []entry.Version{samePath.Version, r.paths.Head(then.ID)} {
		if now.IsLive() && now.Kind == entry.File {
			now.Location = then.Location
			return now.Entry
		}
	}
	return entry.Entry{}
}

// wasWithheld is like IsWithheldAt for a file at the target.
func (r *rollback) wasWithheld(p id.Path) bool {
	for at := range descend(p, entry.File) {
		if IsWithheld(r.c.base, r.paths.Live(at, r.target).Version) {
			return true
		}
	}
	return false
}

// changeMemory is roughly the number of bytes that it takes to apply one change.
const changeMemory = 2 << 10

// applyInPhases applies a plan in three phases: deletions and edits of files, then moves and changes to
// directories, then creations of files. Any part of the first and last phase leaves a valid tree,
// so only the second has to fit in memory. It reads the plan up to twice.
func (r *rollback) applyInPhases(plan iter.Seq[entry.Change]) error {
	var batch []entry.Change
	// add may apply the batch, so the tree must be valid after each change that it is given.
	add := func(change entry.Change) error {
		batch = append(batch, change)
		if len(batch)*changeMemory < r.c.t.limit {
			return nil
		}
		err := r.c.transact(batch)
		batch = batch[:0]
		return err
	}
	hasCreations := false
	// The times of directories alone do not justify a revision.
	worthRevision := len(r.structural) > 0
	for change := range plan {
		if change.Old == change.New {
			continue
		}
		if !entry.OnlyDirTime(change.Old, change.New) {
			worthRevision = true
		}
		switch {
		case createsFile(change):
			// Its directory may be missing, or its name taken, until the second phase is over.
			hasCreations = true
		case change.Moves() || change.Old.Kind == entry.Dir || change.New.Kind == entry.Dir:
			r.structural = append(r.structural, change)
		default:
			if err := add(change); err != nil {
				return err
			}
		}
	}
	if !worthRevision {
		return nil
	}
	// These bypass add, which could divide them: two entries that swap their names must move in one step.
	batch = append(batch, r.structural...)
	if hasCreations {
		// The plan reads the folder as it was before this commit, so it yields the same changes again.
		for change := range plan {
			if !createsFile(change) {
				continue
			}
			if err := add(change); err != nil {
				return err
			}
		}
	}
	return r.c.transact(batch)
}

// createsFile reports whether change creates a file or a symlink.
func createsFile(change entry.Change) bool {
	return !change.Old.Exists() && change.New.Exists() && change.New.Kind != entry.Dir
}

// planFolder returns every entry that has changed since the target to its value then.
func (r *rollback) planFolder(yield func(entry.Change) bool) {
	for p := range r.paths.Between(r.target+1, r.c.head) {
		if r.paths.Revision(p.ID) != p.Revision {
			continue // The entry comes up again.
		}
		x := r.c.change(p.ID, entry.Entry{})
		if then := r.paths.At(p.ID, r.target); then.IsLive() {
			x.New = r.value(then)
		}
		if !yield(x) {
			return
		}
	}
}

// planSubtree restores root and changes nothing outside it. An entry that has since moved out stays
// where it is. Its old value goes to the entry that took its path, or else to a new one.
func (r *rollback) planSubtree(root id.Path) iter.Seq[entry.Change] {
	livesInside := func(entryID entry.ID, at id.Revision) bool {
		item := r.paths.Locate(entryID, at)
		return item.IsLive() && item.Path.Within(root)
	}
	return func(yield func(entry.Change) bool) {
		// substitutes maps the directories that have moved out to those that stand in for them. Paths come in
		// byte order, so a directory is in it before its children need it.
		substitutes := map[entry.ID]entry.ID{}
		for then, now := range r.paths.Compare(root, r.target, r.c.head) {
			// An occupant that was inside at the target is not deleted: its old path will move it back.
			deleteOccupant := now.IsLive() && !livesInside(now.ID, r.target)
			restoredID := then.ID
			movedOut := r.paths.Head(then.ID).IsLive() && !livesInside(then.ID, r.c.head)
			if movedOut {
				// Moving it back would change a path outside root, so another entry gets its old value.
				restoredID = r.c.derive("entry", then.ID)
				if deleteOccupant && now.Kind == then.Kind {
					restoredID = now.ID
					deleteOccupant = false
				}
				r.c.passMark(then.ID, restoredID)
				if then.Kind == entry.Dir {
					substitutes[then.ID] = restoredID
				}
			}
			then.Parent = cmp.Or(substitutes[then.Parent], then.Parent)
			if then.Path == root {
				// The parent of root is not rolled back, and may be another entry than at the target.
				then.Parent = r.dirs[root.Dir()]
			}
			if deleteOccupant && !yield(r.c.change(now.ID, entry.Entry{})) {
				return
			}
			if then.IsLive() && !yield(r.c.change(restoredID, r.value(then.Record))) {
				return
			}
		}
	}
}

// ensureDir returns the directory at p, and restores it if it is missing. It must have existed at
// the target. The only error is a refusal because something else is in the way.
func (r *rollback) ensureDir(p id.Path) (entry.ID, error) {
	if i, ok := r.dirs[p]; ok {
		return i, nil
	}
	then := r.paths.Live(p, r.target).Version
	if r.follows && r.paths.Head(then.ID).IsLive() {
		r.dirs[p] = then.ID
		return then.ID, nil
	}
	parent, err := r.ensureDir(p.Dir())
	if err != nil {
		return parent, err
	}
	i, ok := r.paths.Child(entry.Location{Parent: parent, Name: p.Base()})
	if !ok {
		i = r.restore(then, parent)
	} else if now := r.paths.Head(i); now.Kind != entry.Dir {
		return i, refusef("%q is now a %s; roll back %q instead", string(p), now.Kind, string(p))
	} else if !MayStandIn(r.c.base, now, then) {
		return i, refusef("%q was a person's and is now a machine's; rename it and try again", string(p))
	}
	r.dirs[p] = i
	return i, nil
}

// restore plans to create x in parent. It returns the ID, which is new if the entry lives elsewhere.
func (r *rollback) restore(x entry.Version, parent entry.ID) entry.ID {
	x.Parent = parent
	if r.paths.Head(x.ID).IsLive() {
		substitute := r.c.derive("entry", x.ID)
		r.c.passMark(x.ID, substitute)
		x.ID = substitute
	}
	r.structural = append(r.structural, r.c.change(x.ID, x.Entry))
	return x.ID
}

// isBack reports whether an undelete has nothing to do for what the target has at a path.
func (r *rollback) isBack(then history.Item) bool {
	if r.follows {
		return r.paths.Head(then.ID).IsLive()
	}
	return r.paths.Live(then.Path, r.c.head).IsLive()
}

// undelete applies a rollback that only creates paths; see RollbackCmd.Undelete.
func (r *rollback) undelete(paths []id.Path) error {
	if len(paths) > command.MaxChanges {
		return refusef("cannot undelete more than %d paths at once", command.MaxChanges)
	}
	slices.Sort(paths) // Parents come first.
	for _, p := range slices.Compact(paths) {
		if err := p.Check(); err != nil {
			return refusef("%v", err)
		}
		then := r.paths.Live(p, r.target)
		if !then.IsLive() || then.Purged || r.isBack(then) {
			continue
		}
		parent, err := r.ensureDir(p.Dir())
		if err != nil {
			continue // Something else is in the way.
		}
		if _, isTaken := r.paths.Child(entry.Location{Parent: parent, Name: then.Name}); r.follows && isTaken {
			continue
		}
		restored := r.restore(then.Version, parent)
		if then.Kind == entry.Dir {
			r.dirs[p] = restored
		}
	}
	return r.c.transact(r.structural)
}
