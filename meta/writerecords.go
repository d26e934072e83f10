package meta

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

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
