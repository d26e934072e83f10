package raftnode

import (
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

const (
	// maxTrailing is the maximum number of entries left in the log after a snapshot. A follower
	// that is slow to restore a snapshot needs them to catch up.
	maxTrailing = 10_000
	// never is an interval long enough to disable a timer.
	never = 1000 * time.Hour
)

func libraryConfig(self id.Node, t Timings, log *slog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(self)
	// Add a millisecond so that a sole voter can shorten the timeouts; see Node.start.
	c.HeartbeatTimeout = t.Heartbeat + time.Millisecond
	c.ElectionTimeout = t.Heartbeat + time.Millisecond
	c.LeaderLeaseTimeout = t.Heartbeat
	c.CommitTimeout = t.Commit
	c.MaxAppendEntries = raftnet.MaxAppend
	// An entry then has its place in line as soon as ApplyLog returns, so the next of its lane can join the same write.
	// The futures of entries that are still in line at shutdown never complete; see lifetime.drain.
	c.BatchApplyCh = true
	// A removed node stays up as a follower. The daemon decides what happens next.
	c.ShutdownOnRemove = false
	// Disable the library's entry-count trigger. The snapshotter triggers by size and age.
	c.SnapshotInterval = never
	c.SnapshotThreshold = math.MaxUint64
	c.TrailingLogs = t.MinTrailing
	// The store is persistent. storage.reconcile restores a snapshot only if the store is behind.
	c.NoSnapshotRestoreOnStart = true
	c.NoLegacyTelemetry = true
	c.Logger = newRaftLogger(log)
	return c
}

// tuner changes the library's settings while it runs. It is safe for concurrent use.
type tuner struct {
	raft *raft.Raft
	log  *slog.Logger
	mu   sync.Mutex // the library takes all settings at once, so two changes could undo each other
}

// setTimeout sets the heartbeat and election timeouts. Shortening them makes a follower check for
// a leader immediately.
func (t *tuner) setTimeout(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	rc := t.raft.ReloadableConfig()
	rc.HeartbeatTimeout = d
	rc.ElectionTimeout = d
	if err := t.raft.ReloadConfig(rc); err != nil {
		t.log.Error("failed to change the heartbeat timeout", "error", err)
	}
}

// setTrailing sets the number of entries that the next snapshot leaves in the log.
func (t *tuner) setTrailing(entries uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	rc := t.raft.ReloadableConfig()
	rc.TrailingLogs = entries
	if err := t.raft.ReloadConfig(rc); err != nil {
		t.log.Error("failed to set the number of trailing log entries", "error", err)
	}
}
