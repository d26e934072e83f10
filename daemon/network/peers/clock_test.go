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
	l := newLink(other)
	p := &Peers{links: map[id.Node]*link{other: l}}
	at := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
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
	l.clock = Clock{}
	p.recordClock(other, time.Time{}, at, at) // an older version
	if _, ok := p.Clock(other); ok {
		t.Error("got a clock offset without a timestamp")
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
