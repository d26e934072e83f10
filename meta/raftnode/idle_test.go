package raftnode

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// An idle leader slows its heartbeats without causing elections or delaying failover.
func TestIdleLeader(t *testing.T) {
	t.Parallel()
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		formCluster(t, c)
		idle := func(h *host) bool {
			h.node.reloadMu.Lock()
			defer h.node.reloadMu.Unlock()
			return h.node.idle
		}
		first := c.leader()
		c.eventually("the leader to become idle", func() bool { return idle(first) })
		term := first.node.raft.CurrentTerm()
		time.Sleep(testutil.Scale(5*time.Minute, time.Hour))
		if !first.node.IsLeader() || first.node.raft.CurrentTerm() != term {
			t.Fatal("the leader changed in an idle cluster")
		}
		c.disconnect(first)
		cut := time.Now()
		second := c.leader()
		if d, limit := time.Since(cut), 5*DefaultTimings().Heartbeat; d > limit {
			t.Errorf("failover took %v, want at most %v", d, limit)
		}
		c.eventually("the old leader to restore its normal timeout", func() bool { return !idle(first) })
		if idle(second) {
			t.Error("the new leader is idle although a member is offline")
		}
	})
}
