package peers

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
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
	line         line         // orders the object requests
	inFlight     atomic.Int32 // object requests that are running or queued
	rate         atomic.Int64 // recent bytes per second of one request; 0 if unknown
	laggingUntil atomic.Int64 // Unix ns until which the peer gets no swarm share
	in           rateMeter    // combined rate of all requests

	saves *semaphore.Weighted // limits the concurrent requests for saves

	seen    time.Time // arrival time of the latest heartbeat
	last    Heartbeat
	sent    Heartbeat // the last heartbeat sent to the peer
	resend  bool      // a heartbeat is due even if nothing has changed
	stalled bool      // an exchange has timed out since the latest heartbeat
	online  bool      // as last announced to the watchers
	clock   clockEstimate

	fails        int       // consecutive outages
	backoffUntil time.Time // pulls avoid the peer until this time
	corrupt      bool      // the backoff is for corrupt data, so reconnecting does not end it
	retry        *time.Timer
	healthy      atomic.Bool // no backoff; lets succeeded skip the lock
}

func newLink(node id.Node) *link {
	l := &link{node: node, saves: semaphore.NewWeighted(streamsPerMember)}
	l.healthy.Store(true)
	return l
}

// alive reports whether l is online. The caller must hold mu.
func (p *Peers) alive(l *link) bool {
	st := p.transport.Link(l.node)
	return st.Route != transport.Unreachable && !l.seen.Before(st.Since) && !l.stalled
}

// Online reports whether node is connected and has sent a heartbeat since it connected. The local
// node is always online.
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
	return l != nil && p.alive(l)
}

// LastSeen returns the time of the last contact with node, or zero if it has sent no heartbeat since
// startup.
func (p *Peers) LastSeen(node id.Node) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil && !l.seen.IsZero() {
		return p.transport.Link(node).LastHeard
	}
	return time.Time{}
}

// Last returns node's latest heartbeat, or false if there has been none since startup. The node may
// have made progress since; see RefreshProgress.
func (p *Peers) Last(node id.Node) (Heartbeat, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || l.last.Node.IsZero() {
		return Heartbeat{}, false
	}
	return l.last, true
}

// LastError returns the reason why node is unreachable, or nil if it is connected or has not been
// tried yet. If it is transport.ErrRefused for every peer, this node has been removed from the cluster.
func (p *Peers) LastError(node id.Node) error {
	if st := p.transport.Link(node); st.Route == transport.Unreachable {
		return st.Err
	}
	return nil
}

// RTT returns the latest round-trip time to node, or zero if it is unknown.
func (p *Peers) RTT(node id.Node) time.Duration { return p.transport.Link(node).RTT }

// RaftView implements raftnode.Options.PeerView.
func (p *Peers) RaftView(node id.Node) raftnode.View {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil && p.alive(l) && p.transport.Link(node).Responsive() {
		return l.last.Raft
	}
	return raftnode.View{}
}

// interest says which changes a watcher is told of.
type interest int

const (
	allChanges      interest = iota
	presenceChanges          // not those that concern only the state of folders
)

// Watch returns a channel that receives a value when a peer goes online or offline, reports a
// new folder state or leader, or comes out of backoff. Notifications are coalesced. cancel unsubscribes
// without closing the channel.
func (p *Peers) Watch() (ch <-chan struct{}, cancel func()) { return p.watch(allChanges) }

// WatchPresence is like Watch, but ignores new folder states, which every commit causes. It does report
// that a folder was paused or resumed, here or on a peer.
func (p *Peers) WatchPresence() (ch <-chan struct{}, cancel func()) { return p.watch(presenceChanges) }

func (p *Peers) watch(i interest) (ch <-chan struct{}, cancel func()) {
	c := make(chan struct{}, 1)
	p.mu.Lock()
	p.watchers[c] = i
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
		signal(c)
	}
}

// notifyFolders signals the watchers that are interested in folder states. The caller must hold mu.
func (p *Peers) notifyFolders() {
	for c, i := range p.watchers {
		if i == allChanges {
			signal(c)
		}
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// recordReceived processes a heartbeat from node.
func (p *Peers) recordReceived(node id.Node, h Heartbeat) {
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
	if h.before(l.last) { // arrived out of order
		h = l.last
	}
	wasAlive := p.alive(l) // l.online misses a short absence, which a watcher may have seen.
	if !wasAlive {
		p.reconnected(l)
	}
	newFolders := !slices.Equal(l.last.Folders, h.Folders)
	newLeader := l.last.Raft.Leader != h.Raft.Leader || l.last.Raft.Term != h.Raft.Term
	newPauses := !samePauses(l.last, h)
	l.last = h
	l.seen = time.Now()
	l.stalled = false
	wasOnline := l.online
	l.online = p.alive(l)
	presenceChanged := l.online != wasOnline || l.online != wasAlive
	switch {
	case presenceChanged, newLeader, newPauses:
		p.notify()
	case newFolders:
		p.notifyFolders()
	}
}

// exchanged returns the latest heartbeats sent to and received from node. Each is zero if there is none.
func (p *Peers) exchanged(node id.Node) (sent, last Heartbeat) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil {
		return l.sent, l.last
	}
	return Heartbeat{}, Heartbeat{}
}

// recordSent records the heartbeat sent to node.
func (p *Peers) recordSent(node id.Node, h Heartbeat) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || h.before(l.sent) {
		return
	}
	l.sent = h
}

// recordFailure schedules another heartbeat to node, whose response may have been lost.
func (p *Peers) recordFailure(node id.Node, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil {
		return
	}
	l.resend = true
	if errors.Is(err, errStalled) {
		l.stalled = true
		l.online = false
		p.notify()
	}
}

// refreshLinks reconciles the links with the membership and notifies watchers of peers that
// have disconnected. It returns all links.
func (p *Peers) refreshLinks() (all []*link) {
	nodes := p.membership.Nodes()
	self := p.transport.Self()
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
		if alive := p.alive(l); alive != l.online {
			l.online = alive
			changed = true
		}
		all = append(all, l)
	}
	if changed {
		p.notify()
	}
	return all
}

// candidates returns the online peers that are not in backoff and have not paused the folder. Preferred
// peers and those that have applied the folder's head come first.
func (p *Peers) candidates(folder id.Folder, prefer []id.Node) []candidate {
	now := time.Now()
	head := p.backend.Head(folder)
	var out []candidate
	p.mu.Lock()
	for n, l := range p.links {
		if !p.alive(l) || now.Before(l.backoffUntil) {
			continue
		}
		c := candidate{link: l, rank: 2, slow: !p.transport.Link(n).Responsive()}
		at, syncs := l.last.folder(folder)
		if at.Paused {
			continue
		}
		firstChoice := len(prefer) > 0 && n == prefer[0]
		c.behind = syncs && at.Applied < head && !firstChoice
		c.suspended = c.behind && at.Suspended()
		switch preferred := slices.Contains(prefer, n); {
		case preferred && !c.behind, syncs && head > 0 && at.Applied >= head:
			c.rank = 0
		case preferred:
			c.rank = 1
		}
		out = append(out, c)
	}
	p.mu.Unlock()
	out = slices.DeleteFunc(out, func(c candidate) bool { return !p.transport.IsMember(c.link.node) })
	slices.SortStableFunc(out, func(a, b candidate) int { return a.rank - b.rank })
	return out[:min(len(out), maxCandidates)]
}

// Behind reports whether any online peer is still pulling the folder's head. Suspended peers do
// not count. A peer that does not report its progress here counts only while it is being served.
func (p *Peers) Behind(folder id.Folder) bool {
	head := p.backend.Head(folder)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		isPulling := l.sharesProgress() || p.serving[l.node] != nil
		if isPulling && p.seemsBehind(l, folder, head) {
			return true
		}
	}
	return false
}

// seemsBehind reports whether a peer is online and, at its last heartbeat, was on its way to a revision.
// The caller must hold mu.
func (p *Peers) seemsBehind(l *link, folder id.Folder, r id.Revision) bool {
	at, syncs := l.last.folder(folder)
	return syncs && at.Applied < r && !at.Suspended() && p.alive(l)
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
	l.fails = 0
	l.backoffUntil = time.Time{}
	l.corrupt = false
	l.healthy.Store(true)
}

// reconnected ends the backoff of a peer that is reachable again. The caller must hold mu.
func (p *Peers) reconnected(l *link) {
	if l.corrupt || l.backoffUntil.IsZero() {
		return
	}
	l.fails = 0
	l.backoffUntil = time.Time{}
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
