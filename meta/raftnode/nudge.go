package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// nudgeState decides when followers need to be sent the commit index. It is not safe for
// concurrent use.
type nudgeState struct {
	// wanted is the highest applied index that followers need to learn about. sent is the
	// applied index at the last nudge.
	wanted, sent uint64
}

// applied records an applied index and reports whether a nudge may be needed.
func (n *nudgeState) applied(wanted uint64) bool {
	n.wanted = max(n.wanted, wanted)
	return n.wanted > n.sent
}

// due reports whether to nudge now, and if so records the nudge. It returns false while entries
// are in flight, and is called again once they are applied. A later entry does not make the
// nudge unnecessary, because it may have been sent before the wanted entry committed.
func (n *nudgeState) due(last, applied uint64) bool {
	if n.wanted <= n.sent || last != applied {
		return false
	}
	n.sent = applied
	return true
}

// highestIndex passes indexes to one reader, which gets only the highest since it last read. Its capacity
// must be 1.
type highestIndex chan uint64

// offer never blocks.
func (h highestIndex) offer(index uint64) {
	for {
		select {
		case h <- index:
			return
		default:
		}
		select {
		case older := <-h:
			index = max(index, older)
		default:
		}
	}
}

// nudger reduces commit latency on followers. They learn of a commit only from the leader's next
// message, so the leader sends one when nothing else has followed a commit for Timings.Nudge.
type nudger struct {
	raft   *raft.Raft
	trans  raft.Transport // not quietTransport, which holds requests back
	header raft.RPCHeader
	logs   raft.LogStore
	peers  *peers
	life   *lifetime
	delay  time.Duration
	// wanted receives the index of each batch's last entry that is not an empty command, or 0. Ignoring
	// empty commands prevents one nudge from triggering another.
	wanted highestIndex

	mu       sync.Mutex       // guards pending
	pending  map[id.Node]bool // followers with an unanswered nudge
	requests sync.WaitGroup   // nudges in flight
}

// run sends nudges until ctx is done.
func (n *nudger) run(ctx context.Context) error {
	if n.delay < 0 {
		<-ctx.Done()
		return nil
	}
	timer := time.NewTimer(never)
	defer timer.Stop()
	var state nudgeState
	for {
		select {
		case wanted := <-n.wanted:
			if state.applied(wanted) && isLeader(n.raft) {
				timer.Reset(n.delay)
			}
		case <-timer.C:
			if isLeader(n.raft) && n.hasFollowers() && state.due(n.raft.LastIndex(), n.raft.AppliedIndex()) {
				n.send()
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// send sends each follower an AppendEntries request that has no entries and carries the
// commit index. If that is not possible or fails, it appends an empty entry instead, which
// costs an fsync on every node.
func (n *nudger) send() {
	req, followers := n.prepare()
	if req == nil {
		n.appendEmpty()
		return
	}
	var once sync.Once // one empty entry reaches all followers
	for _, p := range followers {
		go func() {
			defer n.requests.Done()
			accepted := n.deliver(p, req)
			n.mu.Lock()
			delete(n.pending, p)
			n.mu.Unlock()
			if !accepted {
				once.Do(n.appendEmpty)
			}
		}()
	}
}

// A rejected nudge is sent up to nudgeTries times. The pauses double from nudgePause.
const (
	nudgeTries = 5
	nudgePause = time.Millisecond
)

// deliver reports whether a follower has accepted req. A commit does not wait for every follower, so a nudge can
// overtake its entry and be rejected. Repeating it is as safe as a delay in the network, and writes nothing.
func (n *nudger) deliver(follower id.Node, req *raft.AppendEntriesRequest) bool {
	for try := 1; ; try++ {
		var resp raft.AppendEntriesResponse
		if err := n.trans.AppendEntries(serverID(follower), serverAddress(follower), req, &resp); err != nil {
			return false
		}
		if resp.Success || resp.Term > req.Term || try == nudgeTries {
			return resp.Success
		}
		time.Sleep(nudgePause << (try - 1))
	}
}

// prepare returns the nudge request and its recipients, which it adds to n.requests. It
// returns nil if a follower is offline or has not answered the previous nudge.
//
// For safety, the request must refer to an applied entry from a term in which this node is the
// leader. The entry is read before leadership and term are checked. Terms never decrease, so if
// the term still equals the entry's, the node was leader in that term.
func (n *nudger) prepare() (*raft.AppendEntriesRequest, []id.Node) {
	var entry raft.Log
	index := n.raft.AppliedIndex()
	if err := n.logs.GetLog(index, &entry); err != nil || !isLeader(n.raft) || n.raft.CurrentTerm() != entry.Term {
		return nil, nil
	}
	var followers []id.Node
	for _, s := range configurationOf(n.raft).Servers {
		if p := nodeOf(string(s.ID)); p != n.peers.self {
			if !n.peers.online(p) {
				return nil, nil
			}
			followers = append(followers, p)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range followers {
		if n.pending[p] {
			return nil, nil
		}
	}
	if !n.life.admit(&n.requests, len(followers)) {
		return nil, nil
	}
	for _, p := range followers {
		n.pending[p] = true
	}
	return &raft.AppendEntriesRequest{
		RPCHeader: n.header, Term: entry.Term, PrevLogEntry: index, PrevLogTerm: entry.Term, LeaderCommitIndex: index,
	}, followers
}

// appendEmpty appends an empty entry without waiting for its commit.
func (n *nudger) appendEmpty() {
	if !n.life.addInflight() {
		return
	}
	future := n.raft.ApplyLog(raft.Log{}, enqueueTimeout)
	go func() {
		defer n.life.inflight.Done()
		// If leadership was lost, no nudge is needed.
		_ = future.Error()
	}()
}

func (n *nudger) hasFollowers() bool {
	return len(configurationOf(n.raft).Servers) > 1
}
