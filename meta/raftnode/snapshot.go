package raftnode

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

// snapshotCheckInterval is how often the log's age is checked. Its size is checked on every
// write.
const snapshotCheckInterval = time.Minute

// Bounds of the exponential backoff after a failed snapshot. Each attempt flushes the store,
// and on a full disk every log write would otherwise trigger one.
const (
	minSnapshotRetry = time.Second
	maxSnapshotRetry = 10 * time.Minute
)

// snapshotLoop takes a snapshot when the log reaches Timings.SnapshotBytes or
// Timings.SnapshotAge, when the newest snapshot is corrupt, or when the rules version has
// changed.
func (n *Node) snapshotLoop(ctx context.Context) error {
	retry := time.NewTimer(0)
	defer retry.Stop()
	var wait time.Duration
	var notBefore time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.logs.Full():
		case <-n.snaps.Wanted():
		case <-slowclock.After(snapshotCheckInterval):
		case <-retry.C:
		}
		if time.Now().Before(notBefore) {
			continue
		}
		if !n.snapshotDue() {
			n.setSnapshotError(nil) // a snapshot from the leader may have resolved it
			continue
		}
		err := n.Snapshot(ctx)
		if err == nil && n.snaps.NewestCorrupt() { // Raft takes no snapshot until it has applied something
			err = errReplaying
		}
		if err == nil {
			err = n.compactOldRules()
		}
		replaying := errors.Is(err, errReplaying)
		switch {
		case replaying: // not a fault worth reporting
			n.setSnapshotError(nil)
		case ctx.Err() == nil:
			n.setSnapshotError(err)
		}
		if err == nil || ctx.Err() != nil {
			wait = 0
			continue
		}
		wait = min(max(2*wait, minSnapshotRetry), maxSnapshotRetry)
		if replaying {
			wait = min(wait, snapshotCheckInterval)
		}
		notBefore = time.Now().Add(wait)
		retry.Reset(wait)
		n.log.Warn("failed to take a snapshot", "error", err, "retry_in", wait)
	}
}

// SnapshotError returns the error from the last automatic snapshot, or nil. The node retries by
// itself, and the log grows until it succeeds.
func (n *Node) SnapshotError() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.snapshotErr
}

// SnapshotCorruption returns when a corrupt snapshot was last detected, or the zero time if
// none has been since startup. repaired reports whether a valid snapshot has replaced it, which
// happens automatically.
func (n *Node) SnapshotCorruption() (found time.Time, repaired bool) { return n.snaps.LastCorruption() }

func (n *Node) setSnapshotError(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.snapshotErr = err
}

func (n *Node) snapshotDue() bool {
	bytes, entries, since := n.logs.SinceSnapshot()
	tooLarge := bytes >= n.timings.SnapshotBytes
	tooOld := entries > 0 && time.Since(since) >= n.timings.SnapshotAge
	return tooLarge || tooOld || n.snaps.NewestCorrupt() || n.rulesCompactionDue()
}

// Snapshot takes a snapshot and compacts the log. It returns nil if there is nothing new to
// snapshot.
func (n *Node) Snapshot(ctx context.Context) error {
	bytes, entries, _ := n.logs.SinceSnapshot()
	// Flush first, so that the checkpoint, which blocks applying, has little left to write.
	if err := n.fsm.flush(); err != nil {
		return err
	}
	n.setTrailing(bytes, entries)
	err := n.await(ctx, n.raft.Snapshot())
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err == nil {
		n.logs.SnapshotTaken(bytes, entries)
		return nil
	}
	n.fsm.mu.Lock()
	defer n.fsm.mu.Unlock()
	if n.fsm.snapshotErr != nil {
		return n.fsm.snapshotErr
	}
	return err
}

// setTrailing converts Timings.TrailingBytes to an entry count, using the mean entry size since
// the last snapshot.
func (n *Node) setTrailing(bytes, entries int64) {
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()
	rc := n.raft.ReloadableConfig()
	rc.TrailingLogs = trailing(bytes, entries, n.timings)
	if err := n.raft.ReloadConfig(rc); err != nil {
		n.log.Error("failed to set the number of trailing log entries", "error", err)
	}
}

func trailing(bytes, entries int64, t Timings) uint64 {
	least := max(t.MinTrailing, 1)
	if entries <= 0 || bytes <= 0 {
		return least
	}
	return max(uint64(min(t.TrailingBytes/max(bytes/entries, 1), maxTrailing)), least)
}

// await waits until f completes, ctx is done or the node stops. It does not cancel f.
func (n *Node) await(ctx context.Context, f raft.Future) error {
	if !n.addInflight() {
		return ErrStopped
	}
	done := make(chan error, 1)
	go func() {
		defer n.inflight.Done()
		done <- f.Error()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-n.stopped:
		return ErrStopped
	}
}
