package chunks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// rowBatchBytes is the size at which a batch of index rows is committed, to bound memory use.
const rowBatchBytes = 1 << 20

// run brings the index up to date with the packs and sets where the next record is written. It
// must finish before the store is used.
func (s *Store) recover(ctx context.Context) error {
	if err := s.bury(ctx); err != nil {
		return err
	}
	numbers, err := s.packNumbers()
	if err != nil {
		return err
	}
	// A killed process may have left unsynced directory entries, including that of the pack
	// directory. They must be durable before index rows refer to them.
	for _, dir := range []string{s.o.Dir, filepath.Dir(s.o.Dir)} {
		if err := s.o.fs.SyncDir(dir); err != nil {
			return fmt.Errorf("sync directory %q: %w", dir, err)
		}
	}
	last, err := s.findGone(numbers)
	if err != nil {
		return err
	}
	if s.app.next, err = s.nextNumber(last); err != nil {
		return err
	}
	if last == 0 && len(numbers) > maxSealed+1 { // the index was lost; only the newest packs can be unsynced
		s.anew = numbers[len(numbers)-maxSealed-1]
	}
	for i, n := range numbers {
		s.app.next = max(s.app.next, n+1)
		w, err := s.recoverPack(ctx, n)
		if errors.Is(err, syscall.EIO) { // the other packs are still usable
			s.log.Error("pack cannot be read", "pack", packName(n), "error", err)
			s.suspect(stretch{n, 0, wholePack})
			continue
		}
		if err != nil {
			return fmt.Errorf("recover pack %q: %w", packName(n), err)
		}
		if w == nil {
			continue
		}
		if i == len(numbers)-1 && w.end < s.o.PackBytes {
			s.app.active = w
		} else if err := w.f.Close(); err != nil {
			return fmt.Errorf("close pack %q: %w", packName(n), err)
		}
	}
	return nil
}

// listPacks returns the sorted numbers of the packs on disk, excluding condemned ones.
func (s *Store) packNumbers() ([]uint32, error) {
	names, err := s.o.fs.Names(s.o.Dir)
	if err != nil {
		return nil, err
	}
	dead, err := s.condemned()
	if err != nil {
		return nil, err
	}
	var numbers []uint32
	for _, name := range names {
		if n, ok := parsePackName(name); ok {
			if _, gone := dead[n]; !gone {
				numbers = append(numbers, n)
			}
		} else {
			s.log.Warn("ignoring an unknown file in the pack directory", "name", name)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// watermark returns the offset up to which pack n has been indexed, or 0 if there is none.
func (s *Store) watermark(n uint32) (int64, error) {
	v, ok, err := s.kv.Get(markKey(n))
	if err != nil || !ok {
		return 0, err
	}
	if len(v) != 8 {
		s.log.Error("ignoring a malformed watermark; the pack will be reindexed", "pack", packName(n), "error", errRow)
		return 0, nil
	}
	return int64(binary.LittleEndian.Uint64(v)), nil
}

// recoverPack indexes the records above the watermark and truncates a torn tail. It returns the
// open pack, or nil if the pack must not be appended to.
func (s *Store) recoverPack(ctx context.Context, n uint32) (w *packWriter, err error) {
	name := filepath.Join(s.o.Dir, packName(n))
	f, err := s.o.fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() {
		if w == nil {
			err = errors.Join(err, f.Close())
		}
	}()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	mark, err := s.watermark(n)
	if err != nil {
		return nil, err
	}
	sound, err := s.checkPackHeader(f, n, size)
	if err != nil {
		return nil, err
	}
	if size < mark {
		s.log.Error("pack is shorter than its synced length", "pack", packName(n), "bytes", size, "synced", mark)
		s.suspect(stretch{n, 0, wholePack})
		return nil, nil
	}
	if sound && size == mark {
		return &packWriter{n: n, f: f, end: size, synced: size}, nil
	}
	res, err := s.indexPack(ctx, f, n, max(mark, pack.HeaderLen), size)
	if err != nil {
		return nil, err
	}
	if res.Damaged > 0 {
		s.log.Error("pack is damaged", "pack", packName(n), "places", res.Damaged)
	}
	if !sound {
		return nil, s.leaveHeadless(name, n, mark, res.End)
	}
	if res.End < size {
		s.log.Warn("truncating an incomplete write at the end of a pack", "pack", packName(n), "bytes", size-res.End)
		if err := errors.Join(f.Truncate(res.End), f.Sync()); err != nil {
			return nil, err
		}
	}
	return &packWriter{n: n, f: f, end: res.End, synced: res.End}, nil
}

// checkPackHeader reports whether f has a valid header for pack n. A newer format version is an
// error, because this program must not modify such a store.
func (s *Store) checkPackHeader(f packFile, n uint32, size int64) (bool, error) {
	var b [pack.HeaderLen]byte
	if size < pack.HeaderLen {
		return false, nil
	}
	if _, err := f.ReadAt(b[:], 0); err != nil {
		return false, err
	}
	got, err := pack.CheckHeader(b[:])
	if errors.Is(err, pack.ErrVersion) {
		return false, err
	}
	return err == nil && got == uint64(n), nil
}

// handleBadHeader removes a pack with an invalid header if it is empty, which is the result of
// a crash during its creation. Other packs are left alone.
func (s *Store) leaveHeadless(name string, n uint32, mark, end int64) error {
	if mark == 0 && end <= pack.HeaderLen {
		s.log.Warn("removing an empty pack left by a crash", "pack", packName(n))
		return s.o.fs.Remove(name)
	}
	s.log.Error("pack has a damaged header", "pack", packName(n))
	return nil
}

func (s *Store) setMark(n uint32, end int64) error {
	b := s.kv.NewBatch()
	b.Set(markKey(n), markValue(end))
	return b.Commit(false)
}

// indexPack indexes the intact records between from and size and then advances the watermark.
// It fsyncs first, because records written by a killed process may exist only in the page
// cache.
func (s *Store) indexPack(ctx context.Context, f packFile, n uint32, from, size int64) (pack.Result, error) {
	if err := f.Sync(); err != nil {
		return pack.Result{}, err
	}
	fresh(f) // after an earlier failed fsync, the cache can have data that the disk does not
	b := s.kv.NewBatch()
	defer func() { b.Discard() }()
	res, err := pack.Scan(f, from, size, maxLen, func(r pack.Found) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		k := key{Kind(r.Kind), r.ID}
		if r.Resync && s.verifyFound(k, r) != nil {
			return nil
		}
		p := place{pack: n, off: uint32(r.Offset), stored: r.Stored, raw: r.Raw, flags: r.Flags}
		b.Set(packKey(k), p.encode())
		s.found(b, k)
		if b.Len() < rowBatchBytes {
			return nil
		}
		var full *kv.Batch
		full, b = b, s.kv.NewBatch()
		return full.Commit(false)
	})
	if err != nil {
		return res, err
	}
	if from == pack.HeaderLen && res.Damaged > 0 && n < s.anew {
		b.Set([]byte(keyDoubt), nil)
	}
	b.Set(markKey(n), markValue(res.End))
	full := b
	b = s.kv.NewBatch()
	return res, full.Commit(false)
}

func (s *Store) verifyFound(k key, r pack.Found) error {
	_, err := Decode(k.kind, k.id, r.Payload, r.Zstd(), int(r.Raw), nil)
	return err
}

// maxLen adapts Kind.MaxLen for package pack.
func maxLen(kind uint8) int { return Kind(kind).MaxLen() }

// rebuild implements Store.RebuildIndex.
func (s *Store) RebuildIndex(ctx context.Context) error {
	s.pins.run.Lock()
	defer s.pins.run.Unlock()
	if err := s.Sync(ctx); err != nil {
		return err
	}
	numbers, err := s.packNumbers()
	if err != nil {
		return fmt.Errorf("rebuild chunk index: %w", err)
	}
	b := s.kv.NewBatch()
	b.DeleteRange([]byte(prefixPack), kv.PrefixEnd([]byte(prefixPack)))
	b.DeleteRange([]byte(prefixMark), kv.PrefixEnd([]byte(prefixMark)))
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("rebuild chunk index: %w", err)
	}
	s.anew = math.MaxUint32
	for _, n := range numbers {
		if err := s.rebuildPack(ctx, n); err != nil {
			return fmt.Errorf("rebuild chunk index: pack %q: %w", packName(n), err)
		}
	}
	return nil
}

func (s *Store) rebuildPack(ctx context.Context, n uint32) (err error) {
	f, err := s.o.fs.Open(filepath.Join(s.o.Dir, packName(n)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if _, err := s.checkPackHeader(f, n, size); err != nil {
		return err
	}
	_, err = s.indexPack(ctx, f, n, pack.HeaderLen, size)
	return err
}
