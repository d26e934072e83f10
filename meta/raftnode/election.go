package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// strandedAfter is the number of heartbeat timeouts without a leader after which rescueLoop
// starts an election.
const strandedAfter = 5

// rescueLoop starts an election when the cluster needs this node as leader although it has been
// demoted.
//
// If the leader fails while demoting a node, that node may be the only survivor with the entry.
// The others may still need its vote, which it denies because its log is longer, and the library
// does not let it campaign. Section 4.2.2 of Ongaro's dissertation does: once elected, the node
// commits the entry and steps down.
func (n *Node) rescueLoop(ctx context.Context) error {
	changed, cancel := n.WatchLeader()
	defer cancel()
	for {
		var due <-chan time.Time
		demotion := uint64(0)
		if leader, _ := n.raft.LeaderWithID(); leader == "" {
			demotion = n.uncommittedDemotion()
		}
		if demotion > 0 {
			due = time.After(strandedAfter * n.timings.Heartbeat)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-due:
			if !n.quorumOnline() || !n.wasVoterBefore(demotion) {
				continue // an election would only be disruptive
			}
			n.log.Info("starting an election because there is no leader and this node's demotion may be uncommitted")
			if _, err := n.trans.Call(ctx, n.timeoutNow(), nil); err != nil && ctx.Err() == nil {
				n.log.Warn("failed to start an election", "error", err)
			}
		}
	}
}

// uncommittedDemotion returns the index of the latest configuration if this node is not a voter
// in it and it is not known to be committed. Otherwise it returns 0.
func (n *Node) uncommittedDemotion() uint64 {
	if isVoter(n.raft.GetConfiguration().Configuration(), serverID(n.self)) {
		return 0
	}
	last, err := n.logs.LastIndex()
	for ; err == nil && last > n.committed(); last-- {
		var l raft.Log
		if err = n.logs.GetLog(last, &l); err == nil && l.Type == raft.LogConfiguration {
			return last
		}
	}
	return 0
}

// wasVoterBefore reports whether this node was a voter in the configuration preceding the one
// at index. That configuration is committed, because leaders make one change at a time.
func (n *Node) wasVoterBefore(index uint64) bool {
	var l raft.Log
	for i := index - 1; i > 0 && n.logs.GetLog(i, &l) == nil; i-- {
		if l.Type == raft.LogConfiguration {
			return isVoter(raft.DecodeConfiguration(l.Data), serverID(n.self))
		}
	}
	list, err := n.snaps.List()
	return err == nil && len(list) > 0 && isVoter(list[0].Configuration, serverID(n.self))
}

// quorumOnline reports whether a majority of the voters is online.
func (n *Node) quorumOnline() bool {
	all, online := 0, 0
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			all++
			if s.ID == serverID(n.self) || n.opts.Online(nodeOf(string(s.ID))) {
				online++
			}
		}
	}
	return online > all/2
}

func isVoter(c raft.Configuration, node raft.ServerID) bool {
	for _, s := range c.Servers {
		if s.ID == node {
			return s.Suffrage == raft.Voter
		}
	}
	return false
}
