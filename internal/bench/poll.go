package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// pollInterval is how often a root is polled.
const pollInterval = 2 * time.Millisecond

// poller waits for a root to match a tree without walking it, which would disturb the
// measurement. It checks only the first path that has not matched yet, so it costs about one
// lstat per path plus one per poll.
type poller struct {
	root      string
	want      tree
	tolerance tolerance
	gone      []string // paths that must no longer exist
	order     []string
	next      int
}

func newPoller(root string, want tree, gone []string, tol tolerance) *poller {
	return &poller{root: root, want: want, tolerance: tol, gone: gone, order: want.paths()}
}

// poll reports whether every path has matched. It does not read file contents.
func (w *poller) poll() bool {
	for ; w.next < len(w.order); w.next++ {
		p := w.order[w.next]
		have, _, err := statEntry(filepath.Join(w.root, filepath.FromSlash(p)))
		want := w.want[p]
		want.sum = [32]byte{}
		if err != nil || w.tolerance.normalize(want, have) != want {
			return false
		}
	}
	for len(w.gone) > 0 {
		if _, err := os.Lstat(filepath.Join(w.root, filepath.FromSlash(w.gone[0]))); err == nil {
			return false
		}
		w.gone = w.gone[1:]
	}
	return true
}

// waitAll waits until every poller has matched and returns that time.
func waitAll(ctx context.Context, pollers ...*poller) (time.Time, error) {
	if _, err := waitEach(ctx, pollers...); err != nil {
		return time.Time{}, err
	}
	return time.Now(), nil
}

// waitEach waits until every poller has matched and returns the time at which each did.
func waitEach(ctx context.Context, pollers ...*poller) ([]time.Time, error) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for at := make([]time.Time, len(pollers)); ; {
		all := true
		for i, w := range pollers {
			if at[i].IsZero() && w.poll() {
				at[i] = time.Now()
			}
			all = all && !at[i].IsZero()
		}
		if all {
			return at, nil
		}
		select {
		case <-ctx.Done():
			return nil, timeoutError(ctx, pollers)
		case <-tick.C:
		}
	}
}

func timeoutError(ctx context.Context, pollers []*poller) error {
	for _, w := range pollers {
		if w.next < len(w.order) {
			return fmt.Errorf("%w: %q (and up to %d more) does not match", context.Cause(ctx), w.order[w.next], len(w.order)-w.next-1)
		}
	}
	return context.Cause(ctx)
}

// verify compares each root with want and returns when the last one became complete, which is
// the newest ctime. A file cannot change without its ctime changing, so a file that matches now
// has matched since then.
//
// Directory ctimes are capped at seen, because tools may remove their temporary files later. On
// systems without ctimes, verify returns seen.
func verify(seen time.Time, want tree, tol tolerance, roots ...string) (time.Time, error) {
	var done time.Time
	for _, r := range roots {
		have, files, dirs, err := snapshot(r)
		if err != nil {
			return seen, err
		}
		if err := compare(want, have, tol); err != nil {
			return seen, fmt.Errorf("%s: %w", filepath.Base(r), err)
		}
		if dirs.After(seen) {
			dirs = seen
		}
		for _, t := range []time.Time{files, dirs} {
			if t.After(done) {
				done = t
			}
		}
	}
	if done.IsZero() {
		return seen, nil
	}
	return done, nil
}

// waitForContent waits until the file p has content and returns that time. It polls every 0.2
// ms, because pollInterval is too coarse for latencies.
func waitForContent(ctx context.Context, p string, content []byte) (time.Time, error) {
	tick := time.NewTicker(200 * time.Microsecond)
	defer tick.Stop()
	for {
		if b, err := os.ReadFile(p); err == nil && string(b) == string(content) {
			return time.Now(), nil
		}
		select {
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("%w: %s does not have the expected content", context.Cause(ctx), filepath.Base(p))
		case <-tick.C:
		}
	}
}
