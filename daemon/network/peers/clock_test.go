package peers

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Two nodes on one machine both measure a clock offset near zero.
func TestClocks(t *testing.T) {
	t.Parallel()
	var m members
	a, b := start(t, &m), start(t, &m)
	for _, n := range []struct{ of, other *node }{{a, b}, {b, a}} {
		waitFor(t, n.of, "clock offset near zero", func() bool { // a single sample may be delayed
			c, ok := n.of.Clock(n.other.id())
			return ok && c.Ahead.Abs() <= c.Within+time.Second
		})
	}
}

func TestRecordClock(t *testing.T) {
	t.Parallel()
	other := id.Node{1}
	l := newLink(other, newWatchers())
	at := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	p := &Presence{links: map[id.Node]*link{other: l}, now: clockFrom(at.Add(2 * time.Second))}
	for _, c := range []struct {
		sent  time.Time
		ahead time.Duration
	}{{at.Add(2 * time.Second), time.Second}, {at, -time.Second}, {at.Add(time.Hour), time.Hour - time.Second}} {
		p.recordClock(other, c.sent, at, at.Add(2*time.Second))
		if got, ok := p.Clock(other); !ok || got != (Clock{Ahead: c.ahead, Within: time.Second}) {
			t.Errorf("sent %s: got %+v, %v", c.sent, got, ok)
		}
	}
	was := l.clock
	p.recordClock(other, at, at, at.Add(time.Hour)) // suspended during a round trip
	p.recordClock(other, at, time.Time{}, at)       // suspended during a one-way heartbeat
	if l.clock != was {
		t.Errorf("after a sleep: %+v, want %+v", l.clock, was)
	}
	l.clock = clockEstimate{}
	p.recordClock(other, time.Time{}, at, at) // an older version
	if _, ok := p.Clock(other); ok {
		t.Error("got a clock offset without a timestamp")
	}
}

// clockFrom returns a clock that shows start now, and keeps running.
func clockFrom(start time.Time) func() time.Time {
	began := time.Now()
	return func() time.Time { return start.Add(time.Since(began)) }
}

// An estimate from before the local clock was set would confirm the new time, so that history could
// be pruned early.
func TestSettingTheClockEndsTheEstimate(t *testing.T) {
	t.Parallel()
	for _, jump := range []time.Duration{365 * 24 * time.Hour, -time.Hour} {
		other := id.Node{1}
		p := &Presence{links: map[id.Node]*link{other: newLink(other, newWatchers())}, now: time.Now}
		at := p.now()
		p.recordClock(other, at, at, at)

		p.now = clockFrom(time.Now().Add(jump))
		if got, ok := p.Clock(other); ok {
			t.Errorf("after a jump of %s: got the old estimate %+v", jump, got)
		}

		p.recordClock(other, time.Now(), time.Time{}, p.now())
		got, ok := p.Clock(other)
		if !ok || got.Ahead.Round(time.Hour) != -jump {
			t.Errorf("after a jump of %s and a heartbeat: got %+v, %v", jump, got, ok)
		}
	}
}

// Both nodes notice that a clock was set, although they exchange no heartbeats while idle.
func TestClockJump(t *testing.T) {
	t.Parallel()
	var m members
	var offset atomic.Int64
	a, b := start(t, &m), start(t, &m, func(o *Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
	})
	waitOnline(t, a, b)
	waitOnline(t, b, a)
	offset.Store(int64(2 * time.Hour))
	waitFor(t, a, "the new offset", func() bool {
		ofB, _ := a.Clock(b.id())
		ofA, _ := b.Clock(a.id())
		return ofB.Ahead > time.Hour && ofA.Ahead < -time.Hour
	})
}
