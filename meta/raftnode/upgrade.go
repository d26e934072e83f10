package raftnode

import (
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/snapshots"
)

// keyRules is the stable store key for the rules version under which the log was applied.
// Old logs do not have it.
var keyRules = []byte("LockstepRules")

// stableRules is the rules version of release 0.3.1. Since then, no release has changed the effect of an entry.
const stableRules = 18

// rulesUpgrade removes the log entries that were applied by a release before 0.3.1. It is safe for
// concurrent use once detect has returned.
type rulesUpgrade struct {
	m     machine
	disk  raftlog.Backend
	logs  *raftlog.Store
	snaps *snapshots.Store
	log   *slog.Logger

	// oldRulesIndex is the last entry that may have been applied under a different version, or 0 if there
	// is none. If it is set, startupIndex is the last log index at startup.
	oldRulesIndex atomic.Uint64
	startupIndex  uint64
}

// detect finds the last entry that may have been applied under a different rules version. It
// must run before anything is written to the log, so that it can recognize a new log and mark
// it with the current version.
func (u *rulesUpgrade) detect() error {
	if rules, err := u.disk.GetUint64(keyRules); err == nil && rules == stableRules {
		return nil
	}
	first, last, err := raftlog.Bounds(u.disk)
	if err != nil {
		return err
	}
	u.startupIndex = max(last, u.snaps.Newest())
	if u.startupIndex == 0 {
		return u.storeVersion()
	}
	lastOld := u.startupIndex
	for lastOld > first { // skip trailing no-ops, which members that stopped earlier may be missing
		var l raft.Log
		if err := u.disk.GetLog(lastOld, &l); err != nil {
			break
		}
		if l.Type == raft.LogCommand && len(l.Data) > 0 {
			break
		}
		lastOld--
	}
	u.oldRulesIndex.Store(lastOld)
	return nil
}

func (u *rulesUpgrade) storeVersion() error {
	if err := u.disk.SetUint64(keyRules, stableRules); err != nil {
		return fmt.Errorf("store the rules version: %w", err)
	}
	return nil
}

// compactionDue reports whether the log has entries from another rules version and the
// node has applied an entry that is newer than all those present at startup.
func (u *rulesUpgrade) compactionDue() bool {
	return u.oldRulesIndex.Load() > 0 && u.m.AppliedIndex() > u.startupIndex
}

// compactOldEntries deletes the entries applied under another rules version once a snapshot
// covers them. A new member would apply them under the current rules and diverge.
func (u *rulesUpgrade) compactOldEntries() error {
	lastOld := u.oldRulesIndex.Load()
	if !u.compactionDue() || u.snaps.Newest() <= lastOld {
		return nil
	}
	first, _, err := raftlog.Bounds(u.disk)
	if err != nil {
		return err
	}
	// DeleteRange leaves the last entry as a match point for up-to-date members. It is never
	// sent.
	if first > 0 && first < lastOld {
		if err := u.logs.DeleteRange(first, lastOld); err != nil {
			return fmt.Errorf("compact log entries from another rules version: %w", err)
		}
	}
	if err := u.storeVersion(); err != nil { // last, so that the compaction is repeated after a crash
		return err
	}
	u.oldRulesIndex.Store(0)
	u.log.Info("compacted the raft log because the conflict rules changed", "after", lastOld)
	return nil
}
