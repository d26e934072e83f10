package meta

import (
	"errors"
	"testing"
)

func TestOnlyUndecodableEntriesAreBad(t *testing.T) {
	w := newWorld(t)
	if err := w.m.Apply(w.index+1, []byte{entryVersion, 0, 0}); !errors.Is(err, ErrBadEntry) {
		t.Errorf("a truncated entry: %v, want ErrBadEntry", err)
	}

	w = newWorld(t)
	db, release := w.m.dbs.Acquire()
	batch := db.NewBatch()
	batch.Set(nodeKey(keyNode, nodeA), []byte{})
	err := batch.Commit(false)
	release()
	if err != nil {
		t.Fatal(err)
	}
	e := logEntry{env: Envelope{Node: nodeA, Sequence: 1}, parts: 1, data: []byte("never decoded")}
	if err := w.m.Apply(w.index+1, e.encode()); !errors.Is(err, ErrCorrupt) || errors.Is(err, ErrBadEntry) {
		t.Errorf("a corrupt row: %v, want only ErrCorrupt", err)
	}
}
