package repository

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Keys of the local index.
const (
	keyGeneration = "g" // -> see Repository.Generation
	keySnapshot   = "s" // -> name of the last snapshot that this node completed
	keyPack       = "p" // pack ID -> packRow
	keyObject     = "o" // kind, ID -> location
	keyUnused     = "u" // kind, ID -> note on an unused object; see unused.go
	keyKnown      = "k" // -> number of the last snapshot that this node has seen or begun
	keyEpoch      = "e" // -> CollectOptions.Epoch of the keyUnused rows
	keyNotedFrom  = "n" // -> number of the newest snapshot when the keyUnused rows were last deleted
)

// packRow describes a pack.
type packRow struct {
	Size    int64 // of the encrypted pack, as the backend lists it
	Records uint32
	Class   class
	Corrupt bool // the next collection replaces the pack
}

// location says where in which pack an object is. A location whose pack is no longer in the index is void: lookups
// ignore it, and sweep deletes it.
type location struct {
	Pack                   packID
	Number, Offset, Length uint32
	// Corrupt means that the object should be uploaded again. Until then reads still try this
	// copy, because it may be the only one and the server's fault may be temporary.
	Corrupt bool
}

// index maps objects to packs. Only the list of packs is in memory. It is safe for concurrent use.
type index struct {
	db *kv.DB

	mu         sync.RWMutex
	packs      map[packID]packRow
	generation string
	returned   bool // see Repository.TakeReturned
}

func objectKey(o Object) []byte { return append([]byte{keyObject[0], byte(o.Kind)}, o.ID[:]...) }

func packKey(p packID) []byte { return append([]byte(keyPack), p[:]...) }

func encodeRow(row any) []byte {
	b, _ := binary.Append(nil, binary.LittleEndian, row) // rows have a fixed size
	return b
}

func openIndex(o Options) (*index, error) {
	db, err := kv.Open(o.Dir, kv.Options{CacheBytes: 16 << 20, MemtableBytes: 4 << 20, Log: o.Log, Fatal: o.Fatal})
	if err != nil {
		return nil, err
	}
	x := &index{db: db, packs: make(map[packID]packRow)}
	generation, ok, err := db.Get([]byte(keyGeneration))
	x.generation = string(generation)
	if err == nil && !ok {
		err = x.commit(db.NewBatch(), true)
	}
	err = errors.Join(err, x.each(keyPack, func(k, v []byte) error {
		var row packRow
		if _, err := binary.Decode(v, binary.LittleEndian, &row); err != nil || len(k) != 17 {
			return kv.ErrCorrupt
		}
		x.packs[packID(k[1:])] = row
		return nil
	}))
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return x, nil
}

func (x *index) each(prefix string, fn func(k, v []byte) error) error {
	it, err := x.db.Iter([]byte(prefix), kv.PrefixEnd([]byte(prefix)))
	if err != nil {
		return err
	}
	for err == nil && it.Next() {
		err = fn(it.Key(), it.Value())
	}
	return errors.Join(err, it.Close())
}

// commit writes b durably. If lost is set, it also starts a new generation, which tells the caller of
// Repository.Generation that data was lost. The caller must hold x.mu.
func (x *index) commit(b *kv.Batch, lost bool) error {
	if lost {
		x.generation = rand.Text()
		b.Set([]byte(keyGeneration), []byte(x.generation))
	}
	return b.Commit(true)
}

// set writes one row.
func (x *index) set(key, value string, lost bool) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.db.NewBatch()
	b.Set([]byte(key), []byte(value))
	return x.commit(b, lost)
}

func (x *index) list() map[packID]packRow {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return maps.Clone(x.packs)
}

func (x *index) pack(p packID) (packRow, bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	row, ok := x.packs[p]
	return row, ok
}

func (x *index) find(o Object) (location, bool, error) {
	b, ok, err := x.db.Get(objectKey(o))
	if err != nil || !ok {
		return location{}, false, err
	}
	return x.resolve(b)
}

// resolve decodes a location and reports whether its pack exists.
func (x *index) resolve(b []byte) (l location, ok bool, err error) {
	if _, err := binary.Decode(b, binary.LittleEndian, &l); err != nil {
		return l, false, fmt.Errorf("%w: %w", kv.ErrCorrupt, err)
	}
	row, _ := x.pack(l.Pack)
	return l, l.Number < row.Records, nil
}

// add indexes a pack. Unless replace is set, objects that have an intact location keep it.
func (x *index) add(p packID, row packRow, entries []entry, replace bool) error {
	b := x.db.NewBatch()
	row.Records = uint32(len(entries))
	for i, e := range entries {
		row.Class = e.class()
		if !replace {
			if l, ok, err := x.find(e.Object); err == nil && ok && !l.Corrupt {
				continue
			}
		}
		b.Set(objectKey(e.Object), encodeRow(location{Pack: p, Number: uint32(i), Offset: e.offset, Length: e.length}))
	}
	b.Set(packKey(p), encodeRow(row))
	x.mu.Lock()
	defer x.mu.Unlock()
	if err := b.Commit(false); err != nil { // no sync, because the rows can be rebuilt from the pack
		return err
	}
	x.packs[p] = row
	return nil
}

// drop forgets a pack. lost says that it may have held the only copy of something.
func (x *index) drop(p packID, lost bool) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.db.NewBatch()
	b.Delete(packKey(p))
	delete(x.packs, p)
	return x.commit(b, lost)
}

// recordCheck records whether pack p is damaged, and marks exactly those objects in p as corrupt that are not listed in
// intact. It reports whether there is damage that needs attention: either the pack was not known to be corrupt, or some
// of the damaged objects have not been uploaded again yet.
func (x *index) recordCheck(p packID, intact []entry, isDamaged bool) (affected bool, err error) {
	good := make(map[uint32]bool)
	for _, e := range intact {
		good[e.offset] = true
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	row, ok := x.packs[p]
	if !ok {
		return false, nil
	}
	b := x.db.NewBatch()
	lost, returned := false, false
	err = x.each(keyObject, func(k, v []byte) error {
		var l location
		if len(v) < len(p) || packID(v) != p {
			return nil
		}
		if _, err := binary.Decode(v, binary.LittleEndian, &l); err != nil {
			return fmt.Errorf("decode index row %x: %w", k, err)
		}
		isCorrupt := !good[l.Offset]
		affected = affected || isCorrupt
		if isCorrupt == l.Corrupt {
			return nil
		}
		lost = lost || isCorrupt
		returned = returned || !isCorrupt
		l.Corrupt = isCorrupt
		b.Set(k, encodeRow(l))
		return nil
	})
	if err != nil {
		b.Discard()
		return false, err
	}
	isNewDamage := isDamaged && !row.Corrupt
	affected = affected || isNewDamage
	x.returned = x.returned || returned
	row.Corrupt = isDamaged
	x.packs[p] = row
	b.Set(packKey(p), encodeRow(row))
	return affected, x.commit(b, lost)
}

// sweep deletes void locations. It must not run concurrently with add.
func (x *index) sweep() error {
	return x.rewrite(keyObject, func(b *kv.Batch, k, v []byte) error {
		_, ok, err := x.resolve(v)
		if err == nil && !ok {
			b.Delete(k)
		}
		return err
	})
}
