package raftnode

import (
	"context"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// strandedAfter is the number of heartbeat timeouts without a leader after which a rescuer
// starts an election.
const strandedAfter = 5

// rescuer starts an election when the cluster needs this node as leader although it has been
// demoted.
//
// If the leader fails while demoting a node, that node may be the only survivor with the entry.
// The others may still need its vote, which it denies because its log is longer, and the library
// does not let it campaign. Section 4.2.2 of Ongaro's dissertation does: once elected, the node
// commits the entry and steps down.
type rescuer struct {
	raft      *raft.Raft
	trans     *raftnet.Interceptor
	header    raft.RPCHeader
	logs      raft.LogStore
	snaps     raft.SnapshotStore
	peers     *peers
	committed func() uint64 // the last index that is known to be committed
	heartbeat time.Duration
	log       *slog.Logger
}

// run watches for that situation until ctx is done.
func (r *rescuer) run(ctx context.Context) error {
	changed, cancel := watchLeader(r.raft)
	defer cancel()
	for {
		var due <-chan time.Time
		demotion := uint64(0)
		if leader, _ := r.raft.LeaderWithID(); leader == "" {
			demotion = r.uncommittedDemotion()
		}
		if demotion > 0 {
			due = time.After(strandedAfter * r.heartbeat)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-due:
			if !r.peers.quorumOnline(configurationOf(r.raft)) || !r.wasVoterBefore(demotion) {
				continue // an election would only be disruptive
			}
			r.log.Info("starting an election because there is no leader and this node's demotion may be uncommitted")
			request := &raft.TimeoutNowRequest{RPCHeader: r.header}
			if _, err := r.trans.Call(ctx, request, nil); err != nil && ctx.Err() == nil {
				r.log.Warn("failed to start an election", "error", err)
			}
		}
	}
}

// uncommittedDemotion returns the index of the latest configuration if this node is not a voter
// in it and it is not known to be committed. Otherwise it returns 0.
func (r *rescuer) uncommittedDemotion() uint64 {
	if isVoter(configurationOf(r.raft), serverID(r.peers.self)) {
		return 0
	}
	last, err := r.logs.LastIndex()
	for ; err == nil && last > r.committed(); last-- {
		var l raft.Log
		if err = r.logs.GetLog(last, &l); err == nil && l.Type == raft.LogConfiguration {
			return last
		}
	}
	return 0
}

// wasVoterBefore reports whether this node was a voter in the configuration preceding the one
// at index. That configuration is committed, because leaders make one change at a time.
func (r *rescuer) wasVoterBefore(index uint64) bool {
	var l raft.Log
	for i := index - 1; i > 0 && r.logs.GetLog(i, &l) == nil; i-- {
		if l.Type == raft.LogConfiguration {
			return isVoter(raft.DecodeConfiguration(l.Data), serverID(r.peers.self))
		}
	}
	list, err := r.snaps.List()
	return err == nil && len(list) > 0 && isVoter(list[0].Configuration, serverID(r.peers.self))
}
