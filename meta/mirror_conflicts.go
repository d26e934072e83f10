package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// openConflicts returns a folder's open records, oldest first and without their paths.
func (d reader) openConflicts(f id.Folder) ([]Conflict, error) {
	var numbers []uint64
	err := d.prefix(folderKey(keyOpen, f), func(key, _ []byte) error {
		numbers = append(numbers, conflictNumber(key))
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(numbers)
	var open []Conflict
	for _, n := range slices.Compact(numbers) {
		x, _, err := d.conflict(f, n)
		if err != nil {
			return nil, err
		}
		if x.State == ConflictOpen { // In a txn, the index lacks the changes of the current entry.
			open = append(open, x)
		}
	}
	return open, nil
}

// forgetClosed drops the affected records that an earlier revision of the same log entry has closed.
func (k *conflictTracker) forgetClosed() error {
	for n := range k.affected {
		x, _, err := reader{k.c.t}.conflict(k.c.folder.ID, n)
		if err != nil {
			return err
		}
		if x.State != ConflictOpen {
			delete(k.affected, n)
		}
	}
	return nil
}

// setConflicts opens and closes records so that the wanted ones are open. Revisions that delete or move a
// copy have already closed its record, as they did at the owner.
func (m *mirror) setConflicts(wanted []command.MirrorConflict) error {
	open, err := reader{m.t}.openConflicts(m.folder.ID)
	if err != nil {
		return err
	}
	type pair struct{ winner, loser entry.ID }
	missing := map[pair]bool{}
	for _, x := range wanted {
		missing[pair{x.ID, x.CopyID}] = true
	}
	return m.run(Commit{}, func(c *commit) error {
		c.header.Records, err = wire.GetFixed[id.Digest](c.state.Records)
		if err != nil {
			return err
		}
		for _, x := range open {
			if !missing[pair{x.ID, x.CopyID}] {
				c.closeMirrored(x)
			}
			delete(missing, pair{x.ID, x.CopyID})
		}
		for _, x := range wanted {
			if missing[pair{x.ID, x.CopyID}] {
				c.openMirrored(x, maxBaseSearch/len(wanted))
			}
			delete(missing, pair{x.ID, x.CopyID})
		}
		c.state.Records = wire.PutFixed(c.header.Records)
		return nil
	})
}

// closeMirrored closes a record that the owner has resolved without changing the copy.
func (c *commit) closeMirrored(x Conflict) {
	keep := command.KeepWinner
	if c.base.Head(x.CopyID).IsLive() {
		keep = command.KeepBoth
	}
	x.State = ConflictResolved
	x.Resolution = keep.String()
	x.ResolvedAt = c.head
	x.frozenAt = c.head
	c.conflicts.write(x)
}

// openMirrored opens a record, unless its entries are unfit. It reads up to limit versions of each.
func (c *commit) openMirrored(found command.MirrorConflict, limit int) {
	loser := c.base.Head(found.CopyID)
	hasCopy := loser.IsLive() || loser.State == entry.Hidden
	if !hasCopy || found.ID == found.CopyID || c.base.Revision(found.ID) == 0 {
		return
	}
	c.state.Conflicts++
	x := Conflict{
		Folder: c.folder.ID, Number: c.state.Conflicts, ID: found.ID, CopyID: found.CopyID,
		Kind: found.Kind, State: ConflictOpen, Hidden: loser.State == entry.Hidden,
		Base:  findVersion(c.base, found.ID, found.Base, limit).Revision,
		Loser: c.copiedAt(found.CopyID, limit),
	}
	x.Winner = c.base.At(x.ID, x.Loser-1).Revision
	if x.Winner == 0 {
		x.Winner = x.Loser
	}
	won, _, err := reader{c.t}.commit(x.Folder, x.Winner)
	c.base.Fail(err)
	lost, _, err := reader{c.t}.commit(x.Folder, x.Loser)
	c.base.Fail(err)
	x.WinnerNode = won.Node
	x.LoserNode = lost.Node
	x.Time = lost.Time
	c.conflicts.write(x)
}

// copiedAt returns the revision in which an entry became a conflict copy, or else the oldest one that it reads.
func (c *commit) copiedAt(i entry.ID, limit int) (r id.Revision) {
	for x := range c.base.Records(i, c.head) {
		r = x.Revision
		limit--
		if x.CopyOf != entry.Root || limit <= 0 {
			break
		}
	}
	return r
}
