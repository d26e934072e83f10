package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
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

// LogEnd returns the current term and the last log index, including uncommitted entries. If it
// is less than an earlier result of Mark, the node has lost state.
func (n *Node) LogEnd() Mark { return Mark{Term: n.raft.CurrentTerm(), Index: n.raft.LastIndex()} }

// Recover makes this node the only member of its cluster. It treats every entry in the local
// log as committed. If the Raft state is missing, stale or corrupt, it is rebuilt from the
// store.
//
// The node must not be running. o is as for Open, except that Stream and Transport are ignored.
// After an error or a crash, Recover can be repeated as long as Open has not been called in
// between.
func Recover(o Options) (err error) {
	_, o.Transport = raft.NewInmemTransport(serverAddress(o.Self))
	n, err := newNode(o)
	if errors.Is(err, raftlog.ErrCorrupt) && o.Logs == nil {
		if err = raftlog.Salvage(filepath.Join(o.Dir, "log"), cmp.Or(o.Log, slog.New(slog.DiscardHandler))); err == nil {
			n, err = newNode(o)
		}
	}
	if err != nil {
		return fmt.Errorf("recover raft %q: %w", o.Dir, err)
	}
	defer func() { err = errors.Join(err, n.trans.Close(), n.disk.Close()) }()
	if err := n.recover(); err != nil {
		return fmt.Errorf("recover raft %q: %w", o.Dir, err)
	}
	return nil
}

func (n *Node) recover() error {
	if err := n.reconcileState(); err != nil && !errors.Is(err, ErrStateBehind) && !errors.Is(err, ErrLogGap) {
		return err
	}
	first, last, err := raftlog.Bounds(n.disk)
	if err != nil {
		return err
	}
	if applied := n.m.AppliedIndex(); first <= applied+1 && last > applied {
		n.opts.Committed = last
		if err := n.replayCommitted(last); err != nil {
			return err
		}
	}
	applied := n.m.AppliedIndex()
	if applied == 0 {
		return errors.New("this node has no cluster state to recover from")
	}
	if n.opts.BeforeRecover != nil {
		if err := n.opts.BeforeRecover(); err != nil {
			return err
		}
	}
	term, err := n.nextTerm(last)
	if err != nil {
		return err
	}
	entry, err := n.recoverEntry()
	if err != nil {
		return err
	}
	if err := n.snapshotAsSoleVoter(applied, term); err != nil {
		return err
	}
	// The snapshot is durable and covers the whole log.
	if last > 0 {
		if err := n.disk.DeleteRange(first, last); err != nil {
			return fmt.Errorf("remove the old log: %w", err)
		}
	}
	if err := n.disk.SetUint64(raftlog.KeyCurrentTerm, term); err != nil {
		return err
	}
	return n.disk.StoreLog(&raft.Log{Index: applied + 1, Term: term, Type: raft.LogCommand, Data: entry})
}

// nextTerm returns a term higher than any that this node has seen.
func (n *Node) nextTerm(last uint64) (uint64, error) {
	term, err := n.disk.GetUint64(raftlog.KeyCurrentTerm)
	if err != nil && err.Error() != "not found" {
		return 0, fmt.Errorf("read the term: %w", err)
	}
	var l raft.Log
	if last > 0 {
		if err := n.disk.GetLog(last, &l); err != nil {
			return 0, err
		}
	}
	metas, err := n.snaps.List()
	if err != nil {
		return 0, err
	}
	for _, m := range metas {
		term = max(term, m.Term)
	}
	return max(term, l.Term) + 1, nil
}

// recoverEntry returns a log entry containing the next meta.RecoverCmd.
func (n *Node) recoverEntry() ([]byte, error) {
	v := n.opts.Machine.View()
	c, err := v.Cluster()
	if err = errors.Join(err, v.Close()); err != nil {
		return nil, err
	}
	body, err := meta.EncodeCommand(meta.RecoverCmd{Recoveries: c.Recoveries + 1})
	if err != nil {
		return nil, err
	}
	entries, err := meta.LogEntries(meta.Envelope{Node: n.self, Session: id.NewSession()}, body, time.Now())
	if err != nil {
		return nil, err
	}
	return entries[0], nil
}

// snapshotAsSoleVoter takes a snapshot whose configuration has this node as the only voter.
func (n *Node) snapshotAsSoleVoter(index, term uint64) error {
	n.fsm.seen = index
	s, err := n.fsm.Snapshot()
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	defer s.Release()
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: serverID(n.self), Address: serverAddress(n.self)}}}
	k, err := n.snaps.Create(1, index, term, alone, index, nil)
	if err != nil {
		return err
	}
	return s.Persist(k)
}

// Committed returns the newest committed entry that contains a command, or the zero Entry if
// there is no recent one.
func (n *Node) Committed() raftlog.Entry { return n.logs.LastCommand(n.committed()) }

func (n *Node) committed() uint64 { return max(n.raft.CommitIndex(), n.m.AppliedIndex()) }

// Forked reports whether this node has committed a different entry at the index of a peer's
// committed entry. It returns false if it cannot tell.
func (n *Node) Forked(remote raftlog.Entry) bool {
	return remote.Index <= n.committed() && n.logs.Contradicts(remote)
}
