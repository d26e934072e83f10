package chunks

import (
	"encoding/binary"
	"errors"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

const (
	// filterWords sizes an idFilter at 2 MiB. About 1% of absent IDs pass it when the index has a
	// million rows. With tens of millions, most do.
	filterWords = 1 << 18
	// filterLoadAfter is the number of lookups after which reading the index is worth its cost.
	filterLoadAfter = 1 << 10
)

// An idFilter is a blocked Bloom filter (Putze, Sanders and Singler, 2007) of the IDs that have pack or
// location rows. Almost all lookups during a first sync are for absent IDs, and without the filter each
// would cost more as the index grows. It is safe for concurrent use.
type idFilter struct {
	db      *kv.DB
	words   []atomic.Uint64
	lookups atomic.Int64
	// loaded is true once the rows from before Open have been added.
	loaded atomic.Bool
}

func newIDFilter(db *kv.DB) *idFilter {
	return &idFilter{db: db, words: make([]atomic.Uint64, filterWords)}
}

// bits returns the word and the three bits that represent d. An ID is already a hash.
func (f *idFilter) bits(d id.Digest) (*atomic.Uint64, uint64) {
	return &f.words[binary.LittleEndian.Uint32(d[:])%filterWords], 1<<(d[4]%64) | 1<<(d[5]%64) | 1<<(d[6]%64)
}

// add must be called before a row for d is committed.
func (f *idFilter) add(d id.Digest) {
	word, mask := f.bits(d)
	word.Or(mask)
}

// excludes reports whether d certainly has no row.
func (f *idFilter) excludes(d id.Digest) bool {
	if !f.loaded.Load() {
		if f.lookups.Add(1) == filterLoadAfter { // After an error, the filter stays unused.
			f.loaded.Store(f.load(prefixPack, len(prefixPack)+1) == nil && f.load(prefixLocation, len(prefixLocation)) == nil)
		}
		return false
	}
	word, mask := f.bits(d)
	return word.Load()&mask != mask
}

// load adds the IDs at the given offset in all keys with the prefix.
func (f *idFilter) load(prefix string, offset int) (err error) {
	it, err := f.db.Iter([]byte(prefix), kv.PrefixEnd([]byte(prefix)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if k := it.Key(); len(k) >= offset+len(id.Digest{}) {
			f.add(id.Digest(k[offset:]))
		}
	}
	return nil
}
