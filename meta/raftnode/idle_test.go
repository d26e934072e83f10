package raftnode

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// These tests run in virtual time, so their durations are exact.

// runIdle runs f with a cluster that has been idle for a while.
func runIdle(t *testing.T, n int, f func(t *testing.T, c *cluster, a *author, leader *host, others []*host)) {
	t.Helper()
	runCluster(t, n, Timings{}, func(t *testing.T, c *cluster) {
		c.quiet = true
		a := formCluster(t, c)
		leader := c.leader()
		time.Sleep(20 * time.Second)
		f(t, c, a, leader, slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h == leader }))
	})
}

// within fails the test unless ok becomes true within limit.
func within(t *testing.T, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	for start := time.Now(); !ok(); time.Sleep(limit / 100) {
		if time.Since(start) > limit {
			t.Fatalf("waited more than %v for %s", limit, what)
		}
	}
}

// Every timer that fires on a leader or a follower leads to a look at a peer's view or to a request.
func TestIdleNodesDoNotPoll(t *testing.T) {
	for _, off := range []bool{false, true} {
		t.Run(fmt.Sprint("learner off: ", off), func(t *testing.T) {
			runCluster(t, 2, Timings{}, func(t *testing.T, c *cluster) {
				var requests atomic.Int64
				c.transport = func(h *host) raftnet.Transport { return appendCounter{h.trans, &requests} }
				c.quiet = true
				formCluster(t, c)
				time.Sleep(10 * time.Second)
				if off {
					c.kill(c.hosts[1])
				}
				time.Sleep(10 * time.Second)
				before := c.viewReads.Load() + requests.Load()
				time.Sleep(time.Minute)
				if n := c.viewReads.Load() + requests.Load() - before; n > 30 {
					t.Errorf("%d checks and requests in an idle minute", n)
				}
			})
		})
	}
}

func TestIdleFailover(t *testing.T) {
	runIdle(t, 4, func(t *testing.T, c *cluster, _ *author, leader *host, others []*host) {
		timeout := DefaultTimings().Heartbeat
		c.disconnect(leader)
		cut := time.Now()
		within(t, timeout+timeout/10, "the leader to step down", func() bool { return !leader.node.IsLeader() })
		within(t, 2*timeout+timeout/10-time.Since(cut), "the followers to notice", func() bool {
			return !slices.ContainsFunc(others, func(h *host) bool { return h.node.Leader() == leader.id })
		})
		c.leader()
	})
}

// The lease passes from one voter to another, and a brief outage causes no election.
func TestIdleLeaderSurvivesOutages(t *testing.T) {
	runIdle(t, 3, func(t *testing.T, c *cluster, _ *author, leader *host, others []*host) {
		view := leader.node.View()
		for _, h := range others {
			c.disconnect(h)
			time.Sleep(10 * time.Second)
			c.reconnect(h)
			time.Sleep(10 * time.Second)
		}
		c.disconnect(leader)
		time.Sleep(500 * time.Millisecond)
		c.reconnect(leader)
		time.Sleep(10 * time.Second)
		for _, h := range c.hosts {
			if got := h.node.View(); got != view {
				t.Errorf("view changed from %+v to %+v", view, got)
			}
		}
	})
}

func TestIdleClusterRespondsAtOnce(t *testing.T) {
	runIdle(t, 3, func(t *testing.T, c *cluster, a *author, leader *host, others []*host) {
		const soon = 100 * time.Millisecond
		has := func(h *host, text string) func() bool {
			return func() bool { return slices.Contains(content(h), text) }
		}
		c.kill(others[0])
		time.Sleep(10 * time.Second)
		start := time.Now()
		c.propose(a, textBody("missed", 1))
		if d := time.Since(start); d > soon {
			t.Fatalf("a commit took %v", d)
		}
		within(t, soon, "a follower to apply the commit", has(others[1], "missed"))

		time.Sleep(10 * time.Second)
		c.start(others[0])
		within(t, soon, "a returning member to catch up", has(others[0], "missed"))

		time.Sleep(10 * time.Second)
		if err := leader.node.TransferLeadership(t.Context(), others[1].id); err != nil {
			t.Fatal(err)
		}
		within(t, soon, "the transfer", others[1].node.IsLeader)
		term := others[1].node.View().Term
		time.Sleep(10 * time.Second)
		if got := c.leader().node.View().Term; got != term {
			t.Errorf("the term went from %d to %d after the transfer", term, got)
		}
	})
}

func TestIdleLeaderReplacesAbsentVoter(t *testing.T) {
	runIdle(t, 4, func(t *testing.T, c *cluster, _ *author, leader *host, others []*host) {
		votes := func(h *host) bool {
			return isVoter(leader.node.raft.GetConfiguration().Configuration(), serverID(h.id))
		}
		term := leader.node.View().Term
		absent := others[slices.IndexFunc(others, votes)]
		c.kill(absent)
		within(t, DefaultTimings().Replace+time.Second, "the vote to move", func() bool { return !votes(absent) })
		time.Sleep(10 * time.Second)
		if got := c.leader().node.View().Term; got != term {
			t.Errorf("the term went from %d to %d", term, got)
		}
	})
}
