package peers

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

const (
	// kickGap is the minimum interval between heartbeats to one peer when Kick is called
	// repeatedly.
	kickGap = 50 * time.Millisecond
	// kickDelay is how long KickSoon collects changes.
	kickDelay = 500 * time.Millisecond
)

// A round is one check, for all peers, of whether they need a heartbeat. It lasts until the next Kick.
type round struct {
	seq   uint64           // Heartbeats with a higher Seq were made during or after the round.
	state func() Heartbeat // calls Backend.State once
	over  chan struct{}
}

func (p *Presence) newRound() *round {
	return &round{
		seq:   p.seq.Load(),
		state: sync.OnceValue(func() Heartbeat { return p.withAwaited(p.backend.State().normalized()) }),
		over:  make(chan struct{}),
	}
}

// Kick checks for changes to this node's state now. Call it after a state change that peers
// may be waiting for.
func (p *Presence) Kick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.round.over)
	p.round = p.newRound()
}

// KickSoon calls Kick within half a second, so that changes in quick succession share a heartbeat.
// It does not block.
func (p *Presence) KickSoon() {
	select {
	case p.soon <- struct{}{}:
	default:
	}
}

// Hurry is like Kick, but does not keep a gap between heartbeats. Call it if an edit waits for them.
func (p *Presence) Hurry() {
	p.transport.Wake()
	p.mu.Lock()
	close(p.hurry)
	p.hurry = make(chan struct{})
	p.mu.Unlock()
	p.Kick()
}

// currentRound returns the round, and the channel that the next call of Hurry closes.
func (p *Presence) currentRound() (r *round, hurry <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.round, p.hurry
}

// runHeartbeats runs a heartbeatLoop for each peer until ctx is canceled.
func (p *Presence) runHeartbeats(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := make(map[*link]context.CancelFunc)
	defer func() {
		for _, cancel := range running {
			cancel()
		}
	}()
	for ctx.Err() == nil {
		current := make(map[*link]bool)
		changed := p.transport.Changed() // includes changes to the membership
		var idle <-chan time.Time
		for _, l := range p.refreshLinks() {
			current[l] = true
			if running[l] == nil {
				lctx, cancel := context.WithCancel(ctx)
				running[l] = cancel
				wg.Go(func() { p.heartbeatLoop(lctx, l) })
			}
			if idle == nil && p.connected(l) {
				idle = slowclock.After(p.interval)
			}
		}
		for l, cancel := range running {
			if !current[l] {
				cancel()
				delete(running, l)
			}
		}
		p.Kick()
		select {
		case <-ctx.Done():
		case <-changed:
		case <-idle:
		case <-p.soon:
			p.collectChanges(ctx, changed)
		}
	}
}

// collectChanges waits for kickDelay, or until a connection changes. The caller must then call Kick.
func (p *Presence) collectChanges(ctx context.Context, connectionChanged <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-connectionChanged:
	case <-time.After(min(kickDelay, p.interval)):
	}
	select {
	case <-p.soon:
	default:
	}
}

func (p *Presence) connected(l *link) bool {
	return p.transport.Link(l.node).Route != transport.Unreachable
}

// heartbeatLoop keeps one peer informed until ctx is canceled. Tests use the failpoint to simulate
// delayed heartbeats.
func (p *Presence) heartbeatLoop(ctx context.Context, l *link) {
	for ctx.Err() == nil {
		r, hurry := p.currentRound()
		started := time.Now()
		if p.heartbeatDue(l, r) && failpoint.Hit("peers/heartbeat") == nil {
			if err := p.Refresh(ctx, l.node); err != nil {
				p.log.Debug("heartbeat failed", "node", l.node, "err", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(kickGap - time.Since(started)):
			case <-hurry:
			}
		}
		select {
		case <-ctx.Done():
		case <-r.over:
		}
	}
}

// heartbeatDue reports whether a connected peer may lack something that it needs to know about this
// node, or the other way around.
func (p *Presence) heartbeatDue(l *link, r *round) bool {
	if !p.connected(l) {
		return false
	}
	state := p.backend.Tailor(l.node, r.state())
	p.mu.Lock()
	defer p.mu.Unlock()
	resend := l.resend
	l.resend = false
	age := time.Since(l.sent.created)
	// A jump ends both the peer's estimate of the clock offset and ours, which may be older.
	clockJumped := p.clockJumpedSince(l.sent.Sent, l.sent.created) || p.clockJumpedSince(l.clock.shown, l.clock.monotonic)
	// A superseded node stops only if it keeps hearing so; see Lineage.
	superseded := l.last.Lineage != nil && l.last.Lineage.Ended
	outdated := l.sent.Seq <= r.seq && l.needs(state)
	return resend || superseded || !p.alive(l) || outdated || age >= refreshInterval || clockJumped
}
