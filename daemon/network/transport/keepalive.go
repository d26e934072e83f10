package transport

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

const (
	// pingInterval is the interval at which the side that dialed pings. The other side waits pingOffset
	// longer, so that it usually only answers.
	pingInterval = slowclock.Period
	pingOffset   = 500 * time.Millisecond
	// restInterval replaces pingInterval once a session has been unused for restAfter. It is below the
	// 30 seconds after which the most forgetful routers drop a connection.
	restInterval = 7 * slowclock.Period
	restAfter    = 3 * slowclock.Period
	// overdueAfter is the silence after which a ping has probably been lost, and deadAfter is
	// the silence that ends the session. See keepAlive.silence.
	overdueAfter = 4 * time.Second
	deadAfter    = 8 * time.Second
	// probeTimeout replaces deadAfter when there is reason to doubt the session.
	probeTimeout = 2 * time.Second
	// rttInterval is the longest time between measurements of the round-trip time while a session is in use.
	rttInterval = 30 * time.Second
	// confirmPoll is how often Confirm looks for a sign of life. Signalling each read would slow down all of them.
	confirmPoll = 2 * time.Millisecond
)

// keepAlive decides when a session pings, and when its peer counts as silent. Any data is a sign of life,
// because on a slow link the answer to a ping can be queued behind it. The two sides need not agree on
// whether the session rests, because each judges the other only after a ping of its own.
type keepAlive struct {
	frames   *frameConn
	outbound bool
	mayRest  func() bool
	rtt      func() time.Duration
	nudged   chan struct{} // wakes run; capacity 1

	mu     sync.Mutex // guards the fields below
	used   time.Time
	pinged time.Time
	// These are the first ping and the first probe of a silence. They are void once the peer has been heard.
	asked, probed time.Time
}

// run calls ping whenever one is due, and changed when the result of overdue changes. It returns errSilent
// when the peer has been silent for too long, and nil when ctx is done.
func (k *keepAlive) run(ctx context.Context, ping, changed func()) error {
	wasOverdue := false
	for {
		if k.takePing() {
			ping()
		}
		wait, alive := k.nextCheck()
		if !alive {
			return errSilent
		}
		if overdue := k.overdue(); overdue != wasOverdue {
			wasOverdue = overdue
			changed()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-k.nudged:
		case <-k.frames.pongs: // saves waking up later only to find that nothing is due
		case <-time.After(wait):
		}
	}
}

// takePing reports whether a ping is due, and if so counts it as sent.
func (k *keepAlive) takePing() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Until(k.pingDue()) > 0 {
		return false
	}
	k.pinged = time.Now()
	if !k.asked.After(k.frames.lastRead.load()) {
		k.asked = k.pinged
	}
	return true
}

// pingDue returns when to send the next ping. The caller must hold mu.
func (k *keepAlive) pingDue() time.Time {
	heard := k.frames.lastRead.load()
	resting := time.Since(k.used) >= restAfter && k.mayRest()
	switch {
	case k.probed.After(k.pinged):
		return k.probed
	case resting && k.outbound:
		return slowclock.Next(k.pinged, restInterval)
	case resting:
		return later(heard, k.pinged).Add(restInterval + pingOffset)
	case k.outbound:
		return slowclock.Next(k.pinged, pingInterval)
	}
	// A side that only receives must speak too, because the other's pings may be stuck behind its data.
	exchanged := earlier(heard, k.frames.lastWrite.load())
	return earlier(later(exchanged, k.pinged).Add(pingInterval+pingOffset), k.pinged.Add(rttInterval))
}

// nextCheck returns how long run may sleep, or false if the session must end.
func (k *keepAlive) nextCheck() (wait time.Duration, alive bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	heard := k.frames.lastRead.load()
	wait = time.Until(k.pingDue())
	if !k.asked.After(heard) {
		return wait, true
	}
	silence := k.silence(heard)
	left := deadAfter - silence
	if k.probed.After(heard) {
		left = min(left, probeTimeout-time.Since(k.probed))
	}
	if silence < overdueAfter {
		wait = min(wait, overdueAfter-silence)
	}
	return min(wait, left), left > 0
}

// silence returns how much of the time since heard counts against the peer. A rest does not, so the peer has as
// long to answer the first ping after one as it has for any other. The caller must hold mu.
func (k *keepAlive) silence(heard time.Time) time.Duration {
	if !k.asked.After(heard) {
		return 0
	}
	sinceRest := time.Since(k.asked) + max(0, pingInterval-k.rtt())
	return min(time.Since(heard), sinceRest)
}

// overdue reports whether the peer should have answered a ping by now.
func (k *keepAlive) overdue() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.silence(k.frames.lastRead.load()) >= overdueAfter
}

// wake keeps the session from resting for restAfter. It does not block.
func (k *keepAlive) wake() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.used) >= restAfter {
		k.nudge()
	}
	k.used = time.Now()
}

// probe ends the session unless the peer responds within probeTimeout.
func (k *keepAlive) probe() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.probed.After(k.frames.lastRead.load()) { // do not extend an unanswered probe
		k.probed = time.Now()
	}
	k.nudge()
}

func (k *keepAlive) nudge() {
	select {
	case k.nudged <- struct{}{}:
	default:
	}
}

// uncertain reports whether a rest may be hiding that the peer is gone.
func (k *keepAlive) uncertain() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	heard := k.frames.lastRead.load()
	askedInTime := k.asked.After(heard) && k.asked.Sub(heard) < overdueAfter
	return time.Since(heard) >= overdueAfter && !askedInTime
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
