package peers

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Clock is the offset of a peer's clock from the local one.
type Clock struct {
	// Ahead is positive if the peer's clock is ahead.
	Ahead time.Duration
	// Within is the uncertainty of Ahead, which is half the round-trip time. It is zero if the
	// estimate comes from a one-way heartbeat.
	Within time.Duration
}

// Clock returns the latest estimate of node's clock offset, or false if there is none.
func (p *Peers) Clock(node id.Node) (Clock, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || l.clock == (Clock{}) {
		return Clock{}, false
	}
	return l.clock, true
}

const (
	// maxClockRTT is the longest round trip that gives a valid clock sample. A longer one
	// suggests that this machine was suspended or its clock was set.
	maxClockRTT = 30 * time.Second
	// clockTolerance is the apparent change of either clock that causes a new measurement.
	clockTolerance = 2 * time.Second
)

// recordClock records a peer's timestamp that was taken between the local times start and now.
// For a one-way heartbeat, start is zero.
func (p *Peers) recordClock(node id.Node, sent, start, now time.Time) {
	oneWay := start.IsZero()
	if oneWay {
		start = now
	}
	took := now.Round(0).Sub(start.Round(0)) // wall-clock time, which includes suspends
	if sent.IsZero() {
		return
	}
	half := took / 2
	c := Clock{Ahead: sent.Round(0).Sub(start.Add(half).Round(0)), Within: half}
	if c == (Clock{}) {
		c.Within = 1 // the zero Clock means unknown
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	switch {
	case l == nil:
	case took < 0 || took > maxClockRTT:
		l.resend = true
	case !oneWay || l.clock == (Clock{}):
		l.clock = c
	case (c.Ahead - l.clock.Ahead).Abs() > l.clock.Within+clockTolerance:
		l.resend = true // the heartbeat may only have been delayed, so measure a round trip
	}
}
