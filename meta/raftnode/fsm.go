package raftnode

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode/snapshots"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// errReplaying is returned for a snapshot requested while Raft is still replaying entries
// that the store already had at startup. The snapshot would be newer than its index.
var errReplaying = errors.New("cannot take a snapshot until the log has been replayed")

// fsm adapts the metadata state machine to raft.FSM. Raft calls Apply, ApplyBatch, Snapshot and
// Restore from a single goroutine.
type fsm struct {
	m     machine
	store *store.Store
	snaps *snapshots.Store
	log   *slog.Logger
	// fail reports a fatal error to the node.
	fail func(error)
	// applied is called after each batch with the index of the last entry that is not an empty
	// command, or 0.
	applied func(wanted uint64)
	// dropSuperseded is called with the index and term of each snapshot that Raft has restored.
	dropSuperseded func(index, term uint64) error

	// seen is the last index that Raft has delivered or restored since startup.
	seen uint64
	// durable is a lower bound on the applied index that the store has flushed.
	durable atomic.Uint64
	// restored is the index of the most recently restored snapshot.
	restored atomic.Uint64
	// applying is true while the state machine executes entries or restores a snapshot.
	applying atomic.Bool

	// mu guards the fields below. snapshotErr is the result of the last Snapshot call. It is
	// saved because Raft does not wrap the error.
	mu          sync.Mutex
	broken      error
	snapshotErr error
}

var _ raft.BatchingFSM = (*fsm)(nil)

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. Configuration entries and empty commands only advance
// the applied index. Entries that the store already has are skipped, because Raft replays
// everything since the last snapshot at startup.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	if err := f.err(); err != nil {
		for i := range results {
			results[i] = err
		}
		return results
	}
	have := f.m.AppliedIndex()
	entries := make([]meta.IndexedEntry, 0, len(logs))
	wanted := uint64(0)
	for _, l := range logs {
		if l.Type != raft.LogCommand || len(l.Data) > 0 {
			wanted = l.Index
		}
		if l.Index <= have {
			continue
		}
		e := meta.IndexedEntry{Index: l.Index}
		if l.Type == raft.LogCommand {
			e.Data = l.Data
		}
		entries = append(entries, e)
	}
	last := logs[len(logs)-1]
	if len(entries) > 0 {
		f.applying.Store(true)
		defer f.applying.Store(false)
		if err := f.m.ApplyBatch(entries); err != nil {
			f.stop(fmt.Errorf("apply log entries %d to %d: %w", entries[0].Index, last.Index, err))
			return f.ApplyBatch(logs)
		}
	}
	f.seen = last.Index
	f.applied(wanted)
	return results
}

func (f *fsm) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.broken
}

func (f *fsm) stop(err error) {
	f.mu.Lock()
	if f.broken == nil {
		f.broken = err
	}
	f.mu.Unlock()
	f.fail(err)
}

// Snapshot implements raft.FSM. It creates the checkpoint here, while applying is blocked, so
// that the checkpoint matches the snapshot's index exactly.
func (f *fsm) Snapshot() (_ raft.FSMSnapshot, err error) {
	defer func() {
		f.mu.Lock()
		f.snapshotErr = err
		f.mu.Unlock()
	}()
	if err := f.err(); err != nil {
		return nil, err
	}
	applied := f.m.AppliedIndex()
	if applied > f.seen {
		return nil, fmt.Errorf("%w: applied %d, replayed to %d", errReplaying, applied, f.seen)
	}
	checkpoint, err := f.snaps.Checkpoint(applied, f.store.Checkpoint)
	if err != nil {
		return nil, err
	}
	f.flushedTo(applied)
	return checkpoint, nil
}

func (f *fsm) lastSnapshotError() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.snapshotErr
}

// flushedTo records that the store is durable up to index.
func (f *fsm) flushedTo(index uint64) {
	for {
		old := f.durable.Load()
		if index <= old || f.durable.CompareAndSwap(old, index) {
			return
		}
	}
}

// flush makes everything applied so far durable. It may run concurrently with ApplyBatch.
func (f *fsm) flush() error {
	applied := f.m.AppliedIndex()
	if err := f.store.Flush(); err != nil {
		return err
	}
	f.flushedTo(applied)
	return nil
}

// Restore implements raft.FSM.
func (f *fsm) Restore(rc io.ReadCloser) error {
	snap, err := snapshots.Behind(rc)
	if err != nil {
		return err
	}
	f.applying.Store(true)
	defer f.applying.Store(false)
	if err := f.restore(snap); err != nil {
		return err
	}
	if err := f.dropSuperseded(snap.Index(), snap.Term()); err != nil {
		f.stop(err)
		return err
	}
	return nil
}

// restore installs a verified snapshot.
func (f *fsm) restore(snap *snapshots.Snapshot) error {
	if err := f.m.BeforeSnapshot(snap.Index()); err != nil {
		return err
	}
	if err := f.store.Restore(snap.StateDir()); err != nil {
		return err
	}
	// The store has been replaced, so any error from here on is fatal.
	if err := f.adoptState(snap.Index()); err != nil {
		err = fmt.Errorf("restore snapshot of index %d: %w", snap.Index(), err)
		f.stop(err)
		return err
	}
	return nil
}

// adoptState reloads the machine from the restored store and advances its applied index to the
// snapshot's. The two differ if the last entries were internal to Raft.
func (f *fsm) adoptState(index uint64) error {
	if err := f.m.Reload(); err != nil {
		return err
	}
	switch applied := f.m.AppliedIndex(); {
	case applied > index:
		return fmt.Errorf("%w: it contains state up to index %d", snapshots.ErrCorrupt, applied)
	case applied < index:
		if err := f.m.ApplyBatch([]meta.IndexedEntry{{Index: index}}); err != nil {
			return err
		}
		if err := f.store.Flush(); err != nil {
			return err
		}
	}
	f.m.AfterSnapshot()
	f.seen = index
	f.restored.Store(index)
	f.flushedTo(index)
	f.applied(0)
	f.log.Info("metadata restored from a snapshot", "index", index)
	return nil
}
