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

// HoldsSome reports whether packs or clones hold something of f: a clone of it saves that, now or when the
// other clone goes.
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

// DropClones gives up the clones of what keep does not want, which is first asked after the clones were
// listed. What nothing but such a clone holds is packed before, so nothing is lost, and a collection
// frees what nothing needs. room, if not nil, is asked as that goes on: an error of it ends the work,
// and the clone stays. ErrCollecting: a collection runs.
func (s *Store) DropClones(ctx context.Context, keep func(File) (bool, error), room func() error) (dropped int, err error) {
	if !s.clones.any.Load() {
		return 0, nil
	}
	// A collection relies on clones as they are.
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
		if errors.Is(err, ErrCorrupt) { // it stays until what it has lost is back
			s.log.Warn("a damaged clone stays for now", "content", f.Content, "error", err)
			return nil
		}
		if err != nil || len(d.numbers) < clonesAtOnce && d.bytes < cloneBytesAtOnce {
			return err
		}
		return d.flush(ctx)
	})
	if err = errors.Join(err, d.flush(ctx)); err != nil { // who lacks room gets that of those before
		return d.dropped, fmt.Errorf("drop clones: %w", err)
	}
	return d.dropped, nil
}

// dropping are clones that go together. What they alone hold is in packs, and not durable yet.
type dropping struct {
	s       *Store
	room    func() error
	numbers []uint64
	names   []id.Path
	bytes   int64
	dropped int // before these
	packed  int // bytes since room was asked
}

// add packs what clone n alone holds, so that it can go with the others. Those count as gone already.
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

// pack packs what neither a pack nor a clone that is not going holds. Files of work trees do not
// count: their users write them.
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

// VerifyClone reads the whole clone that follows number after, and returns its number and how many chunks
// it does not hold any more: those are lost, see Check. False: there is none.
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

// verifyCloned reads one chunk of an opened clone; why is the error where it could not be.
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
