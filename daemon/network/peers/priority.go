package peers

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// Priority says which pulls from a peer go first. A pull sends no requests while one with a higher
// priority is using the line, except for one every few seconds.
type Priority int8

// Priorities, from the lowest to the highest.
const (
	// Background is for content that nobody is waiting for, such as copies of history.
	Background Priority = iota - 1
	// Ordinary is the default.
	Ordinary
	// Urgent is for recent edits.
	Urgent
)

// A rank is the place of a pull in a line.
type rank struct {
	priority Priority
	bytes    int64 // of the work that the pull is a part of
}

// compare puts the higher priority first, and then the smaller work.
func (r rank) compare(other rank) int {
	return cmp.Or(cmp.Compare(other.priority, r.priority), cmp.Compare(r.bytes, other.bytes))
}

type rankKey struct{}

// WithPriority returns a context whose pulls have priority p. bytes is the size of the work that they
// serve, or 0 to count each pull by itself. Among pulls of one priority, smaller work goes first.
func WithPriority(ctx context.Context, p Priority, bytes int64) context.Context {
	return context.WithValue(ctx, rankKey{}, rank{p, bytes})
}

// rankOf returns the rank of a pull of the given size.
func rankOf(ctx context.Context, bytes int64) rank {
	r, _ := ctx.Value(rankKey{}).(rank)
	r.bytes = cmp.Or(r.bytes, bytes)
	return r
}

const (
	// patience is how long a priority can be passed over before one of its requests gets a turn anyway.
	patience = 5 * time.Second
	// maxTurns is the number of running requests from which no such extra turn is given. It keeps a
	// line within servingPerMember.
	maxTurns = maxStreams + 2
)

// A line orders the object requests to one peer. What has been requested cannot be held back any more,
// because it sits in socket buffers and routers. So requests wait here, and are kept short; see
// source.batch. A line is safe for concurrent use, and its zero value is ready.
type line struct {
	mu      sync.Mutex
	running []*turn
	waiting []*turn     // by rank, and then oldest first
	timer   *time.Timer // calls relieve; nil if none is due
}

// A turn is one request's use of a line.
type turn struct {
	rank
	small bool // see smallPull
	// The turn may exceed streamsPerMember while fewer than width() requests are running. That changes with
	// the peer's rate while the turn waits. It is called with line.mu held.
	width   func() int
	queued  time.Time
	started chan struct{}
}

// enter waits until a request may be sent. Unless it fails, the caller must call leave when the
// response has ended.
func (l *line) enter(ctx context.Context, r rank, small bool, width func() int) (leave func(), err error) {
	t := &turn{rank: r, small: small, width: width, queued: time.Now(), started: make(chan struct{})}
	l.add(t)
	select {
	case <-t.started:
		return func() { l.remove(t) }, nil
	case <-ctx.Done():
		l.remove(t)
		return nil, context.Cause(ctx)
	}
}

func (l *line) add(t *turn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.IndexFunc(l.waiting, func(other *turn) bool { return t.compare(other.rank) < 0 })
	if at < 0 {
		at = len(l.waiting)
	}
	l.waiting = slices.Insert(l.waiting, at, t)
	l.advance()
}

func (l *line) remove(t *turn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = without(l.running, t)
	l.waiting = without(l.waiting, t)
	l.advance()
}

func without(turns []*turn, t *turn) []*turn {
	return slices.DeleteFunc(turns, func(other *turn) bool { return other == t })
}

// advance starts all requests that have room. The caller must hold mu.
func (l *line) advance() {
	for _, t := range slices.Clone(l.waiting) {
		if l.hasRoom(t) {
			l.start(t)
		}
	}
	if len(l.waiting) > 0 && l.timer == nil {
		l.timer = time.AfterFunc(patience, l.relieve)
	}
}

// hasRoom reports whether t may start. Requests of lower priorities are never in its way, and small
// and large pulls are limited separately.
func (l *line) hasRoom(t *turn) bool {
	alike := 0
	for _, other := range l.running {
		if other.priority > t.priority {
			return false
		}
		if other.priority == t.priority && other.small == t.small {
			alike++
		}
	}
	return alike < streamsPerMember || len(l.running) < t.width()
}

func (l *line) start(t *turn) {
	l.waiting = without(l.waiting, t)
	l.running = append(l.running, t)
	close(t.started)
}

// relieve starts the oldest request of each priority if it has waited too long, so that nothing starves.
func (l *line) relieve() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timer = nil
	oldest := map[Priority]*turn{}
	for _, t := range l.waiting {
		if other := oldest[t.priority]; other == nil || t.queued.Before(other.queued) {
			oldest[t.priority] = t
		}
	}
	for _, t := range oldest {
		if time.Since(t.queued) >= patience && len(l.running) < maxTurns {
			l.start(t)
		}
	}
	l.advance()
}
