package raftnode

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/snapshots"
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

// snapshotter decides when to take a snapshot, and so when the log is compacted. It is safe for
// concurrent use.
type snapshotter struct {
	raft    *raft.Raft
	tuner   *tuner
	fsm     *fsm
	logs    *raftlog.Store
	snaps   *snapshots.Store
	upgrade *rulesUpgrade
	life    *lifetime
	timings Timings
	log     *slog.Logger

	mu  sync.Mutex // guards err
	err error      // see Node.SnapshotError
}

// run takes a snapshot whenever one is due, until ctx is done.
func (s *snapshotter) run(ctx context.Context) error {
	retry := time.NewTimer(0) // the first check is at once
	defer retry.Stop()
	var wait time.Duration
	var notBefore time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.logs.Full():
		case <-s.snaps.Wanted():
		case <-slowclock.After(snapshotCheckInterval):
		case <-retry.C:
		}
		// A full log signals on every write. The retry timer makes up for the signals that are ignored here.
		if time.Now().Before(notBefore) {
			continue
		}
		if !s.due() {
			s.setError(nil) // a snapshot from the leader may have resolved it
			continue
		}
		err := s.take(ctx)
		if err == nil && s.snaps.NewestCorrupt() { // Raft takes no snapshot until it has applied something
			err = errReplaying
		}
		if err == nil {
			err = s.upgrade.compactOldEntries()
		}
		replaying := errors.Is(err, errReplaying)
		switch {
		case replaying: // not a fault worth reporting
			s.setError(nil)
		case ctx.Err() == nil: // nor is an attempt that shutdown interrupted
			s.setError(err)
		}
		if err == nil || ctx.Err() != nil {
			wait = 0
			continue
		}
		wait = min(max(2*wait, minSnapshotRetry), maxSnapshotRetry)
		if replaying { // this ends by itself once there is a leader, so look again sooner
			wait = min(wait, snapshotCheckInterval)
		}
		notBefore = time.Now().Add(wait)
		retry.Reset(wait)
		s.log.Warn("failed to take a snapshot", "error", err, "retry_in", wait)
	}
}

func (s *snapshotter) lastError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func (s *snapshotter) setError(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

// due reports whether the log has reached Timings.SnapshotBytes or Timings.SnapshotAge, the newest
// snapshot is corrupt, or the rules version has changed.
func (s *snapshotter) due() bool {
	bytes, entries, since := s.logs.SinceSnapshot()
	tooLarge := bytes >= s.timings.SnapshotBytes
	tooOld := entries > 0 && time.Since(since) >= s.timings.SnapshotAge
	return tooLarge || tooOld || s.snaps.NewestCorrupt() || s.upgrade.compactionDue()
}

// take implements Node.Snapshot.
func (s *snapshotter) take(ctx context.Context) error {
	bytes, entries, _ := s.logs.SinceSnapshot()
	// Flush first, so that the checkpoint, which blocks applying, has little left to write.
	if err := s.fsm.flush(); err != nil {
		return err
	}
	s.tuner.setTrailing(trailing(bytes, entries, s.timings))
	err := s.takeNewest(ctx)
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err == nil {
		s.logs.SnapshotTaken(bytes, entries)
		return nil
	}
	// The library passes on only the text of the state machine's error.
	if cause := s.fsm.lastSnapshotError(); cause != nil {
		return cause
	}
	return err
}

// takeNewest has the library take a snapshot, and another if one from a peer was installed meanwhile.
// The library remembers the snapshot that finished last, even if it is the older one. As leader, it
// would then not know what precedes its log, and send a lagging node the newer snapshot without end.
func (s *snapshotter) takeNewest(ctx context.Context) error {
	for {
		restored := s.fsm.restored.Load()
		if err := s.life.await(ctx, s.raft.Snapshot()); err != nil {
			return err
		}
		if s.fsm.restored.Load() == restored {
			return nil
		}
	}
}

// trailing converts Timings.TrailingBytes to an entry count, using the mean entry size since
// the last snapshot.
func trailing(bytes, entries int64, t Timings) uint64 {
	least := max(t.MinTrailing, 1)
	if entries <= 0 || bytes <= 0 {
		return least
	}
	return max(uint64(min(t.TrailingBytes/max(bytes/entries, 1), maxTrailing)), least)
}
