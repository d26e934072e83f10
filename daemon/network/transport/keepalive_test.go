package transport

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// cable connects two keepalives in virtual time. It has no yamux, whose pool of timers must not mix the clocks.
type cable struct {
	ends  [2]*keepAlive // the first has dialed
	ended [2]atomic.Bool
	pings atomic.Int64
	cut   atomic.Bool
}

// idleCable returns a cable that has been unused for a while, and has just carried a ping.
func idleCable(ctx context.Context) *cable {
	c := &cable{}
	s := &session{}
	for i := range c.ends {
		c.ends[i] = &keepAlive{
			frames: newFrameConn(nil), outbound: i == 0, mayRest: s.mayRest, nudged: make(chan struct{}, 1),
			rtt: func() time.Duration { return 0 }, used: time.Now(),
		}
	}
	for i, k := range c.ends {
		go func() { c.ended[i].Store(k.run(ctx, c.ping, func() {}) != nil) }()
	}
	time.Sleep(time.Minute)
	for before := c.pings.Load(); c.pings.Load() == before; {
		time.Sleep(10 * time.Millisecond)
	}
	synctest.Wait()
	c.pings.Store(0)
	return c
}

func (c *cable) ping() {
	c.pings.Add(1)
	if c.cut.Load() {
		return
	}
	for _, k := range c.ends {
		k.frames.lastRead.touch()
		k.frames.lastWrite.touch()
		k.frames.notePong()
	}
}

func TestIdlePingsPerHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := idleCable(t.Context())
		time.Sleep(time.Hour + time.Second)
		if got := c.pings.Load(); got != 171 {
			t.Errorf("%d pings, want 171", got)
		}
		c.cut.Store(true)
		time.Sleep(30 * time.Second)
		if !c.ended[0].Load() || !c.ended[1].Load() {
			t.Error("a dead session survives")
		}
	})
}

func TestWorkProbesARestingSession(t *testing.T) {
	for side := range 2 {
		synctest.Test(t, func(t *testing.T) {
			c := idleCable(t.Context())
			k := c.ends[side]
			c.cut.Store(true)
			time.Sleep(10 * time.Second)
			if k.overdue() || !k.uncertain() {
				t.Fatal("a peer that was not asked must be uncertain, and not overdue")
			}
			k.wake()
			time.Sleep(1100 * time.Millisecond)
			if !k.overdue() || !k.uncertain() || c.ended[side].Load() {
				t.Fatal("after a second, the peer must be overdue and still uncertain")
			}
			time.Sleep(4 * time.Second)
			if !c.ended[side].Load() {
				t.Error("the session has not ended")
			}
		})
	}
}

func TestRedialsSlowDownUntilWoken(t *testing.T) {
	var a attempts
	begin := time.Now()
	inSecondHour := 0
	for now := begin; now.Sub(begin) < 2*time.Hour; now = a.due(begin) {
		a.finish(now, ErrNoAddress, true)
		if now.Sub(begin) >= time.Hour {
			inSecondHour++
		}
	}
	if inSecondHour != 60 {
		t.Errorf("%d dials an hour, want 60", inSecondHour)
	}
	if woken := a.next.Add(time.Second); a.due(woken).After(woken) {
		t.Error("waking does not dial at once")
	}
}

// The pings of a relayed session must not keep the sessions that carry it awake.
func TestRelayedSessionsRestUntilConfirmed(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	_, a, b, relay := startRelayed(t)
	eventually(t, "a session that may rest", func() bool {
		s := a.links.session(b.Self())
		return s != nil && s.mayRest()
	})
	time.Sleep(restAfter + overdueAfter)
	inner := a.links.session(b.Self()).alive
	outer := a.links.session(relay.Self()).alive
	eventually(t, "a rest", func() bool { return inner.uncertain() && outer.uncertain() })
	lastUse := func() time.Time {
		outer.mu.Lock()
		defer outer.mu.Unlock()
		return outer.used
	}
	before := lastUse()
	a.links.session(b.Self()).ping()
	if lastUse().After(before) {
		t.Error("a relayed ping counts as work")
	}
	eventually(t, "another rest", inner.uncertain)
	heard := time.Now().Add(-overdueAfter)
	a.Confirm(t.Context(), b.Self())
	if !a.Link(b.Self()).LastHeard.After(heard) {
		t.Error("Confirm has not heard from the peer")
	}
}
