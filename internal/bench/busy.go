package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// streamPeriod is the time between edits in W4b. It does not divide a second, so edits fall at
	// different phases of the daemon's timers.
	streamPeriod = 97 * time.Millisecond
	idleEdits    = 40
	editDir      = "edits"
)

// busyLatency measures the latency of small edits, first while idle and then during the initial
// sync of 100,000 other files (W4b).
func busyLatency(ctx context.Context, r *runner) (err error) {
	defer func() {
		if err != nil {
			r.addFailure("W4b", "busy, p95", "ms", err)
		}
	}()
	small := func(b *bench) (*data, error) { return b.randomTree(editDir, 100, 4096) }
	if err := firstSync("", "", editDir, small)(ctx, r); err != nil {
		return err
	}
	d, err := r.b.tree100k()
	if err != nil {
		return err
	}
	c, err := r.moveIn(ctx, d, "many")
	if err != nil {
		return err
	}
	want, err := c.want()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	idle, err := r.streamEdits(ctx, "idle", func(ctx context.Context) error { return pause(ctx, idleEdits*streamPeriod) })
	if err != nil {
		return err
	}
	r.add("W4b", "idle, p50", "ms", percentile(idle, 50))
	if err := errors.Join(r.waitQuiet(ctx), syncFS(r.b.fs)); err != nil {
		return err
	}

	arrival := newPoller(r.s.roots()[1], want, nil, r.s.tolerance())
	start, err := c.do()
	if err != nil {
		return err
	}
	var arrived time.Time
	busy, err := r.streamEdits(ctx, "busy", func(ctx context.Context) (err error) {
		arrived, err = waitAll(ctx, arrival)
		return err
	})
	if err != nil {
		return err
	}
	if err := r.verifyWithEdits(ctx, want); err != nil {
		return err
	}
	r.add("W4b", "busy, p50", "ms", percentile(busy, 50))
	r.add("W4b", "busy, p95", "ms", percentile(busy, 95))
	r.add("W4b", "busy, max", "ms", slices.Max(busy))
	r.add("W4b", "busy, samples", "edits", float64(len(busy)))
	r.add("W4b", "busy p95 / idle p50", "×", percentile(busy, 95)/percentile(idle, 50))
	r.add("W4b", "wall, first sync", "s", arrived.Sub(start).Seconds())
	return nil
}

// verifyWithEdits checks that the second root holds want and the first root's editDir.
func (r *runner) verifyWithEdits(ctx context.Context, want tree) (err error) {
	if err := r.waitQuiet(ctx); err != nil {
		return err
	}
	edits := &data{path: r.path(0, editDir)}
	if edits.tree, _, _, err = snapshot(edits.path); err != nil {
		return err
	}
	all, err := edits.treeAt(editDir)
	if err != nil {
		return err
	}
	maps.Copy(all, want)
	_, err = verify(time.Now(), all, r.s.tolerance(), r.s.roots()[1])
	return err
}

// streamEdits creates a file every streamPeriod until during returns, and returns the latencies
// in milliseconds. It makes at least one edit. An edit never waits for an earlier one, so a stall
// counts against every edit that is due during it.
func (r *runner) streamEdits(ctx context.Context, prefix string, during func(context.Context) error) ([]float64, error) {
	g, ctx := errgroup.WithContext(ctx)
	streaming, stop := context.WithCancel(ctx)
	defer stop()
	g.Go(func() error {
		defer stop()
		return during(ctx)
	})
	var mu sync.Mutex // guards ms
	var ms []float64
	for i, due := 0, time.Now(); ; i++ {
		g.Go(func() error {
			took, err := r.timeEdit(ctx, fmt.Sprintf("%s/%s-%d", editDir, prefix, i))
			mu.Lock()
			defer mu.Unlock()
			ms = append(ms, took.Seconds()*1000)
			return err
		})
		due = due.Add(streamPeriod)
		if pause(streaming, time.Until(due)) != nil {
			break
		}
	}
	err := g.Wait()
	return ms, err
}

// timeEdit writes a 4 KiB file and returns how long it took to reach the second root. It polls
// less often as the edit ages, so that a backlog of edits does not take CPU time from the daemons.
// The interval is 2% of the edit's age, and at least 0.2 ms.
func (r *runner) timeEdit(ctx context.Context, name string) (time.Duration, error) {
	content := make([]byte, 4096)
	_, _ = rand.Read(content) // never fails
	start := time.Now()
	if err := os.WriteFile(r.path(0, name), content, 0o644); err != nil {
		return 0, err
	}
	for {
		if b, err := os.ReadFile(r.path(1, name)); err == nil && bytes.Equal(b, content) {
			return time.Since(start), nil
		}
		if err := pause(ctx, max(200*time.Microsecond, time.Since(start)/50)); err != nil {
			return 0, fmt.Errorf("wait for %s: %w", name, err)
		}
	}
}
