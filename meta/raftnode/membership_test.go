package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func nodes(ns ...byte) (out []id.Node) {
	for _, n := range ns {
		out = append(out, id.Node{n})
	}
	return out
}

// Nodes that are always online have one voter up to two nodes, three up to four, and then five.
func TestGrowth(t *testing.T) {
	runCluster(t, 5, Timings{}, func(t *testing.T, c *cluster) {
		c.uptime = func(id.Node) int { return 100 }
		c.startAll()
		a := c.author(1)
		c.admit(a, c.hosts[:2]...)
		time.Sleep(20 * time.Second)
		if v, l := c.voters(); len(v) != 1 || len(l) != 1 {
			t.Errorf("two nodes: %d voters, %d learners, want 1 and 1", len(v), len(l))
		}
		start := time.Now()
		c.admit(a, c.hosts[2])
		c.wantVoters(3)
		if d := time.Since(start); d < 3*time.Second || d > 6*time.Second {
			t.Errorf("three voters after %v, want a little over the stable time", d)
		}
		c.admit(a, c.hosts[3])
		time.Sleep(20 * time.Second)
		if v, _ := c.voters(); len(v) != 3 {
			t.Errorf("four nodes: %d voters, want 3", len(v))
		}
		c.admit(a, c.hosts[4])
		c.wantVoters(5)
	})
}

func TestRemovedNodeLeavesTheGroup(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		l := c.leader()
		c.propose(a, memberBody(l.id, command.RoleAuto, true))
		c.eventually("the removed leader to leave the configuration", func() bool {
			v, learners := c.voters()
			return len(v) == 1 && len(learners) == 1 && !slices.Contains(append(v, learners...), l.id)
		})
		c.propose(a, textBody("after", 1))
	})
}

// A crashed node appears to be online for a few seconds. No voter change may depend on it.
func TestVoterChangeAfterUndetectedCrash(t *testing.T) {
	t.Run("a voter is removed", func(t *testing.T) {
		runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
			a := formCluster(t, c)
			l := c.leader()
			var others []*host
			for _, h := range c.hosts {
				if h != l {
					others = append(others, h)
				}
			}
			c.setStaleOnline(others[0].id, true)
			c.crash(others[0])
			c.propose(a, memberBody(others[1].id, command.RoleAuto, true))
			c.propose(a, textBody("after", 1))
			time.Sleep(10 * time.Second) // long enough for any voter change
			c.propose(a, textBody("long after", 1))
		})
	})
	t.Run("a promotion is due", func(t *testing.T) {
		runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
			c.startAll()
			a := c.author(1)
			c.admit(a, c.hosts[1], c.hosts[2])
			c.setStaleOnline(c.hosts[1].id, true)
			c.crash(c.hosts[1])
			time.Sleep(10 * time.Second)
			c.propose(a, textBody("after", 1))
		})
	})
}

// A leader that lost and regained leadership must not act before it has applied the entries
// of the terms in between.
func TestMembershipEndsWithItsTerm(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		formCluster(t, c)
		l := c.leader()
		stale := &tenure{term: l.node.raft.CurrentTerm()}
		l.node.membership.change <- struct{}{} // block reconcile
		done := make(chan struct{})
		go func() {
			l.node.membership.reconcile(t.Context(), stale)
			close(done)
		}()
		synctest.Wait()
		for c.leader() == l {
			if err := l.node.raft.LeadershipTransfer().Error(); err != nil {
				t.Fatal(err)
			}
		}
		for at := c.leader(); at != l; at = c.leader() {
			_ = at.node.raft.LeadershipTransferToServer(serverID(l.id), serverAddress(l.id)).Error()
		}
		<-l.node.membership.change
		<-done
		if len(stale.presence) > 0 {
			t.Error("planned a change on behalf of an earlier term")
		}
	})
}

// waitVoters waits until exactly the hosts with the given numbers vote.
func (c *cluster) waitVoters(want ...byte) {
	c.t.Helper()
	c.eventually(fmt.Sprint("the voters to be ", want), func() bool {
		got, _ := c.voters()
		return slices.Equal(got, nodes(want...))
	})
}

// Two of four nodes keep committing if the others go offline a minute apart.
func TestOfflineVoterIsReplaced(t *testing.T) {
	runCluster(t, 4, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		c.waitVoters(1, 2, 3)
		c.disconnect(c.hosts[0])
		time.Sleep(50 * time.Second)
		c.waitVoters(1, 2, 3)
		time.Sleep(30 * time.Second)
		c.disconnect(c.hosts[1])
		c.propose(a, textBody("x", 1))

		// The first node returns, unaware of its demotion, and replaces the second.
		c.reconnect(c.hosts[0])
		c.disconnect(c.hosts[1])
		c.waitVoters(1, 3, 4)
		c.reconnect(c.hosts[1])
		c.waitForContent([]string{"x"})
	})
}

func TestOnlyVoteFollowsUptimeAndPreference(t *testing.T) {
	runCluster(t, 2, Timings{}, func(t *testing.T, c *cluster) {
		laptop, server := c.hosts[0], c.hosts[1]
		c.uptime = func(n id.Node) int { return map[id.Node]int{laptop.id: 30, server.id: 99}[n] }
		a := formCluster(t, c)
		c.waitVoters(2)
		c.propose(a, memberBody(laptop.id, command.RoleVoter, false))
		c.waitVoters(1)
		c.propose(a, memberBody(laptop.id, command.RoleAuto, false))
		c.waitVoters(2)
		c.crash(laptop)
		c.propose(a, textBody("x", 1))
	})
}

// Any two of three nodes can commit even if all three have never been online together.
func TestThirdNodeJoinsWhileSecondIsOffline(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		c.startAll()
		a := c.author(1)
		c.admit(a, c.hosts[:2]...)
		c.shutdown(c.hosts[1])
		c.admit(a, c.hosts[2])
		c.wantVoters(3)
		c.shutdown(c.hosts[0])
		c.start(c.hosts[1])
		c.propose(a, textBody("x", 1))
	})
}

// The first shutdown does not interrupt commits. After all three, the first two nodes can resume
// without the last.
func TestShutdownInAnyOrder(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
				a := formCluster(t, c)
				c.shutdown(c.hosts[order[0]])
				start := time.Now()
				c.propose(a, textBody("x", 1))
				if d := time.Since(start); d > time.Second {
					t.Errorf("a commit took %v of virtual time after a clean shutdown", d)
				}
				for _, i := range order[1:] {
					time.Sleep(2 * DefaultTimings().Replace)
					c.shutdown(c.hosts[i])
				}
				c.start(c.hosts[order[0]])
				c.start(c.hosts[order[1]])
				c.propose(a, textBody("y", 1))
				c.start(c.hosts[order[2]])
				c.waitForContent([]string{"x", "y"})
			})
		})
	}
}

func TestStatusListsMissingVoters(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		formCluster(t, c)
		c.crash(c.hosts[1])
		c.crash(c.hosts[2])
		h := c.hosts[0]
		c.eventually("the quorum to be lost", func() bool { return !h.node.Status().HasQuorum })
		if got := h.node.Status().Missing; !slices.Equal(got, nodes(2, 3)) {
			t.Errorf("missing %v, want nodes 2 and 3", got)
		}
	})
}

// Shutdown does not wait beyond its deadline for a membership change in progress.
func TestShutdownEndsWithItsContext(t *testing.T) {
	runCluster(t, 1, Timings{}, func(t *testing.T, c *cluster) {
		h := c.hosts[0]
		c.start(h)
		c.leader()
		h.node.membership.change <- struct{}{}
		time.AfterFunc(stepTimeout, func() { <-h.node.membership.change })
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		start := time.Now()
		if err := h.node.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown: %v, want a deadline error", err)
		}
		if d := time.Since(start); d > 2*time.Second {
			t.Errorf("Shutdown took %v, want about a second", d)
		}
	})
}
