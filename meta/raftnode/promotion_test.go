package raftnode

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	metrics "github.com/hashicorp/go-metrics/compat"
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// dispatchPause stands for the scheduler preempting the leader just after it has sent out an entry.
// The library reports a metric at that point, and offers no other hook there.
type dispatchPause struct {
	metrics.BlackholeSink
	pause  time.Duration
	paused atomic.Bool
}

// AddSampleWithLabels implements metrics.MetricSink.
func (p *dispatchPause) AddSampleWithLabels(key []string, _ float32, _ []metrics.Label) {
	if slices.Contains(key, "dispatchLog") {
		p.paused.Store(true)
		time.Sleep(p.pause)
	}
}

// setMetricSink replaces the sink of the whole process, so its callers must not run in parallel.
func setMetricSink(t *testing.T, sink metrics.MetricSink) {
	t.Helper()
	if _, err := metrics.NewGlobal(&metrics.Config{FilterDefault: true, TimerGranularity: time.Millisecond}, sink); err != nil {
		t.Fatal(err)
	}
}

// distantPeer delays the entries that are sent to one node.
type distantPeer struct {
	*raft.InmemTransport
	peer  raft.ServerID
	delay time.Duration
}

// AppendEntries implements raft.Transport.
func (d distantPeer) AppendEntries(to raft.ServerID, addr raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if to == d.peer && len(req.Entries) > 0 {
		time.Sleep(d.delay)
	}
	return d.InmemTransport.AppendEntries(to, addr, req, resp)
}

// With one voter asleep, a promotion needs the new voter's acknowledgement. Here that arrives before
// the library counts the node as a voter, and the other voter's arrives afterwards.
func TestPromotionCommitsAfterEarlyAcknowledgement(t *testing.T) {
	sink := &dispatchPause{pause: 10 * time.Millisecond}
	setMetricSink(t, sink)
	defer setMetricSink(t, &metrics.BlackholeSink{})
	runCluster(t, 4, Timings{}, func(t *testing.T, c *cluster) {
		leader, distant, sleeper, learner := c.hosts[0], c.hosts[1], c.hosts[2], c.hosts[3]
		c.transport = func(h *host) raftnet.Transport {
			return distantPeer{h.trans, serverID(distant.id), 50 * time.Millisecond}
		}
		c.quiet = true
		formCluster(t, c)
		c.waitVoters(1, 2, 3)
		c.disconnect(sleeper)
		time.Sleep(90 * time.Second)
		// Ask Raft directly: cluster.leader appends a barrier, which would complete the promotion.
		configuration := configurationOf(leader.node.raft)
		if isVoter(configuration, serverID(sleeper.id)) || !isVoter(configuration, serverID(learner.id)) {
			t.Errorf("the learner has not replaced the sleeping voter: %+v", configuration.Servers)
		}
	})
	if !sink.paused.Load() {
		t.Error("the leader never paused; the library may have renamed its metric")
	}
}

// fatalPromotion disconnects the first host that is sent its own promotion.
type fatalPromotion struct {
	*raft.InmemTransport
	cluster *cluster
	victim  *atomic.Pointer[host]
}

// AppendEntries implements raft.Transport.
func (f fatalPromotion) AppendEntries(to raft.ServerID, addr raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	promotes := slices.ContainsFunc(req.Entries, func(e *raft.Log) bool {
		return e.Type == raft.LogConfiguration && isVoter(raft.DecodeConfiguration(e.Data), to)
	})
	for _, h := range f.cluster.hosts {
		if promotes && serverID(h.id) == to && f.victim.CompareAndSwap(nil, h) {
			f.cluster.disconnect(h)
			return errors.New("the host is gone")
		}
	}
	return f.InmemTransport.AppendEntries(to, addr, req, resp)
}

// Growing from one voter to three must not stop at two, of which one is gone.
func TestSecondVoterDiesDuringPromotion(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		var victim atomic.Pointer[host]
		c.transport = func(h *host) raftnet.Transport { return fatalPromotion{h.trans, c, &victim} }
		c.quiet = true
		a := formCluster(t, c)
		if victim.Load() == nil {
			t.Fatal("no host was disconnected")
		}
		c.propose(a, textBody("after", 1))
	})
}
