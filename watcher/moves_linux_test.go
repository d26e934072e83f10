package watcher

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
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
	x := newFixture(t).start()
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
