package meta

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// Conflicts calls fn for each of the folder's conflict records, oldest first.
func (v *FolderView) Conflicts(fn func(Conflict) error) (err error) {
	t := v.paths()
	defer func() { err = closeTree(t.Tree, err) }()
	return v.d.prefix(folderKey(keyConflict, v.folder), func(k, b []byte) error {
		x, err := decodeConflict(v.folder, conflictNumber(k), b)
		if err != nil {
			return err
		}
		if v.hidesConflict(t.Tree, x) {
			return t.Err()
		}
		x.setPaths(t)
		if err := t.Err(); err != nil {
			return err
		}
		return fn(x)
	})
}

// conflictNumber returns the number at the end of a conflictKey or openKey.
func conflictNumber(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

// Conflict returns conflict record n and reports whether it exists.
func (v *FolderView) Conflict(n uint64) (Conflict, bool, error) {
	x, ok, err := v.d.conflict(v.folder, n)
	if !ok {
		return x, false, err
	}
	t := v.paths()
	if v.hidesConflict(t.Tree, x) {
		return Conflict{}, false, t.Close()
	}
	x.setPaths(t)
	return x, true, t.Close()
}

// revision returns the revision at which to read the conflict's paths and sides.
func (c Conflict) revision() id.Revision { return cmp.Or(c.frozenAt, ^id.Revision(0)) }

func (c *Conflict) setPaths(t history.Paths) {
	_, r := t.Retained(c.revision())
	c.Path = t.Locate(c.ID, r).Path
	c.CopyPath = t.Locate(c.CopyID, r).Path
}

// current returns the winning entry at r or, if it has been deleted, the one that took its place.
func (c Conflict) current(t *history.Tree, r id.Revision) history.Record {
	x := t.At(c.ID, r)
	if i, ok := t.ChildAt(x.Location, r); ok && !x.IsLive() && i != c.CopyID {
		return t.At(i, r)
	}
	return x
}

// Sides holds the versions involved in a conflict. A missing base or a deleted side has an
// Absent Entry. A hidden loser is returned with its Entry filled in.
type Sides struct {
	// Base is the common ancestor.
	Base Version
	// Current is the version at the conflict's path: at the head if the conflict is open, and
	// just before the resolution otherwise.
	Current Version
	// Other is the losing version, including later edits to the conflict copy.
	Other Version
}

// side returns an entry's version at r, with a path and revision under which FolderView.At finds it.
func side(t history.Paths, i entry.ID, r id.Revision) Version {
	x := t.Locate(i, r)
	if byPath := t.Lookup(x.Path, r); byPath.Version == x.Version {
		x = byPath
	}
	out := versionOf(x)
	out.Entry = cmp.Or(out.Entry, out.Lost)
	return out
}

// Sides returns the versions involved in conflict x.
func (v *FolderView) Sides(x Conflict) (Sides, error) {
	t, r := v.paths(), x.revision()
	s := Sides{Base: side(t, x.ID, x.Base), Current: side(t, x.current(t.Tree, r).ID, r), Other: side(t, x.CopyID, r)}
	return s, t.Close()
}

// OriginalSides returns the winning and losing versions as they were when the conflict occurred.
func (v *FolderView) OriginalSides(x Conflict) (winner, loser Version, err error) {
	t := v.paths()
	return side(t, x.ID, x.Winner), side(t, x.CopyID, x.Loser), t.Close()
}

// conflictTracker opens and closes the conflict records of one commit.
type conflictTracker struct {
	c *commit
	// reported holds the conflicts that the rules found in changes.
	reported []rules.Conflict
	changes  []entry.Change
	// affected holds the open records whose entries changed, with the user's choice if there is one.
	affected map[uint64]command.Keep
	// reopens is true if restoring a conflict copy reopens its conflict.
	reopens bool
}

func (k *conflictTracker) findAffected(records []history.Record) error {
	if k.c.state.Open == 0 {
		return nil
	}
	if k.affected == nil {
		k.affected = map[uint64]command.Keep{}
	}
	all := folderKey(keyOpen, k.c.folder.ID)
	it, err := k.c.t.db.Iter(all, kv.PrefixEnd(all))
	if err != nil {
		return err
	}
	for i := range records {
		prefix := slices.Concat(all, records[i].ID[:])
		for it.Seek(prefix); it.Next() && bytes.HasPrefix(it.Key(), prefix); {
			if n := conflictNumber(it.Key()); k.affected[n] == 0 {
				k.affected[n] = 0
			}
		}
	}
	return it.Close()
}

// writeRecords closes, reopens and opens the records that the commit affects. The commit's state must already have
// its final revision. Each write extends a digest that nodes compare, so their order is part of the rules.
func (k *conflictTracker) writeRecords() error {
	openCopies, err := k.closeResolved()
	if err != nil {
		return err
	}
	if k.reopens {
		if err := k.reopenRestored(); err != nil {
			return err
		}
	}
	k.recordReported(openCopies)
	return nil
}

// closeResolved closes the affected records that the commit resolves. It returns the copies of the other ones.
func (k *conflictTracker) closeResolved() (openCopies map[entry.ID]bool, err error) {
	c := k.c
	openCopies = map[entry.ID]bool{}
	for _, number := range slices.Sorted(maps.Keys(k.affected)) {
		conflict, ok, err := reader{c.t}.conflict(c.folder.ID, number)
		if err != nil {
			return nil, err
		}
		if !ok || conflict.State != ConflictOpen {
			return nil, fmt.Errorf("%w: conflict %d is indexed as open but is not", ErrCorrupt, number)
		}
		// The choice of a ResolveCmd counts for more than what its changes look like.
		keep := cmp.Or(k.affected[number], k.impliedChoice(conflict))
		if keep == 0 {
			openCopies[conflict.CopyID] = true
			continue
		}
		conflict.State = ConflictResolved
		conflict.Resolution = keep.String()
		conflict.ResolvedBy = c.header.Node
		conflict.ResolvedAt = id.Revision(c.state.Revision)
		// The record goes on showing both sides as they were just before the resolution changed them.
		conflict.frozenAt = c.head
		if conflict.Hidden && keep == command.KeepBoth {
			// This copy only becomes a file through the resolution.
			conflict.Hidden = false
			conflict.frozenAt = conflict.ResolvedAt
		}
		k.write(conflict)
	}
	return openCopies, nil
}

// recordReported creates the records of the conflicts that the rules have found.
func (k *conflictTracker) recordReported(openCopies map[entry.ID]bool) {
	if len(k.reported) == 0 {
		return
	}
	// The common ancestor is the old value of the change that caused the conflict. The rules may have applied that
	// change to another entry than the one that it names, so its base is the better way to find it.
	byID := map[entry.ID]*entry.Change{}
	byBase := map[entry.VersionID]*entry.Change{}
	for i := range k.changes {
		if change := &k.changes[i]; change.Old.Exists() {
			byID[change.ID] = change
			byBase[change.Base] = change
		}
	}
	for _, found := range k.reported {
		if openCopies[found.Copy] {
			continue // The copy has an open record already.
		}
		conflict := k.newRecord(found)
		cause := cmp.Or(byBase[found.Base], byID[found.ID])
		// Two entries that only want the same name have no common ancestor.
		if cause != nil && found.Kind != rules.NameConflict {
			conflict.Base = k.baseRevision(found.ID, cause)
		}
		k.write(conflict)
	}
}

// impliedChoice returns how the commit resolves x by ordinary file operations, or 0 if it does not.
func (k *conflictTracker) impliedChoice(x Conflict) command.Keep {
	oldWinner, oldLoser := x.current(k.c.base, k.c.head), k.c.base.Head(x.CopyID)
	winner, loser := k.c.after(oldWinner.ID), k.c.after(x.CopyID)
	inPlace := loser.Parent == oldLoser.Parent || loser.Parent == winner.Parent
	switch {
	case !loser.IsLive() && winner.IsLive() && winner.Kind != entry.Dir && winner.Content == loser.Content:
		return command.KeepLoser
	case loser.State == entry.Hidden:
		return 0
	case !loser.IsLive():
		return command.KeepWinner
	case loser.Location == oldWinner.Location:
		return command.KeepLoser
	case !x.Hidden && loser.Name == oldLoser.Name && inPlace:
		return 0 // The copy was edited, or moved along with the original.
	}
	return command.KeepBoth
}

func (k *conflictTracker) newRecord(found rules.Conflict) Conflict {
	c := k.c
	c.state.Conflicts++
	x := Conflict{
		Folder: c.folder.ID, Number: c.state.Conflicts, ID: found.ID, CopyID: found.Copy, Time: c.header.Time,
		Kind: command.ConflictEditEdit, State: ConflictOpen, LoserNode: c.header.Node,
	}
	if c.header.Changes > 0 {
		x.Loser = c.header.Revision
	}
	before, loser := c.base.At(found.ID, c.head), c.after(found.Copy)
	earlier, ok, err := reader{c.t}.commit(x.Folder, before.Revision)
	c.base.Fail(err)
	x.Winner = earlier.Revision
	x.WinnerNode = earlier.Node
	if !ok {
		x.Winner = x.Loser
		x.WinnerNode = x.LoserNode
	}
	switch found.Kind {
	case rules.NameConflict:
		x.Kind = command.ConflictCreateCreate
		if loser.Kind != c.after(found.ID).Kind {
			x.Kind = command.ConflictKinds
		}
	case rules.MoveConflict:
		x.Kind = command.ConflictRenameRename
	case rules.DeleteConflict:
		x.Kind = command.ConflictEditDelete
		if !before.IsLive() {
			x.Winner, x.Loser = x.Loser, x.Winner
			x.WinnerNode, x.LoserNode = x.LoserNode, x.WinnerNode
		}
	}
	x.Hidden = loser.State == entry.Hidden
	if !loser.Exists() || found.Automatic {
		x.State = ConflictAutomatic
		x.frozenAt = id.Revision(c.state.Revision)
	}
	return x
}

// maxBaseSearch limits the versions that one commit reads to find common ancestors.
const maxBaseSearch = 1 << 20

// baseRevision returns the revision of the version of an entry that a change was based on. If that
// is not stored, it settles for one with the same content, and then for 0.
func (k *conflictTracker) baseRevision(i entry.ID, change *entry.Change) (r id.Revision) {
	limit := maxBaseSearch / len(k.reported)
	for x := range k.c.base.Records(i, k.c.head) {
		limit--
		if limit < 0 {
			break
		}
		sameContent := x.IsLive() && x.Content == change.Old.Content
		if sameContent {
			r = x.Revision
			if x.Version.Version == change.Base {
				break
			}
		} else if r != 0 {
			break
		}
	}
	return r
}

// write stores a record that is new, or whose state has changed. An open one is indexed under the
// entries whose changes can resolve it.
func (k *conflictTracker) write(x Conflict) {
	c := k.c
	c.header.Records = recordsHash(c.header.Records, x)
	c.t.set(conflictKey(x.Folder, x.Number), packRow(x.row()))
	switch x.State {
	case ConflictOpen:
		c.state.Open++
		c.t.set(openKey(x.Folder, x.CopyID, x.Number), []byte{})
		if x.Hidden {
			c.t.set(openKey(x.Folder, x.ID, x.Number), []byte{})
		}
	case ConflictResolved:
		c.state.Open--
		c.t.delete(openKey(x.Folder, x.CopyID, x.Number))
		c.t.delete(openKey(x.Folder, x.ID, x.Number))
	}
}
