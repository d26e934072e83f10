package raftnode

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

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
		c.transport = func(h *host) Transport {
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
