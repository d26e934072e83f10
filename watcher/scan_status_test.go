package watcher

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"testing"
)

// A finished scan with nothing dirty means "in sync", so its findings must be counted by then.
func TestStatusCountsFindingsOfFinishedScan(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.must(os.WriteFile(x.path("f"), []byte("new"), 0o644))
	// The findings and the end of the scan do not always arrive in the same round.
	for range 20 {
		if s := statusAtEndOfScan(t, x.o); s.LastScan.IsZero() || s.Dirty == 0 {
			t.Fatalf("the scan ended at %v with %d dirty paths", s.LastScan, s.Dirty)
		}
	}
}

// statusAtEndOfScan runs a watcher without a consumer, and reads its status while it logs its first scan.
func statusAtEndOfScan(t *testing.T, o Options) (status Status) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var w *Watcher
	var once sync.Once
	observe := func(_ []string, a slog.Attr) slog.Attr {
		if a.Value.String() == "folder scanned" {
			once.Do(func() { status = w.Status() })
			cancel()
		}
		return a
	}
	o.Log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: observe}))
	w = New(o)
	if err := w.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return status
}
