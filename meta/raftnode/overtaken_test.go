package raftnode

import (
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metrics "github.com/hashicorp/go-metrics/compat"
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// persistPause stands for a slow disk. It delays the first snapshot that any node takes by a minute.
type persistPause struct {
	metrics.BlackholeSink
	paused atomic.Bool
}

// AddSampleWithLabels implements metrics.MetricSink.
func (p *persistPause) AddSampleWithLabels(key []string, _ float32, _ []metrics.Label) {
	if slices.Contains(key, "persist") && !p.paused.Swap(true) {
		time.Sleep(time.Minute)
	}
}

// slowSnapshots lets virtual time pass even if a leader sends snapshots without end.
type slowSnapshots struct{ *raft.InmemTransport }

// InstallSnapshot implements raft.Transport.
func (s slowSnapshots) InstallSnapshot(to raft.ServerID, addr raft.ServerAddress,
	req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	time.Sleep(time.Second)
	return s.InmemTransport.InstallSnapshot(to, addr, req, resp, data)
}

// A node installs a snapshot while it is still writing an older one of its own. As leader, it must
// be able to bring a lagging node up to date.
func TestLeadsAfterItsSnapshotWasOvertaken(t *testing.T) {
	setMetricSink(t, &persistPause{})
	defer setMetricSink(t, &metrics.BlackholeSink{})
	runCluster(t, 4, compacting, func(t *testing.T, c *cluster) {
		c.transport = func(h *host) raftnet.Transport { return slowSnapshots{h.trans} }
		a := formCluster(t, c)
		voter, learner := c.follower(true), c.follower(false)
		c.proposeAll(a)
		c.partition(voter, learner)
		taken := make(chan error, 1)
		go func() { taken <- voter.node.Snapshot(t.Context()) }()
		synctest.Wait()

		want := texts("missed", 5)
		l := c.proposeAll(a, want...)
		c.compact(l)
		c.catchUp(voter, l)
		if len(taken) > 0 {
			t.Fatal("test setup: the snapshot was not overtaken")
		}
		c.partition(learner)
		c.proposeAll(a, "rejoined")
		if err := <-taken; err != nil {
			t.Fatal(err)
		}

		if err := l.node.TransferLeadership(t.Context(), voter.id); err != nil {
			t.Fatal(err)
		}
		if c.proposeAll(a, "after") != voter {
			t.Fatal("test setup: another node leads")
		}
		c.partition()
		c.waitForContent(append(want, "rejoined", "after"))
	})
}
