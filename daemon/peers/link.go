package peers

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// After a failed request, a peer is avoided for firstBackoff, doubling up to maxBackoff.
	// After a corrupt object, it is avoided for corruptBackoff.
	firstBackoff   = 250 * time.Millisecond
	maxBackoff     = 30 * time.Second
	corruptBackoff = 30 * time.Second
	// maxCandidates is the number of bits in an element of pull.tried.
	maxCandidates = 64
)

// A link is this node's state for one peer. Peers.mu guards the fields that are not
// self-synchronizing. The membership must not be queried with that lock held.
type link struct {
	node         id.Node
	streams      *semaphore.Weighted // limits concurrent object requests
	inFlight     atomic.Int32        // object requests that are running or queued
	rate         atomic.Int64        // recent bytes per second of one request; 0 if unknown
	laggingUntil atomic.Int64        // Unix ns until which the peer gets no swarm share
	in           rateMeter           // combined rate of all requests

	seen         time.Time // time of the last heartbeat or heartbeat response
	lastInbound  time.Time // time of the last heartbeat that the peer initiated
	last         Heartbeat
	sent         Heartbeat // the last heartbeat sent to the peer
	changedAt    time.Time // when last or sent last changed
	leaving      bool
	online       bool  // as last announced to the watchers
	err          error // result of the last outgoing heartbeat
	clock        Clock
	clockSampled time.Time // when clock was last measured by a round trip

	fails        int       // consecutive outages
	backoffUntil time.Time // pulls avoid the peer until this time
	corrupt      bool      // the backoff is for corrupt data, so reconnecting does not end it
	retry        *time.Timer
	healthy      atomic.Bool // no backoff; lets succeeded skip the lock
}

func newLink(node id.Node) *link {
	l := &link{node: node, streams: semaphore.NewWeighted(streamsPerMember)}
	l.healthy.Store(true)
	return l
}

// alive reports whether l is online. The caller must hold mu.
func (p *Peers) alive(l *link, now time.Time) bool {
	return !l.leaving && !l.seen.IsZero() && now.Sub(p.lastContact(l)) < p.offlineAfter
}

// lastContact returns the time of l's last heartbeat or Raft message. Raft messages count only
// while heartbeats still arrive occasionally. Being more frequent, they are backdated by half
// an interval, so that a failure is detected equally fast either way. The caller must hold mu.
func (p *Peers) lastContact(l *link) time.Time {
	if at := p.transport.LastContact(l.node).Add(-p.interval / 2); at.After(l.seen) && time.Since(l.seen) < 2*p.idleInterval {
		return at
	}
	return l.seen
}

// Online reports whether node has been in contact within the last 3.5 heartbeat intervals and
// has not announced a shutdown. The local node is always online.
func (p *Peers) Online(node id.Node) bool {
	if node == p.transport.Self() {
		return true
	}
	if !p.transport.IsMember(node) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	return l != nil && p.alive(l, time.Now())
}

// LastSeen returns the time of the last contact with node, or zero if there has been none since
// startup.
func (p *Peers) LastSeen(node id.Node) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil {
		return p.lastContact(l)
	}
	return time.Time{}
}

// Last returns node's latest heartbeat, or false if there has been none since startup.
func (p *Peers) Last(node id.Node) (Heartbeat, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || l.last.Node.IsZero() {
		return Heartbeat{}, false
	}
	return l.last, true
}

// LastError returns the error of the last heartbeat sent to node, if any. If it is
// transport.ErrRefused for every peer, this node has been removed from the cluster.
func (p *Peers) LastError(node id.Node) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil {
		return l.err
	}
	return nil
}

// Watch returns a channel that receives a value when a peer goes online or offline, reports a
// new folder state or comes out of backoff. Notifications are coalesced. cancel unsubscribes
// without closing the channel.
func (p *Peers) Watch() (ch <-chan struct{}, cancel func()) {
	c := make(chan struct{}, 1)
	p.mu.Lock()
	p.watchers[c] = struct{}{}
	p.mu.Unlock()
	return c, func() {
		p.mu.Lock()
		delete(p.watchers, c)
		p.mu.Unlock()
	}
}

// notify signals the watchers. The caller must hold mu.
func (p *Peers) notify() {
	for c := range p.watchers {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// recordReceived processes a heartbeat from node. inbound is true for a request and false for a
// response.
func (p *Peers) recordReceived(node id.Node, h Heartbeat, inbound bool) {
	h.Node = node
	if !p.transport.IsMember(node) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil {
		l = newLink(node)
		p.links[node] = l
	}
	now := time.Now()
	if h.before(l.last) { // arrived out of order
		h = l.last
	}
	if !p.alive(l, now) {
		p.reconnected(l)
	}
	changed := !slices.Equal(l.last.Folders, h.Folders)
	if !h.same(l.last) {
		l.changedAt = now
	}
	l.last, l.seen, l.leaving = h, now, h.Leaving
	if inbound {
		l.lastInbound = now
	}
	if alive := p.alive(l, now); alive != l.online {
		l.online, changed = alive, true
	}
	if changed {
		p.notify()
	}
}

// recordSent records the heartbeat sent to node.
func (p *Peers) recordSent(node id.Node, h Heartbeat) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || h.before(l.sent) {
		return
	}
	if !h.same(l.sent) {
		l.changedAt = time.Now()
	}
	l.sent = h
}

// refreshLinks reconciles the links with the membership and notifies watchers of peers that
// have timed out. It returns all links and the time until the next possible timeout.
func (p *Peers) refreshLinks() (all []*link, next time.Duration) {
	nodes := p.membership.Nodes()
	self := p.transport.Self()
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	member := make(map[id.Node]bool, len(nodes))
	for _, n := range nodes {
		if n == self {
			continue
		}
		member[n] = true
		if p.links[n] == nil {
			p.links[n] = newLink(n)
		}
	}
	all = make([]*link, 0, len(p.links))
	next = min(p.offlineAfter, time.Duration(missedBeats*float64(p.interval)))
	changed := false
	for n, l := range p.links {
		if !member[n] {
			if l.retry != nil {
				l.retry.Stop()
			}
			delete(p.links, n)
			changed = true
			continue
		}
		if alive := p.alive(l, now); alive != l.online {
			l.online, changed = alive, true
		}
		if l.online {
			next = min(next, p.offlineAfter-now.Sub(p.lastContact(l)))
		}
		all = append(all, l)
	}
	if changed {
		p.notify()
	}
	return all, next
}

// candidates returns the online peers that are not in backoff. Preferred peers and those that
// have applied the folder's head come first.
func (p *Peers) candidates(folder id.Folder, prefer []id.Node) []candidate {
	now := time.Now()
	head := p.backend.Head(folder)
	var out []candidate
	p.mu.Lock()
	for n, l := range p.links {
		if !p.alive(l, now) || now.Before(l.backoffUntil) {
			continue
		}
		c := candidate{link: l, rank: 1}
		at, syncs := l.last.folder(folder)
		c.behind = syncs && at.Applied < head && (len(prefer) == 0 || n != prefer[0])
		c.suspended = c.behind && at.Suspended()
		if slices.Contains(prefer, n) || syncs && head > 0 && at.Applied >= head {
			c.rank = 0
		}
		out = append(out, c)
	}
	p.mu.Unlock()
	out = slices.DeleteFunc(out, func(c candidate) bool { return !p.transport.IsMember(c.link.node) })
	slices.SortStableFunc(out, func(a, b candidate) int { return a.rank - b.rank })
	return out[:min(len(out), maxCandidates)]
}

// Behind reports whether any online peer is still pulling the folder's head. Suspended peers do
// not count.
func (p *Peers) Behind(folder id.Folder) bool {
	now, head := time.Now(), p.backend.Head(folder)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		if at, syncs := l.last.folder(folder); syncs && at.Applied < head && !at.Suspended() && p.alive(l, now) {
			return true
		}
	}
	return false
}

// folder returns the state of folder f.
func (h Heartbeat) folder(f id.Folder) (FolderState, bool) {
	i := slices.IndexFunc(h.Folders, func(s FolderState) bool { return s.Folder == f })
	if i < 0 {
		return FolderState{}, false
	}
	return h.Folders[i], true
}

// sentCorrupt starts the backoff for a peer that sent a corrupt object.
func (p *Peers) sentCorrupt(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.corrupt = true
	p.backOff(l, corruptBackoff)
}

// failed starts or extends a peer's backoff after a failed request. Failures during a backoff
// are ignored. Otherwise one brief outage, which fails all running requests, would cause the
// maximum delay.
func (p *Peers) failed(l *link, err error) {
	if errors.Is(err, errSuperseded) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(l.backoffUntil) {
		return
	}
	wait := min(firstBackoff<<min(l.fails, 10), maxBackoff)
	l.fails++
	p.backOff(l, wait)
}

// backOff excludes a peer from pulls for the given time and then notifies the watchers. The
// caller must hold mu.
func (p *Peers) backOff(l *link, wait time.Duration) {
	l.backoffUntil = time.Now().Add(wait)
	l.healthy.Store(false)
	if l.retry != nil {
		l.retry.Stop()
	}
	l.retry = time.AfterFunc(wait, func() {
		p.mu.Lock()
		p.notify()
		p.mu.Unlock()
	})
}

// succeeded ends a member's backoff.
func (p *Peers) succeeded(l *link) {
	if l.healthy.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l.fails, l.backoffUntil, l.corrupt = 0, time.Time{}, false
	l.healthy.Store(true)
}

// reconnected ends the backoff of a peer that is reachable again. The caller must hold mu.
func (p *Peers) reconnected(l *link) {
	if l.corrupt || l.backoffUntil.IsZero() {
		return
	}
	l.fails, l.backoffUntil = 0, time.Time{}
	l.healthy.Store(true)
	p.notify()
}

func (p *Peers) stopTimers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		if l.retry != nil {
			l.retry.Stop()
		}
	}
}
