package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// drainTimeout limits how long closing waits for proposals in flight.
const drainTimeout = time.Second

// lifetime tells the parts of a node when it fails or stops, and counts the work that closing must wait
// for. It is safe for concurrent use.
type lifetime struct {
	// fatal is closed after failure has been set.
	fatal    chan struct{}
	failure  error
	failOnce sync.Once

	// stop is closed when shutdown starts, and stopped when it is complete.
	stop     chan struct{}
	stopOnce sync.Once
	stopped  chan struct{}

	mu       sync.Mutex // guards draining
	draining bool
	inflight sync.WaitGroup // Raft futures that have not completed
}

func newLifetime() *lifetime {
	return &lifetime{fatal: make(chan struct{}), stop: make(chan struct{}), stopped: make(chan struct{})}
}

// fail records the first fatal error and makes Node.Run return it.
func (l *lifetime) fail(err error) {
	l.failOnce.Do(func() {
		l.failure = err
		close(l.fatal)
	})
}

func (l *lifetime) beginStop() { l.stopOnce.Do(func() { close(l.stop) }) }

// admit adds count to a group that closing waits for. It reports false and adds nothing once the node is
// draining, so that Add never races with Wait.
func (l *lifetime) admit(group *sync.WaitGroup, count int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.draining {
		return false
	}
	group.Add(count)
	return true
}

// addInflight increments l.inflight. It reports false if the node is closing.
func (l *lifetime) addInflight() bool { return l.admit(&l.inflight, 1) }

// await waits until f completes, ctx is done or the node stops. It does not cancel f.
func (l *lifetime) await(ctx context.Context, f raft.Future) error {
	if !l.addInflight() {
		return ErrStopped
	}
	done := make(chan error, 1)
	go func() {
		defer l.inflight.Done()
		done <- f.Error()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-l.stopped:
		return ErrStopped
	}
}

// drain rejects new entries and waits briefly for those in flight. Raft never completes the
// future of an entry that is committed but not yet applied at shutdown.
func (l *lifetime) drain() {
	l.mu.Lock()
	l.draining = true
	l.mu.Unlock()
	done := make(chan struct{})
	go func() {
		l.inflight.Wait()
		close(done)
	}()
	timer := time.NewTimer(drainTimeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}
