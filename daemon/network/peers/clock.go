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

// A clockEstimate is a Clock and the local time at which it was measured.
type clockEstimate struct {
	Clock
	shown     time.Time // by Presence.now
	monotonic time.Time // by time.Now
}

// Clock returns the latest estimate of node's clock offset. It returns false if there is none, or if
// the local clock has been set or the machine suspended since.
func (p *Presence) Clock(node id.Node) (Clock, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || !p.knowsClock(l) {
		return Clock{}, false
	}
	return l.clock.Clock, true
}

// knowsClock reports whether l has an estimate that still holds. The caller must hold mu.
func (p *Presence) knowsClock(l *link) bool {
	return !l.clock.monotonic.IsZero() && !p.clockJumpedSince(l.clock.shown, l.clock.monotonic)
}

// clockJumpedSince reports whether the local clock has been set, or the machine suspended, since a
// moment when Presence.now returned shown and time.Now returned monotonic. It returns false if shown is zero.
func (p *Presence) clockJumpedSince(shown, monotonic time.Time) bool {
	if shown.IsZero() {
		return false
	}
	jump := p.now().Round(0).Sub(shown) - time.Since(monotonic)
	return jump.Abs() > clockTolerance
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
func (p *Presence) recordClock(node id.Node, sent, start, now time.Time) {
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
	estimate := clockEstimate{Clock: c, shown: now, monotonic: time.Now()}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	switch {
	case l == nil:
	case took < 0 || took > maxClockRTT:
		l.resend = true
	case !oneWay || !p.knowsClock(l):
		l.clock = estimate
	case (c.Ahead - l.clock.Ahead).Abs() > l.clock.Within+clockTolerance:
		l.resend = true // the heartbeat may only have been delayed, so measure a round trip
	}
}
