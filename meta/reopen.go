package meta

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// reopenRestored reopens the resolved conflicts whose copies the commit puts back. Resolved records
// have no index, so it reads all the records of the folder.
func (k *conflictTracker) reopenRestored() error {
	c := k.c
	// An entry can have lost several conflicts. Only the last one counts.
	latest := map[entry.ID]uint64{}
	restored := map[uint64]Conflict{}
	// The store has the records as they were before this commit.
	err := reader{c.t.db}.prefix(folderKey(keyConflict, c.folder.ID), func(key, value []byte) error {
		x, err := decodeConflict(c.folder.ID, conflictNumber(key), value)
		if err != nil {
			return err
		}
		delete(restored, latest[x.CopyID])
		if x.closedByChangingCopy() && k.restoresCopy(x) {
			latest[x.CopyID] = x.Number
			restored[x.Number] = x
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, n := range slices.Sorted(maps.Keys(restored)) {
		x := restored[n]
		x.State = ConflictOpen
		x.Resolution = ""
		x.ResolvedBy = id.Node{}
		x.ResolvedAt = 0
		x.frozenAt = 0
		k.write(x)
	}
	return nil
}

// closedByChangingCopy reports whether a revision resolved c by deleting or moving its copy. A user
// who keeps both files as they are leaves nothing to take back.
func (c Conflict) closedByChangingCopy() bool {
	return c.State == ConflictResolved && !c.Hidden && c.frozenAt < c.ResolvedAt
}

// restoresCopy reports whether the commit returns the copy of the resolved conflict x to its name,
// either in its old directory or next to the original.
func (k *conflictTracker) restoresCopy(x Conflict) bool {
	c := k.c
	before := c.base.Head(x.CopyID)
	after := c.after(x.CopyID)
	if !after.IsLive() {
		return false
	}
	if before.IsLive() && before.Location == after.Location {
		return false
	}
	unresolved := c.base.At(x.CopyID, x.frozenAt)
	if unresolved.Revision < x.Loser {
		return false // Every revision in which the conflict was open has been pruned.
	}
	if after.Name != unresolved.Name {
		return false
	}
	return after.Parent == unresolved.Parent || after.Parent == c.after(x.ID).Parent
}
