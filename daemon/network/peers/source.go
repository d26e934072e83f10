package peers

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// After a failed request, a peer is avoided for firstBackoff, doubling up to maxBackoff.
	// After a corrupt object, it is avoided for corruptBackoff.
	firstBackoff   = 250 * time.Millisecond
	maxBackoff     = 30 * time.Second
	corruptBackoff = 30 * time.Second
	// maxCandidates is the number of bits in an element of pull.tried.
	maxCandidates = 64
)

// A source is what all pulls know about one peer: its speed, its load and whether to avoid it. It is safe
// for concurrent use.
type source struct {
	node     id.Node
	watchers *watchers // told when a backoff ends

	line         line         // orders the object requests
	inFlight     atomic.Int32 // object requests that are running or queued
	rate         atomic.Int64 // recent bytes per second of one request; 0 if unknown
	laggingUntil atomic.Int64 // Unix ns until which the peer gets no swarm share
	in           rateMeter    // combined rate of all requests
	healthy      atomic.Bool  // no backoff; lets succeeded skip the lock

	mu           sync.Mutex // guards the fields below; may be locked while Presence.mu is held
	fails        int        // consecutive outages
	backoffUntil time.Time  // pulls avoid the peer until this time
	corrupt      bool       // the backoff is for corrupt data, so reconnecting does not end it
	retry        *time.Timer
}

func newSource(node id.Node, w *watchers) *source {
	s := &source{node: node, watchers: w}
	s.healthy.Store(true)
	return s
}

// inBackoff reports whether pulls must avoid the peer.
func (s *source) inBackoff(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Before(s.backoffUntil)
}

// sentCorrupt starts the backoff for a peer that sent a corrupt object.
func (s *source) sentCorrupt() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.corrupt = true
	s.backOff(corruptBackoff)
}

// failed starts or extends a peer's backoff after a failed request. Failures during a backoff
// are ignored. Otherwise one brief outage, which fails all running requests, would cause the
// maximum delay.
func (s *source) failed(err error) {
	if errors.Is(err, errSuperseded) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.backoffUntil) {
		return
	}
	wait := min(firstBackoff<<min(s.fails, 10), maxBackoff)
	s.fails++
	s.backOff(wait)
}

// backOff excludes a peer from pulls for the given time and then notifies the watchers. The
// caller must hold mu.
func (s *source) backOff(wait time.Duration) {
	s.backoffUntil = time.Now().Add(wait)
	s.healthy.Store(false)
	if s.retry != nil {
		s.retry.Stop()
	}
	s.retry = time.AfterFunc(wait, s.watchers.notify)
}

// succeeded ends a member's backoff.
func (s *source) succeeded() {
	if s.healthy.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fails = 0
	s.backoffUntil = time.Time{}
	s.corrupt = false
	s.healthy.Store(true)
}

// reconnected ends the backoff of a peer that is reachable again.
func (s *source) reconnected() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.corrupt || s.backoffUntil.IsZero() {
		return
	}
	s.fails = 0
	s.backoffUntil = time.Time{}
	s.healthy.Store(true)
	s.watchers.notify()
}

// stopTimer cancels the notification at the end of a backoff.
func (s *source) stopTimer() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retry != nil {
		s.retry.Stop()
	}
}

// budget returns the bytes that the running requests to this peer should add up to.
func (s *source) budget(r reach) int64 {
	rate := s.rate.Load() * int64(r.streams())
	if rate == 0 {
		return batchBytes / 4
	}
	if total := s.in.rate.Load(); total > 0 { // A request that ran alone was faster than those to come.
		rate = min(rate, total)
	}
	return int64(float64(rate) * r.ahead().Seconds())
}

// batch returns the size in bytes of a request to this peer.
func (s *source) batch(r reach) int {
	share := s.budget(r) / int64(r.streams())
	return int(min(max(share, batchBytes/64), batchBytes))
}

// width returns how many requests of the given size may run together. A request cannot be smaller than a
// chunk, so a link that is slow as well as distant has no room for further ones.
func (s *source) width(r reach, size int) int {
	if s.rate.Load() == 0 {
		// Many new connections at once would overflow the queue of a slow link, and delay edits by seconds.
		return streamsPerMember
	}
	fitting := s.budget(r) / int64(max(size, batchBytes/64))
	return int(min(max(fitting, streamsPerMember), int64(r.streams())))
}

// observe updates the estimate of the peer's transfer rate.
func (s *source) observe(bytes int64, took time.Duration) {
	if bytes < batchBytes/64 || took <= 0 {
		return // too small a sample
	}
	now := int64(float64(bytes) / took.Seconds())
	if old := s.rate.Load(); old > 0 {
		now = (old + now) / 2
	}
	s.rate.Store(max(now, 1))
}
