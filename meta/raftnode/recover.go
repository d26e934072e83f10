package raftnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
)

// ErrNoState is returned by Recover if neither the store nor the log has any state.
var ErrNoState = errors.New("this node has no cluster state to recover from")

// Recover makes this node the only member of its cluster. It treats every entry in the local
// log as committed. If the Raft state is missing, stale or corrupt, it is rebuilt from the
// store.
//
// The node must not be running. o is as for Open, except that Stream and Transport are ignored.
// After an error or a crash, Recover can be repeated as long as Open has not been called in
// between.
func Recover(o Options) (err error) {
	o = o.withDefaults()
	s, err := openDamaged(o)
	if err != nil {
		return fmt.Errorf("recover raft %q: %w", o.Dir, err)
	}
	defer func() { err = errors.Join(err, s.disk.Close()) }()
	if err := s.continueAlone(o); err != nil {
		return fmt.Errorf("recover raft %q: %w", o.Dir, err)
	}
	return nil
}

// openDamaged is openStorage for a node that is not going to run with this state. It keeps what it can of a corrupt log.
func openDamaged(o Options) (*storage, error) {
	ignore := func(error) {} // without Raft running, the call that fails also returns the error
	s, err := openStorage(o, ignore)
	if !errors.Is(err, raftlog.ErrCorrupt) || o.Logs != nil {
		return s, err
	}
	if err := raftlog.Salvage(logPath(o.Dir), o.Log); err != nil {
		return nil, err
	}
	return openStorage(o, ignore)
}

// replayAll applies every entry of the log that connects to the store, because any of them may have been committed.
// It returns the bounds of the log.
func (s *storage) replayAll(committed uint64) (first, last uint64, err error) {
	// Lost Raft state does not matter here, since all of it is about to be replaced.
	err = s.reconcile(committed)
	if err != nil && !errors.Is(err, ErrStateBehind) && !errors.Is(err, ErrLogGap) {
		return 0, 0, err
	}
	first, last, err = raftlog.Bounds(s.disk)
	if err != nil {
		return 0, 0, err
	}
	if applied := s.m.AppliedIndex(); first <= applied+1 && last > applied {
		err = s.replayUpTo(last)
	}
	return first, last, err
}

// continueAlone replaces the Raft state with a snapshot in which this node is the only voter, followed by
// one entry that tells the state machine of the recovery.
func (s *storage) continueAlone(o Options) error {
	first, last, err := s.replayAll(o.Committed)
	if err != nil {
		return err
	}
	applied := s.m.AppliedIndex()
	if applied == 0 {
		return ErrNoState
	}
	if o.BeforeRecover != nil {
		if err := o.BeforeRecover(); err != nil {
			return err
		}
	}
	term, err := s.nextTerm(last)
	if err != nil {
		return err
	}
	entry, err := recoverEntry(o.Machine, o.Self)
	if err != nil {
		return err
	}
	// Raft takes its configuration from the newest snapshot, unless the log has a later one.
	if err := s.snapshotAsSoleVoter(o.Self, applied, term); err != nil {
		return err
	}
	// The snapshot is durable and covers the whole log.
	if last > 0 {
		if err := s.disk.DeleteRange(first, last); err != nil {
			return fmt.Errorf("remove the old log: %w", err)
		}
	}
	if err := s.disk.SetUint64(raftlog.KeyCurrentTerm, term); err != nil {
		return fmt.Errorf("store term %d: %w", term, err)
	}
	// The node commits this entry once it has elected itself.
	err = s.disk.StoreLog(&raft.Log{Index: applied + 1, Term: term, Type: raft.LogCommand, Data: entry})
	if err != nil {
		return fmt.Errorf("store log entry %d: %w", applied+1, err)
	}
	return nil
}

// nextTerm returns a term higher than any that this node has seen.
func (s *storage) nextTerm(last uint64) (uint64, error) {
	term, err := s.disk.GetUint64(raftlog.KeyCurrentTerm)
	if err != nil && err.Error() != "not found" {
		return 0, fmt.Errorf("read the term: %w", err)
	}
	var l raft.Log
	if last > 0 {
		if err := s.disk.GetLog(last, &l); err != nil {
			return 0, fmt.Errorf("read log entry %d: %w", last, err)
		}
	}
	metas, err := s.snaps.List()
	if err != nil {
		return 0, err
	}
	for _, m := range metas {
		term = max(term, m.Term)
	}
	return max(term, l.Term) + 1, nil
}

// recoverEntry returns a log entry containing the next command.RecoverCmd.
func recoverEntry(m *meta.StateMachine, self id.Node) ([]byte, error) {
	v := m.View()
	c, err := v.Cluster()
	if err = errors.Join(err, v.Close()); err != nil {
		return nil, fmt.Errorf("read the cluster record: %w", err)
	}
	body, err := command.Encode(command.RecoverCmd{Recoveries: c.Recoveries + 1})
	if err != nil {
		return nil, err
	}
	entries, err := meta.LogEntries(meta.Envelope{Node: self, Session: id.NewSession()}, body, time.Now())
	if err != nil {
		return nil, err
	}
	return entries[0], nil
}

// snapshotAsSoleVoter takes a snapshot whose configuration has self as the only voter.
func (s *storage) snapshotAsSoleVoter(self id.Node, index, term uint64) error {
	s.fsm.seen = index // the log has been replayed, although not by Raft
	checkpoint, err := s.fsm.Snapshot()
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	defer checkpoint.Release()
	sink, err := s.snaps.Create(1, index, term, soleVoterConfiguration(self), index, nil)
	if err != nil {
		return err
	}
	return checkpoint.Persist(sink)
}
