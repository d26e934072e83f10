package materialize

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestMissingContent(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	gone := fx.file("nobody has it", 0o644, 1)
	fx.missing[gone.Hash] = true
	fx.create("old", fx.file("old", 0o644, 1))
	items := fx.diff(map[id.Path]entry.Entry{"old": fx.file("old", 0o644, 1)}, map[id.Path]entry.Entry{
		"old": gone, "d": dirEntry(0o755), "d/gone": gone, "d/there": fx.file("there", 0o644, 1), "d/e": dirEntry(0o555), "d/e/gone": gone,
	})
	res := fx.run(items)
	for p, want := range map[id.Path]State{"old": Missing, "d/gone": Missing, "d/e/gone": Missing, "d": Done, "d/e": Done, "d/there": Done} {
		if r := res[p]; r.State != want || (want == Missing) != errors.Is(r.Err, ErrMissing) {
			t.Errorf("%q: %v %v, want %v", p, r.State, r.Err, want)
		}
	}
	sameTree(t, tree(t, fx.user), fx.treeOf(map[id.Path]entry.Entry{
		"old": fx.file("old", 0o644, 1), "d": dirEntry(0o755), "d/e": dirEntry(0o555), "d/there": fx.file("there", 0o644, 1),
	}))
	fx.checkClean()
}

func TestNoSpace(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{Capacity: 1000})
	items := []Item{{Path: "f", Want: fx.file(strings.Repeat("x", 2000), 0o644, 1)}}
	_, err := fx.x.Stage(context.Background(), items)
	var full *NoSpaceError
	if !errors.As(err, &full) || full.Need != 2000 {
		t.Fatalf("wrong or missing error: %v", err)
	}
	fx.checkClean()
}

// File sizes come from other members, and their sum may wrap around to zero.
func TestNoSpaceForSizesThatWrap(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{Capacity: 1000})
	var items []Item
	for i := range 4 {
		e := fx.file(fmt.Sprint(i), 0o644, 1)
		e.Size = 1 << 62
		items = append(items, Item{Path: id.Path(fmt.Sprint(i)), Want: e})
	}
	var full *NoSpaceError
	if _, err := fx.x.Stage(context.Background(), items); !errors.As(err, &full) {
		t.Fatalf("wrong or missing error: %v", err)
	}
	fx.checkClean()
}

// The disk fills up after the free-space check has passed.
func TestDiskFullWhileStaging(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	fx.mem.Fail(memfs.OpWrite, "", 2, errNoSpace)
	_, err := fx.x.Stage(context.Background(), []Item{
		{Path: "a", Want: fx.file("a", 0o644, 1)}, {Path: "b", Want: fx.file("b", 0o644, 1)},
	})
	if !errors.Is(err, errNoSpace) {
		t.Fatalf("wrong or missing error: %v", err)
	}
	fx.mem.ClearFaults()
	fx.checkClean()
}

func TestSyncFailureStopsStage(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	fx.mem.Fail(memfs.OpSync, "", 1, nil)
	if _, err := fx.x.Stage(context.Background(), []Item{{Path: "a", Want: fx.file("a", 0o644, 1)}}); !errors.Is(err, memfs.ErrInjected) {
		t.Fatalf("wrong or missing error: %v", err)
	}
	fx.mem.ClearFaults()
	fx.checkClean()
}

// resumeRecorder is a Content that records the existing data of a resumed file.
type resumeRecorder struct {
	*store
	old []byte
}

func (o *resumeRecorder) Fill(ctx context.Context, reqs []FillRequest) []error {
	for _, r := range reqs {
		if r.Resume {
			o.old, _ = io.ReadAll(io.NewSectionReader(r.Handle, 0, 1<<30))
		}
	}
	return o.store.Fill(ctx, reqs)
}

// Both partial and complete staged big files are reused after a restart.
func TestStagedBigFileSurvivesRestart(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	seen := &resumeRecorder{store: fx.store}
	restart := func() {
		fx.restart()
		fx.x.opts.Content = seen
		fx.must(fx.x.Recover(context.Background()))
	}
	restart()
	big := fx.file(strings.Repeat("b", bigFile), 0o640, 7)
	items := []Item{{Path: "d", Want: dirEntry(0o755)}, {Path: "d/big", Want: big}, {Path: "e", Want: big}}
	fx.missing[big.Hash] = true
	for _, step := range []string{"partial", "whole"} {
		s, err := fx.x.Stage(context.Background(), items)
		fx.must(err)
		fx.x.Discard(s)
		restart()
		delete(fx.missing, big.Hash)
		if step == "whole" && !bytes.HasPrefix(seen.old, []byte("part")) {
			t.Errorf("Fill saw %d bytes, want the partial content", len(seen.old))
		}
	}
	fills := fx.fills
	fx.checkAllDone(fx.run(items))
	if got := fx.fills - fills; got != 1 { // Only one of the two paths can reuse the staged file.
		t.Errorf("filled %d times, want 1", got)
	}
	sameTree(t, tree(t, fx.user), fx.treeOf(map[id.Path]entry.Entry{"d": dirEntry(0o755), "d/big": big, "e": big}))
	fx.checkClean()
}

// On a filesystem with reflinks, a staged big file starts as a clone of the file it replaces.
func TestBigFileIsClonedFromOldVersion(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	seen := &resumeRecorder{store: fx.store}
	fx.x.opts.Content = seen
	old, now := fx.file(strings.Repeat("o", bigFile+1), 0o640, 7), fx.file(strings.Repeat("n", bigFile+2), 0o640, 8)
	fx.create("big", old)
	st, err := fx.user.Lstat("big")
	fx.must(err)
	fx.checkAllDone(fx.run([]Item{{Path: "big", Want: now, Expect: st, Was: old}}))
	if string(seen.old) != fx.bytes[old.Hash] {
		t.Errorf("Fill saw %d bytes, want the old content", len(seen.old))
	}
	sameTree(t, tree(t, fx.user), fx.treeOf(map[id.Path]entry.Entry{"big": now}))
}

// A large plan uses syncfs instead of syncing each file.
func TestManyFiles(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{EnforceModes: true, Umask: 0o077})
	want := map[id.Path]entry.Entry{}
	for d := range 20 {
		dir := id.Path(fmt.Sprintf("dir%d", d))
		want[dir] = dirEntry(0o555)
		for f := range 100 {
			want[dir.Join(fmt.Sprint(f))] = fx.file(fmt.Sprint(d, f), 0o1755, int64(f)+1)
		}
	}
	fx.checkAllDone(fx.run(fx.diff(nil, want)))
	sameTree(t, tree(t, fx.user), fx.treeOf(want))
	if n := fx.mem.OpCount(memfs.OpSync) + fx.mem.OpCount(memfs.OpSyncDir); n > 30 { // Only directories are synced individually.
		t.Errorf("got %d fsyncs, want at most 30", n)
	}
	// Replace every file and check that the result survives a power loss.
	next := map[id.Path]entry.Entry{}
	for p, e := range want {
		if next[p] = e; e.Kind == entry.File {
			next[p] = fx.file("new "+string(p), 0o600, 5)
		}
	}
	fx.checkAllDone(fx.run(fx.diff(want, next)))
	sameTree(t, tree(t, fx.mem.Crash(memfs.PowerLoss, 0)), fx.treeOf(next))
	if n, _ := fx.x.DisplacedFiles(); n != 2000 {
		t.Errorf("got %d displaced files, want 2000", n)
	}
	fx.checkClean()
	if len(fx.reingested) > 0 || len(fx.rescued) != 2000 {
		t.Errorf("reingested %d and rescued %d files, want 0 and 2000", len(fx.reingested), len(fx.rescued))
	}
}

func TestConfirm(t *testing.T) {
	t.Parallel()
	s := newScenario(t, memfs.Options{})
	staged, err := s.x.Stage(context.Background(), s.items)
	s.must(err)
	rejected := map[id.Path]bool{"f": true, "g": true, "k/z": true, "p/q": true, "s1": true}
	res, err := s.x.Commit(staged, func(i int) bool { return !rejected[s.items[i].Path] }, nil)
	s.must(err)
	for _, r := range withItems(staged, res) {
		if rejected[r.Path] != (r.State == Raced) || (r.Path == "p") != (r.State == Busy) {
			t.Errorf("%q: %v %v", r.Path, r.State, r.Err)
		}
	}
	if st := s.stat("k"); st.Kind != vfs.Dir {
		t.Errorf("k has kind %v, want directory", st.Kind)
	}
	if st := s.stat("p/q"); st.Kind != vfs.File {
		t.Errorf("p/q has kind %v, want file", st.Kind)
	}
	byPath := map[id.Path]itemResult{}
	for _, r := range withItems(staged, res) {
		byPath[r.Path] = r
	}
	s.check(byPath, false)
}

func TestNonEmptyDirectoryIsNotRemoved(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	old := map[id.Path]entry.Entry{"d": dirEntry(0o755), "d/x": fx.file("x", 0o644, 1), "e": dirEntry(0o755)}
	for _, p := range []id.Path{"d", "d/x", "e"} {
		fx.create(p, old[p])
	}
	want := map[id.Path]entry.Entry{"e": fx.file("e", 0o644, 1)}
	items := fx.diff(old, want)
	fx.create("d/mine", fx.file("mine", 0o644, 1))
	fx.create("e/mine", fx.file("mine", 0o644, 1))
	res := fx.run(items)
	if res["d"].State != Busy || res["e"].State != Busy || res["d/x"].State != Done {
		t.Errorf("d %v, e %v, d/x %v", res["d"].State, res["e"].State, res["d/x"].State)
	}
	if content(t, fx.user, "d/mine") != "mine" || content(t, fx.user, "e/mine") != "mine" {
		t.Error("the user's files are gone")
	}
	fx.checkClean()
}

// A file whose mtime is outside the filesystem's range is installed and recorded with the
// clamped mtime.
func TestOutOfRangeMTime(t *testing.T) {
	t.Parallel()
	const first, last = -1 << 31 * int64(time.Second), (1<<31 - 1) * int64(time.Second)
	fx := newFixture(t, memfs.Options{ClampMTime: func(ns int64) int64 { return min(max(ns, first), last) }})
	res := fx.run([]Item{
		{Path: "late", Want: fx.file("late", 0o644, 4102444800*int64(time.Second))},
		{Path: "early", Want: fx.file("early", 0o644, math.MinInt64)},
	})
	for p, want := range map[id.Path]int64{"late": last, "early": first} {
		if r := res[p]; r.State != Done || r.Stat.MTime.UnixNano() != want {
			t.Errorf("%q: state %v, error %v, mtime %d; want done with mtime %d", p, r.State, r.Err, r.Stat.MTime.UnixNano(), want)
		}
	}
	fx.checkClean()
}

// writebackErrorFS models how Linux reports a writeback error that another process has already
// seen: syncfs fails only on descriptors that were open when the error occurred.
type writebackErrorFS struct {
	noClose
	failed *atomic.Int32
	seen   int32
}

func (f writebackErrorFS) SyncAll() error {
	if f.failed.Load() != f.seen {
		return syscall.EIO
	}
	return f.noClose.SyncAll()
}

// writebackErrorContent simulates a writeback error during Fill.
type writebackErrorContent struct {
	*store
	failed atomic.Int32
}

func (f *writebackErrorContent) Fill(ctx context.Context, reqs []FillRequest) []error {
	f.failed.Store(1)
	return f.store.Fill(ctx, reqs)
}

func TestWritebackErrorFailsStage(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	fx.must(fx.x.Recover(context.Background()))
	f := &writebackErrorContent{store: fx.store}
	fx.x.opts.Content = f
	fx.x.opts.FS = func() (vfs.FS, error) { return writebackErrorFS{noClose{fx.fs}, &f.failed, f.failed.Load()}, nil }
	var items []Item
	for i := range syncfsMinFiles {
		items = append(items, Item{Path: id.Path(fmt.Sprint(i)), Want: fx.file(fmt.Sprint(i), 0o644, 1)})
	}
	if _, err := fx.x.Stage(context.Background(), items); !errors.Is(err, syscall.EIO) {
		t.Errorf("Stage returned %v, want EIO", err)
	}
	fx.checkClean()
}

// After a failed fsync, the page cache may hold data that is not on disk and a second fsync
// succeeds. The staged file must therefore not be reused.
func TestBigFileIsDiscardedAfterSyncError(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	fx.must(fx.x.Recover(context.Background()))
	big := fx.file(strings.Repeat("b", bigFile), 0o640, 7)
	fx.mem.Fail(memfs.OpSync, "", 1, nil)
	if _, err := fx.x.Stage(context.Background(), []Item{{Path: "big", Want: big}}); !errors.Is(err, memfs.ErrInjected) {
		t.Fatalf("wrong or missing error: %v", err)
	}
	fx.mem.ClearFaults()
	fx.checkAllDone(fx.run([]Item{{Path: "big", Want: big}}))
	after := fx.mem.Crash(memfs.PowerLoss, 0)
	sameTree(t, tree(t, after), fx.treeOf(map[id.Path]entry.Entry{"big": big}))
}
