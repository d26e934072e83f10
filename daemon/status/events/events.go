// Package events stores a node's recent events in an in-memory ring buffer.
//
// Events are numbered consecutively so that a reader can resume. Writers never wait for
// readers. A reader that falls too far behind, or resumes after a daemon restart, receives a
// Gap event and so never misses events silently.
package events

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Event is a change in a node's state. It is immutable once added to a Log.
type Event struct {
	// Seq starts at 1 in each Log. Epoch is a random string that identifies the Log.
	Seq   uint64
	Epoch string
	Time  time.Time
	Kind  string
	// The remaining fields are zero unless they apply to Kind.
	Folder   string
	Path     string
	Node     string
	Revision uint64
	Count    int
	Detail   string
	Cause    *reason.Reason
}

// Gap is the kind of the event that replaces discarded events, or those from another epoch. Its
// Seq is that of the last missed event.
const Gap = "gap"

// Log is a ring buffer of events. It is safe for concurrent use.
type Log struct {
	epoch string
	now   func() time.Time

	mu      sync.Mutex // guards the fields below
	ring    []Event
	last    uint64        // Seq of the newest event
	changed chan struct{} // closed and replaced by Add
}

// New returns a log that keeps the newest n events.
func New(n int) *Log {
	return &Log{epoch: rand.Text()[:8], now: time.Now, ring: make([]Event, n), changed: make(chan struct{})}
}

// Add assigns sequence numbers to events and appends them. It never waits for readers.
func (l *Log) Add(list ...Event) {
	if len(list) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range list {
		l.last++
		e.Seq = l.last
		e.Epoch = l.epoch
		if e.Time.IsZero() {
			e.Time = l.now()
		}
		l.ring[l.last%uint64(len(l.ring))] = e
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

// Cursor is a position in a Log. The zero Cursor precedes the oldest stored event.
type Cursor struct {
	Epoch string
	Seq   uint64
}

// Newest returns the position after the newest event.
func (l *Log) Newest() Cursor {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Cursor{l.epoch, l.last}
}

// Next returns the events after c and the position that follows them. If there are none, it
// waits for one or returns ctx.Err(). If events were missed, the first event is a Gap.
func (l *Log) Next(ctx context.Context, c Cursor) ([]Event, Cursor, error) {
	for {
		l.mu.Lock()
		out, next, changed := l.after(c), Cursor{l.epoch, l.last}, l.changed
		l.mu.Unlock()
		if len(out) > 0 {
			return out, next, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, c, ctx.Err()
		}
	}
}

// after returns the stored events after c. The caller holds l.mu.
func (l *Log) after(c Cursor) (out []Event) {
	oldest := uint64(1)
	if n := uint64(len(l.ring)); l.last > n {
		oldest = l.last - n + 1
	}
	from := c.Seq + 1
	otherEpoch := c.Epoch != "" && c.Epoch != l.epoch
	switch {
	case otherEpoch, from > l.last+1:
		out = append(out, l.gap(oldest-1, "the daemon was restarted"))
		from = oldest
	case from < oldest:
		if c.Seq > 0 || c.Epoch != "" {
			out = append(out, l.gap(oldest-1, "older events were discarded"))
		}
		from = oldest
	}
	for seq := from; seq <= l.last; seq++ {
		out = append(out, l.ring[seq%uint64(len(l.ring))])
	}
	return out
}

func (l *Log) gap(seq uint64, why string) Event {
	return Event{Seq: seq, Epoch: l.epoch, Time: l.now(), Kind: Gap, Detail: why}
}
