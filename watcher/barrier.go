package watcher

import (
	"runtime"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// barrierTimeout limits how long a batch waits for the barrier event.
const barrierTimeout = 250 * time.Millisecond

// barrier delays a batch until all earlier events have been read.
//
// A stat can see a new file while the events for data that it refers to are still in the
// kernel's queue. Events arrive in order, so the loop generates one of its own and waits for
// it, as Watchman does with cookie files.
type barrier struct {
	sent     time.Time // zero if no barrier event is pending
	received bool
	late     bool // the event timed out; no other is sent until it arrives
	timeout  time.Duration
}

func (b *barrier) clear() { *b = barrier{timeout: b.timeout} }

// event records the arrival of the barrier event.
func (b *barrier) event() {
	b.late = false
	b.received = !b.sent.IsZero()
}

// pending reports whether the barrier event is outstanding, and its deadline.
func (b *barrier) pending() (until time.Time, is bool) {
	return b.sent.Add(b.timeout), !b.sent.IsZero() && !b.received
}

// expireBarrier resets a barrier that timed out or was not needed. An unused barrier cannot be
// saved for later, because it does not cover newer changes.
func (l *loop) expireBarrier(now time.Time) {
	b := &l.barrier
	if until, waits := b.pending(); waits && !now.Before(until) {
		l.w.log.Debug("timed out waiting for the barrier event", "after", b.timeout)
		b.clear()
		b.late = true
	}
	if b.received {
		b.clear()
	}
}

// canUseBarrier reports whether an event generated now would be delivered in order. After an
// overflow, that is not true until the root is watched again.
func (l *loop) canUseBarrier() bool {
	return runtime.GOOS == "linux" && l.w.opts.Injector == nil && l.pollingReason == "" && !l.rebuild && l.table.has("")
}

// passBarrier reports whether a batch may close now, sending a barrier event if necessary. It
// gives the settle machine the time up to which events have been read.
func (l *loop) passBarrier(f vfs.FS, now time.Time) bool {
	b := &l.barrier
	if b.received {
		l.machine.ReadUpTo(b.sent)
		b.clear()
		return true
	}
	l.expireBarrier(now)
	if _, waits := b.pending(); waits {
		return false
	}
	l.machine.ReadUpTo(time.Time{})
	if b.late || !l.canUseBarrier() {
		return true
	}
	sent := time.Now()
	if err := f.SetMTime(id.ReservedName, filetime.Of(sent)); err != nil {
		return true // A read-only filesystem has no writes to order.
	}
	b.sent = sent
	return false
}
