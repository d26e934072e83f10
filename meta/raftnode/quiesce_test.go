package raftnode

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// appendCounter counts the AppendEntries requests that reach the network.
type appendCounter struct {
	raftnet.Transport
	count *atomic.Int64
}

func (t appendCounter) AppendEntries(to raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.count.Add(1)
	return t.Transport.AppendEntries(to, addr, req, resp)
}

func TestIdleClusterIsSilent(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		var requests atomic.Int64
		c.transport = func(h *host) raftnet.Transport { return appendCounter{h.trans, &requests} }
		c.quiet = true
		a := formCluster(t, c)
		leader := c.leader()
		time.Sleep(10 * time.Second)
		view, before := leader.node.View(), requests.Load()
		time.Sleep(time.Minute)
		if sent := requests.Load() - before; sent != 0 {
			t.Errorf("sent %d requests while idle", sent)
		}
		for _, h := range c.hosts {
			if got := h.node.View(); got != view {
				t.Errorf("view changed from %+v to %+v", view, got)
			}
		}

		// A silent cluster still notices that its leader is cut off.
		c.disconnect(leader)
		c.propose(a, textBody("after", 1))
		c.eventually("the old leader steps down", func() bool { return !leader.node.IsLeader() })
		c.reconnect(leader)
		c.waitForContent([]string{"after"})
	})
}

// The library alone would wait up to ten seconds. The test runs in virtual time.
func TestReplicationResumesAfterLongOutage(t *testing.T) {
	runCluster(t, 2, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		follower := c.hosts[1]
		for _, text := range texts("missed", 5) {
			c.disconnect(follower)
			c.propose(a, textBody(text, 1))
			time.Sleep(time.Minute)
			c.reconnect(follower)
			time.Sleep(2 * time.Second)
			if !slices.Contains(content(follower), text) {
				t.Fatalf("%q was not replicated after reconnecting", text)
			}
		}
	})
}
