package chunks

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// sweepBatch is the number of rows deleted at a time. Each batch blocks lookups for a few
// milliseconds.
const sweepBatch = 2048

// A sweep deletes the pack rows of objects that are dead or duplicated in a clone, and measures
// the live bytes in each pack.
type sweep struct {
	s     *Store
	live  *filter
	dry   bool
	packs map[uint32]*packUse
	dead  []sweptRow
	count int64 // dead objects found
}

type sweptRow struct {
	key
	place
	cloned bool // live, but also stored in a clone
}

func (w *sweep) run(ctx context.Context) error {
	if err := w.s.clonesThere(ctx); err != nil {
		return err
	}
	marks, err := w.s.marks()
	if err != nil {
		return err
	}
	w.packs = make(map[uint32]*packUse, len(marks))
	for _, m := range marks {
		w.packs[m.pack] = &packUse{n: m.pack, size: m.to}
	}
	err = w.s.eachPlace(ctx, func(k key, p place) error {
		cloned := false
		if w.live.has(k) {
			if cloned, err = w.s.inClone(k); err != nil {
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

// keep counts a record as live.
func (w *sweep) keep(p place) {
	if u := w.packs[p.pack]; u != nil && int64(p.off) < u.size {
		u.live += pack.RecordHeaderLen + int64(p.stored)
	}
}

// drop deletes the rows that were collected, but for what was pinned meanwhile: whatever
// changes an object's row pins it, so all others still say what was read.
func (w *sweep) drop() error {
	if len(w.dead) == 0 {
		return nil
	}
	s := w.s
	if err := failpoint.Hit("chunks.gc.swept"); err != nil {
		return err
	}
	s.pins.mu.Lock()
	defer s.pins.mu.Unlock()
	b := s.kv.NewBatch()
	s.rowMu.Lock()
	defer s.rowMu.Unlock()
	s.mu.Lock()
	for _, r := range w.dead {
		if !r.cloned && w.live.has(r.key) {
			w.keep(r.place)
			continue
		}
		if !r.cloned {
			w.count++
		}
		if !w.dry {
			delete(s.recent, r.key)
			b.Delete(packKey(r.key))
		}
	}
	s.mu.Unlock()
	w.dead = w.dead[:0]
	if err := b.Commit(false); err != nil {
		return fmt.Errorf("drop index rows: %w", err)
	}
	return nil
}

// dropLost removes unreferenced objects from the list of lost objects.
func (w *sweep) dropLost(ctx context.Context) error {
	s := w.s
	if w.dry || !s.anyLost.Load() {
		return nil
	}
	s.pins.mu.Lock()
	defer s.pins.mu.Unlock()
	b := s.kv.NewBatch()
	err := s.Lost(func(l Lost) error {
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

func (w *sweep) result() (c Collected) {
	c.Objects = w.count
	for _, u := range w.packs {
		c.Dead += u.dead()
		c.Live += u.live
	}
	return c
}

// needsRepair reports whether any lost object has not been given up.
func (s *Store) anythingLost() (bool, error) {
	err := s.Lost(func(l Lost) error {
		if l.GivenUp {
			return nil
		}
		return errEnough
	})
	if errors.Is(err, errEnough) {
		return true, nil
	}
	return false, err
}
