package server_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// contend repeatedly blocks on a channel and a mutex until end is closed.
func contend(end <-chan struct{}) {
	var mu sync.Mutex
	turn := make(chan struct{})
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() {
		defer close(turn)
		for {
			mu.Lock()
			time.Sleep(time.Millisecond) // make the other goroutine wait
			mu.Unlock()
			select {
			case turn <- struct{}{}:
			case <-end:
				return
			}
		}
	})
	for range turn {
		mu.Lock()
		runtime.Gosched()
		mu.Unlock()
	}
}

// Block and mutex profiling must be enabled only during a request.
func TestBlockAndMutexProfiles(t *testing.T) {
	h := home(t)
	serve(t, h, api.Handlers{})
	c := api.NewClient(h)
	end := make(chan struct{})
	var all sync.WaitGroup
	all.Go(func() { contend(end) })
	for _, name := range []string{"block", "mutex"} {
		all.Go(func() {
			if got := profile(t, c, name+"?seconds=1"); !strings.Contains(got, "server_test.contend") {
				t.Errorf("%s profile (%d bytes) does not mention the blocking function", name, len(got))
			}
		})
	}
	for _, name := range []string{"profile?seconds=1", "allocs", "heap", "goroutine", "allocs?seconds=1"} {
		all.Go(func() { profile(t, c, name) })
	}
	var trace bytes.Buffer
	if err := c.Profile(t.Context(), "trace?seconds=0.1", &trace); err != nil || !strings.HasPrefix(trace.String(), "go 1.") {
		t.Errorf("trace: %d bytes, %v", trace.Len(), err)
	}
	// Keep contending for as long as the profiles above run.
	go func() {
		defer close(end)
		profile(t, c, "block?seconds=1")
	}()
	all.Wait()
	if n := runtime.SetMutexProfileFraction(-1); n != 0 {
		t.Errorf("contention is still recorded, at 1/%d", n)
	}
	var before, after bytes.Buffer
	if err := pprof.Lookup("block").WriteTo(&before, 1); err != nil {
		t.Fatal(err)
	}
	again := make(chan struct{})
	time.AfterFunc(20*time.Millisecond, func() { close(again) })
	contend(again)
	if err := pprof.Lookup("block").WriteTo(&after, 1); err != nil {
		t.Fatal(err)
	}
	if before.String() != after.String() {
		t.Errorf("blocking is still recorded: %d bytes, then %d", before.Len(), after.Len())
	}
}

// profile fetches and decompresses a profile, so that it can be searched for function names.
func profile(t *testing.T, c *api.Client, name string) string {
	var buf bytes.Buffer
	if err := c.Profile(t.Context(), name, &buf); err != nil {
		t.Errorf("%s: %v", name, err)
		return ""
	}
	z, err := gzip.NewReader(&buf)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return ""
	}
	raw, err := io.ReadAll(z)
	if err != nil || len(raw) == 0 {
		t.Errorf("%s: %d bytes, %v", name, len(raw), err)
	}
	return string(raw)
}
