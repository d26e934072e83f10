package chunks

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// ErrIncompleteMark is returned by Marker.File and Store.Collect when a live manifest node that
// should be in the store is unreadable. The objects it refers to are unknown, so nothing is
// freed until the node is repaired or given up with CollectOptions.GiveUp.
var ErrUnsure = errors.New("some referenced data cannot be read")

// filterBits is the number of filter bits per object. It gives a false positive rate of about
// 0.1%.
const filterBits = 16

// A bloomFilter is a set of objects with false positives but no false negatives. It uses
// 256-bit blocks and sets one bit in each of a block's eight words (Putze, Sanders and Singler,
// 2007). It is safe for concurrent use.
type filter struct {
	seed   maphash.Seed
	blocks [][8]uint32
}

// salts are the odd multipliers of Apache Parquet's split block Bloom filter. Each selects the
// bit for one word.
var salts = [8]uint32{0x47b6137b, 0x44974d91, 0x8824ad5b, 0xa2b7289d, 0x705495c7, 0x2df1424b, 0x9efc4947, 0x5c6bfb31}

// newBloomFilter returns a filter sized for n objects. Adding more raises the false positive
// rate.
func newFilter(n int64) *filter {
	return &filter{seed: maphash.MakeSeed(), blocks: make([][8]uint32, n*filterBits/256+64)}
}

func (f *filter) block(k key) (b *[8]uint32, h uint32) {
	sum := maphash.Comparable(f.seed, k)
	return &f.blocks[(sum>>32)*uint64(len(f.blocks))>>32], uint32(sum)
}

func (f *filter) add(k key) {
	b, h := f.block(k)
	for i, salt := range salts {
		bit := uint32(1) << (h * salt >> 27)
		if atomic.LoadUint32(&b[i])&bit == 0 { // avoid dirtying a shared cache line
			atomic.OrUint32(&b[i], bit)
		}
	}
}

func (f *filter) has(k key) bool {
	b, h := f.block(k)
	for i, salt := range salts {
		if atomic.LoadUint32(&b[i])&(1<<(h*salt>>27)) == 0 {
			return false
		}
	}
	return true
}

// maxVisited is the size of one generation of a visitedSet. Two generations take about 20 MB.
const maxWalked = 1 << 18

// A visitedSet remembers the most recently visited manifest nodes. It cannot be a Bloom filter,
// because a false positive would leave live chunks unmarked.
type walked struct{ cur, old map[id.Digest]struct{} }

func (w *walked) has(d id.Digest) bool {
	_, cur := w.cur[d]
	_, old := w.old[d]
	return cur || old
}

func (w *walked) add(d id.Digest) {
	if w.cur == nil || len(w.cur) >= maxWalked {
		w.cur, w.old = make(map[id.Digest]struct{}), w.cur
	}
	w.cur[d] = struct{}{}
}

// Live takes in what is needed, while a collection marks. It is one goroutine's.
type Live struct {
	s       *Store
	filter  *filter
	marked  walked // nodes below which everything is marked
	offered walked // and those below which all else was offered: see Spare
	buf     []byte
	doubt   bool // see keyDoubt
	missing bool // something was
	lost    map[id.Digest]bool
}

// Lost lists the lost manifest nodes found so far, except those already given up. If there are
// any, nothing is freed unless CollectOptions.GiveUp is set.
func (l *Live) Lost() []id.Digest { return slices.Collect(maps.Keys(l.lost)) }

// File marks the manifest nodes and chunks of f.
//
// If the error matches ErrMissing, part of the manifest is absent. The rest has been marked and
// the caller may continue. If it also matches ErrIncompleteMark, that part was lost to
// corruption and Collect will fail unless GiveUp is set. After any other error the caller must
// abandon the mark.
func (l *Live) File(ctx context.Context, f File) error {
	switch {
	case f.Size == 0:
		return nil
	case f.Manifest.IsZero():
		l.filter.add(key{Chunk, f.Content})
		return nil
	}
	return l.node(ctx, f.Manifest, &l.marked, l.chunk)
}

func (l *Live) chunk(d id.Digest) error {
	l.filter.add(key{Chunk, d})
	return nil
}

// OfferEviction marks the manifest nodes of f and calls offer for each of its chunks that is
// packed and not yet marked. Such a chunk may be freed unless the caller passes it to Keep.
// Errors come from offer or are as for File.
func (l *Live) Spare(ctx context.Context, f File, offer func(id.Digest) error) error {
	one := func(d id.Digest) error {
		k := key{Chunk, d}
		if l.filter.has(k) {
			return nil
		}
		if _, here, err := l.s.find(k); err != nil || !here {
			return err
		}
		return offer(d)
	}
	switch {
	case f.Size == 0:
		return nil
	case f.Manifest.IsZero():
		return one(f.Content)
	}
	return l.node(ctx, f.Manifest, &l.offered, one)
}

// ResetOffers makes OfferEviction revisit manifests that it has already seen. Call it between
// folders, since each folder decides separately what to keep.
func (l *Live) OfferAgain() { l.offered = walked{} }

// Keep marks a chunk that was offered for eviction.
func (l *Live) Keep(d id.Digest) { l.filter.add(key{Chunk, d}) }

// node marks node d and its descendants and calls chunk for each chunk below it.
func (l *Live) node(ctx context.Context, d id.Digest, seen *walked, chunk func(id.Digest) error) error {
	if l.marked.has(d) || seen.has(d) {
		return nil
	}
	l.filter.add(key{Node, d})
	n, err := l.load(ctx, d)
	if err != nil {
		return err
	}
	var missing error
	for _, r := range n.Rows {
		if n.Level == 0 {
			if err := chunk(r.ID); err != nil {
				return err
			}
			continue
		}
		err := l.node(ctx, r.ID, seen, chunk)
		if err != nil && !errors.Is(err, ErrMissing) {
			return err
		}
		missing = errors.Join(missing, err)
	}
	if missing == nil {
		seen.add(d)
	}
	return missing
}

// load reads a manifest node and classifies a failure as described for File.
func (l *Live) load(ctx context.Context, d id.Digest) (DecodedNode, error) {
	k := key{Node, d}
	b, err := l.s.get(ctx, k, l.buf, nil)
	if err == nil {
		l.buf = b
		n, err := DecodeNode(b)
		if err != nil {
			err = fmt.Errorf("%w: %s: %w", ErrUnsure, d.Short(), err)
		}
		return n, err
	}
	if !errors.Is(err, ErrMissing) {
		return DecodedNode{}, err
	}
	_, known, kerr := l.s.find(k)
	v, lost, lerr := l.s.kv.Get(lostKey(k))
	if kerr = errors.Join(kerr, lerr); kerr != nil {
		return DecodedNode{}, kerr
	}
	l.missing = true
	switch {
	case givenUp(v):
		return DecodedNode{}, err
	case lost || l.doubt && !known:
		l.lost[d] = true
		return DecodedNode{}, fmt.Errorf("%w: %w", ErrUnsure, err)
	case known: // a transient read error
		return DecodedNode{}, fmt.Errorf("%w: %v", ErrUnsure, err)
	}
	return DecodedNode{}, err
}

func newLive(s *Store, f *filter) (*Live, error) {
	_, doubt, err := s.kv.Get([]byte(keyDoubt))
	return &Live{s: s, filter: f, doubt: doubt, lost: make(map[id.Digest]bool)}, err
}

// settle ends a whole mark: it fails where something is lost that is not to be given up, and notes what is, and that no
// doubt is left.
func (l *Live) settle(o Collection) error {
	if len(l.lost) > 0 && !o.GiveUp {
		return fmt.Errorf("%w: %d nodes of manifests are lost", ErrUnsure, len(l.lost))
	}
	if o.DryRun {
		return nil
	}
	l.s.rowMu.Lock()
	defer l.s.rowMu.Unlock()
	b := l.s.kv.NewBatch()
	if l.doubt && (!l.missing || o.GiveUp) {
		b.Delete([]byte(keyDoubt))
	}
	for d := range l.lost {
		k := lostKey(key{Node, d})
		v, ok, err := l.s.kv.Get(k)
		if err != nil {
			b.Discard()
			return err
		}
		if ok && !givenUp(v) {
			b.Set(k, append(slices.Clone(v), 1))
		}
	}
	return b.Commit(false)
}
