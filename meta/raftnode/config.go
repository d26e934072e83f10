package raftnode

import (
	"cmp"
	"math"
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

func (t Timings) withDefaults() Timings {
	d := DefaultTimings()
	return Timings{
		Heartbeat:     cmp.Or(t.Heartbeat, d.Heartbeat),
		Commit:        cmp.Or(t.Commit, d.Commit),
		Nudge:         cmp.Or(t.Nudge, d.Nudge),
		Stable:        cmp.Or(t.Stable, d.Stable),
		Replace:       cmp.Or(t.Replace, d.Replace),
		Manage:        cmp.Or(t.Manage, d.Manage),
		LogWrite:      cmp.Or(t.LogWrite, d.LogWrite),
		SnapshotBytes: cmp.Or(t.SnapshotBytes, d.SnapshotBytes),
		SnapshotAge:   cmp.Or(t.SnapshotAge, d.SnapshotAge),
		TrailingBytes: cmp.Or(t.TrailingBytes, d.TrailingBytes),
		MinTrailing:   cmp.Or(t.MinTrailing, d.MinTrailing),
	}
}

func (n *Node) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(n.self)
	// Add a millisecond so that campaignIfSoleVoter can shorten the timeouts.
	c.HeartbeatTimeout = n.timings.Heartbeat + time.Millisecond
	c.ElectionTimeout = n.timings.Heartbeat + time.Millisecond
	c.LeaderLeaseTimeout = n.timings.Heartbeat
	c.CommitTimeout = n.timings.Commit
	c.MaxAppendEntries = raftnet.MaxAppend
	// With BatchApplyCh, the futures of entries still buffered at shutdown never complete.
	// Concurrent proposals are batched without it.
	c.BatchApplyCh = false
	// A removed node stays up as a follower. The daemon decides what happens next.
	c.ShutdownOnRemove = false
	// Disable the library's entry-count trigger. snapshotLoop triggers by size and age.
	c.SnapshotInterval = never
	c.SnapshotThreshold = math.MaxUint64
	c.TrailingLogs = n.timings.MinTrailing
	// The store is persistent. reconcileState restores a snapshot only if the store is behind.
	c.NoSnapshotRestoreOnStart = true
	c.NoLegacyTelemetry = true
	c.Logger = newRaftLogger(n.log)
	return c
}

// campaignIfSoleVoter makes a sole voter start an election without waiting for a heartbeat
// timeout. The library has no call for this, but shortening the timeout makes it check for a
// leader immediately.
func (n *Node) campaignIfSoleVoter() {
	if n.isSoleVoter() {
		n.setTimeout(n.timings.Heartbeat)
	}
}

// isSoleVoter reports whether this node is the only voter in its latest configuration.
func (n *Node) isSoleVoter() bool {
	c := n.raft.GetConfiguration().Configuration()
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter && s.ID != serverID(n.self) {
			return false
		}
	}
	return isVoter(c, serverID(n.self))
}

func serverID(n id.Node) raft.ServerID { return raft.ServerID(n.String()) }

func serverAddress(n id.Node) raft.ServerAddress { return raft.ServerAddress(n.String()) }

// nodeOf is the inverse of serverID. It returns the zero ID for invalid input.
func nodeOf(s string) id.Node {
	n, err := id.ParseNode(s)
	if err != nil {
		return id.Node{}
	}
	return n
}
