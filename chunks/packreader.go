package chunks

import (
	"errors"
	"hash/maphash"
	"log/slog"
	"sync"
)

// The packReader handles what can go wrong when reading a packed object: the
// record may have been moved by garbage collection, or it may be corrupt.
type packReader struct {
	log      *slog.Logger
	packs    *packSet
	index    *index
	pins     *pinSet
	damage   *damageLog
	verified *verifiedSet
}

// hasIntact reports whether a pack has an intact copy of the object, and pins it. A copy that
// has not been verified since Open is read first. Otherwise a corrupt copy would keep good data
// from ever being stored again.
func (pr *packReader) hasIntact(k key) (bool, error) {
	if _, ok := zeroChunks()[k.id]; ok && k.kind == Chunk {
		return true, nil
	}
	p, ok, err := pr.pins.lookup(k)
	if err != nil || !ok || pr.packs.fs.detached(p.pack) {
		return false, err
	}
	if pr.verified.has(k) {
		return true, nil
	}
	tmp := payloads.Get().(*[]byte)
	defer payloads.Put(tmp)
	var data []byte
	p, err = pr.follow(k, p, func(p packEntry) (err error) {
		data, err = pr.packs.readObject(k, p, *tmp)
		return err
	})
	if err != nil {
		pr.handleFailure(k, p, err)
		return false, nil
	}
	*tmp = data
	pr.verified.add(k)
	return true, nil
}

// follow calls read with p. If that fails because garbage collection has moved the object, it
// retries with the new entry. It returns the last entry tried.
func (pr *packReader) follow(k key, p packEntry, read func(packEntry) error) (packEntry, error) {
	for {
		err := read(p)
		if err == nil {
			return p, nil
		}
		now, ok, ferr := pr.index.find(k)
		if ferr != nil || !ok || now == p {
			return p, err
		}
		p = now
	}
}

// handleFailure invalidates an entry that could not be read and, if the cause is damage, queues
// its pack for checking.
func (pr *packReader) handleFailure(k key, p packEntry, err error) {
	if pr.invalidate(k, p, err) && isDamage(err) {
		pr.damage.suspectPack(p.pack)
	}
}

// invalidate records that reading k at p failed with err. After a permanent failure it removes
// the entry, so that a good copy can be stored. It returns false if p is no longer the object's
// entry.
func (pr *packReader) invalidate(k key, p packEntry, err error) bool {
	now, found, findErr := pr.index.find(k)
	moved := !found || now != p
	if findErr == nil && moved {
		return false
	}
	if errors.Is(err, errDetached) {
		return true
	}
	pr.log.Error("cannot read a stored object", "kind", k.kind, "id", k.id, "error", err)
	pr.verified.forget(k)
	if !isDamage(err) {
		return true
	}
	if isPermanent(err) {
		pr.index.forget(k, p)
	}
	pr.damage.markLost(k, p, isPermanent(err))
	return true
}

// A verifiedSet remembers which objects have been written or verified since Open. It keeps two
// generations of up to maxVerified randomly seeded 64-bit hashes. An object that is evicted is
// simply verified again. A false positive (one in 2^45 when the set is full) means that a
// stored object is trusted without being read.
type verifiedSet struct {
	seed maphash.Seed
	mu   sync.Mutex
	cur  map[uint64]struct{}
	old  map[uint64]struct{}
}

const maxVerified = 1 << 17

func newVerifiedSet() *verifiedSet {
	return &verifiedSet{seed: maphash.MakeSeed(), cur: make(map[uint64]struct{})}
}

func (v *verifiedSet) add(k key) {
	h := maphash.Comparable(v.seed, k)
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.cur) >= maxVerified {
		v.old = v.cur
		v.cur = make(map[uint64]struct{})
	}
	v.cur[h] = struct{}{}
}

func (v *verifiedSet) has(k key) bool {
	h := maphash.Comparable(v.seed, k)
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, ok := v.cur[h]; ok {
		return true
	}
	_, ok := v.old[h]
	return ok
}

func (v *verifiedSet) forget(k key) {
	h := maphash.Comparable(v.seed, k)
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.cur, h)
	delete(v.old, h)
}
