// Package trace records when recently changed paths reached each stage of syncing, to help
// explain latency. Memory use is bounded, and recording never fails.
package trace

import (
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Step names, in pipeline order.
const (
	Event    = "event"    // the watcher saw the first event
	Settled  = "settled"  // writes to the file stopped
	Hashed   = "hashed"   // chunked, hashed and stored
	Queued   = "queued"   // durable in the queue
	Outcome  = "outcome"  // this node's own state machine applied it
	Arrived  = "arrived"  // a peer's change appeared in the history
	Staged   = "staged"   // downloaded and fsynced
	OnDisk   = "on-disk"  // durably installed
	Recorded = "recorded" // written to the local index
)

// Step records when a path reached a stage.
type Step struct {
	Name string    `json:"name"`
	Time time.Time `json:"time"`
}

const (
	// maxPaths limits the log to about 2 MiB. The oldest path is evicted first.
	maxPaths = 2048
	// maxSteps is the number of recent steps stored per path.
	maxSteps = 24
)

// Log stores recent steps by path. It is safe for concurrent use. A nil Log discards
// everything.
type Log struct {
	mu    sync.Mutex // guards the rest
	steps map[id.Path][]Step
	order []id.Path // ring buffer in insertion order
	next  int
}

// New returns an empty log.
func New() *Log { return &Log{steps: make(map[id.Path][]Step), order: make([]id.Path, maxPaths)} }

// For returns l for a batch of n paths, or nil if the batch would only flood the log.
func (l *Log) For(n int) *Log {
	if n > maxPaths/4 {
		return nil
	}
	return l
}

// Mark notes that the path reached the step now.
func (l *Log) Mark(p id.Path, step string) { l.MarkAt(p, step, time.Now()) }

// MarkAt notes that the path reached the step at t.
func (l *Log) MarkAt(p id.Path, step string, t time.Time) {
	if l == nil || t.IsZero() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s, ok := l.steps[p]
	if !ok {
		delete(l.steps, l.order[l.next])
		l.order[l.next] = p
		l.next = (l.next + 1) % maxPaths
	}
	if len(s) >= maxSteps {
		s = append(s[:0], s[1:]...)
	}
	l.steps[p] = append(s, Step{step, t})
}

// Steps returns a copy of the steps recorded for p, oldest first.
func (l *Log) Steps(p id.Path) []Step {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]Step(nil), l.steps[p]...)
}
