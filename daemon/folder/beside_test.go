package folder

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// While a large file is read, what its user does beside it is in history as ever.
func TestEditedWhileALargeFileIsRead(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	t.Cleanup(c.close)
	a := c.nodes[0]
	reading, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	a.openRoot = (&reads{during: func() { once.Do(func() { close(reading); <-release }) }}).open
	a.beside = 10 * time.Millisecond
	c.start()
	a.write("f", "stands for 100 GB")
	<-reading
	for i := range 3 {
		a.write("note", fmt.Sprint("version ", i))
		eventually(t, "a small file to be committed", func() error {
			if at := c.head().Revision; int(at) <= i {
				return fmt.Errorf("history ends with revision %d", at)
			}
			return nil
		})
	}
	close(release)
	c.done()
	for i := range 3 {
		c.inHistory(fmt.Sprint("version ", i))
	}
	c.inHistory("stands for 100 GB")
}

// The old name of a file that was renamed is not gone while the file is read anew, however long that
// takes, or where it changes meanwhile.
func TestRenamedFileTakesLongToRead(t *testing.T) {
	t.Parallel()
	old := time.Now().Add(-time.Hour)
	for _, again := range []bool{false, true} {
		for _, ino := range []uint64{7, 8} {
			read := &found{path: "new", told: vfs.Stat{Kind: vfs.File, Ino: 7}, seen: old, fresh: true, early: !again, unread: !again, again: again}
			gone := &found{path: "old", told: vfs.Stat{Kind: vfs.Absent}, seen: old, was: vfs.Stat{Ino: ino}}
			keepOrder([]*found{gone, read})
			if same := ino == 7; gone.early != same {
				t.Errorf("the other inode is the same: %v, the old name waits: %v", same, gone.early)
			}
		}
	}
}

// A large file that is packed as it is read is synced first: what a program writes through a mapping while it
// is read has another ctime then, and is no part of what was read.
func TestLargeFileIsSyncedBeforeItIsPacked(t *testing.T) {
	t.Parallel()
	needsLeases(t)
	c := newCluster(t, t.TempDir(), 1)
	t.Cleanup(c.close)
	a := c.nodes[0]
	var syncs atomic.Int64
	a.openRoot = (&reads{sync: func() error { syncs.Add(1); return nil }}).open
	c.start()
	a.write("f", "stands for a large one")
	c.settled()
	fs, err := a.engine.openFS()
	c.ok(err)
	defer fs.Close()
	h, err := fs.Open("f")
	c.ok(err)
	defer h.Close()
	program, err := os.OpenFile(a.path("f"), os.O_RDWR, 0)
	c.ok(err)
	defer program.Close()
	before := syncs.Load()
	fd := &found{path: "f", seen: time.Now().Add(-time.Hour), overdue: true, tries: 1}
	_, err = a.engine.ripen(t.Context(), h, vfs.Stat{Kind: vfs.File, Size: chunks.LocateBytes}, fd)
	c.ok(err)
	if syncs.Load() == before {
		t.Error("it is not synced")
	}
}

// A flush that was called while a file that changes all the time is read beside the batches waits
// for what was written before the call.
func TestFlushOfAFileThatIsReadBeside(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	t.Cleanup(c.close)
	a := c.nodes[0]
	var mu sync.Mutex // guards the rest
	writing, count := false, 0
	var block chan struct{}
	reading := make(chan struct{}, 1000)
	a.openRoot = (&reads{during: func() {
		mu.Lock()
		if writing { // whenever it is read
			count++
			overwrite(a.path("f"), fmt.Sprintf("%05d", count))
		}
		b := block
		mu.Unlock()
		if b != nil {
			reading <- struct{}{}
			<-b
		}
	}}).open
	var batches atomic.Int64
	a.room = func() error { batches.Add(1); return nil }
	a.beside, a.times.OverdueAfter = 10*time.Millisecond, 100*time.Millisecond
	a.write("f", "-----")
	c.start()
	c.settled()
	mu.Lock()
	writing = true
	overwrite(a.path("f"), "+++++")
	mu.Unlock()
	at := c.head().Revision
	eventually(t, "more versions", func() error {
		if c.head().Revision < at+2 {
			return errors.New(a.state())
		}
		return nil
	})
	mu.Lock()
	b := make(chan struct{})
	block = b
	mu.Unlock()
	<-reading
	mu.Lock()
	writing, block = false, nil
	overwrite(a.path("f"), "LAST!")
	mu.Unlock()
	flushed := make(chan error, 1)
	go func() { flushed <- a.engine.Flush(t.Context()) }()
	from := batches.Load()
	eventually(t, "a batch that waits no more for the read", func() error {
		if n := batches.Load() - from; n < 2 {
			return fmt.Errorf("%d batches", n)
		}
		return nil
	})
	close(b)
	c.ok(<-flushed)
	c.inHistory("LAST!")
}

// What was read of a file that changes all the time, before others' version took its place, or its directory was
// removed and is back, is no change of what is there now.
func TestReadBesideBeforeWhatIsRecorded(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.settled() // it runs
	e := c.nodes[0].engine
	done := make(chan struct{})
	close(done)
	r := &besideRead{stat: vfs.Stat{Kind: vfs.File, MTime: 1}, was: vfs.Stat{Ino: 7}, packs: true, cancel: func() {}, release: func() {}, done: done}
	e.beside.mu.Lock()
	e.beside.at["f"] = r
	e.beside.mu.Unlock()
	if got, old := e.besideOf(&found{path: "f", was: vfs.Stat{Ino: 7}}, vfs.Stat{Kind: vfs.File, MTime: 2}); got != r || old {
		t.Errorf("of the same file: %v, given up: %v", got, old)
	}
	if got, old := e.besideOf(&found{path: "f", was: vfs.Stat{Ino: 8}}, vfs.Stat{Kind: vfs.File, MTime: 2}); got != nil || !old {
		t.Errorf("of another one: %v, given up: %v", got, old)
	}
}

// overwrite writes into a file as it is.
func overwrite(file, text string) {
	if h, err := os.OpenFile(file, os.O_WRONLY, 0); err == nil {
		_, _ = h.WriteAt([]byte(text), 0)
		_ = h.Close()
	}
}
