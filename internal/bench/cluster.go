package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// clusterSizes are the numbers of nodes at which W17 measures.
var clusterSizes = []int{3, 10, 20, 30}

const (
	clusterEdits = 50
	clusterIdle  = 15 * time.Second
)

// clusterScenario returns W17, which measures the cost of a commit as one cluster grows.
func clusterScenario() scenario {
	return scenario{
		name: "cluster", workloads: []string{"W17"}, tools: []string{"lockstep"}, nodes: clusterSizes[0], onRequest: true,
		prepare: needSocketCounters,
		steps: []func(context.Context, *runner) error{func(ctx context.Context, r *runner) error {
			for i, full := range clusterSizes {
				size := max(int(float64(full)*r.b.scale), clusterSizes[0]+i) // keep growing at any scale
				suffix := fmt.Sprintf(", %d nodes", size)
				if err := r.measureCluster(ctx, size, suffix); err != nil {
					r.addFailure("W17", "leader CPU per commit"+suffix, "ms", err)
					return err
				}
			}
			return nil
		}},
	}
}

// measureCluster grows the cluster to size nodes. It then measures an idle period and a series of
// edits on a follower, and subtracts the idle rates from the cost of the edits.
func (r *runner) measureCluster(ctx context.Context, size int, suffix string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	c := r.s.(*lockstepSession).c
	if err := growCluster(ctx, c, size); err != nil {
		return err
	}
	period := max(time.Duration(r.b.scale*float64(clusterIdle)), time.Second)
	if err := pause(ctx, period/3); err != nil { // let the new nodes connect to the others
		return err
	}
	leader := slices.Index(c.Nodes, c.Leader(ctx))
	if leader < 0 {
		return errors.New("the cluster has no leader")
	}
	writer := (leader + 1) % clusterSizes[0]
	// This edit shows that every node has caught up, and opens connections that are made on demand.
	if _, err := r.editEverywhere(ctx, writer, fmt.Sprint("warmup-", size)); err != nil {
		return err
	}
	if err := errors.Join(r.waitQuiet(ctx), syncFS(r.b.fs)); err != nil {
		return err
	}
	idle, err := r.measureLoad(ctx, c.Nodes[leader], func() error { return pause(ctx, period) })
	if err != nil {
		return err
	}
	var ms []float64
	busy, err := r.measureLoad(ctx, c.Nodes[leader], func() error {
		for i := range max(int(clusterEdits*r.b.scale), 5) {
			took, err := r.editEverywhere(ctx, writer, fmt.Sprintf("edit-%d-%d", size, i))
			if err != nil {
				return err
			}
			ms = append(ms, took.Seconds()*1000)
			if err := pause(ctx, trialPeriod); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if c.Leader(ctx) != c.Nodes[leader] {
		return errors.New("the leader changed during the measurement")
	}
	if err := c.WaitEqual(ctx); err != nil {
		return err
	}

	add := func(name, unit string, whileBusy, whileIdle float64) {
		rate := whileIdle / idle.seconds
		r.add("W17", name+" per commit"+suffix, unit, (whileBusy-rate*busy.seconds)/busy.commits)
		r.add("W17", name+" when idle"+suffix, unit+"/s", rate)
	}
	add("leader CPU", "ms", busy.leaderCPU*1000, idle.leaderCPU*1000)
	if err := errors.Join(idle.sentErr, busy.sentErr); err != nil {
		r.addFailure("W17", "leader sent per commit"+suffix, "kB", err)
	} else {
		add("leader sent", "kB", busy.leaderSent/1e3, idle.leaderSent/1e3)
	}
	if r.b.isolated {
		add("loopback", "kB", busy.loopback/1e3, idle.loopback/1e3)
	}
	r.add("W17", "commits"+suffix, "commits", busy.commits)
	r.add("W17", "edit to all disks, p50"+suffix, "ms", percentile(ms, 50))
	r.add("W17", "edit to all disks, p95"+suffix, "ms", percentile(ms, 95))
	var rss []float64
	for _, u := range r.s.used()[:size] {
		rss = append(rss, float64(u.rss)/1e6)
	}
	r.add("W17", "RSS of the leader"+suffix, "MB", rss[leader])
	r.add("W17", "RSS of the median node"+suffix, "MB", median(rss))
	return nil
}

// growCluster adds nodes that sync the folder until c has size nodes.
func growCluster(ctx context.Context, c *harness.Cluster, size int) error {
	for len(c.Nodes) < size {
		n, err := c.Add(ctx, nodeName(len(c.Nodes)))
		if err != nil {
			return err
		}
		if _, err := api.OpFolderAdd.Call(ctx, n.Client(), api.FolderAddRequest{Path: api.RawPath(n.Tree), Name: folderName}); err != nil {
			return fmt.Errorf("add the folder on node %s: %w", n.Name, err)
		}
	}
	return nil
}

// editEverywhere writes a 4 KiB file on one node and returns how long it took to reach all others.
func (r *runner) editEverywhere(ctx context.Context, from int, name string) (time.Duration, error) {
	content := make([]byte, 4096)
	_, _ = rand.Read(content) // never fails
	start := time.Now()
	if err := os.WriteFile(r.path(from, name), content, 0o644); err != nil {
		return 0, err
	}
	for node := range r.s.roots() {
		if _, err := waitForContent(ctx, r.path(node, name), content); err != nil {
			return 0, fmt.Errorf("node %s: %w", nodeName(node), err)
		}
	}
	return time.Since(start), nil
}

// load is what a cluster used during a period.
type load struct {
	seconds, commits     float64
	leaderCPU            float64 // seconds
	leaderSent, loopback float64 // bytes
	sentErr              error   // why leaderSent is unknown
}

// measureLoad returns the load during f. It excludes the CPU time of its own status requests.
func (r *runner) measureLoad(ctx context.Context, leader *harness.Node, f func() error) (l load, err error) {
	first, err := leader.Folder(ctx, folderName)
	if err != nil {
		return l, err
	}
	sockets, err := readSockets(ctx, leader.PID())
	if err != nil {
		return l, err
	}
	lo, _ := loopbackBytes() // used only when isolated
	before, err := procUsage(leader.PID())
	if err != nil {
		return l, err
	}
	start := time.Now()
	if err := f(); err != nil {
		return l, err
	}
	l.seconds = time.Since(start).Seconds()
	after, usageErr := procUsage(leader.PID())
	loAfter, _ := loopbackBytes()
	socketsAfter, socketErr := readSockets(ctx, leader.PID())
	last, statusErr := leader.Folder(ctx, folderName)
	l.commits = float64(last.HeadRevision - first.HeadRevision)
	l.leaderCPU = (after.cpu - before.cpu).Seconds()
	l.loopback = float64(loAfter - lo)
	sent, sentErr := socketsAfter.sentSince(sockets)
	l.leaderSent = float64(sent)
	l.sentErr = sentErr
	return l, errors.Join(usageErr, socketErr, statusErr)
}
