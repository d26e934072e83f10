package watcher

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// writeEverywhere writes a file in every directory and waits for the index to match the disk.
func (x *fixture) writeEverywhere(content string) {
	x.t.Helper()
	x.must(filepath.WalkDir(x.root, func(p string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		return os.WriteFile(filepath.Join(p, "probe"), []byte(content), 0o644)
	}))
	x.waitFor("a write in every directory: "+content, func([]Batch) bool { return x.consistent() })
}

func TestEveryDirectoryIsWatchedAfterRandomMoves(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	x := newFixture(t)
	x.followMoves = seed%2 == 0
	x.start()
	for round := range 5 {
		var g sync.WaitGroup
		for i := range 2 {
			u := &user{rng: rand.New(rand.NewPCG(seed, uint64(2*round+i)))}
			g.Go(func() {
				// A later move of an ancestor hides a lost watch, so each tree gets only a few.
				for n := range 40 {
					u.x = &fixture{root: x.path(fmt.Sprint("tree", n/4))}
					u.act()
					from, to := u.x.path(u.name()), u.x.path(u.path())
					_ = os.MkdirAll(from, 0o755)
					switch u.rng.IntN(4) {
					case 0:
						_ = unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, u.x.path(u.name()), unix.RENAME_EXCHANGE)
					case 1:
						_ = unix.Rename(from, to)
					case 2:
						_ = unix.Rename(to, u.x.path(u.path()))
					case 3:
						_ = unix.Rename(from, to)
						_ = unix.Rename(to, from)
					}
				}
			})
		}
		g.Wait()
		what := fmt.Sprintf("seed %d, round %d", seed, round)
		x.waitFor(what, func([]Batch) bool { return x.consistent() })
		x.writeEverywhere(what)
	}
}

func TestSilentlyLostWatchIsRestored(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	n, err := newFSNotify()
	x.must(err)
	x.o.newNotifier = func() (notifier, error) { return n, nil }
	x.mkdir("a/b")
	x.start()
	x.must(n.Remove(x.path("a/b")))
	x.mkdir("c") // Watches are only lost while others are being added.
	x.writeEverywhere("text")
}

func TestMovedDirectoryIsReportedWithoutItsContents(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		to      id.Path
		stopped bool
	}{
		{"rename", "new", false},
		{"into a new directory", "x/y/new", false},
		{"while stopped", "new", true},
		{"into a new directory while stopped", "x/y/new", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			x := newFixture(t)
			x.followMoves = true
			x.o.Settle.CloseAfter = testTimeout // Keep the batch whole on slow machines.
			stats := x.countStats(tt.to + "/sub/same")
			x.intercept = func(b Batch) bool {
				for _, d := range b.Paths {
					if d.Path == tt.to && (d.MovedFrom != "p/old" || !containsPath(b, "p/old") || stats.Load() > 0) {
						t.Errorf("after %d stats of the contents, the batch is %v", stats.Load(), b.Paths)
					}
				}
				return false
			}
			x.mkdir("p/old/sub")
			x.write("p/old/sub/same", "1")
			x.write("p/old/sub/removed", "1")
			x.start()
			x.clearReports()
			if tt.stopped {
				x.must(x.stop())
			}
			x.mkdir(string(tt.to.Dir()))
			x.must(os.Rename(x.path("p/old"), x.path(string(tt.to))))
			x.must(os.Remove(x.path(string(tt.to + "/sub/removed"))))
			if tt.stopped {
				x.run()
			} else {
				x.waitReported(tt.to, vfs.Dir)
			}
			x.flush()
			x.checkIndex()
			for _, d := range x.all() {
				if d.Path.Base() == "same" {
					t.Errorf("reported %v", x.reports())
				}
			}
			x.writeEverywhere("text")
		})
	}
}

func TestInstalledMoveIsScannedOnceRecorded(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	stats := x.countStats("new/f")
	var moving atomic.Bool
	x.o.Installing = func(p id.Path) (installing, skip bool) {
		is := moving.Load() && (p == "old" || p == "new")
		return is, is
	}
	x.mkdir("old")
	x.write("old/f", "1")
	x.start()
	moving.Store(true)
	x.must(os.Rename(x.path("old"), x.path("new")))
	x.write("other", "1")
	x.waitReported("other", vfs.File)
	if stats.Load() > 0 {
		t.Error("scanned before the move was recorded")
	}
	d := Dirty{Path: "new", MovedFrom: "old", Stat: x.index.paths()["old"]}
	x.index.move(Batch{Paths: []Dirty{d}})
	x.index.record(d)
	x.index.record(Dirty{Path: "old"})
	moving.Store(false)
	x.writeEverywhere("text")
	if slices.Contains(x.reports(), "new/f: file") {
		t.Errorf("reported %v", x.reports())
	}
}
