package chunks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Lost describes an object whose stored copy is corrupt or missing and needs repair.
type Lost struct {
	Kind Kind
	ID   id.Digest
	Len  int
	// GivenUp is true if garbage collection proceeds without the object; see
	// CollectOptions.GiveUp. It should still be repaired if possible.
	GivenUp bool
}

// A packRange is a half-open range of bytes in a pack.
type stretch struct {
	pack     uint32
	from, to int64
}

// packEnd is the upper bound of a packRange that extends to the end of the pack.
const wholePack = 1 << 62

func lostKey(k key) []byte { return append([]byte(prefixLost+string(rune(k.kind))), k.id[:]...) }

// givenUp reports whether the value of a prefixLost row has the trailing given-up flag.
func givenUp(row []byte) bool { return len(row) == 5 }

// setLost adds a row to b that records k as lost. It preserves the given-up flag.
func (s *Store) setLost(b *kv.Batch, k key, n int) {
	if v, _, err := s.kv.Get(lostKey(k)); err != nil || !givenUp(v) {
		b.Set(lostKey(k), lengthValue(n))
	}
}

// isDamage reports whether err indicates corrupt data or a failing disk, as opposed to a
// problem such as running out of file descriptors.
func spoilt(err error) bool { return gone(err) || errors.Is(err, syscall.EIO) }

// Damaged gets a token whenever something more is lost, or may be: Check finds out.
func (s *Store) Damaged() <-chan struct{} { return s.damaged }

func (s *Store) tellDamaged() {
	select {
	case s.damaged <- struct{}{}:
	default:
	}
}

// suspect queues a range for Verifier.Check.
func (s *Store) suspect(x stretch) {
	s.mu.Lock()
	if !slices.Contains(s.suspects, x) {
		s.suspects = append(s.suspects, x)
	}
	s.mu.Unlock()
	s.tellDamaged()
}

// suspectPack queues a whole pack after one corrupt object was found in it, since corruption is
// rarely isolated. Each pack is queued this way only once per Open.
func (s *Store) suspectPack(n uint32) {
	s.mu.Lock()
	seen := s.spoilt[n]
	s.spoilt[n] = true
	s.mu.Unlock()
	if !seen {
		s.suspect(stretch{n, 0, wholePack})
	}
}

// findGone has Check look for what was in packs that are not there any more, and returns the
// highest number that a pack has had: it is not given again.
func (s *Store) findGone(there []uint32) (last uint32, err error) {
	marks, err := s.marks()
	if err != nil {
		return 0, err
	}
	for _, m := range marks {
		last = max(last, m.pack)
		if !slices.Contains(there, m.pack) {
			s.log.Error("pack is gone", "pack", packName(m.pack))
			s.suspect(stretch{m.pack, 0, wholePack})
		}
	}
	err = s.Lost(func(Lost) error { return errEnough })
	s.anyLost.Store(err != nil)
	if errors.Is(err, errEnough) {
		err = nil
	}
	return last, err
}

// errStop ends an iteration early.
var errEnough = errors.New("enough")

// markLost records that object k cannot be read at p, unless it has since been stored
// elsewhere. If permanent is true, its pack row is deleted in the same batch.
func (s *Store) lose(k key, p place, forGood bool) {
	s.rowMu.Lock()
	defer s.rowMu.Unlock()
	row := packKey(k)
	v, ok, err := s.kv.Get(row)
	if err != nil || ok && string(v) != string(p.encode()) {
		return
	}
	s.anyLost.Store(true)
	b := s.kv.NewBatch()
	if forGood {
		b.Delete(row)
	}
	s.setLost(b, k, int(p.raw))
	if err := b.Commit(false); err != nil {
		s.log.Error("cannot delete a chunk index entry", "error", err)
	}
	s.tellDamaged()
}

// clearLost adds the deletion of k's lost row to b.
func (s *Store) found(b *kv.Batch, k key) {
	if s.anyLost.Load() {
		b.Delete(lostKey(k))
	}
}

// eachLost calls fn for every lost object and stops at the first error.
func (s *Store) Lost(fn func(Lost) error) (err error) {
	lo := []byte(prefixLost)
	it, err := s.kv.Iter(lo, kv.PrefixEnd(lo))
	if err != nil {
		return fmt.Errorf("list lost objects: %w", err)
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		k, v := it.Key(), it.Value()
		if len(k) != len(prefixLost)+1+32 || len(v) != 4 && !givenUp(v) {
			continue
		}
		l := Lost{Kind: Kind(k[2]), ID: id.Digest(k[3:]), Len: int(binary.LittleEndian.Uint32(v)), GivenUp: givenUp(v)}
		if err := fn(l); err != nil {
			return err
		}
	}
	return nil
}

// Restore repairs a lost object from local data. It returns false if there is no local copy;
// the caller must then fetch the object and call Store.Put. In both cases the object stops
// being lost at the next Store.Sync.
func (s *Store) Restore(ctx context.Context, l Lost) (bool, error) {
	k := key{l.Kind, l.ID}
	if ok, err := s.stored(k); err != nil {
		return false, err
	} else if ok {
		b := s.kv.NewBatch()
		s.found(b, k)
		return true, b.Commit(false)
	}
	data, err := s.get(ctx, k, nil, s.openLocation)
	if errors.Is(err, ErrMissing) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, s.put(ctx, k, data)
}

// Check scans the packs that are suspected of corruption and records which objects are lost. If
// it finds corruption, it also reads the whole index.
func (s *Store) Check(ctx context.Context) error {
	s.mu.Lock()
	all := s.suspects
	s.suspects = nil
	s.mu.Unlock()
	var bad []stretch
	for _, x := range all {
		found, err := s.unsound(ctx, x, nil)
		if err != nil {
			return s.again(all, fmt.Errorf("check pack %q: %w", packName(x.pack), err))
		}
		bad = append(bad, found...)
	}
	if len(bad) > 0 {
		if _, err := s.checkRows(ctx, bad); err != nil {
			return s.again(all, fmt.Errorf("check packs: %w", err))
		}
	}
	for _, x := range all {
		if err := s.checked(x); err != nil {
			return s.again(all, err)
		}
	}
	return nil
}

// requeue returns unchecked ranges to the queue.
func (s *Store) again(all []stretch, err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspects = append(s.suspects, all...)
	return err
}

// watermarks returns the indexed range of each pack, ordered by pack number.
func (s *Store) marks() (out []stretch, err error) {
	it, err := s.kv.Iter([]byte(prefixMark), kv.PrefixEnd([]byte(prefixMark)))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if k, v := it.Key(), it.Value(); len(k) == len(prefixMark)+4 && len(v) == 8 {
			out = append(out, stretch{pack: binary.BigEndian.Uint32(k[len(prefixMark):]), to: int64(binary.LittleEndian.Uint64(v))})
		}
	}
	return out, nil
}

// scanPack returns the ranges of x's pack that contain no intact record. If each is not nil, it
// is called for every record with valid checksums and may reject the record by returning
// ErrCorrupt.
func (s *Store) unsound(ctx context.Context, x stretch, each func(pack.Found) error) (bad []stretch, err error) {
	f, err := s.o.fs.OpenRead(filepath.Join(s.o.Dir, packName(x.pack)))
	if gone(err) {
		// The file was deleted but may still be open. Stop writing to it and reading from it.
		s.app.end(x.pack)
		if err := s.Sync(ctx); err != nil { // index its last records so that they are reported as lost
			return nil, err
		}
		s.read.letGo(x.pack)
		return []stretch{{x.pack, 0, wholePack}}, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if each != nil {
		fresh(f)
	}
	mark, err := s.watermark(x.pack)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	at := int64(pack.HeaderLen)
	var ended error
	_, err = pack.Scan(f, at, min(size, mark), maxLen, func(r pack.Found) error {
		if each != nil {
			if err := each(r); errors.Is(err, ErrCorrupt) {
				return nil
			} else if err != nil {
				ended = err
				return err
			}
		}
		if r.Offset > at {
			bad = append(bad, stretch{x.pack, at, r.Offset})
		}
		at = r.Offset + r.Len()
		return ctx.Err()
	})
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if ended != nil {
		return nil, ended
	}
	// After a read error, every remaining object must be checked individually.
	if err != nil || at < mark {
		bad = append(bad, stretch{x.pack, at, wholePack})
	}
	return bad, nil
}

// checkRows reads every indexed object that overlaps one of the ranges. It records the
// unreadable ones as lost and returns their number.
func (s *Store) checkRows(ctx context.Context, bad []stretch) (lost int, err error) {
	it, err := s.kv.Iter([]byte(prefixPack), kv.PrefixEnd([]byte(prefixPack)))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	var buf []byte
	for it.Next() {
		k, p, err := decodePackRow(it.Key(), it.Value())
		if err != nil || !slices.ContainsFunc(bad, func(x stretch) bool {
			return x.pack == p.pack && int64(p.off) < x.to && int64(p.off)+pack.RecordHeaderLen+int64(p.stored) > x.from
		}) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return lost, context.Cause(ctx)
		}
		p, err = s.follow(k, p, func(p place) error {
			data, err := s.readPlace(k, p, buf)
			if err == nil {
				buf = data
			}
			return err
		})
		if err != nil {
			s.dropPlace(k, p, err)
			if spoilt(err) {
				lost++
			}
		}
	}
	return lost, nil
}

// finishCheck adjusts the watermark of a missing or truncated pack, so that the next Open does
// not suspect it again.
func (s *Store) checked(x stretch) error {
	f, err := s.o.fs.OpenRead(filepath.Join(s.o.Dir, packName(x.pack)))
	if gone(err) {
		b := s.kv.NewBatch()
		b.Delete(markKey(x.pack))
		return b.Commit(false)
	}
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if mark, err := s.watermark(x.pack); err != nil || size >= mark {
		return err
	}
	return s.setMark(x.pack, size)
}
