package raftnode

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
)

// keyRules is the stable store key for the meta.RulesVersion under which the log was applied.
// Old logs do not have it.
var keyRules = []byte("LockstepRules")

// readRules finds the last entry that may have been applied under a different rules version. It
// must run before anything is written to the log, so that it can recognize a new log and mark
// it with the current version.
func (n *Node) readRules() error {
	if rules, err := n.disk.GetUint64(keyRules); err == nil && rules == meta.RulesVersion {
		return nil
	}
	first, last, err := raftlog.Bounds(n.disk)
	if err != nil {
		return err
	}
	n.startupIndex = max(last, n.snaps.Newest())
	if n.startupIndex == 0 {
		return n.writeRules()
	}
	lastOld := n.startupIndex
	for lastOld > first { // skip trailing no-ops, which members that stopped earlier may be missing
		var l raft.Log
		if err := n.disk.GetLog(lastOld, &l); err != nil {
			break
		}
		if l.Type == raft.LogCommand && len(l.Data) > 0 {
			break
		}
		lastOld--
	}
	n.oldRulesIndex.Store(lastOld)
	return nil
}

func (n *Node) writeRules() error {
	if err := n.disk.SetUint64(keyRules, meta.RulesVersion); err != nil {
		return fmt.Errorf("store the rules version: %w", err)
	}
	return nil
}

// rulesCompactionDue reports whether the log has entries from another rules version and the
// node has applied an entry that is newer than all those present at startup.
func (n *Node) rulesCompactionDue() bool {
	return n.oldRulesIndex.Load() > 0 && n.m.AppliedIndex() > n.startupIndex
}

// compactOldRules deletes the entries applied under another rules version once a snapshot
// covers them. A new member would apply them under the current rules and diverge.
func (n *Node) compactOldRules() error {
	lastOld := n.oldRulesIndex.Load()
	if !n.rulesCompactionDue() || n.snaps.Newest() <= lastOld {
		return nil
	}
	first, _, err := raftlog.Bounds(n.disk)
	if err != nil {
		return err
	}
	// DeleteRange leaves the last entry as a match point for up-to-date members. It is never
	// sent.
	if first > 0 && first < lastOld {
		if err := n.logs.DeleteRange(first, lastOld); err != nil {
			return fmt.Errorf("compact log entries from another rules version: %w", err)
		}
	}
	if err := n.writeRules(); err != nil { // last, so that the compaction is repeated after a crash
		return err
	}
	n.oldRulesIndex.Store(0)
	n.log.Info("compacted the raft log because the conflict rules changed", "after", lastOld)
	return nil
}
