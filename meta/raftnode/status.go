package raftnode

import (
	"context"
	"errors"
	"fmt"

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
func (n *Node) Leader() id.Node {
	_, server := n.raft.LeaderWithID()
	return nodeOf(string(server))
}

// IsLeader reports whether this node believes that it is the leader. A partitioned leader keeps
// believing so for up to a heartbeat timeout, but cannot commit.
func (n *Node) IsLeader() bool { return n.raft.State() == raft.Leader }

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
	for _, x := range n.raft.GetConfiguration().Configuration().Servers {
		node := nodeOf(string(x.ID))
		one := Server{Node: node, Voter: x.Suffrage == raft.Voter, Online: node == n.self || n.opts.Online(node)}
		s.Servers = append(s.Servers, one)
		if !s.HasQuorum && one.Voter && !one.Online {
			s.Missing = append(s.Missing, node)
		}
	}
	return s
}

// AppliedIndex returns the last log index that the state machine has applied here.
func (n *Node) AppliedIndex() uint64 { return n.m.AppliedIndex() }

// Applying reports whether the state machine is executing committed entries or restoring a snapshot. One
// entry can take a minute if it changes a million paths.
func (n *Node) Applying() bool { return n.fsm.applying.Load() }

// WaitApplied blocks until the state machine has applied index. The index must come from some
// node's AppliedIndex, because Raft's internal entries do not reach the state machine.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	for {
		n.mu.Lock()
		advanced := n.appliedCh
		n.mu.Unlock()
		if n.m.AppliedIndex() >= index {
			return nil
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return fmt.Errorf("wait for applied index %d (at %d): %w", index, n.m.AppliedIndex(), context.Cause(ctx))
		case <-n.stop:
			return ErrStopped
		case <-n.fatal:
			return n.failure
		}
	}
}

// WatchLeader returns a channel that is signalled when the leader changes or is lost. Signals
// are coalesced. cancel stops them.
func (n *Node) WatchLeader() (ch <-chan struct{}, cancel func()) {
	c := make(chan struct{}, 1)
	// The filter runs on Raft's goroutines and must not block. It always returns false, so the
	// observer needs no channel.
	o := raft.NewObserver(nil, false, func(x *raft.Observation) bool {
		if _, is := x.Data.(raft.LeaderObservation); is {
			select {
			case c <- struct{}{}:
			default:
			}
		}
		return false
	})
	n.raft.RegisterObserver(o)
	return c, func() { n.raft.DeregisterObserver(o) }
}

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

// Arriving returns how many bytes of entries and snapshots the leader has sent since it last sent none
// for a while. It is zero if nothing but heartbeats has arrived lately.
func (n *Node) Arriving() int64 { return n.intake.Current() }
