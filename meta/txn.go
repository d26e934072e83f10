package meta

import (
	"encoding/binary"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

// maxBatch is the size in bytes at which a write batch is flushed.
const maxBatch = 4 << 20

// txn buffers the writes of consecutive log entries and makes them visible to later entries.
// Writes of completed entries are in batch and those of the current entry are in pending. A
// flush in the middle of an entry therefore writes only completed entries, together with their
// applied index.
type txn struct {
	db      kv.Store
	batch   *kv.Batch
	applied uint64
	// rows mirrors the point rows in batch. A nil value is a deletion.
	rows map[string][]byte
	// pending holds the point rows of the current entry, and pendingIndex maps keys to
	// positions in it.
	pending      []pointRow
	pendingIndex map[string]int
	// recordsChanged is true if a key that satisfies isRecord was written.
	recordsChanged bool
	// limit is the write batch size in bytes.
	limit int
}

type pointRow struct {
	key   string
	value []byte // nil for a deletion
}

func newTxn(db kv.Store, limit int) *txn {
	return &txn{db: db, limit: limit, batch: db.NewBatch(), rows: make(map[string][]byte), pendingIndex: make(map[string]int)}
}

// Get implements kv.Reader. It sees buffered point rows, including those of the current entry,
// but not buffered versions.
func (t *txn) Get(key []byte) ([]byte, bool, error) {
	if i, ok := t.pendingIndex[string(key)]; ok {
		return t.pending[i].value, t.pending[i].value != nil, nil
	}
	if v, ok := t.rows[string(key)]; ok {
		return v, v != nil, nil
	}
	return t.db.Get(key)
}

// Iter implements kv.Reader. It flushes first, so it sees completed entries and spilled
// versions but not the point rows of the current entry.
func (t *txn) Iter(lo, hi []byte) (*kv.Iter, error) {
	if err := t.flush(); err != nil {
		return nil, err
	}
	return t.db.Iter(lo, hi)
}

// members and shares return views that read through Get and Iter. So their lists lack the current entry's writes.
func (t *txn) members() MemberView { return MemberView{reader{t}} }
func (t *txn) shares() ShareView   { return ShareView{reader{t}} }

func (t *txn) set(key, value []byte) {
	if i, ok := t.pendingIndex[string(key)]; ok {
		t.pending[i].value = value
		return
	}
	k := string(key)
	t.pendingIndex[k] = len(t.pending)
	t.pending = append(t.pending, pointRow{k, value})
}

func (t *txn) delete(key []byte) { t.set(key, nil) }

// endEntry completes the current entry by moving its rows into the batch.
func (t *txn) endEntry(index uint64) {
	for _, r := range t.pending {
		if r.value == nil {
			t.batch.Delete([]byte(r.key))
		} else {
			t.batch.Set([]byte(r.key), r.value)
		}
		t.rows[r.key] = r.value
		t.recordsChanged = t.recordsChanged || isRecord(r.key)
	}
	t.pending = t.pending[:0]
	clear(t.pendingIndex)
	t.applied = index
}

// flush writes the completed entries to the store.
func (t *txn) flush() error {
	if t.applied == 0 && t.batch.Empty() {
		return nil
	}
	if t.applied != 0 {
		t.batch.Set([]byte{keyApplied}, binary.BigEndian.AppendUint64(nil, t.applied))
	}
	b := t.batch
	t.batch = t.db.NewBatch()
	t.applied = 0
	clear(t.rows)
	return b.Commit(false)
}
