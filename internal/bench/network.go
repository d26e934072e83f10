package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// wan is the end-to-end path of W12. Its queue holds one bandwidth-delay product, which is the
// traditional size of a router's buffer.
var wan = harness.WAN{RTT: 80 * time.Millisecond, Rate: 50e6 / 8, Queue: 80 * time.Millisecond}

const (
	wanFileBytes = 128 << 20
	wanCopyBytes = 16 << 20
	// editPause is the time between edits during a transfer. It is not a whole number of seconds,
	// so edits fall at different phases of the daemon's timers.
	editPause = 2370 * time.Millisecond
)

// wanScenario returns W12 or W12b. Node 0 is the leader, and it shares a folder with node 1.
func wanScenario(workload string, route api.Route) scenario {
	return scenario{
		name: "wan " + string(route), workloads: []string{workload}, tools: []string{"lockstep"},
		start: func(ctx context.Context, b *bench, dir string) (session, error) {
			c, err := harness.New(harness.Options{Binary: b.binary, Dir: dir})
			if err != nil {
				return nil, err
			}
			return &lockstepSession{c: c}, startWAN(ctx, c, route)
		},
		steps: []func(context.Context, *runner) error{func(ctx context.Context, r *runner) error {
			err := r.measureWAN(ctx, workload, route)
			if err != nil {
				r.addFailure(workload, "wall", "s", err)
			}
			return err
		}},
	}
}

// startWAN starts two nodes, and for a relayed route a third halfway between them.
func startWAN(ctx context.Context, c *harness.Cluster, route api.Route) error {
	return startOnLink(ctx, c, wan, route)
}

// startOnLink is like startWAN for any link.
func startOnLink(ctx context.Context, c *harness.Cluster, link harness.WAN, route api.Route) error {
	hop := link
	hop.RTT /= 2
	if err := errors.Join(c.SetWAN("a", "b", link), c.SetWAN("a", "c", hop), c.SetWAN("c", "b", hop)); err != nil {
		return err
	}
	if err := addNodes(ctx, c, 2); err != nil {
		return err
	}
	if err := c.Share(ctx, folderName); err != nil {
		return err
	}
	if route == api.RouteRelayed {
		if err := addNodes(ctx, c, 1); err != nil {
			return err
		}
		if err := c.WaitVoters(ctx, 3); err != nil {
			return err
		}
		if err := c.PartitionBetween(c.Nodes[0], c.Nodes[1], harness.Reset); err != nil {
			return err
		}
	}
	return harness.Until(ctx, "the route", func() error { return checkRoute(ctx, c, route) })
}

// checkRoute returns an error unless node 0 is the leader and reaches node 1 by route.
func checkRoute(ctx context.Context, c *harness.Cluster, route api.Route) error {
	st, err := api.OpStatus.Call(ctx, c.Nodes[0].Client(), api.StatusRequest{})
	if err != nil {
		return err
	}
	if st.Cluster.Leader != c.Nodes[0].Name {
		return fmt.Errorf("the leader is %q, not the first node", st.Cluster.Leader)
	}
	for _, m := range st.Cluster.Nodes {
		if m.Name == c.Nodes[1].Name && m.Online && m.Connection != nil && m.Connection.Route == route {
			return nil
		}
	}
	return fmt.Errorf("the nodes have no %s connection", route)
}

// measureWAN sends a large file alone, and then one in each direction while its sender makes edits.
func (r *runner) measureWAN(ctx context.Context, workload string, route api.Route) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	link, err := wan.Throughput(ctx, max(int(wanCopyBytes*r.b.scale), 1<<20))
	if err != nil {
		return fmt.Errorf("measure the link: %w", err)
	}
	r.add(workload, "plain TCP", "Mbit/s", link*8/1e6)
	rate, err := r.sendLarge(ctx, 0, "alone", func(context.Context) error { return nil })
	if err != nil {
		return err
	}
	r.add(workload, "large file", "% of TCP", 100*rate/link)
	for from, role := range []string{"leader", "follower"} {
		rate, trips, err := r.sendLargeWithEdits(ctx, from, role, wan.RTT)
		if err != nil {
			return err
		}
		r.add(workload, role+" edit, p50", "round trips", percentile(trips, 50))
		r.add(workload, role+" edit, max", "round trips", slices.Max(trips))
		r.add(workload, "large file, "+role+" edits", "% of TCP", 100*rate/link)
	}
	return checkRoute(ctx, r.s.(*lockstepSession).c, route)
}

// sendLargeWithEdits is like sendLarge while the sender makes edits. It also returns the round trips that each took.
func (r *runner) sendLargeWithEdits(
	ctx context.Context, from int, name string, rtt time.Duration,
) (float64, []float64, error) {
	var trips []float64
	rate, err := r.sendLarge(ctx, from, name, func(transfer context.Context) error {
		// With a small -scale, the only edit follows the transfer.
		for pause(transfer, editPause) == nil || len(trips) == 0 {
			took, err := r.sendEdit(ctx, from)
			if err != nil {
				return err
			}
			trips = append(trips, float64(took)/float64(rtt))
		}
		return nil
	})
	return rate, trips, err
}

// sendLarge moves a new large file into the root of node 0 or 1, and returns the bytes per second
// until it is in the other root. Meanwhile it runs during, whose context ends with the transfer.
func (r *runner) sendLarge(ctx context.Context, from int, name string, during func(context.Context) error) (float64, error) {
	d, err := r.b.randomFile(name, wanFileBytes)
	if err != nil {
		return 0, err
	}
	staged, err := r.b.stage(ctx, d, r.dir)
	if err != nil {
		return 0, err
	}
	want, start := d.tree["."], time.Now()
	if err := os.Rename(staged, r.path(from, name)); err != nil {
		return 0, err
	}
	transfer, finish := context.WithCancel(ctx)
	var g errgroup.Group
	g.Go(func() error { return during(transfer) })
	arrived, err := waitAll(ctx, newPoller(r.s.roots()[1-from], tree{name: want}, nil, r.s.tolerance()))
	finish()
	if err := errors.Join(err, g.Wait()); err != nil {
		return 0, err
	}
	sum, err := sumFile(r.path(1-from, name), make([]byte, 256<<10))
	if err == nil && sum != want.sum {
		err = fmt.Errorf("%w: %q has the wrong content", errDiffers, name)
	}
	return float64(want.size) / arrived.Sub(start).Seconds(), err
}

// sendEdit writes a 4 KiB file on node 0 or 1, and returns how long it took to reach the other.
func (r *runner) sendEdit(ctx context.Context, from int) (time.Duration, error) {
	content := make([]byte, 4096)
	_, _ = rand.Read(content) // never fails
	start := time.Now()
	if err := os.WriteFile(r.path(from, "note"), content, 0o644); err != nil {
		return 0, err
	}
	arrived, err := waitForContent(ctx, r.path(1-from, "note"), content)
	return arrived.Sub(start), err
}

// idleTrafficScenario returns W13 or W13b, which measure the traffic between idle nodes that share a
// folder. The loopback counter includes TCP and IP headers, and counts each packet once.
func idleTrafficScenario(workload string, nodes int) scenario {
	measure := func(ctx context.Context, r *runner) error {
		period := max(time.Duration(r.b.scale*float64(time.Minute)), time.Second)
		if err := pause(ctx, period/2); err != nil { // let the cluster choose its voters
			return err
		}
		before, start := r.readCounters(), time.Now()
		if err := pause(ctx, period); err != nil {
			return err
		}
		kB := float64(r.readCounters().lo-before.lo) / 1e3
		r.add(workload, fmt.Sprintf("idle traffic, %d nodes", nodes), "kB/min", kB/time.Since(start).Minutes())
		return nil
	}
	return scenario{
		name: fmt.Sprintf("idle %d", nodes), workloads: []string{workload}, tools: []string{"lockstep"}, nodes: nodes,
		prepare: func(b *bench) error {
			if !b.isolated {
				return errors.New("counting traffic requires root")
			}
			return nil
		},
		steps: []func(context.Context, *runner) error{firstSync("", "", "file", (*bench).file1MiB), measure},
	}
}
