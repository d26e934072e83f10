package chunks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// syncGroup lets concurrent callers of Sync share one fsync.
type syncGroup struct {
	mu   sync.Mutex
	next *syncRound // the round that new callers join, or nil
	run  sync.Mutex // held while a round runs
}

type syncRound struct {
	done    chan struct{} // closed when err is set
	err     error
	callers int // guarded by syncGroup.mu; for tests
}

// sync implements Store.Sync.
func (s *Store) Sync(ctx context.Context) error {
	g := &s.group
	g.mu.Lock()
	r := g.next
	if r != nil {
		r.callers++
		g.mu.Unlock()
		select {
		case <-r.done:
			return r.err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	r = &syncRound{done: make(chan struct{}), callers: 1}
	g.next = r
	g.mu.Unlock()

	g.run.Lock()
	g.mu.Lock()
	g.next = nil // this round could miss the writes of later callers
	g.mu.Unlock()
	r.err = s.syncRound()
	g.run.Unlock()
	close(r.done)
	return r.err
}

// A dirtyPack is a pack that a sync round makes durable up to end.
type dirtyPack struct {
	*packWriter
	end    int64
	sealed bool
}

// syncWork is the work of one sync round.
type unsynced struct {
	packs  []dirtyPack
	newDir bool // a pack was created
	rows   bool // location rows were written
}

// collect takes what is there now; fresh becomes syncing.
func (s *Store) collect() (u unsynced) {
	s.app.mu.Lock()
	defer s.app.mu.Unlock()
	for _, w := range s.app.sealed {
		u.packs = append(u.packs, dirtyPack{w, w.end, true})
	}
	if w := s.app.active; w != nil && w.end > w.synced {
		u.packs = append(u.packs, dirtyPack{w, w.end, false})
	}
	s.app.sealed = nil
	u.newDir, s.app.newDir = s.app.newDir, false
	s.mu.Lock()
	defer s.mu.Unlock()
	s.syncing, s.fresh = s.fresh, make(map[key]place)
	u.rows, s.unsyncedRows = s.unsyncedRows, false
	return u
}

// syncRound makes durable what is there now: packs, their directory, then the
// index rows, in this order.
func (s *Store) syncRound() error {
	if err := s.writable(); err != nil {
		if errors.Is(err, ErrClosed) {
			return nil
		}
		return err
	}
	u := s.collect()
	if len(u.packs) > 0 || u.rows || u.newDir {
		if err := s.persist(u); err != nil {
			return s.breakDown(err)
		}
	}
	s.mu.Lock()
	s.remember(s.syncing)
	s.syncing = nil
	s.mu.Unlock()
	s.app.mu.Lock()
	defer s.app.mu.Unlock()
	for _, p := range u.packs {
		p.synced = p.end
		if p.sealed {
			if err := p.f.Close(); err != nil {
				// It was synced; some systems report late write errors here.
				s.log.Warn("close pack", "pack", packName(p.n), "error", err)
			}
		}
	}
	return nil
}

// maxRecent is the target size of the cache of recently synced entries, which peers are likely
// to request. Each takes about 100 bytes.
const maxRecent = 1 << 15

// cacheRecent adds newly synced entries to the cache and may retain the map. The caller must
// hold mu.
func (s *Store) remember(places map[key]place) {
	switch n := len(places); {
	case n == 0 || n > 2*maxRecent:
	case n+len(s.recent) > maxRecent:
		s.recent = places
	default:
		maps.Copy(s.recent, places)
	}
}

// releaseCache empties the cache of recently synced entries.
func (s *Store) Rest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = make(map[key]place)
}

// persist fsyncs the packs, then their directory, and only then writes the index rows.
func (s *Store) persist(u unsynced) error {
	if err := failpoint.Hit("chunks.pack.written"); err != nil {
		return err
	}
	for _, p := range u.packs {
		if err := p.f.Sync(); err != nil {
			return fmt.Errorf("sync pack %q: %w", packName(p.n), err)
		}
	}
	if u.newDir {
		if err := s.o.fs.SyncDir(s.o.Dir); err != nil {
			return fmt.Errorf("sync directory %q: %w", s.o.Dir, err)
		}
	}
	if err := failpoint.Hit("chunks.pack.synced"); err != nil {
		return err
	}
	b := s.kv.NewBatch()
	for k, p := range s.syncing {
		b.Set(packKey(k), p.encode())
		s.found(b, k)
	}
	for _, p := range u.packs {
		b.Set(markKey(p.n), markValue(p.end))
	}
	if u.rows {
		// Ensure that the batch is not empty, so that committing it syncs the log.
		b.Set([]byte(keyFormat), []byte{formatIndex})
	}
	// Pack rows need no fsync: if they are lost, so is the watermark, and Open recreates them.
	// Location rows cannot be recreated.
	s.rowMu.Lock()
	err := b.Commit(u.rows)
	s.rowMu.Unlock()
	if err != nil {
		return fmt.Errorf("write chunk index: %w", err)
	}
	return failpoint.Hit("chunks.index.written")
}

// fail makes the store read-only. After a failed fsync the kernel may discard the dirty pages
// and report success next time, so retrying is unsafe.
func (s *Store) breakDown(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = err
	s.log.Error("chunk store is now read-only because a sync failed", "error", err)
	err = fmt.Errorf("%w: %w", ErrBroken, err)
	if s.o.Broken != nil {
		s.o.Broken(err)
	}
	return err
}
