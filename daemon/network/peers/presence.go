package peers

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Presence exchanges heartbeats with the peers, and knows which of them are online and what they last
// reported. It is safe for concurrent use.
type Presence struct {
	transport  *transport.Transport
	client     *http.Transport
	backend    StateSource
	membership Members
	log        *slog.Logger
	interval   time.Duration // Options.HeartbeatEvery
	now        func() time.Time
	watchers   *watchers
	// isPaused reports whether this node has paused a folder, and isServing whether it is answering a
	// request from a peer.
	isPaused  func(id.Folder) bool
	isServing func(id.Node) bool

	run uint64        // Heartbeat.Run
	seq atomic.Uint64 // the last Heartbeat.Seq

	soon chan struct{} // signaled by KickSoon; capacity 1

	mu      sync.Mutex // guards the fields below
	links   map[id.Node]*link
	awaited map[id.Folder]id.Revision // see FolderState.Awaited
	round   *round                    // ended and replaced by Kick
	hurry   chan struct{}             // closed and replaced by Hurry
}

func newPresence(o Options, client *http.Transport, w *watchers, pauses *Pauses, serving *quotas) *Presence {
	p := &Presence{
		transport:  o.Transport,
		client:     client,
		backend:    o.Backend,
		membership: o.Members,
		log:        o.Log,
		interval:   o.HeartbeatEvery,
		now:        o.Now,
		watchers:   w,
		isPaused:   pauses.Paused,
		isServing:  serving.inUse,
		run:        rand.Uint64(),
		soon:       make(chan struct{}, 1),
		links:      make(map[id.Node]*link),
		awaited:    make(map[id.Folder]id.Revision),
		hurry:      make(chan struct{}),
	}
	p.round = p.newRound()
	return p
}

// A link is this node's state for one peer. The membership must not be queried with Presence.mu held.
type link struct {
	node id.Node

	// These are for Objects and Requests. They are kept here so that they end with the peer's membership.
	source *source
	saves  *semaphore.Weighted // limits the concurrent requests for saves

	// Presence.mu guards the remaining fields.
	seen    time.Time // arrival time of the latest heartbeat
	last    Heartbeat
	sent    Heartbeat // the last heartbeat sent to the peer
	resend  bool      // a heartbeat is due even if nothing has changed
	stalled bool      // an exchange has timed out since the latest heartbeat
	online  bool      // as last announced to the watchers
	clock   clockEstimate
}

func newLink(node id.Node, w *watchers) *link {
	return &link{node: node, source: newSource(node, w), saves: semaphore.NewWeighted(streamsPerMember)}
}

// saveSlots returns the limit on concurrent requests for saves to node, or nil if it is not a known peer.
func (p *Presence) saveSlots(node id.Node) *semaphore.Weighted {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil {
		return l.saves
	}
	return nil
}

// alive reports whether l is online. The caller must hold mu.
func (p *Presence) alive(l *link) bool {
	st := p.transport.Link(l.node)
	return st.Route != transport.Unreachable && !l.seen.Before(st.Since) && !l.stalled
}

// Online reports whether node is connected and has sent a heartbeat since it connected. The local
// node is always online.
func (p *Presence) Online(node id.Node) bool {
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

// Confirm brings Online and LastSeen up to date for nodes. See transport.Transport.Confirm.
func (p *Presence) Confirm(ctx context.Context, nodes ...id.Node) { p.transport.Confirm(ctx, nodes...) }

// LastSeen returns the time of the last contact with node, or zero if it has sent no heartbeat since
// startup.
func (p *Presence) LastSeen(node id.Node) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil && !l.seen.IsZero() {
		return p.transport.Link(node).LastHeard
	}
	return time.Time{}
}

// Last returns node's latest heartbeat, or false if there has been none since startup. The node may
// have made progress since; see RefreshProgress.
func (p *Presence) Last(node id.Node) (Heartbeat, bool) {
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
func (p *Presence) LastError(node id.Node) error {
	if st := p.transport.Link(node); st.Route == transport.Unreachable {
		return st.Err
	}
	return nil
}

// RTT returns the latest round-trip time to node, or zero if it is unknown.
func (p *Presence) RTT(node id.Node) time.Duration { return p.transport.Link(node).RTT }

// RaftView implements raftnode.Options.PeerView.
func (p *Presence) RaftView(node id.Node) raftnode.View {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil && p.alive(l) && p.transport.Link(node).Responsive() {
		return l.last.Raft
	}
	return raftnode.View{}
}

// Watch returns a channel that receives a value when a peer goes online or offline, reports a
// new folder state or leader, or comes out of backoff. Notifications are coalesced. cancel unsubscribes
// without closing the channel.
func (p *Presence) Watch() (ch <-chan struct{}, cancel func()) { return p.watchers.watch(allChanges) }

// WatchPresence is like Watch, but ignores new folder states, which every commit causes. It does report
// that a folder was paused or resumed, here or on a peer.
func (p *Presence) WatchPresence() (ch <-chan struct{}, cancel func()) {
	return p.watchers.watch(presenceChanges)
}

// recordReceived processes a heartbeat from node.
func (p *Presence) recordReceived(node id.Node, h Heartbeat) {
	h.Node = node
	if !p.transport.IsMember(node) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil {
		l = newLink(node, p.watchers)
		p.links[node] = l
	}
	if h.before(l.last) { // arrived out of order
		h = l.last
	}
	wasAlive := p.alive(l) // l.online misses a short absence, which a watcher may have seen.
	if !wasAlive {
		l.source.reconnected()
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
		p.watchers.notify()
	case newFolders:
		p.watchers.notifyFolders()
	}
}

// exchanged returns the latest heartbeats sent to and received from node. Each is zero if there is none.
func (p *Presence) exchanged(node id.Node) (sent, last Heartbeat) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil {
		return l.sent, l.last
	}
	return Heartbeat{}, Heartbeat{}
}

// recordSent records the heartbeat sent to node.
func (p *Presence) recordSent(node id.Node, h Heartbeat) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || h.before(l.sent) {
		return
	}
	l.sent = h
}

// recordFailure schedules another heartbeat to node, whose response may have been lost.
func (p *Presence) recordFailure(node id.Node, err error) {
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
		p.watchers.notify()
	}
}

// refreshLinks reconciles the links with the membership and notifies watchers of peers that
// have disconnected. It returns all links.
func (p *Presence) refreshLinks() (all []*link) {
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
			p.links[n] = newLink(n, p.watchers)
		}
	}
	all = make([]*link, 0, len(p.links))
	changed := false
	for n, l := range p.links {
		if !member[n] {
			l.source.stopTimer()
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
		p.watchers.notify()
	}
	return all
}

// candidates returns the online peers that are not in backoff and have not paused the folder. Preferred
// peers and those that have applied the folder's head come first.
func (p *Presence) candidates(folder id.Folder, prefer []id.Node) []candidate {
	now := time.Now()
	head := p.backend.Head(folder)
	var out []candidate
	p.mu.Lock()
	for n, l := range p.links {
		if !p.alive(l) || l.source.inBackoff(now) {
			continue
		}
		status := p.transport.Link(n)
		c := candidate{source: l.source, reach: reachOf(status), rank: 2, slow: !status.Responsive()}
		at, syncs := l.last.folder(folder)
		if l.last.hasPaused(folder) {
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
	out = slices.DeleteFunc(out, func(c candidate) bool { return !p.transport.IsMember(c.source.node) })
	slices.SortStableFunc(out, func(a, b candidate) int { return a.rank - b.rank })
	return out[:min(len(out), maxCandidates)]
}

// Behind reports whether any online peer is still pulling the folder's head. Suspended peers do
// not count. A peer that does not report its progress here counts only while it is being served.
func (p *Presence) Behind(folder id.Folder) bool {
	head := p.backend.Head(folder)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		isPulling := l.sharesProgress() || p.isServing(l.node)
		if isPulling && p.seemsBehind(l, folder, head) {
			return true
		}
	}
	return false
}

// seemsBehind reports whether a peer is online and, at its last heartbeat, was on its way to a revision.
// The caller must hold mu.
func (p *Presence) seemsBehind(l *link, folder id.Folder, r id.Revision) bool {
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

func (p *Presence) stopTimers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		l.source.stopTimer()
	}
}
