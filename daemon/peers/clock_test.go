package peers

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Connectivity is checked separately in each direction.
func TestReach(t *testing.T) {
	t.Parallel()
	var ma, mb members // separate address lists
	a, b := start(t, &ma), start(t, &mb)
	ma.set(b.id(), b.t.ListenAddr().String())
	mb.set(a.id(), a.t.ListenAddr().String())
	ctx := t.Context()
	if err := a.Reach(ctx, b.id()); err != nil {
		t.Errorf("dial: %v", err)
	}
	if dialErr, err := a.DialBack(ctx, b.id()); dialErr != nil || err != nil {
		t.Errorf("dial back: %v, %v", dialErr, err)
	}
	// Find an address that refuses connections.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dead := l.Addr().String()
	l.Close()
	mb.set(a.id(), dead)
	if dialErr, err := a.DialBack(ctx, b.id()); err != nil || dialErr == nil || !strings.Contains(dialErr.Error(), dead) {
		t.Errorf("b cannot dial a: got %v, %v; want an error that names %s", dialErr, err, dead)
	}
	ma.set(b.id(), dead)
	if err := a.Reach(ctx, b.id()); err == nil {
		t.Error("Reach succeeded for a closed port")
	}
}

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
	waitFor(t, a, "an inbound heartbeat", func() bool { return !a.LastInbound(b.id()).IsZero() || !b.LastInbound(a.id()).IsZero() })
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
	p.recordClock(other, at, at, at)                // suspended during a one-way heartbeat
	if l.clock != was {
		t.Errorf("after a sleep: %+v, want %+v", l.clock, was)
	}
	l.clock = Clock{}
	p.recordClock(other, time.Time{}, at, at) // an older version
	if _, ok := p.Clock(other); ok {
		t.Error("got a clock offset without a timestamp")
	}
}

// A heartbeat with an oversized address is rejected.
func TestHeartbeatBounds(t *testing.T) {
	t.Parallel()
	text := func(n int) []byte { return []byte(`{"version":"1","address":"` + strings.Repeat("a", n) + `"}`) }
	if h, err := decodeHeartbeat(id.Node{1}, text(maxAddress)); err != nil || len(h.Address) != maxAddress {
		t.Errorf("maximum address length: got %d bytes, %v", len(h.Address), err)
	}
	if _, err := decodeHeartbeat(id.Node{1}, text(maxAddress+1)); err == nil {
		t.Error("accepted an oversized address")
	}
}
