package watcher

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// useFakeNotifier wraps each new notifier in a fake and sends it on the returned channel.
func (x *fixture) useFakeNotifier(change func(*fakeNotifier)) <-chan *fakeNotifier {
	made := make(chan *fakeNotifier, 100)
	x.o.newNotifier = func() (notifier, error) {
		n, err := newSystemNotifier(x.root)
		if err != nil {
			return nil, err
		}
		f := newFake(n)
		if change != nil {
			change(f)
		}
		made <- f
		return f, nil
	}
	return made
}

func TestOverflowTriggersRescan(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	made := x.useFakeNotifier(nil)
	x.mkdir("a")
	x.write("a/old", "1")
	x.start()
	f := <-made
	f.set(func() { f.dropEvents = true })
	x.must(os.Rename(x.path("a"), x.path("b"))) // The watches now have stale paths.
	x.mkdir("a/c")
	x.write("a/c/new", "1")
	f.overflow()
	x.waitReported("a/c/new", vfs.File)
	x.waitReported("b/old", vfs.File)
	x.waitIndexed(5)
	second := <-made
	if s := x.w.Status(); s.Overflows != 1 || s.Watches != 4 || s.LastOverflow.IsZero() || s.RescanPending {
		t.Errorf("status %+v", s)
	}
	select {
	case <-f.done:
	default:
		t.Error("the old notifier is still open")
	}
	testutil.SkipUnderWine(t, "events under the new name of a renamed directory")
	x.write("b/late", "1") // seen through the new watches
	x.write("a/c/late", "1")
	x.waitReported("b/late", vfs.File)
	x.waitReported("a/c/late", vfs.File)
	_ = second
}

func TestStatusReportsOverflow(t *testing.T) {
	t.Parallel()
	x := newFixture(t).start()
	x.inLoop(func(l *loop) {
		l.handleOverflow()
		if s := x.w.Status(); s.LastOverflow.IsZero() || !s.RescanPending {
			t.Errorf("before the scan: %+v", s)
		}
	})
	x.flush()
	if s := x.w.Status(); s.LastOverflow.IsZero() || s.RescanPending {
		t.Errorf("after the scan: %+v", s)
	}
}

func TestFullWatchTableIsScanned(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	made := x.useFakeNotifier(func(f *fakeNotifier) { f.room = 1 })
	x.o.UnwatchedEvery = 20 * time.Millisecond
	x.mkdir("a/b")
	x.start()
	f := <-made
	s := x.w.Status()
	if s.Watches != 1 || s.Unwatched != 2 || s.Why == "" {
		t.Errorf("status %+v", s)
	}
	x.write("a/b/f", "1") // Only polling can find this.
	x.waitReported("a/b/f", vfs.File)
	f.set(func() { f.room = 100 })
	x.write("a/b/g", "1")
	x.waitReported("a/b/g", vfs.File)
	x.write("a/b/h", "1")
	x.waitReported("a/b/h", vfs.File)
	x.flush()
	if s := x.w.Status(); s.Watches != 3 || s.Unwatched != 0 || s.Why != "" {
		t.Errorf("status after raising the limit: %+v", s)
	}
}

func TestNoNotifierAtAll(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.o.newNotifier = func() (notifier, error) { return nil, errors.New("no more instances") }
	x.o.UnwatchedEvery = 20 * time.Millisecond
	x.start()
	if s := x.w.Status(); s.Unwatched == 0 || s.Why != "no more instances" {
		t.Errorf("status %+v", s)
	}
	x.mkdir("d")
	x.write("d/f", "1")
	x.waitReported("d/f", vfs.File)
}

// With kqueue, a large folder would use up the process's descriptors.
func TestPollsWhereWatchesNeedDescriptors(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.o.FS = func() (vfs.FS, error) {
		f, err := vfs.OpenReal(x.root)
		return vfs.Adapt(f, vfs.Capabilities{NoWatches: true, IgnoresCase: true}), err
	}
	x.o.UnwatchedEvery = 20 * time.Millisecond
	x.start()
	x.mkdir("d")
	x.write("d/f", "1")
	x.waitReported("d/f", vfs.File)
	if s := x.w.Status(); s.Watches != 0 || s.Why == "" {
		t.Errorf("status %+v", s)
	}
}

func TestMissingRootIsNotADeletion(t *testing.T) {
	removals := map[string]func(x *fixture) error{
		"marker":             func(x *fixture) error { return os.Remove(x.path(".lockstep/folder")) },
		"reserved directory": func(x *fixture) error { return os.RemoveAll(x.path(".lockstep")) },
		"renamed root":       func(x *fixture) error { return os.Rename(x.root, x.root+"-away") },
		"everything":         func(x *fixture) error { return os.RemoveAll(x.root) },
		"other marker": func(x *fixture) error {
			return os.WriteFile(x.path(".lockstep/folder"), []byte(id.NewFolder().String()), 0o600)
		},
	}
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newFixture(t)
			base := x.root
			x.root = filepath.Join(base, "root")
			x.must(os.Mkdir(x.root, 0o755))
			writeMarker(t, x.root)
			x.o.Root = x.root
			x.mkdir("d")
			x.write("d/f", "1")
			x.run()
			x.t = t
			x.flush()
			x.clearReports()
			// The marker goes first, as it does when the disk is unmounted.
			x.must(remove(x))
			os.RemoveAll(x.path("d"))
			ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
			defer cancel()
			_, err := x.w.Flush(ctx)
			if !errors.Is(err, ErrRootMissing) && !errors.Is(err, ErrStopped) {
				t.Errorf("Flush: %v", err)
			}
			if got := x.reports(); len(got) > 0 && name != "everything" {
				t.Errorf("reported %v", got)
			}
			x.expectExit(ErrRootMissing)
		})
	}
}

// expectExit waits for Run to fail with want.
// Nothing inside the folder changes, and no scan is due.
func TestRenamedRootIsNoticedAtOnce(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "windows" {
		t.Skip("this system has no watches, so the next scan notices")
	}
	t.Parallel()
	x := newFixture(t)
	x.root = filepath.Join(x.root, "root")
	x.must(os.Mkdir(x.root, 0o755))
	writeMarker(t, x.root)
	x.o.Root = x.root
	x.run()
	x.flush()
	x.must(os.Mkdir(x.root+"-neighbor", 0o755))
	x.write("f", "1")
	x.waitReported("f", vfs.File)
	x.must(os.Rename(x.root, x.root+"-away"))
	x.expectExit(ErrRootMissing)
}

func (x *fixture) expectExit(want error) {
	x.t.Helper()
	select {
	case <-x.w.stopped:
	case <-time.After(testTimeout):
		x.t.Fatal("Run did not return")
	}
	if err := x.stop(); !errors.Is(err, want) {
		x.t.Errorf("Run: %v, want %v", err, want)
	}
	x.stop = func() error { return nil }
}

func TestNeverStartsWithoutItsRoot(t *testing.T) {
	t.Parallel()
	for name, prep := range map[string]func(root string) error{
		"no directory": os.RemoveAll,
		"no marker":    func(root string) error { return os.RemoveAll(filepath.Join(root, ".lockstep")) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t)
			x.index.record(Dirty{Path: "f", Stat: vfs.Stat{Kind: vfs.File}})
			x.must(prep(x.root))
			if err := CheckMarker(x.root, testFolder); !errors.Is(err, ErrRootMissing) {
				t.Errorf("CheckMarker: %v", err)
			}
			w := New(x.o)
			if err := w.Run(context.Background()); !errors.Is(err, ErrRootMissing) {
				t.Errorf("Run: %v", err)
			}
			if b, ok := <-w.Batches(); ok {
				t.Errorf("reported %v", b)
			}
			if _, err := w.Flush(context.Background()); !errors.Is(err, ErrStopped) {
				t.Errorf("Flush: %v", err)
			}
		})
	}
}

func TestIndexFailureEndsRun(t *testing.T) {
	t.Parallel()
	x := newFixture(t).start()
	broken := errors.New("index broken")
	x.index.mu.Lock()
	x.index.err = broken
	x.index.mu.Unlock()
	x.write("f", "1")
	x.expectExit(broken)
}

// A temporary shortage of file descriptors must not stop the watcher or lose changes.
func TestFolderCannotBeOpenedForAWhile(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	var broken atomic.Bool
	var refused atomic.Int64
	x.o.FS = func() (vfs.FS, error) {
		if broken.Load() {
			refused.Add(1)
			return nil, &os.PathError{Op: "open", Path: x.root, Err: syscall.EMFILE}
		}
		return vfs.OpenReal(x.root)
	}
	x.write("f", "1")
	x.start()
	broken.Store(true)
	x.must(os.Remove(x.path("f")))
	x.write("g", "1")
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if _, err := x.w.Flush(ctx); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("Flush: %v", err)
	}
	broken.Store(false)
	x.waitReported("f", vfs.Absent)
	x.waitReported("g", vfs.File)
	x.waitIndexed(1)
	if n := refused.Load(); n > 10 {
		t.Errorf("%d attempts to open the folder, want at most 10", n)
	}
}

// newMemFixture returns a fixture on an in-memory filesystem that generates no events.
func newMemFixture(t *testing.T, m *memfs.FS) *fixture {
	t.Helper()
	x := &fixture{t: t, root: "/no/such/root", index: newIndex(), changed: make(chan struct{})}
	x.o = Options{FS: func() (vfs.FS, error) { return m, nil }, Root: x.root, Folder: testFolder, Index: x.index}
	x.o.newNotifier = func() (notifier, error) { return newFake(nil), nil }
	p := m.Plain()
	x.must(p.Mkdir(id.ReservedName, 0o700))
	h, err := p.Create(markerPath, 0o600)
	x.must(err)
	_, err = h.Write([]byte(testFolder.String() + "\n"))
	x.must(errors.Join(err, h.Close()))
	return x
}

func memFile(x *fixture, m *memfs.FS, p id.Path) {
	x.t.Helper()
	h, err := m.Plain().Create(p, 0o644)
	x.must(err)
	x.must(h.Close())
}

func TestUnreadableIsNotADeletion(t *testing.T) {
	t.Parallel()
	m := memfs.New(memfs.Options{})
	x := newMemFixture(t, m)
	x.must(m.Plain().Mkdir("d", 0o755))
	memFile(x, m, "d/f")
	x.must(m.Plain().Mkdir("mnt", 0o755))
	memFile(x, m, "mnt/f")
	x.start()
	x.clearReports()
	x.must(m.Mount("mnt", true))
	m.Fail(memfs.OpReadDir, "d", 0, os.ErrPermission)
	x.flush()
	if got := fmt.Sprint(x.w.Blocked()); got != "[{d "+reasonDenied+"} {mnt "+reasonMount+"}]" {
		t.Errorf("blocked %v", got)
	}
	for _, d := range x.all() {
		if d.Blocked == "" {
			t.Errorf("reported %+v", d)
		}
	}
	m.ClearFaults()
	x.must(m.Mount("mnt", false))
	x.flush()
	if got := x.w.Blocked(); len(got) != 0 {
		t.Errorf("still blocked %v", got)
	}
}

func TestMarkerRemovedDuringDeletionCheck(t *testing.T) {
	t.Parallel()
	m := memfs.New(memfs.Options{})
	x := newMemFixture(t, m)
	memFile(x, m, "f")
	x.start()
	x.clearReports()
	// Simulate an unmount between the two marker checks.
	looked := 0
	m.Hook(func(c memfs.Call) error {
		if c.Op == memfs.OpLstat && c.Path == "f" {
			if looked++; looked == 2 { // the batch builder's stat
				return m.Plain().Unlink(markerPath)
			}
		}
		return nil
	})
	x.must(m.Plain().Unlink("f"))
	x.w.Requeue("f")
	x.expectExit(ErrRootMissing)
	if got := x.reports(); len(got) > 0 {
		t.Errorf("reported %v", got)
	}
}

// An inaccessible directory is reported as blocked, but its entries are not.
func TestDeniedDirectoryIsOneBlockedPath(t *testing.T) {
	t.Parallel()
	m := memfs.New(memfs.Options{EnforceModes: true})
	x := newMemFixture(t, m)
	x.must(m.Plain().Mkdir("d", 0o755))
	for _, p := range []id.Path{"d/f", "d/g"} {
		memFile(x, m, p)
	}
	x.start()
	x.must(m.Plain().Chmod("d", 0))
	for _, p := range []id.Path{"d/f", "d/g"} {
		x.w.Requeue(p)
	}
	x.flush()
	for _, d := range x.all() {
		if d.Path.Below("d") && d.Blocked != "" {
			t.Errorf("reported %+v", d)
		}
	}
	if got := fmt.Sprint(x.w.Blocked()); got != "[{d "+reasonDenied+"}]" {
		t.Errorf("blocked %v", got)
	}
	x.must(m.Plain().Chmod("d", 0o755))
	x.flush()
	if got := x.w.Blocked(); len(got) != 0 {
		t.Errorf("still blocked %v", got)
	}
}

// If a symlink replaces a directory during a scan, its entries become dirty rather than
// blocked.
func TestSymlinkInTheMiddleOfAScan(t *testing.T) {
	var r dirResult
	c := dirEntry{path: "d/f", err: &fs.PathError{Op: "lstat", Path: "d/f", Err: vfs.ErrEscape}}
	if new(pool).compareEntry(c, nil, &r) || len(r.blocked) > 0 || !slices.Equal(r.dirty, []id.Path{"d/f"}) {
		t.Errorf("got %+v, want d/f to be dirty", r)
	}
}
