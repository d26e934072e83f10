package raftnode

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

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

// bootstrap writes the initial configuration, with this node as the only voter, unless any
// state exists. It can be repeated after a crash that left a term but no log.
func (n *Node) bootstrap() error {
	last, err := n.disk.LastIndex()
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	if last > 0 || n.snaps.Newest() > 0 || n.m.AppliedIndex() > 0 {
		return nil
	}
	if term, err := n.disk.GetUint64(raftlog.KeyCurrentTerm); err == nil && term > 1 {
		return fmt.Errorf("bootstrap: %w: term %d without a log", ErrStateBehind, term)
	}
	if err := n.disk.SetUint64(raftlog.KeyCurrentTerm, 1); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	first := &raft.Log{
		Index: 1, Term: 1, Type: raft.LogConfiguration,
		Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{
			Suffrage: raft.Voter, ID: serverID(n.self), Address: serverAddress(n.self),
		}}}),
	}
	if err := n.disk.StoreLog(first); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	return nil
}

// reconcileState makes the store, log and snapshots consistent before Raft starts:
//
//   - If the newest snapshot is ahead of the store, the node crashed before restoring it. It is
//     restored now, or the entries in between would be skipped.
//   - If the log ends before the newest snapshot, the node crashed before deleting the log. It
//     is deleted now, or Raft would append after a gap.
//   - The same goes for entries that the newest snapshot has superseded.
//   - If the store is ahead of the log and snapshots, the result is ErrStateBehind.
//   - If the log starts after the store or newest snapshot ends, the result is ErrLogGap.
func (n *Node) reconcileState() error {
	for n.snaps.Newest() > n.m.AppliedIndex() {
		metas, err := n.snaps.List()
		if err != nil {
			return err
		}
		snap, err := n.snaps.Verified(metas[0].ID)
		if errors.Is(err, snapshots.ErrCorrupt) {
			n.snaps.Drop(metas[0].ID) // fall back to the older snapshot
			continue
		}
		if err != nil {
			return err
		}
		if err := n.fsm.restore(snap); err != nil {
			return err
		}
	}
	if metas, err := n.snaps.List(); err == nil && len(metas) > 0 {
		if err := n.logs.DropSuperseded(metas[0].Index, metas[0].Term); err != nil {
			return fmt.Errorf("remove superseded log entries: %w", err)
		}
	}
	first, err := n.disk.FirstIndex()
	if err != nil {
		return err
	}
	last, err := n.disk.LastIndex()
	if err != nil {
		return err
	}
	applied, newest := n.m.AppliedIndex(), n.snaps.Newest()
	if last > 0 && last < newest && newest <= applied {
		if err := n.disk.DeleteRange(first, last); err != nil {
			return fmt.Errorf("remove the log before the newest snapshot: %w", err)
		}
		first, last = 0, 0
	}
	if applied > max(last, newest) {
		return fmt.Errorf("%w: applied index is %d, log ends at %d, newest snapshot is at %d", ErrStateBehind, applied, last, newest)
	}
	if first > applied+1 {
		return fmt.Errorf("%w: applied index is %d, log starts at %d", ErrLogGap, applied, first)
	}
	// Raft replays from the newest snapshot, so it needs those entries even if the store does
	// not.
	if first > newest+1 {
		return fmt.Errorf("%w: newest snapshot is at %d, log starts at %d", ErrLogGap, newest, first)
	}
	// A deleted log is recreated empty, so the missing term is the only sign of the loss.
	term, err := n.disk.GetUint64(raftlog.KeyCurrentTerm)
	hasTerm := err == nil && term != 0
	if applied > 0 && !hasTerm {
		return fmt.Errorf("%w: applied index is %d but no term is stored", ErrStateBehind, applied)
	}
	n.fsm.flushedTo(applied)
	return n.replayCommitted(last)
}

// replayBatch is the number of entries replayed at once, at most 8 MiB.
const replayBatch = 32

// replayCommitted applies the log up to Options.Committed before Raft starts. After a crash,
// Raft would reapply unflushed entries only once a leader confirmed them. Until then, an
// offline node's metadata would be older than its synced files. Replaying is safe because
// committed entries are never overwritten.
func (n *Node) replayCommitted(last uint64) error {
	to := min(n.opts.Committed, last)
	for next := n.m.AppliedIndex() + 1; next <= to; {
		var batch []meta.IndexedEntry
		for ; next <= to && len(batch) < replayBatch; next++ {
			var l raft.Log
			if err := n.disk.GetLog(next, &l); err != nil {
				return fmt.Errorf("replay log entry %d: %w", next, err)
			}
			e := meta.IndexedEntry{Index: next}
			if l.Type == raft.LogCommand {
				e.Data = l.Data
			}
			batch = append(batch, e)
		}
		if err := n.m.ApplyBatch(batch); err != nil {
			return fmt.Errorf("replay log entries up to %d: %w", next-1, err)
		}
	}
	return nil
}
