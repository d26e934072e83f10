package materialize

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// told is a root on a disk that fails to write, as Linux tells of that: syncfs returns an
// error to each who had the root open when it happened, and to nobody who opens it after
// another was told.
type told struct {
	noClose
	failed *atomic.Int32
	seen   int32
}

func (f told) SyncAll() error {
	if f.failed.Load() != f.seen {
		return syscall.EIO
	}
	return f.noClose.SyncAll()
}

// failing is a Content after which a write fails, of which another program is told first.
type failing struct {
	*store
	failed atomic.Int32
}

func (f *failing) Fill(ctx context.Context, reqs []FillRequest) []error {
	f.failed.Store(1)
	return f.store.Fill(ctx, reqs)
}

// A write that fails in the background, while files are staged, fails their stage.
func TestWriteThatFailedBeforeTheSync(t *testing.T) {
	t.Parallel()
	w := newWorld(t, memfs.Options{})
	w.must(w.x.Recover(context.Background()))
	f := &failing{store: w.store}
	w.x.opts.Content = f
	w.x.opts.FS = func() (vfs.FS, error) { return told{noClose{w.fs}, &f.failed, f.failed.Load()}, nil }
	var items []Item
	for i := range groupSync {
		items = append(items, Item{Path: id.Path(fmt.Sprint(i)), Want: w.file(fmt.Sprint(i), 0o644, 1)})
	}
	if _, err := w.x.Stage(context.Background(), items); !errors.Is(err, syscall.EIO) {
		t.Errorf("staged with %v", err)
	}
	w.clean()
}

// A big file that could not be synced is not used again: the system may show what is not on
// the disk, and sync it the next time without an error.
func TestBigStageThatCouldNotBeSynced(t *testing.T) {
	t.Parallel()
	w := newWorld(t, memfs.Options{})
	w.must(w.x.Recover(context.Background()))
	big := w.file(strings.Repeat("b", bigFile), 0o640, 7)
	w.mem.Fail(memfs.OpSync, "", 1, nil)
	if _, err := w.x.Stage(context.Background(), []Item{{Path: "big", Want: big}}); !errors.Is(err, memfs.ErrInjected) {
		t.Fatalf("got %v", err)
	}
	w.mem.ClearFaults()
	w.allDone(w.run([]Item{{Path: "big", Want: big}}))
	after := w.mem.Crash(memfs.PowerCut, 0)
	sameTree(t, tree(t, after), w.wanted(map[id.Path]meta.Entry{"big": big}))
}
