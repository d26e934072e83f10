package meta

import (
	"encoding/binary"
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// maxBatch is the size in bytes at which a write batch is flushed. A commit buffers at most a
// small multiple of this, however many versions it creates.
const maxBatch = 4 << 20

// txn buffers the writes of consecutive log entries and makes them visible to later entries.
// Writes of completed entries are in batch and those of the current entry are in pending. A
// flush in the middle of an entry therefore writes only completed entries, together with their
// applied index.
type txn struct {
	db      *kv.DB
	batch   *kv.Batch
	applied uint64
	// rows mirrors the point rows in batch. A nil value is a deletion.
	rows map[string][]byte
	// newest holds the newest version of each path written to batch.
	newest map[id.Folder]map[id.Path]*version
	// pending holds the point rows of the current entry, and pendingIndex maps keys to
	// positions in it.
	pending      []pointRow
	pendingIndex map[string]int
	// iters caches one version iterator per folder until the next flush.
	iters map[id.Folder]*kv.Iter
	// recordsChanged is true if a key that satisfies isRecord was written.
	recordsChanged bool
	// limit is the write batch size in bytes.
	limit int
	// afterPruneBatch is Machine.AfterPruneBatch. It may be nil.
	afterPruneBatch func() error
	// key and value are scratch buffers.
	key, value []byte
}

type pointRow struct {
	key   string
	value []byte // nil for a deletion
}

func newTxn(db *kv.DB, limit int) *txn {
	return &txn{db: db, limit: limit, batch: db.NewBatch(), rows: make(map[string][]byte), pendingIndex: make(map[string]int),
		newest: make(map[id.Folder]map[id.Path]*version), iters: make(map[id.Folder]*kv.Iter)}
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

// writeVersion adds v and its revision index row to b. The scratch buffers can be reused
// because b copies them.
func (t *txn) writeVersion(b *kv.Batch, f id.Folder, v *version) {
	t.key = appendUint64(appendVersionPrefix(t.key[:0], f, v.Path), ^uint64(v.Revision))
	t.value = v.appendRow(t.value[:0])
	b.Set(t.key, t.value)
	t.key = append(appendUint64(appendFolderKey(t.key[:0], keyRevision, f), uint64(v.Revision)), v.Path...)
	b.Set(t.key, nil)
}

func eraseVersion(b *kv.Batch, f id.Folder, p id.Path, r id.Revision) {
	b.Delete(versionKey(f, p, r))
	b.Delete(revisionKey(f, r, p))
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
	t.batch, t.applied = t.db.NewBatch(), 0
	clear(t.rows)
	clear(t.newest)
	if err := b.Commit(false); err != nil {
		return err
	}
	return t.dropIters()
}

// dropIters closes the cached iterators, which would miss newer writes.
func (t *txn) dropIters() (err error) {
	for f, it := range t.iters {
		err = errors.Join(err, it.Close())
		delete(t.iters, f)
	}
	return err
}

// close discards unflushed writes and releases the iterators.
func (t *txn) close() error {
	t.batch.Discard()
	return t.dropIters()
}

// head returns the newest version of p written by a completed entry or spilled by the current
// one.
func (t *txn) head(f id.Folder, p id.Path) (version, bool, error) {
	if v, ok := t.newest[f][p]; ok {
		return *v, true, nil
	}
	it := t.iters[f]
	if it == nil {
		var err error
		prefix := folderKey(keyVersion, f)
		if it, err = t.db.Iter(prefix, kv.PrefixEnd(prefix)); err != nil {
			return version{}, false, err
		}
		t.iters[f] = it
	}
	t.key = appendVersionPrefix(t.key[:0], f, p)
	prefix := t.key
	it.Seek(prefix)
	if !it.Next() {
		return version{}, false, it.Err()
	}
	if k := it.Key(); len(k) != len(prefix)+8 || string(k[:len(prefix)]) != string(prefix) {
		return version{}, false, nil
	}
	v, err := decodeVersionAt(it)
	return v, err == nil, err
}

// cacheVersion makes a version in the batch visible to later entries. The caller must not
// modify v afterwards.
func (t *txn) cacheVersion(f id.Folder, v *version) {
	m := t.newest[f]
	if m == nil {
		m = make(map[id.Path]*version)
		t.newest[f] = m
	}
	m[v.Path] = v
}
