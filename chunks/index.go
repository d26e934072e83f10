package chunks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

// rowBatchBytes is the size at which a batch of index rows is committed, to bound memory use.
const rowBatchBytes = 1 << 20

// maxRecent is the target size of the cache of recently synced entries, which peers are likely
// to request. Each takes about 100 bytes.
const maxRecent = 1 << 15

// The index maps objects to pack records and tracks how far each pack has been
// indexed. A written object is always in pending, in syncing or in the database.
type index struct {
	db  *kv.DB
	log *slog.Logger
	// filter must learn of every pack and location row.
	filter *idFilter

	// rowMu serializes row updates, so that a row can be read and then deleted
	// without losing a concurrent write.
	rowMu sync.Mutex

	mu             sync.RWMutex
	pending        map[key]packEntry // written and waiting for a sync round
	syncing        map[key]packEntry // being made durable by the current round
	recent         map[key]packEntry // cache of recently written rows
	locationsDirty bool              // location rows were written since the last round
}

func newIndex(db *kv.DB, log *slog.Logger) *index {
	return &index{db: db, log: log, filter: newIDFilter(db), pending: make(map[key]packEntry), recent: make(map[key]packEntry)}
}

// find returns the pack entry of an object without pinning it. Callers that rely on the object
// staying in the store must use pinSet.lookup.
func (ix *index) find(k key) (packEntry, bool, error) {
	ix.mu.RLock()
	p, ok := ix.pending[k]
	if !ok {
		p, ok = ix.syncing[k]
	}
	if !ok {
		p, ok = ix.recent[k]
	}
	ix.mu.RUnlock()
	if ok || ix.filter.excludes(k.id) {
		return p, ok, nil
	}
	c := scratches.Get().(*scratch)
	defer scratches.Put(c)
	c.key = appendPackKey(c.key[:0], k)
	v, ok, err := ix.db.Read(c.key, c.value)
	if err != nil || !ok {
		return packEntry{}, false, err
	}
	c.value = v
	p, err = decodePackEntry(k.kind, v)
	if err != nil {
		ix.log.Error("ignoring a malformed chunk index entry", "object", k.id, "error", err)
		ix.deleteIfEqual(packKey(k), v)
		return packEntry{}, false, nil
	}
	return p, true, nil
}

// each calls fn for every pack row, ordered by kind and ID.
func (ix *index) each(ctx context.Context, fn func(key, packEntry) error) (err error) {
	it, err := ix.db.Iter([]byte(prefixPack), kv.PrefixEnd([]byte(prefixPack)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for i := 0; it.Next(); i++ {
		if i%1024 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		k, p, err := decodePackRow(it.Key(), it.Value())
		if err != nil {
			continue // find logs and deletes malformed rows
		}
		if err := fn(k, p); err != nil {
			return err
		}
	}
	return nil
}

// addPending adds the records of a batch that was written to pack n at offset
// off. It returns the number of pending objects.
func (ix *index) addPending(objs []batchEntry, n uint32, off int64) int {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	for _, o := range objs {
		o.pack = n
		o.off = o.off + uint32(off)
		ix.pending[o.key] = o.packEntry
	}
	return len(ix.pending)
}

// eachUnsynced calls fn, with mu held, for every object that is not yet durable.
func (ix *index) eachUnsynced(fn func(key)) {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	for k := range ix.pending {
		fn(k)
	}
	for k := range ix.syncing {
		fn(k)
	}
}

// markLocationsDirty makes the next sync round fsync the database.
func (ix *index) markLocationsDirty() {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	ix.locationsDirty = true
}

// startSync hands the pending entries to a sync round. The round may read the
// map until it calls finishSync.
func (ix *index) startSync() (entries map[key]packEntry, locationsDirty bool) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	ix.syncing = ix.pending
	ix.pending = make(map[key]packEntry)
	locationsDirty = ix.locationsDirty
	ix.locationsDirty = false
	return ix.syncing, locationsDirty
}

// finishSync records that the current round has written its rows.
func (ix *index) finishSync() {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	ix.cacheRecent(ix.syncing)
	ix.syncing = nil
}

// cacheRecent adds newly synced entries to the cache and may retain the map. The caller must
// hold mu.
func (ix *index) cacheRecent(places map[key]packEntry) {
	switch n := len(places); {
	case n == 0 || n > 2*maxRecent:
	case n+len(ix.recent) > maxRecent:
		ix.recent = places
	default:
		maps.Copy(ix.recent, places)
	}
}

// releaseCache empties the cache of recently synced entries.
func (ix *index) releaseCache() {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	ix.recent = make(map[key]packEntry)
}

// forget removes the in-memory entries for the corrupt copy of k at p.
func (ix *index) forget(k key, p packEntry) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	if ix.pending[k] == p {
		delete(ix.pending, k)
	}
	delete(ix.recent, k)
}

// lockRows blocks other row updates for the duration of a read-modify-write.
func (ix *index) lockRows() (unlock func()) {
	ix.rowMu.Lock()
	return ix.rowMu.Unlock
}

// set adds a pack row to b.
func (ix *index) set(b *kv.Batch, k key, p packEntry) {
	ix.filter.add(k.id)
	b.Set(packKey(k), p.encode())
}

// commit commits a batch that contains pack rows.
func (ix *index) commit(b *kv.Batch, fsync bool) error {
	defer ix.lockRows()()
	return b.Commit(fsync)
}

// remove deletes the pack rows of the given objects.
func (ix *index) remove(keys []key) error {
	b := ix.db.NewBatch()
	defer ix.lockRows()()
	ix.mu.Lock()
	for _, k := range keys {
		delete(ix.recent, k)
		b.Delete(packKey(k))
	}
	ix.mu.Unlock()
	if err := b.Commit(false); err != nil {
		return fmt.Errorf("drop index rows: %w", err)
	}
	return nil
}

// addIfAbsent indexes an object that has no pack row and clears its lost row. It reports
// whether it did so.
func (ix *index) addIfAbsent(k key, p packEntry) (bool, error) {
	defer ix.lockRows()()
	if _, ok, err := ix.db.Get(packKey(k)); ok || err != nil {
		return false, err
	}
	b := ix.db.NewBatch()
	ix.set(b, k, p)
	b.Delete(lostKey(k))
	return true, b.Commit(false)
}

// deleteIfEqual deletes a row if it still has the given value.
func (ix *index) deleteIfEqual(row, value []byte) {
	defer ix.lockRows()()
	v, ok, err := ix.db.Get(row)
	if err != nil || !ok || string(v) != string(value) {
		return
	}
	b := ix.db.NewBatch()
	b.Delete(row)
	if err := b.Commit(false); err != nil {
		ix.log.Error("cannot delete a chunk index entry", "error", err)
	}
}

// watermark returns the offset up to which pack n has been indexed, or 0 if there is none.
func (ix *index) watermark(n uint32) (int64, error) {
	v, ok, err := ix.db.Get(watermarkKey(n))
	if err != nil || !ok {
		return 0, err
	}
	if len(v) != 8 {
		ix.log.Error("ignoring a malformed watermark; the pack will be reindexed", "pack", packName(n), "error", errMalformedRow)
		return 0, nil
	}
	return int64(binary.LittleEndian.Uint64(v)), nil
}

// watermarks returns the indexed range of each pack, ordered by pack number.
func (ix *index) watermarks() (out []packRange, err error) {
	it, err := ix.db.Iter([]byte(prefixWatermark), kv.PrefixEnd([]byte(prefixWatermark)))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if k, v := it.Key(), it.Value(); len(k) == len(prefixWatermark)+4 && len(v) == 8 {
			out = append(out, packRange{pack: binary.BigEndian.Uint32(k[len(prefixWatermark):]), to: int64(binary.LittleEndian.Uint64(v))})
		}
	}
	return out, nil
}

func (ix *index) setWatermark(n uint32, end int64) error {
	b := ix.db.NewBatch()
	b.Set(watermarkKey(n), watermarkValue(end))
	return b.Commit(false)
}

// condemned returns the packs that are scheduled for removal, as the keys of a map.
func (ix *index) condemned() (out map[uint32]int64, err error) {
	it, err := ix.db.Iter([]byte(prefixCondemned), kv.PrefixEnd([]byte(prefixCondemned)))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	out = make(map[uint32]int64)
	for it.Next() {
		if k := it.Key(); len(k) == len(prefixCondemned)+4 {
			out[binary.BigEndian.Uint32(k[len(prefixCondemned):])] = 0
		}
	}
	return out, nil
}

// excludeReferenced deletes from round every pack that an index entry refers to, whether synced
// or not.
func (ix *index) excludeReferenced(ctx context.Context, round map[uint32]int64) error {
	before := len(round)
	ix.mu.Lock()
	for k, p := range ix.recent {
		if _, ok := round[p.pack]; ok {
			delete(ix.recent, k) // only a cache of the rows
		}
	}
	for _, m := range []map[key]packEntry{ix.pending, ix.syncing} {
		for _, p := range m {
			delete(round, p.pack)
		}
	}
	ix.mu.Unlock()
	err := ix.each(ctx, func(_ key, p packEntry) error {
		delete(round, p.pack)
		return nil
	})
	if n := before - len(round); n > 0 {
		ix.log.Warn("keeping packs that contain objects that could not be copied", "packs", n)
	}
	return err
}

// nextPackNumber returns a number greater than last and than that of any collected pack.
func (ix *index) nextPackNumber(last uint32) (uint32, error) {
	v, ok, err := ix.db.Get([]byte(keyNextPack))
	if err != nil || !ok || len(v) != 4 {
		return last + 1, err
	}
	return max(last+1, binary.LittleEndian.Uint32(v)), nil
}
