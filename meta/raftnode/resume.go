package raftnode

import (
	"errors"
	"fmt"
	"iter"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// gapLength is the number of log indexes that Resume skips. A member that is off may have entries which neither the
// voter nor its witness knows of. The new log must begin after those, or Raft would take them for its own.
const gapLength = 1 << 20

// Successor prepares the state with which an only voter resumes.
type Successor struct {
	// Applied is the last log index that the new state has applied so far.
	Applied uint64
	// Prepare returns a store other than the node's own, with the new state at the applied index end. The node's
	// own state machine has applied its whole log by then. entries yields the data of the commands in that log,
	// newest first.
	Prepare func(end uint64, entries iter.Seq[[]byte]) (*store.Store, error)
}

// Resume makes a node that has gone back in time continue as the only voter, from a snapshot of another state. Unlike
// Recover, it keeps the members. The next Open installs the snapshot, and the leader then sends it to each of them.
//
// The node must not be running, and no other node may be able to lead. o is as for Recover. The snapshot is stored
// atomically, so after an error or a crash the node has either its old history or the new one.
func Resume(o Options, next Successor) (err error) {
	o = o.withDefaults()
	s, err := openDamaged(o)
	if err != nil {
		return fmt.Errorf("resume raft %q: %w", o.Dir, err)
	}
	defer func() { err = errors.Join(err, s.disk.Close()) }()
	if err := s.resume(o, next); err != nil {
		return fmt.Errorf("resume raft %q: %w", o.Dir, err)
	}
	return nil
}

func (s *storage) resume(o Options, next Successor) error {
	first, last, err := s.replayAll(o.Committed)
	if err != nil {
		return err
	}
	end := max(last, s.m.AppliedIndex(), o.Committed, next.Applied) + gapLength
	var readErr error
	entries := func(yield func([]byte) bool) {
		for index := last; index >= max(first, 1); index-- {
			var l raft.Log
			if readErr = s.disk.GetLog(index, &l); readErr != nil {
				return
			}
			isCommand := l.Type == raft.LogCommand && len(l.Data) > 0
			if isCommand && !yield(l.Data) {
				return
			}
		}
	}
	prepared, err := next.Prepare(end, entries)
	if err != nil {
		return err
	}
	if readErr != nil { // Entries before the newest snapshot are not verified at startup.
		o.Log.Warn("cannot read all of the abandoned log", "error", readErr)
	}
	term, err := s.nextTerm(last)
	if err != nil {
		return err
	}
	if err := s.disk.SetUint64(raftlog.KeyCurrentTerm, term); err != nil {
		return fmt.Errorf("store term %d: %w", term, err)
	}
	checkpoint, err := s.snaps.Checkpoint(end, prepared.Checkpoint)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	defer checkpoint.Release()
	sink, err := s.snaps.Create(1, end, term, soleVoterConfiguration(o.Self), end, nil)
	if err != nil {
		return err
	}
	return checkpoint.Persist(sink)
}

// StoredVoter tells from the Raft state of a stopped node whether it is the only voter. known is false if that state
// is missing or corrupt. It needs only o.Dir, o.Self and o.Log.
func StoredVoter(o Options) (onlyVoter, known bool) {
	o = o.withDefaults()
	s, err := openStorage(o, func(error) {})
	if err != nil {
		return false, false
	}
	defer s.disk.Close() // It was only read.
	c, err := s.configuration()
	if err != nil || len(c.Servers) == 0 {
		return false, false
	}
	return isSoleVoter(c, serverID(o.Self)), true
}

// configuration returns the latest configuration in the log or a snapshot. It is empty if there is none.
func (s *storage) configuration() (raft.Configuration, error) {
	first, last, err := raftlog.Bounds(s.disk)
	if err != nil {
		return raft.Configuration{}, err
	}
	for index := last; index >= first && index > s.snaps.Newest(); index-- {
		var l raft.Log
		if err := s.disk.GetLog(index, &l); err != nil {
			return raft.Configuration{}, fmt.Errorf("read log entry %d: %w", index, err)
		}
		if l.Type == raft.LogConfiguration {
			return raft.DecodeConfiguration(l.Data), nil
		}
	}
	newestFirst, err := s.snaps.List()
	if err != nil || len(newestFirst) == 0 {
		return raft.Configuration{}, err
	}
	return newestFirst[0].Configuration, nil
}

// checkCommitted returns ErrStateBehind if the only voter lacks the entry at index committed. Any other node gets
// that entry from a leader, but the only voter would wait for it for ever, and give its index to another command.
func (s *storage) checkCommitted(self raft.ServerID, committed uint64) error {
	_, last, err := raftlog.Bounds(s.disk)
	if err != nil {
		return err
	}
	last = max(last, s.snaps.Newest())
	if committed <= last {
		return nil
	}
	c, err := s.configuration()
	if err != nil || !isSoleVoter(c, self) {
		return err
	}
	return fmt.Errorf("%w: entry %d was committed, but the log ends at %d", ErrStateBehind, committed, last)
}
