package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
)

// Mark is a high-water mark of a node's Raft state: its term, and the last log index that
// cannot be overwritten within that term. It never decreases, even across crashes and leader
// changes, unless the node has lost state.
type Mark struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Less reports whether m is older than o.
func (m Mark) Less(o Mark) bool {
	if m.Term != o.Term {
		return m.Term < o.Term
	}
	return m.Index < o.Index
}

// Mark returns the node's current mark. The state that it covers is durable.
func (n *Node) Mark() Mark {
	m := Mark{Term: n.raft.CurrentTerm(), Index: n.committed()} // a snapshot does not raise the commit index
	// Uncommitted entries from earlier terms can still be overwritten in this term, so they do
	// not count.
	var l raft.Log
	if last := n.raft.LastIndex(); last > m.Index && n.logs.GetLog(last, &l) == nil && l.Term == m.Term {
		m.Index = last
	}
	return m
}

// LogEnd returns the current term and the last log index, including uncommitted entries.
func (n *Node) LogEnd() Mark { return Mark{Term: n.raft.CurrentTerm(), Index: n.raft.LastIndex()} }

// StartMark returns the end of the log as it was on disk when the node started. If that is less than an earlier
// result of Mark, the node has lost state.
func (n *Node) StartMark() Mark { return n.startMark }

// readStartMark must run before Raft does. An only voter elects itself at once, and its new term would hide a loss.
func (n *Node) readStartMark() error {
	_, last, err := raftlog.Bounds(n.disk)
	if err != nil {
		return err
	}
	term, _ := n.disk.GetUint64(raftlog.KeyCurrentTerm) // A new node has none. Raft reports other errors.
	n.startMark = Mark{Term: term, Index: max(last, n.snaps.Newest())}
	return nil
}

// Committed returns the newest committed entry that contains a command, or the zero Entry if
// there is no recent one.
func (n *Node) Committed() raftlog.Entry { return n.logs.LastCommand(n.committed()) }

// committed returns the last index that this node knows to be committed.
func (n *Node) committed() uint64 { return max(n.raft.CommitIndex(), n.m.AppliedIndex()) }

// Forked reports whether this node has committed a different entry at the index of a peer's
// committed entry. It returns false if it cannot tell.
func (n *Node) Forked(remote raftlog.Entry) bool {
	return remote.Index <= n.committed() && n.logs.Contradicts(remote)
}

// Relation says how the log that a peer has applied relates to this node's.
type Relation uint8

const (
	// Unknown means that this node cannot tell, for example because it has compacted that part of its log.
	Unknown Relation = iota
	// Contained means that this node's log has all that the peer has applied.
	Contained
	// Beyond means that the peer has applied entries after the end of this node's log.
	Beyond
	// Contradicted means that the two have committed different entries at one index.
	Contradicted
)

// Compare relates a peer's log to this node's. applied is the peer's applied index, and newest is the result of
// its Committed, read afterwards.
func (n *Node) Compare(applied uint64, newest raftlog.Entry) Relation {
	last := n.raft.LastIndex()
	committed := n.committed()
	if n.isSoleVoter() { // It commits its whole log as soon as it has elected itself.
		committed = last
	}
	peerEnd := max(applied, newest.Index)
	switch {
	case newest.Index <= committed && n.logs.Contradicts(newest):
		return Contradicted
	case peerEnd > last:
		return Beyond
	case newest.Index == 0 || peerEnd > committed:
		return Unknown
	}
	own := n.logs.LastCommand(peerEnd)
	switch {
	case own == newest:
		return Contained
	case own.Index > newest.Index: // The peer has applied something other than a command there, and would skip it.
		return Contradicted
	}
	return Unknown
}

// OnlyVoter returns the only voter in this node's configuration, or zero if there are none or several.
func (n *Node) OnlyVoter() id.Node {
	c := configurationOf(n.raft)
	for _, s := range c.Servers {
		if isSoleVoter(c, s.ID) {
			return nodeOf(string(s.ID))
		}
	}
	return id.Node{}
}

// AppliedIndex returns the last log index that the state machine has applied here.
func (n *Node) AppliedIndex() uint64 { return n.m.AppliedIndex() }

// Applying reports whether the state machine is executing committed entries or restoring a snapshot. One
// entry can take a minute if it changes a million paths.
func (n *Node) Applying() bool { return n.fsm.applying.Load() }

// WaitStartApplied blocks until the state machine has applied every command that was in the log when the node started,
// and so shows nothing older than it did before. If the node does not know that they were committed, as after a crash,
// that takes a leader. It fails like WaitApplied.
func (n *Node) WaitStartApplied(ctx context.Context) error {
	for {
		// Look again each time, because a new leader can replace entries that were not committed.
		last := n.logs.LastCommand(min(n.startMark.Index, n.raft.LastIndex()))
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		err := n.WaitApplied(attempt, last.Index)
		cancel()
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
}

// WaitApplied blocks until the state machine has applied index. The index must come from some
// node's AppliedIndex, because Raft's internal entries do not reach the state machine.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	for {
		advanced := n.advanced.next()
		if n.m.AppliedIndex() >= index {
			return nil
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return fmt.Errorf("wait for applied index %d (at %d): %w", index, n.m.AppliedIndex(), context.Cause(ctx))
		case <-n.life.stop:
			return ErrStopped
		case <-n.life.fatal:
			return n.life.failure
		}
	}
}

// Arriving returns how many bytes of entries and snapshots the leader has sent since it last sent none
// for a while. It is zero if nothing but heartbeats has arrived lately.
func (n *Node) Arriving() int64 { return n.intake.Current() }
