package main

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
)

// A tool is quiet once it uses less than quietCPU per node during quietWindow. Waiting for
// that, for up to quietMax, exposes work that a tool defers until after the files have arrived.
const (
	quietWindow = time.Second
	quietPoll   = 100 * time.Millisecond
	quietCPU    = 20 * time.Millisecond
	quietMax    = 20 * time.Second
)

// change is a modification of the first root.
type change struct {
	// do makes the change and returns the start time of the measurement: just before an atomic
	// change, or just after a slow one.
	do func() (time.Time, error)
	// want returns the expected tree and is called after do. gone lists the paths that must
	// disappear.
	want func() (tree, error)
	gone []string
	// push lists the changed paths for tools that accept them. Empty means everything.
	push []string
}

// counters is a session's cumulative resource usage at one moment.
type counters struct {
	used []usage
	lo   int64
}

func (r *runner) readCounters() counters {
	lo, _ := loopbackBytes() // network results are omitted if this is unsupported
	return counters{r.s.used(), lo}
}

// cpuUntil returns the CPU seconds that all processes used between m and u.
func (m counters) cpuUntil(u []usage) (s float64) {
	for i := range u {
		s += u[i].cpu.Seconds()
		if i < len(m.used) {
			s -= m.used[i].cpu.Seconds()
		}
	}
	return s
}

// measure applies c, waits for it to reach every root and verifies the trees. It records wall
// time, CPU time, peak RSS and network bytes, unless workload is empty, which is for setup
// steps.
func (r *runner) measure(ctx context.Context, workload, suffix string, c change) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	if err := r.waitQuiet(ctx); err != nil {
		return err
	}
	if err := syncFS(r.b.fs); err != nil {
		return err
	}
	before := r.readCounters()
	start, err := c.do()
	if err != nil {
		return fmt.Errorf("apply change: %w", err)
	}
	want, err := c.want()
	if err != nil {
		return fmt.Errorf("apply change: %w", err)
	}
	ran, err := r.s.push(ctx, c.push...)
	if err != nil {
		return err
	}
	seen := time.Now()
	others := r.s.roots()[1:]
	if !ran {
		var pollers []*poller
		for _, root := range others {
			pollers = append(pollers, newPoller(root, want, c.gone, r.s.tolerance()))
		}
		if seen, err = waitAll(ctx, pollers...); err != nil {
			return err
		}
	}
	arrived := r.readCounters()
	if workload == "W2" {
		if err := r.awaitHistory(ctx); err != nil {
			return err
		}
	}
	if err := r.waitQuiet(ctx); err != nil {
		return err
	}
	after := r.readCounters()
	var done time.Time
	var both errgroup.Group
	both.Go(func() (err error) {
		done, err = verify(seen, want, r.s.tolerance(), others...)
		return err
	})
	both.Go(func() error {
		_, err := verify(seen, want, r.s.tolerance(), r.s.roots()[0])
		return err
	})
	if err := both.Wait(); err != nil {
		return err
	}
	if ran {
		done = seen // a one-shot tool is done when it and sync have exited
	}
	if workload == "" {
		return nil
	}
	r.add(workload, "wall"+suffix, "s", done.Sub(start).Seconds())
	r.add(workload, "CPU"+suffix, "s", before.cpuUntil(arrived.used))
	if !ran {
		r.add(workload, "CPU until quiet"+suffix, "s", before.cpuUntil(after.used))
	}
	r.addPeakRSS(workload, suffix, after.used)
	if wire := after.lo - before.lo; r.b.isolated && wire > 0 {
		r.add(workload, "wire"+suffix, "MB", float64(wire)/1e6)
	}
	return nil
}

// addPeakRSS records the peak RSS of the largest process.
func (r *runner) addPeakRSS(workload, suffix string, u []usage) {
	var peak int64
	for _, n := range u {
		peak = max(peak, n.peak)
	}
	if peak > 0 {
		r.add(workload, "peak RSS"+suffix, "MiB", float64(peak)/(1<<20))
	}
}

// waitQuiet waits until the session's processes are nearly idle, but continues if that takes too long.
func (r *runner) waitQuiet(ctx context.Context) error {
	quiet, err := r.becomesQuiet(ctx, r.quietMax)
	if err == nil && !quiet {
		fmt.Fprintf(r.b.out, "#   %s is still busy after %s; continuing\n", r.tool, r.quietMax)
	}
	return err
}

// requireQuiet is the step before W4 and W6, whose results would be meaningless for a tool that is
// still busy after its first sync. Such a tool is restarted once: with a watcher delay below one
// second, Syncthing 2.0 can spin on a timer after it has received a tree, until it is restarted.
func requireQuiet(ctx context.Context, r *runner) error {
	if !r.b.wants("W4") && !r.b.wants("W6") {
		return nil
	}
	quiet, err := r.becomesQuiet(ctx, r.quietMax)
	if quiet || err != nil {
		return err
	}
	fmt.Fprintf(r.b.out, "#   %s is still busy after %s; restarting it\n", r.tool, r.quietMax)
	if err := r.restartNodes(ctx); err != nil {
		return err
	}
	quiet, err = r.becomesQuiet(ctx, r.b.limit)
	if quiet || err != nil {
		return err
	}
	return fmt.Errorf("still busy %s after a restart; raise -limit or lower -scale", r.b.limit)
}

// restartNodes restarts each node in turn, and returns once a new file has been synced.
func (r *runner) restartNodes(ctx context.Context) error {
	s, isDaemon := r.s.(restarter)
	if !isDaemon {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	for node := range r.s.roots() {
		if err := s.stop(ctx, node); err != nil {
			return err
		}
		if err := s.start(ctx, node); err != nil {
			return err
		}
	}
	_, _, err := r.trial(ctx, "restarted")
	return err
}

// becomesQuiet reports whether the session's processes are nearly idle within the given time.
func (r *runner) becomesQuiet(ctx context.Context, limit time.Duration) (bool, error) {
	if _, isDaemon := r.s.(restarter); !isDaemon {
		return true, nil // nothing runs between pushes
	}
	const span = int(quietWindow / quietPoll)
	enough := quietCPU.Seconds() * float64(len(r.s.roots()))
	samples := [][]usage{r.s.used()}
	for n := 1; n <= int(limit/quietPoll); n++ {
		if err := pause(ctx, quietPoll); err != nil {
			return false, err
		}
		samples = append(samples, r.s.used())
		if n >= span && (counters{used: samples[n-span]}).cpuUntil(samples[n]) < enough {
			return true, nil
		}
	}
	return false, nil
}
