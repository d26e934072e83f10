package chunks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// rewriteAll moves the live records out of victims and removes those packs, in rounds of about
// roundBytes. Entirely dead packs get a round of their own first, so that a full disk gains
// space before any is needed. It returns the net number of bytes freed.
func (s *Store) rewriteAll(ctx context.Context, victims []*packUse) (freed int64, err error) {
	for len(victims) > 0 {
		n, bytes := 0, int64(0)
		for n < len(victims) && (n == 0 || bytes+victims[n].live <= roundBytes && (victims[n].live == 0 || bytes > 0)) {
			bytes += victims[n].live
			n++
		}
		got, err := s.rewrite(ctx, victims[:n])
		freed += got
		if err != nil {
			return freed, err
		}
		victims = victims[n:]
	}
	return freed, nil
}

// rewrite performs one round of rewriteAll.
func (s *Store) rewrite(ctx context.Context, victims []*packUse) (freed int64, err error) {
	round := make(map[uint32]int64, len(victims)) // pack number to size
	for _, u := range victims {
		s.app.end(u.n)
		round[u.n] = 0
	}
	if err := s.Sync(ctx); err != nil { // index all their records
		return 0, err
	}
	copied := int64(0)
	for n := range round {
		c, sound, err := s.copyNeeded(ctx, n)
		copied += c
		if err != nil {
			return -copied, err
		}
		if round[n], err = s.watermark(n); err != nil {
			return -copied, err
		}
		if !sound {
			if lost, err := s.anythingLost(); err != nil || lost {
				s.log.Warn("keeping a corrupt pack until all lost objects are repaired", "pack", packName(n))
				delete(round, n)
			}
		}
	}
	if err := failpoint.Hit("chunks.gc.copied"); err != nil {
		return -copied, err
	}
	if err := s.Sync(ctx); err != nil {
		return -copied, err
	}
	if err := failpoint.Hit("chunks.gc.moved"); err != nil {
		return -copied, err
	}
	if err := s.condemn(ctx, round); err != nil {
		return -copied, err
	}
	for _, size := range round {
		freed += size
	}
	return freed - copied, s.bury(ctx)
}

// sealIfActive ensures that no more records are appended to pack n.
func (a *appender) end(n uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.active != nil && a.active.n == n {
		a.seal()
	}
}

// copyLive appends the indexed records of pack n to the active pack. A record that fails
// verification is not copied, and its row then prevents the pack's removal. intact is false if
// the scan found any damage.
func (s *Store) copyNeeded(ctx context.Context, n uint32) (copied int64, sound bool, err error) {
	f, err := s.o.fs.OpenRead(filepath.Join(s.o.Dir, packName(n)))
	if err != nil {
		s.log.Warn("cannot open a pack for garbage collection", "pack", packName(n), "error", err)
		return 0, false, nil
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	mark, err := s.watermark(n)
	if err != nil {
		return 0, false, err
	}
	b := getBatch()
	defer putBatch(b)
	var buf []byte
	var werr error // an error that is not caused by the source pack
	res, err := pack.Scan(f, pack.HeaderLen, mark, maxLen, func(r pack.Found) error {
		if ctx.Err() != nil {
			werr = context.Cause(ctx)
			return werr
		}
		k := key{Kind(r.Kind), r.ID}
		p := place{pack: n, off: uint32(r.Offset), stored: r.Stored, raw: r.Raw, flags: r.Flags}
		now, ok, err := s.find(k)
		if err != nil {
			werr = err
			return werr
		}
		if !ok || now != p {
			return nil
		}
		data, err := Decode(k.kind, k.id, r.Payload, r.Zstd(), int(r.Raw), buf)
		if err != nil {
			return nil
		}
		if r.Zstd() {
			buf = data
		}
		b.copy(r.Record, r.Payload)
		copied += r.Len()
		if len(b.buf) >= outBytes {
			werr = s.flush(ctx, b)
		}
		return werr
	})
	if werr == nil {
		werr = s.flush(ctx, b)
	}
	return copied, err == nil && res.Damaged == 0 && res.End >= mark, werr
}

// copy appends an already encoded record.
func (b *batch) copy(r pack.Record, payload []byte) {
	start := len(b.buf)
	b.buf = append(b.buf, make([]byte, pack.RecordHeaderLen)...)
	b.buf = append(b.buf, payload...)
	r.Put(b.buf[start:])
	b.objs = append(b.objs, object{key{Kind(r.Kind), r.ID}, place{off: uint32(start), stored: r.Stored, raw: r.Raw, flags: r.Flags}})
}

// condemn durably schedules the packs in round for removal. Packs that the index still refers
// to are deleted from round instead.
func (s *Store) condemn(ctx context.Context, round map[uint32]int64) error {
	if err := s.unnamed(ctx, round); err != nil {
		return err
	}
	if len(round) == 0 {
		return nil
	}
	s.app.mu.Lock()
	next := s.app.next
	s.app.mu.Unlock()
	b := s.kv.NewBatch()
	for n := range round {
		b.Delete(markKey(n))
		b.Set(deadKey(n), nil)
	}
	b.Set([]byte(keyNext), binary.LittleEndian.AppendUint32(nil, next))
	// Syncing this batch also makes the earlier rows of the moved records durable.
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("write chunk index: %w", err)
	}
	return failpoint.Hit("chunks.gc.condemned")
}

// excludeReferenced deletes from round every pack that an index entry refers to, whether synced
// or not.
func (s *Store) unnamed(ctx context.Context, round map[uint32]int64) error {
	was := len(round)
	s.mu.Lock()
	for k, p := range s.recent {
		if _, ok := round[p.pack]; ok {
			delete(s.recent, k) // only a cache of the rows
		}
	}
	for _, m := range []map[key]place{s.fresh, s.syncing} {
		for _, p := range m {
			delete(round, p.pack)
		}
	}
	s.mu.Unlock()
	err := s.eachPlace(ctx, func(_ key, p place) error {
		delete(round, p.pack)
		return nil
	})
	if n := was - len(round); n > 0 {
		s.log.Warn("keeping packs that contain objects that could not be copied", "packs", n)
	}
	return err
}

// condemned returns the packs that are scheduled for removal, as the keys of a map.
func (s *Store) condemned() (out map[uint32]int64, err error) {
	it, err := s.kv.Iter([]byte(prefixDead), kv.PrefixEnd([]byte(prefixDead)))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	out = make(map[uint32]int64)
	for it.Next() {
		if k := it.Key(); len(k) == len(prefixDead)+4 {
			out[binary.BigEndian.Uint32(k[len(prefixDead):])] = 0
		}
	}
	return out, nil
}

// removeCondemned waits for the current leases and deletes the condemned packs. It checks the
// index again first, because a repair may have reindexed an object in one of them. Such a pack
// is reinstated.
func (s *Store) bury(ctx context.Context) error {
	dead, err := s.condemned()
	if err != nil || len(dead) == 0 {
		return err
	}
	if err := s.pins.quiet(ctx); err != nil {
		return err
	}
	named := maps.Clone(dead)
	if err := s.unnamed(ctx, dead); err != nil {
		return err
	}
	b := s.kv.NewBatch()
	defer func() { b.Discard() }()
	for n := range named {
		if _, ok := dead[n]; !ok {
			b.Delete(deadKey(n)) // it has no watermark, so the next Open reindexes it
		}
	}
	for n := range dead {
		s.read.letGo(n)
		err := s.o.fs.Remove(filepath.Join(s.o.Dir, packName(n)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("cannot remove an unused pack; will retry later", "pack", packName(n), "error", err)
			continue
		}
		b.Delete(deadKey(n))
		if err := failpoint.Hit("chunks.gc.removed"); err != nil {
			return err
		}
	}
	if err := s.o.fs.SyncDir(s.o.Dir); err != nil {
		return fmt.Errorf("sync directory %q: %w", s.o.Dir, err)
	}
	full := b
	b = s.kv.NewBatch()
	return full.Commit(false)
}

// nextPackNumber returns a number greater than last and than that of any collected pack.
func (s *Store) nextNumber(last uint32) (uint32, error) {
	v, ok, err := s.kv.Get([]byte(keyNext))
	if err != nil || !ok || len(v) != 4 {
		return last + 1, err
	}
	return max(last+1, binary.LittleEndian.Uint32(v)), nil
}
