package chunks

import (
	"hash/maphash"
	"sync"
)

// A verifiedSet remembers which objects have been written or verified since Open. It keeps two
// generations of up to maxVerified randomly seeded 64-bit hashes. An object that is evicted is
// simply verified again. A false positive (one in 2^45 when the set is full) means that a
// stored object is trusted without being read.
type verified struct {
	seed maphash.Seed
	mu   sync.Mutex
	cur  map[uint64]struct{}
	old  map[uint64]struct{}
}

const maxKnown = 1 << 17

func (v *verified) init() {
	v.seed = maphash.MakeSeed()
	v.cur = make(map[uint64]struct{})
}

func (v *verified) add(k key) {
	h := maphash.Comparable(v.seed, k)
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.cur) >= maxKnown {
		v.old, v.cur = v.cur, make(map[uint64]struct{})
	}
	v.cur[h] = struct{}{}
}

func (v *verified) has(k key) bool {
	h := maphash.Comparable(v.seed, k)
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, ok := v.cur[h]; ok {
		return true
	}
	_, ok := v.old[h]
	return ok
}

func (v *verified) forget(k key) {
	h := maphash.Comparable(v.seed, k)
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.cur, h)
	delete(v.old, h)
}
