package chunks

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// A leaseSet tracks the operations that garbage collection must wait for.
type leaseSet struct {
	mu     sync.Mutex
	active map[chan struct{}]struct{} // each channel is closed on release
}

func newLeaseSet() *leaseSet {
	return &leaseSet{active: make(map[chan struct{}]struct{})}
}

// acquire implements Store.Lease.
func (s *leaseSet) acquire() (release func()) {
	done := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active[done] = struct{}{}
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.active, done)
		close(done)
	})
}

// wait blocks until the leases that exist at the time of the call are released.
func (s *leaseSet) wait(ctx context.Context) error {
	s.mu.Lock()
	active := slices.Collect(maps.Keys(s.active))
	s.mu.Unlock()
	for _, done := range active {
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// A pinSet protects the objects that are used during a garbage collection by
// adding them to the collection's live set.
type pinSet struct {
	index *index

	// mu is held for reading while an object is pinned and looked up, and for
	// writing while rows are swept. An object that was found is thus never swept.
	mu   sync.RWMutex
	live *liveSet // nil unless a collection is marking or sweeping
}

// start pins all unsynced objects, and every object that is looked up or written
// until stop is called.
func (s *pinSet) start(live *liveSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live = live
	s.index.eachUnsynced(live.add)
}

func (s *pinSet) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live = nil
}

// pin protects k from the running collection, if there is one.
func (s *pinSet) pin(k key) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.live != nil {
		s.live.add(k)
	}
}

// lookup pins k and returns its pack entry.
func (s *pinSet) lookup(k key) (packEntry, bool, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.live != nil {
		s.live.add(k)
	}
	return s.index.find(k)
}

// block stops all pinning and lookups until unblock is called.
func (s *pinSet) block() (unblock func()) {
	s.mu.Lock()
	return s.mu.Unlock
}
