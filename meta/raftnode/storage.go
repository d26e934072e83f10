package raftnode

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/snapshots"
)

var (
	// ErrStateBehind is returned by Open if the store is ahead of both the log and the newest
	// snapshot, which means that Raft state was lost. Voting in that state could elect a leader
	// that is missing committed entries, so the node has to rejoin with a new identity.
	ErrStateBehind = errors.New("raft state is older than the metadata store")
	// ErrLogGap is returned by Open if entries before the start of the log are needed and no
	// usable snapshot covers them. The node has to rejoin with a new identity.
	ErrLogGap = errors.New("raft log is missing entries that the metadata store needs")
)

// storage is a node's state on disk: the log, the snapshots and the state machine. Its methods bring them
// into agreement, and must not be called once Raft has started.
type storage struct {
	m     machine
	fsm   *fsm
	disk  raftlog.Backend
	logs  *raftlog.Store // wraps disk
	snaps *snapshots.Store
}

func logPath(dir string) string { return filepath.Join(dir, "log") }

func openLog(o Options, snapshot uint64) (raftlog.Backend, error) {
	if o.Logs != nil {
		return o.Logs()
	}
	disk, err := raftlog.Open(logPath(o.Dir), snapshot, o.Log)
	if err != nil {
		return nil, err
	}
	return disk, nil
}

// openStorage opens or creates the state in o.Dir. o must have its defaults. fail is called for errors
// after which the node cannot go on. The caller must close disk.
func openStorage(o Options, fail func(error)) (*storage, error) {
	if err := o.FS.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, err
	}
	snaps, err := snapshots.Open(o.FS, o.FS.PathJoin(o.Dir, "snapshots"), o.Log)
	if err != nil {
		return nil, err
	}
	disk, err := openLog(o, snaps.Newest())
	if err != nil {
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	// Make the directory entries of the log file, the snapshot directory and the Raft directory durable.
	for _, dir := range []string{o.Dir, o.FS.PathDir(o.Dir)} {
		if err := snapshots.SyncDir(o.FS, dir); err != nil {
			return nil, errors.Join(fmt.Errorf("sync %q: %w", dir, err), disk.Close())
		}
	}
	logs := raftlog.NewStore(disk, o.Timings.LogWrite, o.Timings.SnapshotBytes)
	f := &fsm{
		m: o.machine, store: o.Store, snaps: snaps, log: o.Log,
		fail: fail, applied: func(uint64) {}, dropSuperseded: logs.DropSuperseded,
	}
	logs.OnBroken = fail
	logs.Durable = f.durable.Load
	logs.Restored = f.restored.Load
	return &storage{m: o.machine, fsm: f, disk: disk, logs: logs, snaps: snaps}, nil
}

// bootstrap writes the initial configuration, with self as the only voter, unless any
// state exists. It can be repeated after a crash that left a term but no log.
func (s *storage) bootstrap(self id.Node) error {
	last, err := s.disk.LastIndex()
	if err != nil {
		return fmt.Errorf("bootstrap: find the end of the log: %w", err)
	}
	if last > 0 || s.snaps.Newest() > 0 || s.m.AppliedIndex() > 0 {
		return nil
	}
	if term, err := s.disk.GetUint64(raftlog.KeyCurrentTerm); err == nil && term > 1 {
		return fmt.Errorf("bootstrap: %w: term %d without a log", ErrStateBehind, term)
	}
	if err := s.disk.SetUint64(raftlog.KeyCurrentTerm, 1); err != nil {
		return fmt.Errorf("bootstrap: store the term: %w", err)
	}
	first := &raft.Log{
		Index: 1, Term: 1, Type: raft.LogConfiguration,
		Data: raft.EncodeConfiguration(soleVoterConfiguration(self)),
	}
	if err := s.disk.StoreLog(first); err != nil {
		return fmt.Errorf("bootstrap: store the first log entry: %w", err)
	}
	return nil
}

// reconcile repairs what a crash may have left unfinished, and then applies the log up to index committed.
// It returns ErrStateBehind or ErrLogGap if state is missing that no crash explains.
func (s *storage) reconcile(committed uint64) error {
	// Installing a snapshot takes three steps after it is stored, and a crash may have preceded any of them.
	// First, the store is replaced. Raft starts at the snapshot, and would skip the entries in between.
	if err := s.restoreNewerSnapshot(); err != nil {
		return err
	}
	// Second, the entries that the snapshot contradicts are deleted. They would pass for committed.
	if newestFirst, err := s.snaps.List(); err == nil && len(newestFirst) > 0 {
		if err := s.logs.DropSuperseded(newestFirst[0].Index, newestFirst[0].Term); err != nil {
			return fmt.Errorf("remove superseded log entries: %w", err)
		}
	}
	first, last, err := raftlog.Bounds(s.disk)
	if err != nil {
		return err
	}
	// Third, a log that ends before the snapshot is deleted. Raft would append after a gap.
	applied, snapshot := s.m.AppliedIndex(), s.snaps.Newest()
	if last > 0 && last < snapshot && snapshot <= applied {
		if err := s.disk.DeleteRange(first, last); err != nil {
			return fmt.Errorf("remove the log before the newest snapshot: %w", err)
		}
		first, last = 0, 0
	}

	// An entry is durable before it is applied, so only a loss can put the store ahead.
	if applied > max(last, snapshot) {
		return fmt.Errorf("%w: applied index is %d, log ends at %d, newest snapshot is at %d",
			ErrStateBehind, applied, last, snapshot)
	}
	if first > applied+1 {
		return fmt.Errorf("%w: applied index is %d, log starts at %d", ErrLogGap, applied, first)
	}
	// Raft replays from the newest snapshot, so it needs those entries even if the store does
	// not.
	if first > snapshot+1 {
		return fmt.Errorf("%w: newest snapshot is at %d, log starts at %d", ErrLogGap, snapshot, first)
	}
	// A deleted log is recreated empty, so the missing term is the only sign of the loss.
	term, err := s.disk.GetUint64(raftlog.KeyCurrentTerm)
	hasTerm := err == nil && term != 0
	if applied > 0 && !hasTerm {
		return fmt.Errorf("%w: applied index is %d but no term is stored", ErrStateBehind, applied)
	}

	// What the store has now was read from the disk. What is replayed below is not durable yet.
	s.fsm.flushedTo(applied)
	return s.replayUpTo(min(committed, last))
}

// restoreNewerSnapshot restores the newest intact snapshot if it is ahead of the store.
func (s *storage) restoreNewerSnapshot() error {
	for s.snaps.Newest() > s.m.AppliedIndex() {
		newestFirst, err := s.snaps.List()
		if err != nil {
			return err
		}
		snap, err := s.snaps.Verified(newestFirst[0].ID)
		if errors.Is(err, snapshots.ErrCorrupt) {
			s.snaps.Drop(newestFirst[0].ID) // fall back to the older snapshot
			continue
		}
		if err != nil {
			return err
		}
		if err := s.fsm.restore(snap); err != nil {
			return err
		}
	}
	return nil
}

// replayBatch is the number of entries replayed at once, at most 8 MiB.
const replayBatch = 32

// replayUpTo applies the log up to index to, which must be committed. After a crash,
// Raft would reapply unflushed entries only once a leader confirmed them. Until then, an
// offline node's metadata would be older than its synced files. Replaying is safe because
// committed entries are never overwritten.
func (s *storage) replayUpTo(to uint64) error {
	for next := s.m.AppliedIndex() + 1; next <= to; {
		var batch []meta.IndexedEntry
		for ; next <= to && len(batch) < replayBatch; next++ {
			var l raft.Log
			if err := s.disk.GetLog(next, &l); err != nil {
				return fmt.Errorf("replay log entry %d: %w", next, err)
			}
			e := meta.IndexedEntry{Index: next}
			if l.Type == raft.LogCommand {
				e.Data = l.Data
			}
			batch = append(batch, e)
		}
		if err := s.m.ApplyBatch(batch); err != nil {
			return fmt.Errorf("replay log entries up to %d: %w", next-1, err)
		}
	}
	return nil
}
