package meta

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// rows are point rows that show their own writes: those of the entry under way, or a batch.
type rows interface {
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

// pause comes between rows that need not be written together.
func (b *spillBatch) pause() error {
	if b.Len() < b.limit {
		return nil
	}
	err := b.Commit(false)
	b.Batch = b.db.NewReadBatch()
	return err
}

// end writes the rest, unless there was an error.
func (b *spillBatch) end(err error) error {
	if err != nil {
		b.Discard()
		return err
	}
	return b.Commit(false)
}

// writeRecords writes the conflict records that were made or resolved and returns
// the digest of all so far. made: the revision under way will be.
func (c *commit) writeRecords(made bool) (id.Digest, error) {
	sum, err := getFixed[id.Digest](c.state.Records)
	if err != nil {
		return sum, err
	}
	size := 0
	for i := range c.conflicts {
		x := &c.conflicts[i]
		if !made {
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

// spillRecords writes the new records to the store, after the complete entries. Nobody sees them before the folder's
// state counts them. It returns the others, which change what can be seen.
func (c *commit) spillRecords() (rest []Conflict, err error) {
	if err := c.t.flush(); err != nil {
		return nil, err
	}
	before, err := reads{c.t}.state(c.folder)
	if err != nil {
		return nil, err
	}
	b := newSpillBatch(c.t.db, c.t.limit)
	for _, x := range c.conflicts {
		if x.Number <= before.Conflicts {
			rest = append(rest, x)
		} else if err = writeRecord(b, x); err == nil {
			err = b.pause()
		}
		if err != nil {
			break
		}
	}
	return rest, b.end(err)
}

// dropUnfinishedRecords removes the records beyond those that a folder's state counts, from the index too.
func dropUnfinishedRecords(db *kv.DB, f id.Folder, s rowState) error {
	b := newSpillBatch(db, maxBatch)
	return b.end(reads{db}.conflicts(f, s.Conflicts+1, kv.PrefixEnd(folderKey(keyConflict, f)), func(x Conflict) error {
		if err := indexOpen(b, x, false); err != nil {
			return err
		}
		b.delete(conflictKey(f, x.Number))
		return b.pause()
	}))
}

// writeRecord writes a record, and brings the index of the open ones up to date.
func writeRecord(w rows, x Conflict) error {
	old, _, err := reads{w}.conflict(x.Folder, x.Number)
	if err == nil {
		err = indexOpen(w, old, false)
	}
	if err == nil {
		err = indexOpen(w, x, true)
	}
	w.set(conflictKey(x.Folder, x.Number), packRow(x.row()))
	return err
}

// indexOpen adds a record's number at its paths, or removes it, if the record is open.
func indexOpen(w rows, x Conflict, add bool) error {
	if x.State != ConflictOpen {
		return nil
	}
	for _, p := range []id.Path{x.Path, x.CopyPath} {
		var o rowOpen
		key := openKey(x.Folder, p)
		if _, err := (reads{w}).row(key, &o); err != nil {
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
