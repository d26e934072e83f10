package watcher

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// treeAtRest creates directories of five files each, outside the folder, and waits until they are at rest.
func (x *fixture) treeAtRest(dirs int) string {
	root := x.t.TempDir()
	for d := range dirs {
		dir := filepath.Join(root, fmt.Sprint("d", d))
		x.must(os.Mkdir(dir, 0o755))
		for f := range 5 {
			x.must(os.WriteFile(filepath.Join(dir, fmt.Sprint("f", f)), []byte("x"), 0o644))
		}
	}
	time.Sleep(restPeriod)
	return root
}

func TestImportIsReportedInParts(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.o.Settle.ImportBatch = 10
	tree := x.treeAtRest(100)
	open, err := os.OpenFile(filepath.Join(tree, "d50", "f0"), os.O_WRONLY, 0)
	x.must(err)
	defer open.Close()
	x.start()
	x.must(os.Rename(tree, x.path("tree")))
	x.flush()
	x.mu.Lock()
	for _, b := range x.batches {
		if len(b.Paths) > 300 {
			t.Errorf("one batch has %d of the 600 paths", len(b.Paths))
		}
		for _, d := range b.Paths {
			if d.Path == "tree/d50/f0" && !d.Unprobed {
				t.Error("a file that is open for writing was reported as closed")
			}
		}
	}
	x.mu.Unlock()
	x.must(open.Close())
	x.waitReported("tree/d50/f0", vfs.File)
	x.flush()
	x.checkIndex()
}

// gatedIndex stops scans below a directory until gate is closed.
type gatedIndex struct {
	Index
	dir  id.Path
	gate chan struct{}
}

func (g gatedIndex) Children(dir id.Path, after string, limit int) (map[string]vfs.Stat, error) {
	if dir.Within(g.dir) {
		<-g.gate
	}
	return g.Index.Children(dir, after, limit)
}

func TestEditInMovedDirectoryPrecedesItsScan(t *testing.T) {
	x := newFixture(t)
	gate := make(chan struct{})
	release := sync.OnceFunc(func() { close(gate) })
	defer release()
	x.o.Index, x.followMoves = gatedIndex{x.index, "new", gate}, true
	x.mkdir("old/a/b")
	x.write("old/a/.lockstepignore", "*.o\n")
	x.write("old/a/b/edited", "before")
	x.start()
	x.clearReports()

	x.must(os.Rename(x.path("old"), x.path("new")))
	x.write("new/a/b/ignored.o", "x")
	x.write("new/a/b/edited", "after")
	x.waitReported("new/a/b/edited", vfs.File)
	release()
	x.flush()
	for _, d := range x.all() {
		if d.Path.Base() == "ignored.o" {
			t.Errorf("%s was reported", d.Path)
		}
	}
}

func TestDirectoryMovedOutLosesItsWatches(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.mkdir("dir/a/b")
	x.start()
	x.must(os.Rename(x.path("dir"), filepath.Join(t.TempDir(), "dir")))
	x.waitReported("dir", vfs.Absent)
	var watched []string
	x.inLoop(func(l *loop) {
		l.auditWatches()
		watched = l.table.n.List()
	})
	if len(watched) != 1 {
		t.Errorf("watching %q, want only the root", watched)
	}
}

func TestFlatDirectoryIsImportedInParts(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.o.Settle.ImportBatch = 10
	dir := t.TempDir()
	for f := range 200 {
		x.must(os.WriteFile(filepath.Join(dir, fmt.Sprint("f", f)), []byte("x"), 0o644))
	}
	time.Sleep(restPeriod)
	x.start()
	x.must(os.Rename(dir, x.path("flat")))
	x.flush()
	x.checkIndex()
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, b := range x.batches {
		if len(b.Paths) > 100 {
			t.Errorf("one batch has %d of the 200 files", len(b.Paths))
		}
	}
}

func TestMovedDirectoryIsScannedWhileImportWaits(t *testing.T) {
	t.Parallel()
	p := &pool{stack: []job{{dir: "imported", isNew: true}}, background: []job{{dir: "moved"}}, importsWait: true}
	if next := (*p.runnable())[0]; next.dir != "moved" || p.isPaused() {
		t.Errorf("the next job is %q; paused: %v", next.dir, p.isPaused())
	}
}
