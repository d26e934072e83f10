package connlimit

import (
	"io"
	"net/netip"
	"slices"
	"sync"
)

// Set bounds connections of any protocol that have yet to show a credential. It is safe for concurrent use.
type Set struct {
	// Limit must be positive, and must not change after the first call.
	Limit int

	mu      sync.Mutex
	entries []setEntry // oldest first
	closed  bool
}

type setEntry struct {
	conn io.Closer
	from netip.Prefix
}

// Add adds c, which must be comparable; from is a result of NetworkAt. If the set is full, it closes the oldest
// connection from the network that has the most. A flood therefore evicts its own connections.
func (s *Set) Add(c io.Closer, from netip.Prefix) {
	if evicted := s.insert(setEntry{conn: c, from: from}); evicted != nil {
		_ = evicted.Close()
	}
}

func (s *Set) insert(added setEntry) (evicted io.Closer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return added.conn
	}
	if len(s.entries) >= s.Limit {
		busiest := LargestGroups(slices.Clone(s.entries), func(e setEntry) netip.Prefix { return e.from }, 1)
		evicted = busiest[0].conn
		s.remove(evicted)
	}
	s.entries = append(s.entries, added)
	return evicted
}

// Remove removes c, if present, without closing it.
func (s *Set) Remove(c io.Closer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(c)
}

func (s *Set) remove(c io.Closer) {
	s.entries = slices.DeleteFunc(s.entries, func(e setEntry) bool { return e.conn == c })
}

// Len returns the number of connections.
func (s *Set) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.entries)
}

// CloseAll closes the connections, including those that are added later.
func (s *Set) CloseAll() {
	s.mu.Lock()
	s.closed = true
	entries := s.entries
	s.entries = nil
	s.mu.Unlock()
	for _, e := range entries {
		_ = e.conn.Close()
	}
}
