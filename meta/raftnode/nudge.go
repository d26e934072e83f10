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

// onApplied is called after each applied batch. wanted is the index of the last entry that is
// not an empty command, or 0. Ignoring empty commands prevents one nudge from triggering
// another.
func (n *Node) onApplied(wanted uint64) {
	n.mu.Lock()
	close(n.appliedCh)
	n.appliedCh = make(chan struct{})
	n.mu.Unlock()
	if n.rulesCompactionDue() {
		n.snaps.Request()
	}
	for {
		select {
		case n.nudges <- wanted:
			return
		default:
		}
		select {
		case older := <-n.nudges:
			wanted = max(wanted, older)
		default:
		}
	}
}

// nudgeLoop reduces commit latency on followers. They learn of a commit only from the leader's
// next message, so the leader sends one when nothing else has followed a commit for
// Timings.Nudge.
func (n *Node) nudgeLoop(ctx context.Context) error {
	if n.timings.Nudge < 0 {
		<-ctx.Done()
		return nil
	}
	timer := time.NewTimer(never)
	defer timer.Stop()
	var state nudgeState
	for {
		select {
		case wanted := <-n.nudges:
			if state.applied(wanted) && n.IsLeader() {
				timer.Reset(n.timings.Nudge)
			}
		case <-timer.C:
			if n.IsLeader() && n.hasFollowers() && state.due(n.raft.LastIndex(), n.raft.AppliedIndex()) {
				n.sendNudge()
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// sendNudge sends each follower an AppendEntries request that has no entries and carries the
// commit index. If that is not possible or fails, it appends an empty entry instead, which
// costs an fsync on every node.
func (n *Node) sendNudge() {
	req, peers := n.prepareNudge()
	if req == nil {
		n.appendEmpty()
		return
	}
	var once sync.Once
	for _, p := range peers {
		go func() {
			defer n.nudgeWG.Done()
			var resp raft.AppendEntriesResponse
			err := n.trans.AppendEntries(serverID(p), serverAddress(p), req, &resp)
			n.mu.Lock()
			delete(n.nudgePending, p)
			n.mu.Unlock()
			if err != nil || !resp.Success {
				once.Do(n.appendEmpty)
			}
		}()
	}
}

// prepareNudge returns the nudge request and its recipients, which it adds to nudgeWG. It
// returns nil if a follower is offline or has not answered the previous nudge.
//
// For safety, the request must refer to an applied entry from a term in which this node is the
// leader. The entry is read before leadership and term are checked. Terms never decrease, so if
// the term still equals the entry's, the node was leader in that term.
func (n *Node) prepareNudge() (*raft.AppendEntriesRequest, []id.Node) {
	var entry raft.Log
	index := n.raft.AppliedIndex()
	if err := n.logs.GetLog(index, &entry); err != nil || !n.IsLeader() || n.raft.CurrentTerm() != entry.Term {
		return nil, nil
	}
	var peers []id.Node
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		if p := nodeOf(string(s.ID)); p != n.self {
			if !n.opts.Online(p) {
				return nil, nil
			}
			peers = append(peers, p)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.draining { // close may already be waiting on nudgeWG
		return nil, nil
	}
	for _, p := range peers {
		if n.nudgePending[p] {
			return nil, nil
		}
	}
	for _, p := range peers {
		n.nudgePending[p] = true
	}
	n.nudgeWG.Add(len(peers))
	h := n.header()
	return &raft.AppendEntriesRequest{
		RPCHeader: h, Term: entry.Term, PrevLogEntry: index, PrevLogTerm: entry.Term, LeaderCommitIndex: index,
	}, peers
}

// appendEmpty appends an empty entry without waiting for its commit.
func (n *Node) appendEmpty() {
	if !n.addInflight() {
		return
	}
	future := n.raft.ApplyLog(raft.Log{}, enqueueTimeout)
	go func() {
		defer n.inflight.Done()
		// If leadership was lost, no nudge is needed.
		_ = future.Error()
	}()
}

func (n *Node) hasFollowers() bool {
	return len(n.raft.GetConfiguration().Configuration().Servers) > 1
}
