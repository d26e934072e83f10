package raftnode

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Server is one member of the Raft group.
type Server struct {
	Node   id.Node
	Voter  bool // false for a learner
	Online bool // as far as this node knows
}

// Status is a node's view of its Raft group.
type Status struct {
	State         string // "leader", "follower", "candidate", "stopped"
	Term          uint64
	Leader        id.Node // zero if unknown
	LastIndex     uint64  // last index in the log
	CommitIndex   uint64
	AppliedIndex  uint64
	SnapshotIndex uint64 // 0 if there is no snapshot
	Servers       []Server
	// HasQuorum is true if a leader is known.
	HasQuorum bool
	// Missing lists the offline voters. It is empty while HasQuorum is true.
	Missing []id.Node
}

// Leader returns the leader, zero if none is known.
func (n *Node) Leader() id.Node { return leaderOf(n.raft) }

// View returns this node's view. It does not change while the cluster is idle.
func (n *Node) View() View { return viewOf(n.raft) }

// IsLeader reports whether this node believes that it is the leader. A partitioned leader keeps
// believing so for up to a heartbeat timeout, but cannot commit.
func (n *Node) IsLeader() bool { return isLeader(n.raft) }

// Status returns a snapshot of the group's state.
func (n *Node) Status() Status {
	s := Status{
		State:         map[raft.RaftState]string{raft.Leader: "leader", raft.Candidate: "candidate", raft.Shutdown: "stopped"}[n.raft.State()],
		Term:          n.raft.CurrentTerm(),
		Leader:        n.Leader(),
		LastIndex:     n.raft.LastIndex(),
		CommitIndex:   n.raft.CommitIndex(),
		AppliedIndex:  n.m.AppliedIndex(),
		SnapshotIndex: n.snaps.Newest(),
	}
	if s.State == "" {
		s.State = "follower"
	}
	s.HasQuorum = !s.Leader.IsZero()
	s.Servers = n.peers.servers(configurationOf(n.raft))
	for _, server := range s.Servers {
		if !s.HasQuorum && server.Voter && !server.Online {
			s.Missing = append(s.Missing, server.Node)
		}
	}
	return s
}

// WatchLeader returns a channel that is signalled when the leader changes or is lost. Signals
// are coalesced. cancel stops them.
func (n *Node) WatchLeader() (ch <-chan struct{}, cancel func()) { return watchLeader(n.raft) }

// WhileLeader returns a context that is also canceled once this node no longer regards leader as the
// leader. The caller must call cancel.
func (n *Node) WhileLeader(ctx context.Context, leader id.Node) (_ context.Context, cancel func()) {
	ctx, cancelCause := context.WithCancelCause(ctx)
	changed, stop := n.WatchLeader()
	go func() {
		defer stop()
		for n.Leader() == leader {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
		cancelCause(errors.New("the leader has changed"))
	}()
	return ctx, func() { cancelCause(nil) }
}

// SnapshotError returns the error from the last automatic snapshot, or nil. The node retries by
// itself, and the log grows until it succeeds.
func (n *Node) SnapshotError() error { return n.snapshotter.lastError() }

// SnapshotCorruption returns when a corrupt snapshot was last detected, or the zero time if
// none has been since startup. repaired reports whether a valid snapshot has replaced it, which
// happens automatically.
func (n *Node) SnapshotCorruption() (found time.Time, repaired bool) { return n.snaps.LastCorruption() }
