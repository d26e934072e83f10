package gc

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

const (
	// maxRoomWait limits how long an upload waits for a keeper that confirms nothing, as while it stores one huge file.
	// It also limits the wait for an eviction.
	maxRoomWait = 10 * time.Minute
	// keeperGrace is how long an upload waits for a keeper that is not working. A backup is not open just after a start, and
	// may be about to try again after a failure.
	keeperGrace = 20 * time.Second
	// roomCheckInterval is how often a waiting upload notices that a keeper has failed, which no commit announces.
	roomCheckInterval = time.Second
	// minGiveWay is the least that the read cache frees for an upload, which may not know how much it lacks.
	minGiveWay = 16 << 20
)

// roomMaker connects the uploads that lack room with roomLoop.
type roomMaker struct {
	// requests takes a channel for the answer of MakeRoom.
	requests chan chan bool
	stopped  chan struct{}
	// lastEvicted is the state before the loop's last eviction.
	lastEvicted cacheState
}

// mayFreeMore reports whether another eviction is worth its scan of all history. The keepers need not have advanced:
// a save that fails, or that repeats what a file has already, stores content without a new revision.
func (r *roomMaker) mayFreeMore(s cacheState) bool {
	if s.watermarks != r.lastEvicted.watermarks {
		return true
	}
	return !s.behind && s.written >= r.lastEvicted.written+minEviction
}

// Cached implements spool.Cache. It adds the read cache to the last measurement of the packs.
func (c *Collector) Cached() int64 {
	spare := c.readCache.Spare()
	c.cache.mu.Lock()
	defer c.cache.mu.Unlock()
	return spare + max(0, c.cache.used)
}

// MakeRoom implements spool.Cache. The read cache goes first, because that takes no waiting. Then MakeRoom has the keepers
// confirm what they have stored, and evicts that. So on a machine whose disk is only a cache, uploads slow down to the
// keepers' speed instead of failing.
func (c *Collector) MakeRoom(bytes int64) bool {
	s, err := c.measureCache()
	if err != nil || max(0, s.used)+c.readCache.Spare() < bytes {
		return false
	}
	if c.readCache.GiveWay(max(bytes, minGiveWay)) {
		return true
	}
	if s.used < minEviction {
		return false
	}
	answer := make(chan bool, 1)
	select {
	case c.room.requests <- answer:
		return <-answer
	case <-c.room.stopped:
		return false
	}
}

// roomLoop serves MakeRoom. One eviction answers all the uploads that are waiting when it ends.
func (c *Collector) roomLoop(ctx context.Context) error {
	defer close(c.room.stopped)
	for {
		var answer chan bool
		select {
		case <-ctx.Done():
			return nil
		case answer = <-c.room.requests:
		}
		freed, err := c.confirmAndEvict(ctx)
		if err != nil && ctx.Err() == nil {
			c.log.Warn("could not make room for uploads", "error", err)
		}
		for answer != nil {
			answer <- freed
			select {
			case answer = <-c.room.requests:
			default:
				answer = nil
			}
		}
	}
}

// confirmAndEvict reports whether it has freed anything. It gives up if no keeper can confirm more.
func (c *Collector) confirmAndEvict(ctx context.Context) (freed bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxRoomWait, errors.New("nothing could be evicted for too long"))
	defer cancel()
	applied, stop := c.machine.Watch()
	defer stop()
	lastWorking := time.Now()
	for {
		s, err := c.measureCache()
		if err != nil || s.used < minEviction {
			return false, err
		}
		if c.room.mayFreeMore(s) {
			freed, err := c.evictNow(ctx)
			if err != nil {
				return false, err
			}
			c.room.lastEvicted = s
			if freed {
				return true, nil
			}
		}
		if c.hurryKeepers(s) {
			lastWorking = time.Now()
		}
		if !s.behind || time.Since(lastWorking) > keeperGrace {
			return false, nil
		}
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-applied:
		case <-time.After(roomCheckInterval):
		}
	}
}

// hurryKeepers reports whether more of the cache will become evictable.
func (c *Collector) hurryKeepers(s cacheState) (isComing bool) {
	for _, f := range s.awaited {
		if c.hurry(f) {
			isComing = true
		}
	}
	return isComing && !c.raft.Leader().IsZero()
}

// evictNow reports whether an eviction has freed a useful amount.
func (c *Collector) evictNow(ctx context.Context) (freed bool, err error) {
	if err := c.running.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer c.running.Release(1)
	var stats chunks.CollectStats
	err = retryWhileCollecting(ctx, func() (err error) {
		stats, _, err = c.evict(ctx, api.GCRequest{}, false)
		return err
	})
	return stats.Freed >= minEviction, err
}
