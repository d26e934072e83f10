package chunks

import (
	"cmp"
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// sweepBatch is the number of rows deleted at a time. Each batch blocks lookups for a few
// milliseconds.
const sweepBatch = 2048

// A sweep deletes the pack rows of objects that are dead or duplicated in a clone, and measures
// the live bytes in each pack.
type sweep struct {
	gc    *collector
	live  *liveSet
	dry   bool
	packs map[uint32]*packUsage
	dead  []sweptRow
	count int64 // dead objects found

	exhaustive bool
	keepClone  func(File) (bool, error) // see CollectOptions.KeepClone
}

type sweptRow struct {
	key
	packEntry
	cloned bool // live, but also stored in a clone
}

func (w *sweep) run(ctx context.Context) error {
	if err := w.gc.cloneSet.checkPresent(ctx); err != nil {
		return err
	}
	if err := w.dropDeadClones(ctx); err != nil {
		return err
	}
	marks, err := w.gc.index.watermarks()
	if err != nil {
		return err
	}
	w.packs = make(map[uint32]*packUsage, len(marks))
	for _, m := range marks {
		w.packs[m.pack] = &packUsage{n: m.pack, size: m.to}
	}
	err = w.gc.index.each(ctx, func(k key, p packEntry) error {
		cloned := false
		if w.live.has(k) {
			if cloned, err = w.gc.fileReader.inClone(k); err != nil {
				return err
			}
			if !cloned {
				w.keep(p)
				return nil
			}
		}
		if w.dead = append(w.dead, sweptRow{k, p, cloned}); len(w.dead) < sweepBatch {
			return nil
		}
		return w.drop()
	})
	if err == nil {
		err = w.drop()
	}
	if err == nil {
		err = w.dropLost(ctx)
	}
	return err
}

// dropDeadClones removes the unwanted clones that have no live chunk. Unlike Clones.Drop, that needs no room.
func (w *sweep) dropDeadClones(ctx context.Context) error {
	if w.dry || w.keepClone == nil {
		return nil
	}
	return w.gc.cloneSet.each(ctx, func(n uint64, f File) error {
		if keep, err := w.keepClone(f); keep || err != nil {
			return err
		}
		return w.dropCloneIfDead(n, f)
	})
}

func (w *sweep) dropCloneIfDead(n uint64, f File) error {
	clones := w.gc.cloneSet
	clones.changeMu.Lock()
	defer clones.changeMu.Unlock()
	if dead, err := w.hideCloneIfDead(n); !dead || err != nil {
		return err
	}
	_, err := clones.removeLocked([]uint64{n}, []id.Path{cloneName(f)})
	return err
}

// hideCloneIfDead keeps lookups from finding clone n, unless one of its chunks is live. A concurrent
// lookup either pins its chunk first, or misses and stores it again.
func (w *sweep) hideCloneIfDead(n uint64) (dead bool, err error) {
	defer w.gc.pins.block()()
	for row, err := range w.gc.cloneSet.locations.inFile(n) {
		if err != nil || w.live.has(key{Chunk, row.ID}) {
			return false, err
		}
	}
	b := w.gc.db.NewBatch()
	b.Delete(cloneKey(n))
	return true, b.Commit(false)
}

// keep counts a record as live.
func (w *sweep) keep(p packEntry) {
	if u := w.packs[p.pack]; u != nil && int64(p.off) < u.size {
		u.live += pack.RecordHeaderLen + int64(p.stored)
	}
}

// drop deletes the queued rows, except those of objects pinned in the meantime.
// Writing an object pins it, so the other rows are unchanged since they were read.
func (w *sweep) drop() error {
	if len(w.dead) == 0 {
		return nil
	}
	if err := failpoint.Hit("chunks.gc.swept"); err != nil {
		return err
	}
	defer w.gc.pins.block()()
	keys := make([]key, 0, len(w.dead))
	for _, r := range w.dead {
		if !r.cloned && w.live.has(r.key) {
			w.keep(r.packEntry)
			continue
		}
		if !r.cloned {
			w.count++
		}
		if !w.dry {
			keys = append(keys, r.key)
		}
	}
	w.dead = w.dead[:0]
	return w.gc.index.remove(keys)
}

// dropLost removes unreferenced objects from the list of lost objects.
func (w *sweep) dropLost(ctx context.Context) error {
	if w.dry || !w.gc.damage.anyLost.Load() {
		return nil
	}
	defer w.gc.pins.block()()
	b := w.gc.db.NewBatch()
	err := w.gc.damage.eachLost(func(l Lost) error {
		if k := (key{l.Kind, l.ID}); !w.live.has(k) {
			b.Delete(lostKey(k))
		}
		return ctx.Err()
	})
	if err != nil {
		b.Discard()
		return err
	}
	return b.Commit(false)
}

func (w *sweep) result() (c CollectStats) {
	c.Objects = w.count
	for _, u := range w.packs {
		c.Dead += u.dead()
		c.Live += u.live
	}
	return c
}

// packUsage records how much of a pack is live.
type packUsage struct {
	n    uint32
	size int64 // watermark at the start of the sweep; later records are live
	live int64 // bytes of indexed, referenced records
}

// dead returns the size in bytes of the swept records and unindexed duplicates.
func (u *packUsage) dead() int64 { return max(0, u.size-pack.HeaderLen-u.live) }

// victims returns the packs that are worth rewriting, emptiest first, and the number of dead
// bytes in the others.
func (w *sweep) victims() (out []*packUsage, kept int64) {
	all := make([]*packUsage, 0, len(w.packs))
	for _, u := range w.packs {
		all = append(all, u)
	}
	slices.SortFunc(all, func(a, b *packUsage) int {
		return cmp.Or(cmp.Compare(float64(b.dead())/float64(b.size), float64(a.dead())/float64(a.size)), cmp.Compare(a.n, b.n))
	})
	copied := int64(0)
	for _, u := range all {
		dead := u.dead()
		wasteful := dead >= u.size/rewriteRatio
		cheap := dead >= u.size/cheapRatio && copied+u.live <= cheapBytes
		worthRewriting := w.exhaustive || wasteful || cheap
		if dead > 0 && worthRewriting {
			out = append(out, u)
			copied += u.live
		} else {
			kept += dead
		}
	}
	return out, kept
}
