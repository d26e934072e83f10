package raftnode

import "time"

const (
	// settledIntervals is the multiple of Timings.Manage between membership checks when all
	// online nodes are stable.
	settledIntervals = 4
	// idleChecks is the number of consecutive membership checks with no new entries and no
	// offline node after which the leader slows its heartbeats.
	idleChecks = 5
	// idleHeartbeatFactor multiplies an idle leader's heartbeat timeout. Raft sends heartbeats
	// every 0.1 to 0.2 timeouts, so followers still receive at least two within their own,
	// unchanged timeout.
	idleHeartbeatFactor = 2.5
)

// idleTracker detects an idle cluster.
type idleTracker struct {
	applied uint64
	checks  int
}

// observe records one membership check and reports whether the cluster is idle.
func (p *idleTracker) observe(applied uint64, all bool) bool {
	if applied != p.applied || !all {
		*p = idleTracker{applied: applied}
		return false
	}
	p.checks++
	return p.checks >= idleChecks
}

// setIdle switches between normal and slow heartbeats. Only a leader may be idle, because a
// follower uses the same timeout to detect a failed leader.
func (n *Node) setIdle(idle bool) {
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()
	if idle == n.idle {
		return
	}
	d := n.timings.Heartbeat
	if idle {
		d = time.Duration(idleHeartbeatFactor * float64(d))
	}
	rc := n.raft.ReloadableConfig()
	rc.HeartbeatTimeout = d
	rc.ElectionTimeout = d
	if err := n.raft.ReloadConfig(rc); err != nil {
		n.log.Error("failed to change the heartbeat interval", "error", err)
		return
	}
	n.idle = idle
}
