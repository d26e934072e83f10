package peers

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Concurrent callers share the rate, and idle time allows only a small burst.
func TestThrottle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newUpload(8 << 10)
		started := time.Now()
		var wg sync.WaitGroup
		for range 8 { // 64 KiB in total
			wg.Go(func() {
				for range 8 << 10 / h.piece {
					if err := h.wait(t.Context(), h.piece); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		if d := time.Since(started); d < 7*time.Second || d > 8*time.Second {
			t.Errorf("64 KiB at 8 KiB/s took %v", d)
		}
		time.Sleep(time.Hour)
		started = time.Now()
		_ = h.wait(t.Context(), 8<<10)
		if d := time.Since(started); d < time.Second/2 {
			t.Errorf("after an hour 8 KiB took %v", d)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := h.wait(ctx, 1<<20); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want context.DeadlineExceeded", err)
		}
	})
	if h := newUpload(1); h.limiter.Limit() != MinLimit || h.piece < 1 {
		t.Errorf("%+v", h)
	}
	var none *throttle
	if newUpload(0) != nil || newDownload(-1) != nil || none.wait(t.Context(), 1<<40) != nil {
		t.Error("a limit of zero or less must disable throttling")
	}
}

// A throttled pull can outlast the stall timeout and does not block heartbeats.
func TestPullUnderALimit(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for name, limit := range map[string]func(*Options){
		"up":   func(o *Options) { o.LimitUp = 64 << 10 },
		"down": func(o *Options) { o.LimitDown = 64 << 10 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := &members{}
			quick := func(o *Options) { o.StallAfter, o.HedgeAfter = 4*time.Second, time.Second }
			a, b := start(t, m, quick, limit), start(t, m, quick, limit)
			waitOnline(t, a, b)
			want := b.backend.put(randoms(20, 16<<10)...) // 320 KiB: about 5 s
			started := time.Now()
			duringPull(t, a, want, func() {
				seen := a.LastSeen(b.id())
				waitFor(t, a, "a heartbeat", func() bool { return a.LastSeen(b.id()).After(seen) && a.LastError(b.id()) == nil })
			})
			if d := time.Since(started); d < 3*time.Second {
				t.Errorf("320 KiB at 64 KiB/s took %v", d)
			}
			if got := b.Traffic(id.Folder{1}).ObjectsSent; got != 20 {
				t.Errorf("sent %d objects, want each once", got)
			}
		})
	}
}

// duringPull runs a pull and calls do while the delivery of the first object is blocked.
func duringPull(t *testing.T, n *node, want []Want, do func()) {
	t.Helper()
	arrived, done := make(chan struct{}), make(chan struct{})
	signal, end := sync.OnceFunc(func() { close(arrived) }), sync.OnceFunc(func() { close(done) })
	g := gather(t, want)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer end()
	wg.Go(func() {
		defer signal()
		missing, err := n.Pull(t.Context(), id.Folder{1}, nil, want, func(i int, data []byte) error {
			signal()
			<-done
			return g.got(i, data)
		})
		if err != nil || len(missing) > 0 {
			t.Errorf("missing %v, %v", missing, err)
		}
	})
	<-arrived
	do()
}

// No response stalls when several peers share a low upload limit.
func TestManyPullsUnderALimit(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	m := &members{}
	a := start(t, m, func(o *Options) { o.LimitUp = 128 << 10 })
	want := a.backend.put(randoms(8, 16<<10)...)
	var wg sync.WaitGroup
	for range 4 {
		b := start(t, m, func(o *Options) { o.StallAfter = 4 * time.Second })
		waitOnline(t, b, a)
		wg.Go(func() {
			g := gather(t, want)
			if missing, err := b.Pull(t.Context(), id.Folder{1}, nil, want, g.got); err != nil || len(missing) > 0 {
				t.Errorf("missing %v, %v", missing, err)
			}
		})
	}
	wg.Wait()
	if got := a.Traffic(id.Folder{1}).ObjectsSent; got != 32 {
		t.Errorf("sent %d objects, want 32", got)
	}
}

// An idle peer takes over from one that is slow but not stalled.
func TestPullHedgesThrottledPeer(t *testing.T) {
	t.Parallel()
	m := &members{}
	a := start(t, m, func(o *Options) { o.HedgeAfter = 300 * time.Millisecond })
	b, c := start(t, m, func(o *Options) { o.LimitUp = 32 << 10 }), start(t, m)
	waitOnline(t, a, b, c)
	objects := randoms(60, 64<<10) // two minutes at b's limit
	want := b.backend.put(objects...)
	c.backend.put(objects...)
	started := time.Now()
	mustPull(t, a, []id.Node{b.id()}, want)
	if d := time.Since(started); d > 20*time.Second {
		t.Errorf("took %v", d)
	}
	if got := a.Traffic(id.Folder{1}).Received; got > 60*64<<10*11/10 {
		t.Errorf("received %d bytes for %d", got, 60*64<<10)
	}
}
