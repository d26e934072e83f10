package chunks

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// PackCheck is the result of verifying one pack.
type PackCheck struct {
	Pack    uint32
	Objects int // number of intact objects
	// Indexed is the number of intact objects that the index points to. VerifyIndex takes it as
	// input.
	Indexed int
	// Damaged is the number of corrupt ranges, and Lost the number of indexed objects in them.
	// A corrupt range may contain only garbage or duplicates.
	Damaged, Lost int
	// Header is true if the pack header is corrupt. That does not affect the records.
	Header bool
}

// Name returns the pack's file name.
func (c PackCheck) Name() string { return packName(c.Pack) }

// A Pace is called after n bytes have been read and may block to limit the rate. Returning an
// error stops the scan.
type Pace func(ctx context.Context, n int64) error

// VerifyPack hashes every object in the first pack whose number is greater than after, and
// records the corrupt ones as lost. ok is false if there is no such pack.
func (s *Store) VerifyPack(ctx context.Context, after uint32, pace Pace) (c PackCheck, ok bool, err error) {
	if err := s.Sync(ctx); err != nil { // the scan stops at the watermark
		return c, false, err
	}
	defer s.Hold()() // keep garbage collection from removing the pack
	marks, err := s.marks()
	if err != nil {
		return c, false, err
	}
	for _, m := range marks {
		if m.pack > after {
			c.Pack = m.pack
			if err := s.verifyPack(ctx, &c, pace); err != nil {
				return c, true, fmt.Errorf("verify pack %q: %w", c.Name(), err)
			}
			return c, true, nil
		}
	}
	return c, false, nil
}

func (s *Store) verifyPack(ctx context.Context, c *PackCheck, pace Pace) error {
	var err error
	if c.Header, err = s.headless(c.Pack); err != nil {
		return err
	}
	bad, err := s.unsound(ctx, stretch{c.Pack, 0, wholePack}, func(r pack.Found) error {
		k := key{Kind(r.Kind), r.ID}
		if err := s.verifyFound(k, r); err != nil {
			return err
		}
		v, _, err := s.kv.Get(packKey(k))
		if err != nil {
			return err
		}
		c.Objects++
		if p, err := decodePlace(k.kind, v); err == nil && p.pack == c.Pack && int64(p.off) == r.Offset {
			c.Indexed++
		}
		return pace(ctx, r.Len())
	})
	if err != nil || len(bad) == 0 {
		return err
	}
	c.Damaged = len(bad)
	c.Lost, err = s.checkRows(ctx, bad)
	return err
}

// headerCorrupt reports whether pack n exists and has a corrupt header.
func (s *Store) headless(n uint32) (bad bool, err error) {
	f, err := s.o.fs.OpenRead(filepath.Join(s.o.Dir, packName(n)))
	if gone(err) {
		return false, nil // scanPack reports the missing pack
	}
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	fresh(f)
	size, err := f.Size()
	if err != nil {
		return false, err
	}
	sound, err := s.checkPackHeader(f, n, size)
	if spoilt(err) {
		return true, nil
	}
	return !sound, err
}

// RepairHeader rewrites the header of pack n, which depends only on its number.
func (s *Store) MendHeader(n uint32) error {
	f, err := s.o.fs.Open(filepath.Join(s.o.Dir, packName(n)))
	if err != nil {
		return fmt.Errorf("repair header of pack %q: %w", packName(n), err)
	}
	_, err = f.WriteAt(pack.AppendHeader(nil, uint64(n)), 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("repair header of pack %q: %w", packName(n), err)
	}
	return nil
}

// VerifyIndex looks for index entries that have no matching record. indexed maps each pack to
// its PackCheck.Indexed count. If a pack has more entries than that, each of them is read.
// VerifyIndex returns the number of objects that it recorded as lost.
func (s *Store) VerifyIndex(ctx context.Context, indexed map[uint32]int) (lost int, err error) {
	rows := make(map[uint32]int)
	if err := s.eachPlace(ctx, func(_ key, p place) error { rows[p.pack]++; return nil }); err != nil {
		return 0, fmt.Errorf("verify the chunk index: %w", err)
	}
	var doubtful []stretch
	for n, count := range rows {
		if count > indexed[n] {
			doubtful = append(doubtful, stretch{n, 0, wholePack})
		}
	}
	if len(doubtful) == 0 {
		return 0, nil
	}
	return s.checkRows(ctx, doubtful)
}

// Reindex scans all packs for wanted objects that are missing from the index, adds them and
// returns their number. This never happens automatically, since an unindexed record is usually
// garbage.
func (s *Store) Find(ctx context.Context, wanted func(Kind, id.Digest) bool, pace Pace) (found int, err error) {
	defer s.Hold()() // keep garbage collection from removing a pack that gains a row
	marks, err := s.marks()
	if err != nil {
		return 0, err
	}
	for _, m := range marks {
		_, err := s.unsound(ctx, stretch{m.pack, 0, wholePack}, func(r pack.Found) error {
			k := key{Kind(r.Kind), r.ID}
			if wanted(k.kind, k.id) && s.verifyFound(k, r) == nil {
				p := place{pack: m.pack, off: uint32(r.Offset), stored: r.Stored, raw: r.Raw, flags: r.Flags}
				added, err := s.addRow(k, p)
				if err != nil {
					return err
				}
				if added {
					found++
				}
			}
			return pace(ctx, r.Len())
		})
		if err != nil {
			return found, fmt.Errorf("scan pack %q: %w", packName(m.pack), err)
		}
	}
	return found, nil
}

// addIfAbsent indexes an object that has no pack row and clears its lost row. It reports
// whether it did so.
func (s *Store) addRow(k key, p place) (bool, error) {
	s.rowMu.Lock()
	defer s.rowMu.Unlock()
	if _, ok, err := s.kv.Get(packKey(k)); ok || err != nil {
		return false, err
	}
	b := s.kv.NewBatch()
	b.Set(packKey(k), p.encode())
	b.Delete(lostKey(k))
	return true, b.Commit(false)
}

// MarkLost records referenced objects that the caller found missing as lost, except those that
// are in a pack, and signals Damaged.
func (s *Store) Miss(all []Lost) error {
	if len(all) == 0 {
		return nil
	}
	s.anyLost.Store(true) // Restore clears any object that is stored concurrently
	b := s.kv.NewBatch()
	for _, l := range all {
		k := key{l.Kind, l.ID}
		if _, ok, err := s.lookup(k); err != nil {
			b.Discard()
			return err
		} else if !ok {
			s.setLost(b, k, l.Len)
		}
	}
	if err := b.Commit(false); err != nil {
		return fmt.Errorf("record missing objects: %w", err)
	}
	s.tellDamaged()
	return nil
}
