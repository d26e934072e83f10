package materialize

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// cancelingContent cancels a context after filling a given number of files.
type cancelingContent struct {
	*store
	after int
	stop  context.CancelFunc
}

func (s *cancelingContent) Fill(ctx context.Context, reqs []FillRequest) []error {
	errs := s.store.Fill(ctx, reqs)
	if s.after -= len(reqs); s.after <= 0 {
		s.stop()
	}
	return errs
}

// Small files from an interrupted Stage are not pulled again unless they are corrupt.
func TestLeftoversAreUsed(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"once", "damage", "twice"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, memfs.Options{EnforceModes: true})
			want := map[id.Path]entry.Entry{"d": dirEntry(0o755), "d/e": dirEntry(0o500), "f": fx.file("top", 0o400, 3)}
			for i := range 300 {
				want[id.Path(fmt.Sprintf("d/%03d", i))] = fx.file(strings.Repeat(fmt.Sprint(i, " "), 2<<10), 0o444, 5)
				want[id.Path(fmt.Sprintf("d/e/%03d", i))] = fx.file(fmt.Sprint("e", i), 0o644, 5)
			}
			items := fx.diff(nil, want)
			ctx, stop := context.WithCancel(context.Background())
			fx.x.opts.Content, fx.x.opts.Workers = &cancelingContent{store: fx.store, after: 300, stop: stop}, 1
			fx.must(fx.x.Recover(context.Background()))
			if _, err := fx.x.Stage(ctx, items); err == nil {
				t.Fatal("Stage succeeded despite cancellation")
			}
			first := fx.fills
			for range map[string]int{"twice": 2}[how] + 1 {
				fx.restart()
				fx.must(fx.x.Recover(context.Background()))
			}
			if how == "damage" {
				walk(t, strictReadDirFS{fx.user}, tmpDir, func(p id.Path, st vfs.Stat) {
					if st.Kind == vfs.File {
						fx.must(fx.user.Chmod(p, 0o600))
						h, err := fx.user.Reopen(p)
						fx.must(err)
						_, err = h.WriteAt([]byte("!"), 0)
						fx.must(err)
						fx.must(h.Close())
					}
				})
			}
			fx.fills = 0
			fx.checkAllDone(fx.run(items))
			sameTree(t, tree(t, fx.user), fx.treeOf(want))
			if again := first + fx.fills - 601; how != "damage" && again > 0 {
				t.Errorf("filled %d files before the restart and %d after, want at most 601 in total", first, fx.fills)
			}
			fx.checkClean()
		})
	}
}

func TestFullDiskDropsLeftovers(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{Capacity: 10_000})
	fx.must(fx.x.Recover(context.Background()))
	fx.must(fx.user.Mkdir(tmpDir+"/left-1", 0o700))
	h, err := fx.user.Create(tmpDir+"/left-1/0", 0o600)
	fx.must(err)
	_, err = h.WriteAt(make([]byte, 8_000), 0)
	fx.must(err)
	fx.must(h.Close())
	fx.checkAllDone(fx.run([]Item{{Path: "f", Want: fx.file(strings.Repeat("x", 5_000), 0o644, 1)}}))
	fx.checkClean()
}

func TestBigFileResumesInPlace(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	fx.must(fx.x.Recover(context.Background()))
	seen := &resumeRecorder{store: fx.store}
	fx.x.opts.Content = seen
	big := fx.file(strings.Repeat("b", bigFile), 0o640, 7)
	part := func() {
		h, err := fx.user.Create(bigPath(big.Hash), 0o600)
		fx.must(err)
		_, err = h.WriteAt([]byte("part"), 0)
		fx.must(err)
		fx.must(h.Close())
	}
	part()
	before := fx.stat(bigPath(big.Hash))
	fx.checkAllDone(fx.run([]Item{{Path: "big", Want: big}}))
	if got := fx.stat("big"); got.Ino != before.Ino || string(seen.old) != "part" {
		t.Errorf("partial file was not resumed: inode %d became %d, Fill saw %d bytes", before.Ino, got.Ino, len(seen.old))
	}
	fx.checkClean()
}

// DropLeftovers removes the staged big file of a superseded version but not one that is in use.
func TestSupersededBigFileIsDropped(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	fx.must(fx.x.Recover(context.Background()))
	old, now := fx.file(strings.Repeat("o", bigFile), 0o640, 7), fx.file(strings.Repeat("n", bigFile), 0o640, 8)
	fx.missing[old.Hash] = true
	if res := fx.run([]Item{{Path: "big", Want: old}}); res["big"].State != Missing {
		t.Fatalf("old version has state %v, want missing", res["big"].State)
	}
	staged, err := fx.x.Stage(context.Background(), []Item{{Path: "big", Want: now}})
	fx.must(err)
	fx.must(fx.x.DropLeftovers())
	if _, err := fx.fs.Open(bigPath(old.Hash)); err == nil {
		t.Error("the staged file of the old version was not removed")
	}
	res, err := fx.x.Commit(staged, nil, nil)
	fx.must(err)
	for _, r := range withItems(staged, res) {
		if r.State != Done {
			t.Errorf("%q: %v, %v", r.Item.Path, r.State, r.Err)
		}
	}
	fx.must(fx.x.DropLeftovers())
	fx.checkClean()
}

func TestFullDiskDropsSupersededBigFile(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{Capacity: 3 * bigFile / 2})
	fx.must(fx.x.Recover(context.Background()))
	old, now := fx.file(strings.Repeat("o", bigFile), 0o640, 7), fx.file(strings.Repeat("n", bigFile), 0o640, 8)
	h, err := fx.fs.Create(bigPath(old.Hash), 0o600)
	fx.must(err)
	_, err = h.WriteAt([]byte(strings.Repeat("o", bigFile)), 0)
	fx.must(err)
	fx.must(h.Close())
	fx.checkAllDone(fx.run([]Item{{Path: "big", Want: now}}))
	fx.checkClean()
}

func TestResumeNeedsSpaceOnlyForRemainder(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{Capacity: bigFile + bigFile/4})
	fx.must(fx.x.Recover(context.Background()))
	big := fx.file(strings.Repeat("b", bigFile), 0o640, 7)
	h, err := fx.fs.Create(bigPath(big.Hash), 0o600)
	fx.must(err)
	_, err = h.WriteAt([]byte(strings.Repeat("b", bigFile/2)), 0)
	fx.must(err)
	fx.must(h.Close())
	fx.checkAllDone(fx.run([]Item{{Path: "big", Want: big}}))
	fx.checkClean()
}

// An I/O error in an optional rename does not fail the install, but it must be logged.
func TestFallbackLogsIOError(t *testing.T) {
	t.Parallel()
	for _, to := range []string{string(keptDir) + "/" + planPrefix + "*", string(tmpDir) + "/" + planPrefix + "*/*"} {
		fx := newFixture(t, memfs.Options{})
		text := strings.Repeat("new ", 2<<10)
		was, want := map[id.Path]entry.Entry{"f": fx.file("old", 0o644, 1)}, map[id.Path]entry.Entry{"f": fx.file(text, 0o644, 2)}
		fx.must(fx.x.Recover(context.Background()))
		fx.checkAllDone(fx.run(fx.diff(nil, was)))
		fx.must(fx.user.Mkdir(tmpDir+"/left-1", 0o700))
		h, err := fx.user.Create(tmpDir+"/left-1/0", 0o600)
		fx.must(err)
		_, err = h.WriteAt([]byte(text), 0)
		fx.must(errors.Join(err, h.Close()))
		fx.restart()
		fx.must(fx.x.Recover(context.Background()))
		var logs strings.Builder
		fx.x.log = slog.New(slog.NewTextHandler(&logs, nil))
		fx.mem.Fail(memfs.OpRename, to, 1, syscall.EIO)
		fx.checkAllDone(fx.run(fx.diff(was, want)))
		sameTree(t, tree(t, fx.user), fx.treeOf(want))
		if !strings.Contains(logs.String(), syscall.EIO.Error()) {
			t.Errorf("rename to %s: log = %q, want the I/O error", to, logs.String())
		}
	}
}
