package chunks

import "context"

const (
	// spareObjects is the capacity that each filter of a liveSet has in addition, at a cost of 2 MiB.
	spareObjects = 1 << 20
	// maxOversized is the capacity up to which an ordinary collection spends memory on precision (16 MiB).
	maxOversized = 8 << 20
)

// A liveSet has the objects that a collection must keep. It has false positives but no false negatives,
// and is safe for concurrent use.
//
// A node may mark far more objects than it could free, because they are in clones or only on other nodes.
// Those are not recorded, so that they neither take memory nor fill the filter.
type liveSet struct {
	// candidates has the objects that may be freed. It must not change after the first call of add.
	candidates *bloomFilter
	marked     *bloomFilter
}

// newLiveSet returns a set with room for n candidates.
func newLiveSet(n int64, exhaustive bool) *liveSet {
	capacity := 4*n + spareObjects // A false positive keeps a dead object, or a whole clone.
	if !exhaustive {
		capacity = min(capacity, max(n, maxOversized))
	}
	// A false candidate only takes a place among the marked, so that filter can be coarse.
	return &liveSet{candidates: newBloomFilter(n/2 + spareObjects), marked: newBloomFilter(capacity)}
}

func (s *liveSet) add(k key) {
	if s.candidates.has(k) {
		s.marked.add(k)
	}
}

// has reports whether k must be kept. That includes whatever is not a candidate, whose marks are unknown.
func (s *liveSet) has(k key) bool { return s.marked.has(k) || !s.candidates.has(k) }

// findCandidates returns a liveSet in which nothing is marked yet.
func (gc *collector) findCandidates(ctx context.Context, o CollectOptions) (*liveSet, error) {
	var n int64
	if err := gc.eachCandidate(ctx, o, func(key) { n++ }); err != nil {
		return nil, err
	}
	live := newLiveSet(n, o.Exhaustive)
	return live, gc.eachCandidate(ctx, o, live.candidates.add)
}

// eachCandidate calls fn for each object that is lost, packed or in an unwanted clone.
func (gc *collector) eachCandidate(ctx context.Context, o CollectOptions, fn func(key)) error {
	err := gc.damage.eachLost(func(l Lost) error { fn(key{l.Kind, l.ID}); return nil })
	if err != nil {
		return err
	}
	gc.index.eachUnsynced(fn)
	err = gc.index.each(ctx, func(k key, _ packEntry) error { fn(k); return nil })
	if err != nil || o.KeepClone == nil {
		return err
	}
	return gc.cloneSet.each(ctx, func(n uint64, f File) error {
		if keep, err := o.KeepClone(f); keep || err != nil {
			return err
		}
		for row, err := range gc.cloneSet.locations.inFile(n) {
			if err != nil {
				return err
			}
			fn(key{Chunk, row.ID})
		}
		return nil
	})
}
