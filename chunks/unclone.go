package chunks

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// WouldSaveSpace reports whether any chunk of f is in a pack or clone. If so, cloning f saves
// space, either at the next collection or when the other clone is dropped.
func (s *Store) HoldsSome(ctx context.Context, f File) (bool, error) {
	for r, err := range s.Rows(ctx, f, nil) {
		if err != nil {
			return false, err
		}
		if IsZero(r.ID, r.Len) {
			continue
		}
		if _, ok, err := s.find(key{Chunk, r.ID}); ok || err != nil {
			return ok, err
		}
		if locs, err := s.cloneLocations(r.ID); len(locs) > 0 || err != nil {
			return len(locs) > 0, err
		}
	}
	return false, nil
}

// Drop removes the clones for which keep returns false and returns their number. The clones are
// listed before keep is first called. Chunks that exist only in those clones are packed first,
// so no data is lost.
//
// If checkSpace is not nil, it is called periodically while packing. An error from it stops
// Drop and leaves the current clone in place. Drop returns ErrCollecting during a garbage
// collection.
func (s *Store) DropClones(ctx context.Context, keep func(File) (bool, error), room func() error) (dropped int, err error) {
	if !s.clones.any.Load() {
		return 0, nil
	}
	// A running collection relies on the existing clones.
	if !s.pins.run.TryLock() {
		return 0, ErrCollecting
	}
	defer s.pins.run.Unlock()
	if err := s.clonesThere(ctx); err != nil {
		return 0, fmt.Errorf("drop clones: %w", err)
	}
	d := &dropping{s: s, room: room}
	if room == nil {
		d.room = func() error { return nil }
	}
	err = s.eachClone(ctx, func(n uint64, f File) error {
		if ok, err := keep(f); ok || err != nil {
			return err
		}
		err := d.add(ctx, n, f)
		if errors.Is(err, ErrCorrupt) {
			s.log.Warn("keeping a corrupt clone until its chunks are repaired", "content", f.Content, "error", err)
			return nil
		}
		if err != nil || len(d.numbers) < clonesAtOnce && d.bytes < cloneBytesAtOnce {
			return err
		}
		return d.flush(ctx)
	})
	if err = errors.Join(err, d.flush(ctx)); err != nil { // flush even after an error, to free space
		return d.dropped, fmt.Errorf("drop clones: %w", err)
	}
	return d.dropped, nil
}

// A dropBatch is a group of clones that are removed together. Their unique chunks have been
// packed but not yet synced.
type dropping struct {
	s       *Store
	room    func() error
	numbers []uint64
	names   []id.Path
	bytes   int64
	dropped int // clones removed by earlier flushes
	packed  int // bytes packed since the last space check
}

// add packs the unique chunks of clone n and adds it to the batch. Clones already in the batch
// do not count as copies.
func (d *dropping) add(ctx context.Context, n uint64, f File) error {
	dir, err := d.s.clonesDir()
	if err != nil {
		return err
	}
	h, err := dir.Open(cloneName(f))
	if err != nil {
		return err
	}
	going := append(d.numbers, n)
	if err := errors.Join(d.pack(ctx, n, h, going), h.Close()); err != nil {
		return err
	}
	d.numbers, d.names, d.bytes = going, append(d.names, cloneName(f)), d.bytes+f.Size
	return nil
}

func (d *dropping) flush(ctx context.Context) error {
	s, numbers, names := d.s, d.numbers, d.names
	if d.numbers, d.names, d.bytes = nil, nil, 0; len(numbers) == 0 {
		return nil
	}
	if err := s.Sync(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit("chunks.clone.packed"); err != nil {
		return err
	}
	s.clones.work.Lock()
	defer s.clones.work.Unlock()
	dir, err := s.clonesDir()
	if err != nil {
		return err
	}
	if err := s.forgetClones(numbers...); err != nil {
		return err
	}
	if err := failpoint.Hit("chunks.clone.forgotten"); err != nil {
		return err
	}
	for _, name := range names {
		if err := dir.Unlink(name); err != nil {
			return err
		}
		d.dropped++
	}
	return dir.SyncDir("")
}

// pack packs the chunks of clone n that are in no pack and in no clone outside dropping.
// Working files do not count, since the user can modify them.
func (d *dropping) pack(ctx context.Context, n uint64, h vfs.Handle, going []uint64) error {
	s := d.s
	if err := s.writable(); err != nil {
		return err
	}
	b := getBatch()
	defer putBatch(b)
	buf := getBuf(MaxChunk)
	defer putBuf(buf)
	var g gauge
	damaged := 0
	for r, err := range s.fileRows(n) {
		if err == nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return err
		}
		k := key{Chunk, r.ID}
		ok, err := s.packed(k)
		if err == nil && !ok && !b.has(k) {
			ok, err = s.inClone(k, going...)
		}
		if err != nil {
			return err
		}
		if ok || b.has(k) {
			continue
		}
		data := (*buf)[:r.Len]
		if err = pack.ReadFull(h, data, r.Offset); err == nil {
			err = Verify(Chunk, r.ID, data)
		}
		if spoilt(err) {
			damaged++
			s.loseCloned(location{n, r}, err)
			continue
		}
		if err != nil {
			return err
		}
		b.add(k, data, &g)
		if d.packed += r.Len; d.packed >= outBytes {
			d.packed = 0
			err := d.room()
			if err == nil {
				err = s.flush(ctx, b)
			}
			if err != nil {
				return err
			}
		}
	}
	if err := s.flush(ctx, b); err != nil {
		return err
	}
	if damaged > 0 {
		return fmt.Errorf("%w: %d chunks of a clone", ErrCorrupt, damaged)
	}
	return nil
}

// VerifyClone verifies the first clone whose number is greater than after. It returns the
// clone's number and how many of its chunks were newly found corrupt. ok is false if there is
// no such clone.
func (s *Store) VerifyClone(ctx context.Context, after uint64, pace Pace) (n uint64, lost int, ok bool, err error) {
	err = s.eachClone(ctx, func(at uint64, _ File) error {
		if at <= after {
			return nil
		}
		n, ok = at, true
		return errEnough
	})
	if errors.Is(err, errEnough) {
		lost, err = s.verifyClone(ctx, n, pace)
	}
	if err != nil {
		return n, lost, ok, fmt.Errorf("verify clone %x: %w", n, err)
	}
	return n, lost, ok, nil
}

func (s *Store) verifyClone(ctx context.Context, n uint64, pace Pace) (lost int, err error) {
	h, why := s.openFile(n)
	defer func() { err = errors.Join(err, closeIf(h)) }()
	for r, err := range s.fileRows(n) {
		if err != nil {
			return lost, err
		}
		bad, err := s.verifyCloned(location{n, r}, h, why)
		if bad {
			lost++
		}
		if err == nil {
			err = pace(ctx, int64(r.Len))
		}
		if err != nil {
			return lost, err
		}
	}
	return lost, nil
}

func closeIf(h LocationFile) error {
	if h == nil {
		return nil
	}
	return h.Close()
}

// verifyCloneChunk verifies one chunk of clone h. cause is the error from opening h, if any.
func (s *Store) verifyCloned(l location, h LocationFile, why error) (bad bool, err error) {
	buf := getBuf(l.Len)
	defer putBuf(buf)
	if why == nil {
		data := (*buf)[:l.Len]
		if why = pack.ReadFull(h, data, l.Offset); why == nil {
			why = Verify(Chunk, l.ID, data)
		}
	}
	if why == nil || !spoilt(why) {
		return false, why
	}
	return s.loseCloned(l, why), nil
}

func (s *Store) closeClones() error {
	s.clones.mu.Lock()
	defer s.clones.mu.Unlock()
	if s.clones.dir == nil {
		return nil
	}
	err := s.clones.dir.Close()
	s.clones.dir = nil
	return err
}
