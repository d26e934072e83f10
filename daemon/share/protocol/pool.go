package protocol

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// poolRate is the least that the holders of a whole pool must transfer, in bytes per second. Each
	// answers for its part.
	poolRate = 256 << 10
	// graceSeconds is how far a holder may fall behind that rate.
	graceSeconds = 30
)

var errTooSlow = errors.New("the guest is too slow, and others are waiting")

// traffic measures the progress of a link. It is safe for concurrent use.
type traffic struct {
	// bytes counts both directions.
	bytes atomic.Int64
	// waits counts the operations that only the other end can finish. Time that goes into this end's own
	// work or bandwidth limits is not held against the other.
	waits atomic.Int32
}

// wait counts an operation in waits until done is called.
func (t *traffic) wait() (done func()) {
	t.waits.Add(1)
	return func() { t.waits.Add(-1) }
}

// A pool is a resource that all guests share, in order of arrival. A guest may be as slow as it likes
// until it holds up another call. It is safe for concurrent use.
type pool struct {
	size   int64
	free   *semaphore.Weighted
	queued atomic.Int32
}

func newPool(size int64) *pool { return &pool{size: size, free: semaphore.NewWeighted(size)} }

// take waits for a part of the pool, for a call on l. It fails only if ctx is done.
func (p *pool) take(ctx context.Context, l *link, weight int64) (release func(), err error) {
	p.queued.Add(1)
	err = p.free.Acquire(ctx, weight)
	p.queued.Add(-1)
	if err != nil {
		return nil, err
	}
	released := make(chan struct{})
	go p.watch(l, poolRate*weight/p.size, released)
	return func() {
		close(released)
		p.free.Release(weight)
	}, nil
}

// watch closes l if it falls behind rate, in bytes per second, while a call is queued.
func (p *pool) watch(l *link, rate int64, released <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	credit := graceSeconds * rate
	before := l.traffic.bytes.Load()
	for {
		select {
		case <-released:
			return
		case <-tick.C:
		}
		now := l.traffic.bytes.Load()
		credit = min(credit+now-before, graceSeconds*rate)
		before = now
		if l.traffic.waits.Load() == 0 {
			continue
		}
		credit = max(0, credit-rate)
		if credit == 0 && p.queued.Load() > 0 {
			l.close(errTooSlow)
			return
		}
	}
}
