package meta

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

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

// Sides returns the versions involved in conflict x.
func (v *View) Sides(x Conflict) (s Sides, err error) {
	head, err := v.head(x.Folder)
	if err != nil {
		return s, err
	}
	if x.Base != 0 {
		if s.Base, err = v.ancestorAt(x.Folder, x.Path, x.Base); err != nil {
			return s, err
		}
	}
	if x.State == ConflictAutomatic {
		return v.automaticSides(x, s)
	}
	until, changed := head, false
	if x.State == ConflictResolved {
		until, changed = min(head, x.ResolvedAt), x.Resolution != KeepWinner.String() && x.Resolution != KeepBoth.String()
	}
	if s.Current, err = v.newestOf(x.Folder, x.Path, until, func(y Version) bool {
		return !changed || y.Revision < x.ResolvedAt || y.Revision <= x.Loser
	}); err != nil {
		return s, err
	}
	s.Other, err = v.newestOf(x.Folder, x.CopyPath, until, func(y Version) bool {
		return x.Hidden && y.Lost.Kind != Absent || !x.Hidden && y.storedEntry().Kind != Absent
	})
	if s.Other.Lost.Kind != Absent {
		s.Other.Entry = s.Other.Lost
	}
	return s, err
}

// OriginalSides returns the winning and losing versions as they were when the conflict
// occurred.
func (v *View) OriginalSides(x Conflict) (winner, loser Version, err error) {
	if winner, err = v.ancestorAt(x.Folder, x.Path, x.Winner); err != nil {
		return winner, loser, err
	}
	if !x.Hidden {
		loser, err = v.ancestorAt(x.Folder, x.CopyPath, x.Loser)
		return winner, loser, err
	}
	loser, err = v.newestOf(x.Folder, x.CopyPath, x.Loser, func(y Version) bool { return y.Lost.Kind != Absent })
	loser.Entry = loser.Lost
	return winner, loser, err
}

// automaticSides completes s for an automatically resolved conflict.
func (v *View) automaticSides(x Conflict, s Sides) (Sides, error) {
	var err error
	if x.Winner != 0 {
		if s.Current, err = v.ancestorAt(x.Folder, x.Path, x.Winner); err != nil {
			return s, err
		}
		if to := s.Current.To; to != "" { // the first of two renames
			y, _, err := v.d.at(x.Folder, to, x.Winner)
			if err != nil {
				return s, err
			}
			s.Current = y.Version
		}
	}
	if x.Kind == ConflictEditDelete { // the delete may have been dropped without creating a version
		s.Other = Version{Path: x.Path, Revision: x.Loser}
		return s, nil
	}
	if x.Loser != 0 {
		s.Other, err = v.ancestorAt(x.Folder, x.Path, x.Loser)
	}
	return s, err
}

// newestOf returns the newest version of p at or before until that satisfies want.
func (v *View) newestOf(f id.Folder, p id.Path, until id.Revision, want func(Version) bool) (out Version, err error) {
	return v.d.newestOf(f, p, until, want)
}

func (d reader) newestOf(f id.Folder, p id.Path, until id.Revision, want func(Version) bool) (out Version, err error) {
	out.Path = p
	err = d.versions(f, p, until, 0, func(y version) (bool, error) {
		if !want(y.Version) {
			return true, nil
		}
		out = y.Version
		return false, nil
	})
	return out, err
}

// ancestorAt returns the version at r of the entry that is now at p. It follows moves made
// since r, and earlier moves that a rollback has since undone.
func (v *View) ancestorAt(f id.Folder, p id.Path, r id.Revision) (Version, error) {
	head, err := v.head(f)
	if err != nil {
		return Version{}, err
	}
	pruned, err := v.pruned(f)
	if err != nil {
		return Version{}, err
	}
	return v.d.ancestorAt(f, p, r, head, pruned, func(id.Revision) {})
}

// ancestorAt implements View.ancestorAt. It calls visit with the revision of each version that
// the result depends on.
func (d reader) ancestorAt(f id.Folder, p id.Path, r, head id.Revision, pruned prunedSet, visit func(id.Revision)) (Version, error) {
	from := p
	for range maxHops {
		x, _, err := d.atChecked(f, p, r, pruned)
		if visit(x.Revision); err != nil || x.live() {
			return x.Version, err
		}
		move, err := d.newestOf(f, p, head, func(y Version) bool { return y.Entry.Kind != Absent && y.From != "" })
		if err != nil {
			return Version{}, err
		}
		if move.From == "" || move.Revision <= r {
			break
		}
		visit(move.Revision)
		p, head = move.From, move.Revision-1
	}
	x, _, err := d.atChecked(f, from, r, pruned)
	for i := 0; err == nil && !x.live() && x.To != "" && i < maxHops; i++ {
		visit(x.Revision)
		x, _, err = d.atChecked(f, x.To, r, pruned)
	}
	visit(x.Revision)
	return x.Version, err
}

// rowWriter is a write buffer that can read its own writes. txn and spillBatch implement it.
type rowWriter interface {
	kv.Reader
	set(key, value []byte)
	delete(key []byte)
}

// spillBatch writes rows to the store in batches of bounded size.
type spillBatch struct {
	*kv.Batch
	db    *kv.DB
	limit int
}

func newSpillBatch(db *kv.DB, limit int) *spillBatch {
	return &spillBatch{db.NewReadBatch(), db, limit}
}

func (b *spillBatch) set(key, value []byte) { b.Set(key, value) }
func (b *spillBatch) delete(key []byte)     { b.Delete(key) }

// flushIfFull commits the batch if it has reached its limit. Call it only between rows that
// need not be written atomically.
func (b *spillBatch) flushIfFull() error {
	if b.Len() < b.limit {
		return nil
	}
	err := b.Commit(false)
	b.Batch = b.db.NewReadBatch()
	return err
}

// finish commits the remaining rows if err is nil. Otherwise it discards them and returns err.
func (b *spillBatch) finish(err error) error {
	if err != nil {
		b.Discard()
		return err
	}
	return b.Commit(false)
}

// writeRecords writes the conflict records that the commit created or updated and returns the
// new running digest. hasRevision is true if the commit creates a revision.
func (c *commit) writeRecords(hasRevision bool) (id.Digest, error) {
	sum, err := getFixed[id.Digest](c.state.Records)
	if err != nil {
		return sum, err
	}
	size := 0
	for i := range c.conflicts {
		x := &c.conflicts[i]
		if !hasRevision {
			x.forget(c.rev, c.head.Revision)
		}
		sum = recordsHash(sum, *x)
		size += 400 + 2*len(x.Path) + 2*len(x.CopyPath)
	}
	c.state.Records = putFixed(sum)
	rest := c.conflicts
	if size >= c.t.limit {
		if rest, err = c.spillRecords(); err != nil {
			return sum, err
		}
	}
	for _, x := range rest {
		if err := writeRecord(c.t, x); err != nil {
			return sum, err
		}
	}
	return sum, nil
}

// spillRecords writes the new records directly to the store, where they are invisible until the
// folder's state row counts them. It returns the updates to existing records, which must be
// written atomically with the entry.
func (c *commit) spillRecords() (rest []Conflict, err error) {
	if err := c.t.flush(); err != nil {
		return nil, err
	}
	before, err := reader{c.t}.state(c.folder)
	if err != nil {
		return nil, err
	}
	b := newSpillBatch(c.t.db, c.t.limit)
	for _, x := range c.conflicts {
		if x.Number <= before.Conflicts {
			rest = append(rest, x)
		} else if err = writeRecord(b, x); err == nil {
			err = b.flushIfFull()
		}
		if err != nil {
			break
		}
	}
	return rest, b.finish(err)
}

// dropUnfinishedRecords deletes and unindexes the conflict records that s does not count.
func dropUnfinishedRecords(db *kv.DB, f id.Folder, s rowState) error {
	b := newSpillBatch(db, maxBatch)
	return b.finish(reader{db}.conflicts(f, s.Conflicts+1, kv.PrefixEnd(folderKey(keyConflict, f)), func(x Conflict) error {
		if err := indexOpen(b, x, false); err != nil {
			return err
		}
		b.delete(conflictKey(f, x.Number))
		return b.flushIfFull()
	}))
}

// writeRecord writes x and updates the index of open conflicts.
func writeRecord(w rowWriter, x Conflict) error {
	old, _, err := reader{w}.conflict(x.Folder, x.Number)
	if err == nil {
		err = indexOpen(w, old, false)
	}
	if err == nil {
		err = indexOpen(w, x, true)
	}
	w.set(conflictKey(x.Folder, x.Number), packRow(x.row()))
	return err
}

// indexOpen adds x to the index of open conflicts under both its paths, or removes it. It does
// nothing unless x is open.
func indexOpen(w rowWriter, x Conflict, add bool) error {
	if x.State != ConflictOpen {
		return nil
	}
	for _, p := range []id.Path{x.Path, x.CopyPath} {
		var o rowOpen
		key := openKey(x.Folder, p)
		if _, err := (reader{w}).row(key, &o); err != nil {
			return fmt.Errorf("index conflict %d: %w", x.Number, err)
		}
		i, found := slices.BinarySearch(o.Numbers, x.Number)
		switch {
		case found == add:
			continue
		case add:
			o.Numbers = slices.Insert(o.Numbers, i, x.Number)
		default:
			o.Numbers = slices.Delete(o.Numbers, i, i+1)
		}
		if len(o.Numbers) == 0 {
			w.delete(key)
		} else {
			w.set(key, packRow(&o))
		}
	}
	return nil
}
