package protocol

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// poolRate is the minimum transfer rate, in bytes per second, for a call that holds an entire pool. A call that
	// holds a fraction of the pool must keep up the same fraction of this rate.
	poolRate = 256 << 10
	// graceSeconds is how many seconds' worth of transfer a call may fall behind its share of poolRate before its
	// connection can be closed.
	graceSeconds = 30
)

var errTooSlow = errors.New("the guest is too slow, and others are waiting")

// traffic measures the progress of a link. It is safe for concurrent use.
type traffic struct {
	// bytes counts both directions.
	bytes atomic.Int64
	// waits is the number of reads and writes that are currently waiting for the other end. pool.watch counts a second
	// against a guest only if waits is nonzero, so that a guest is not blamed for time lost to this machine's own work
	// or bandwidth limits.
	waits atomic.Int32
}

// wait counts an operation in waits until done is called.
func (t *traffic) wait() (done func()) {
	t.waits.Add(1)
	return func() { t.waits.Add(-1) }
}

// A pool is a limited resource, such as memory for commits, that all guests share. Calls get it in order of arrival. A
// guest that holds part of the pool may be arbitrarily slow while nobody is waiting, but is disconnected for being too
// slow once another call is queued. It is safe for concurrent use.
type pool struct {
	size   int64
	free   *semaphore.Weighted
	queued atomic.Int32
}

func newPool(size int64) *pool { return &pool{size: size, free: semaphore.NewWeighted(size)} }

// take waits until weight units of the pool are free, and reserves them for a call on l. Until release is called, l
// may be closed for being too slow. take fails only if ctx is done.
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

// watch closes l if l transfers less than rate bytes per second while another call is waiting for the pool. The link
// earns credit for each byte that it transfers, and spends credit for each second in which this machine is waiting for
// the other end. watch returns when released is closed.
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
