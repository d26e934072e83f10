package kv

import (
	"errors"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Store is a DB or a Fork.
type Store interface {
	Reader
	NewBatch() *Batch
}

// Fork is a snapshot that accepts writes. They stay in memory and never reach the DB. Reads may be
// concurrent with each other, but not with a commit.
type Fork struct {
	writes *Batch
	mu     sync.Mutex // guards base
	base   opaque     // an iterator, whose clones see the DB as it was when base was opened
}

// Fork returns a private copy of the committed batches. The caller closes it.
func (d *DB) Fork() (*Fork, error) {
	writes := d.NewReadBatch()
	base, err := pebbleBatch(writes).NewIter(nil)
	if err != nil {
		writes.Discard()
		return nil, wrapCorruption(err)
	}
	return &Fork{writes: writes, base: base}, nil
}

// NewBatch starts a batch that commits to the fork.
func (f *Fork) NewBatch() *Batch {
	b := f.writes.d.NewBatch()
	b.fork = f
	return b
}

// Iter implements Reader.
func (f *Fork) Iter(lo, hi []byte) (*Iter, error) {
	if len(lo) == 0 {
		lo = nil // as in iter
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	it, err := f.base.(*pebble.Iterator).Clone(pebble.CloneOptions{IterOptions: &pebble.IterOptions{LowerBound: lo, UpperBound: hi}, RefreshBatchView: true})
	if err != nil {
		return nil, wrapCorruption(err)
	}
	return &Iter{it: it, h: f.writes.d.pin()}, nil
}

// Get implements Reader.
func (f *Fork) Get(key []byte) (value []byte, ok bool, err error) {
	it, err := f.Iter(key, append(slices.Clip(key), 0))
	if err != nil {
		return nil, false, err
	}
	if ok = it.Next(); ok {
		value = append([]byte{}, it.Value()...)
	}
	return value, ok, it.Close()
}

func (f *Fork) commit(b *Batch) error {
	err := pebbleBatch(f.writes).Apply(pebbleBatch(b), nil)
	return errors.Join(err, pebbleBatch(b).Close())
}

// Close discards the fork. Its iterators must be closed first.
func (f *Fork) Close() error {
	defer f.writes.Discard()
	return f.base.(*pebble.Iterator).Close()
}
