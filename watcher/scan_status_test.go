package watcher

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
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

func TestStatusIsIncompleteUntilMovedDirectoryIsScanned(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.followMoves = true
	x.o.Settle.CloseAfter = testTimeout // Keep the batch whole on slow machines.
	x.mkdir("old/sub")
	x.write("old/sub/f", "1")
	x.start()
	x.must(x.stop())
	x.must(os.Rename(x.path("old"), x.path("new")))
	x.write("new/sub/f", "edited")

	reached, resume := make(chan struct{}), make(chan struct{})
	pause := sync.OnceFunc(func() {
		close(reached)
		<-resume
	})
	x.o.FS = func() (vfs.FS, error) {
		f, err := vfs.OpenReal(x.root)
		return pausingFS{f, "new/sub/f", pause}, err
	}
	x.run()
	select {
	case <-reached:
	case <-time.After(testTimeout):
		t.Error("the moved directory was not scanned")
	}
	if s := x.w.Status(); !s.Incomplete {
		t.Errorf("before the edit is found: %+v", s)
	}
	close(resume)
	x.flush()
	if s := x.w.Status(); s.Incomplete {
		t.Errorf("after the scan: %+v", s)
	}
}

// pausingFS calls pause before it examines path.
type pausingFS struct {
	vfs.FS
	path  id.Path
	pause func()
}

func (f pausingFS) Lstat(p id.Path) (vfs.Stat, error) {
	if p == f.path {
		f.pause()
	}
	return f.FS.Lstat(p)
}

func TestStatusIsIncompleteAfterLostEvents(t *testing.T) {
	t.Parallel()
	x := newFixture(t).start()
	x.inLoop(func(l *loop) {
		l.scheduleRebuild() // An overflow is only one of the causes.
		l.publishStatus()
		if s := x.w.Status(); !s.Incomplete {
			t.Errorf("before the scan: %+v", s)
		}
	})
	x.flush()
	if s := x.w.Status(); s.Incomplete {
		t.Errorf("after the scan: %+v", s)
	}
}
