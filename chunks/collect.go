package chunks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// ErrCollecting is returned by Store.Collect and Clones.Drop while a garbage collection or
// another exclusive operation is running.
var ErrCollecting = errors.New("garbage collection is already running")

// CollectOptions configures a garbage collection.
type Collection struct {
	// Mark must mark every file that has a durable reference at the time of the call. If it
	// returns an error, nothing is freed.
	Mark func(ctx context.Context, l *Live) error
	// DryRun computes the statistics without freeing anything.
	DryRun bool
	// LostOnly frees nothing. It only removes unreferenced objects from the list of lost
	// objects.
	Lost bool
	// GiveUp frees chunks that only lost manifest nodes refer to. Later collections ignore
	// those nodes too, until they are stored again.
	GiveUp bool
}

// CollectStats describes what a garbage collection did or, in a dry run, would do.
type Collected struct {
	Objects int64 // number of unreferenced objects in the index
	Dead    int64 // bytes of unreferenced and duplicate records
	Freed   int64 // bytes by which the packs shrank, ignoring new pack headers
	Kept    int64 // dead bytes left in packs that were not worth rewriting
	Live    int64 // bytes of referenced records
}

const (
	// A pack is rewritten if at least 1/rewriteRatio of it is dead. That copies at most seven
	// times as much as it frees.
	worthParts = 8
	// Until cheapBytes have been copied, which takes a second or two, the threshold is
	// 1/cheapRatio instead. A small store thus loses nearly all its garbage.
	cheapBytes = 256 << 20
	cheapParts = 64
	// roundBytes is how much is copied before the source packs are removed. It bounds the free
	// space that a collection needs.
	roundBytes = 1 << 30
)

// collect implements Store.Collect.
func (s *Store) Collect(ctx context.Context, o Collection) (c Collected, err error) {
	if !s.pins.run.TryLock() {
		return c, ErrCollecting
	}
	defer s.pins.run.Unlock()
	if err := s.writable(); err != nil {
		return c, err
	}
	if err := s.bury(ctx); err != nil { // left by an interrupted collection
		return c, fmt.Errorf("collect chunks: %w", err)
	}
	w, err := s.mark(ctx, o)
	if err == nil && !o.Lost {
		c = w.result()
		var victims []*packUse
		victims, c.Kept = w.victims()
		if o.DryRun {
			c.Freed = c.Dead - c.Kept
			return c, nil
		}
		c.Freed, err = s.rewriteAll(ctx, victims)
		c.Kept = max(0, c.Dead-c.Freed)
	}
	if err != nil {
		return c, fmt.Errorf("collect chunks: %w", err)
	}
	return c, nil
}

// markAndSweep marks the live objects and deletes the index rows of all others.
func (s *Store) mark(ctx context.Context, o Collection) (*sweep, error) {
	n, err := s.countRows(ctx)
	if err == nil && o.Lost {
		err = s.Lost(func(Lost) error { n++; return nil })
	}
	if err != nil {
		return nil, err
	}
	live := newFilter(n)
	s.beginPins(live)
	defer s.endPins()
	if err := s.Sync(ctx); err != nil {
		return nil, err
	}
	// Objects stored before pinning started have durable references once the current leases
	// end.
	if err := s.pins.quiet(ctx); err != nil {
		return nil, err
	}
	l, err := newLive(s, live)
	if err == nil {
		err = o.Mark(ctx, l)
	}
	if err == nil {
		err = l.settle(o)
	}
	if err != nil {
		return nil, fmt.Errorf("mark live objects: %w", err)
	}
	// Wait for readers of versions that were pruned just before the mark.
	if err := s.pins.quiet(ctx); err != nil {
		return nil, err
	}
	if err := failpoint.Hit("chunks.gc.marked"); err != nil {
		return nil, err
	}
	w := &sweep{s: s, live: live, dry: o.DryRun}
	if o.Lost {
		return w, w.dropLost(ctx)
	}
	return w, w.run(ctx)
}

// count returns the number of packed objects that have index rows.
func (s *Store) countRows(ctx context.Context) (n int64, err error) {
	err = s.eachPlace(ctx, func(key, place) error { n++; return nil })
	return n, err
}

// each calls fn for every pack row, ordered by kind and ID.
func (s *Store) eachPlace(ctx context.Context, fn func(key, place) error) (err error) {
	it, err := s.kv.Iter([]byte(prefixPack), kv.PrefixEnd([]byte(prefixPack)))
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

// packUsage records how much of a pack is live.
type packUse struct {
	n    uint32
	size int64 // watermark at the start of the sweep; later records are live
	live int64 // bytes of indexed, referenced records
}

// dead returns the size in bytes of the swept records and unindexed duplicates.
func (u *packUse) dead() int64 { return max(0, u.size-pack.HeaderLen-u.live) }

// victims returns the packs that are worth rewriting, emptiest first, and the number of dead
// bytes in the others.
func (w *sweep) victims() (out []*packUse, kept int64) {
	all := make([]*packUse, 0, len(w.packs))
	for _, u := range w.packs {
		all = append(all, u)
	}
	slices.SortFunc(all, func(a, b *packUse) int {
		return cmp.Or(cmp.Compare(float64(b.dead())/float64(b.size), float64(a.dead())/float64(a.size)), cmp.Compare(a.n, b.n))
	})
	copied := int64(0)
	for _, u := range all {
		dead := u.dead()
		switch {
		case dead > 0 && dead >= u.size/worthParts,
			dead > 0 && dead >= u.size/cheapParts && copied+u.live <= cheapBytes:
			out = append(out, u)
			copied += u.live
		default:
			kept += dead
		}
	}
	return out, kept
}
