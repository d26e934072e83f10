package raftnode

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// runUnmanaged runs f on a cluster of one voter and two learners, with automatic membership
// changes disabled.
func runUnmanaged(t *testing.T, f func(c *cluster, a *author, first *host)) {
	t.Helper()
	runCluster(t, 3, Timings{Stable: time.Hour, Manage: time.Hour}, func(_ *testing.T, c *cluster) {
		c.startAll()
		a := c.author(1)
		c.admit(a, c.hosts...)
		first := c.hosts[0]
		c.eventually("all nodes to be added", func() bool { return len(first.node.Status().Servers) == len(c.hosts) })
		first.node.membership.change <- struct{}{}
		c.propose(a, textBody("x", 1))
		c.waitForContent([]string{"x"})
		f(c, a, first)
	})
}

// promote makes h a voter. It keeps proposing because the library ignores an acknowledgement
// that arrives before it counts h as a voter.
func (c *cluster) promote(a *author, leader, h *host) {
	c.t.Helper()
	f := leader.node.raft.AddVoter(serverID(h.id), serverAddress(h.id), 0, time.Minute)
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	c.eventually("the promotion to commit", func() bool {
		c.propose(a, textBody("", 1))
		select {
		case err := <-done:
			if err != nil {
				c.t.Fatal(err)
			}
			return true
		default:
			return false
		}
	})
}

// Two of three voters must elect a leader even if one of them has missed a promotion.
func TestLeaderDiesAfterPromotions(t *testing.T) {
	for _, x := range []struct {
		name string
		late []int // for each promotion, the host that misses it, or -1
	}{
		{"first promoted node misses the second promotion", []int{-1, 1}},
		{"second promoted node misses both promotions", []int{2, 2}},
	} {
		t.Run(x.name, func(t *testing.T) {
			runUnmanaged(t, func(c *cluster, a *author, first *host) {
				for i, late := range x.late {
					if late >= 0 {
						c.disconnect(c.hosts[late])
					}
					c.promote(a, first, c.hosts[i+1])
				}
				c.kill(first)
				c.reconnect(c.hosts[x.late[1]])
				c.propose(a, textBody("y", 1))
			})
		})
	}
}

// The cluster must recover if a voter stops while its own demotion is only in its own log.
func TestUnreplicatedDemotion(t *testing.T) {
	runUnmanaged(t, func(c *cluster, a *author, first *host) {
		second := c.hosts[1]
		c.promote(a, first, second)
		c.disconnect(second)
		first.node.raft.DemoteVoter(serverID(first.id), 0, time.Minute)
		c.eventually("the demotion in the log", func() bool {
			return !isVoter(first.node.raft.GetConfiguration().Configuration(), serverID(first.id))
		})
		c.kill(first)
		c.start(first)
		c.reconnect(second)
		c.propose(a, textBody("y", 1))
		c.eventually("the remaining voter to lead", func() bool { return c.leader() == second })
	})
}

// After a crash a learner does not know what is committed. It must not mistake itself for a
// demoted voter and start an election.
func TestLearnerDoesNotCampaign(t *testing.T) {
	runUnmanaged(t, func(c *cluster, a *author, first *host) {
		learner := c.hosts[1]
		c.disconnect(learner)
		c.crash(learner)
		if err := c.open(learner); err != nil {
			t.Fatal(err)
		}
		at := learner.node.rescuer.uncommittedDemotion()
		if at == 0 {
			t.Fatal("test setup: the whole log is known to be committed")
		}
		if learner.node.rescuer.wasVoterBefore(at) {
			t.Error("a learner was mistaken for a demoted voter")
		}
		if err := errors.Join(learner.node.Close(), learner.store.Close()); err != nil {
			t.Error(err)
		}
		learner.node = nil
	})
}

func TestTransferToLearnerFails(t *testing.T) {
	runUnmanaged(t, func(c *cluster, a *author, first *host) {
		learner := c.hosts[1]
		if err := first.node.TransferLeadership(context.Background(), learner.id); err == nil {
			t.Error("leadership transfer to a learner succeeded")
		}
		c.propose(a, textBody("y", 1))
		if c.leader() != first {
			t.Error("a learner became leader")
		}
	})
}

// stallingTransport blocks entries sent to the peer in hold. Once released, it responds with a
// higher term, which deposes the leader.
type stallingTransport struct {
	*raft.InmemTransport
	hold atomic.Pointer[slowPeer]
}

type slowPeer struct {
	id      raft.ServerID
	release chan struct{}
}

func (s *stallingTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (s *stallingTransport) AppendEntries(to raft.ServerID, at raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	if h := s.hold.Load(); h != nil && h.id == to && len(a.Entries) > 0 {
		<-h.release
		*r = raft.AppendEntriesResponse{RPCHeader: a.RPCHeader, Term: a.Term + 1}
		return nil
	}
	return s.InmemTransport.AppendEntries(to, at, a, r)
}

// A node that failed to transfer leadership to a lagging member, and was then deposed, must be
// able to commit when it is re-elected.
func TestLeadsAgainAfterFailedTransfers(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		transports := make(map[*host]*stallingTransport)
		c.transport = func(h *host) raftnet.Transport {
			transports[h] = &stallingTransport{InmemTransport: h.trans}
			return transports[h]
		}
		formCluster(t, c)
		l := c.leader()
		to := c.hosts[0]
		if to == l {
			to = c.hosts[1]
		}
		stalled := &slowPeer{serverID(to.id), make(chan struct{})}
		transports[l].hold.Store(stalled)
		if err := l.node.Barrier(t.Context()); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			_ = l.node.TransferLeadership(t.Context(), to.id)
		}
		transports[l].hold.Store(nil)
		close(stalled.release)
		time.Sleep(time.Minute)
		c.eventually("the old leader to be re-elected", func() bool {
			for _, h := range c.hosts {
				if h != l && h.node.IsLeader() {
					_ = h.node.TransferLeadership(t.Context(), l.id)
				}
			}
			return l.node.IsLeader()
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for l.node.IsLeader() {
			if err := l.node.Barrier(ctx); err == nil {
				return
			} else if ctx.Err() != nil {
				t.Fatalf("the re-elected leader cannot commit: %v", err)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestWhileLeader(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		formCluster(t, c)
		leader := c.leader()
		follower := c.hosts[(slices.Index(c.hosts, leader)+1)%3]
		ctx, cancel := follower.node.WhileLeader(t.Context(), leader.id)
		defer cancel()
		time.Sleep(10 * time.Second)
		if ctx.Err() != nil {
			t.Fatal("canceled although the leader has not changed")
		}
		c.disconnect(leader)
		c.eventually("cancellation", func() bool { return ctx.Err() != nil })
	})
}
