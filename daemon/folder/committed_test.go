package folder

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// committedWhole fails if there is a revision in which a name of the store names what is not there.
func (s *store) committedWhole() {
	c := s.n.c
	c.t.Helper()
	v := c.leader.View()
	defer v.Close()
	tree := make(map[id.Path]meta.Entry)
	heads := 0
	for r := id.Revision(1); r <= c.head().Revision; r++ {
		c.ok(v.Changes(c.folder, r, func(ver meta.Version) error {
			if tree[ver.Path] = ver.Entry; ver.Path == "s/head" {
				heads++
			}
			return nil
		}))
		for _, name := range []id.Path{"s/head", "s/name0", "s/name1", "s/name2"} {
			for _, p := range strings.Fields(s.texts[tree[name].Content]) {
				if tree[id.Path(p)].Kind != meta.File {
					c.t.Fatalf("revision %d: %s names %s, which is not there\n%s", r, name, p, c.story())
				}
			}
		}
	}
	c.t.Logf("%d revisions, %d of them with another head", c.head().Revision, heads)
}

// What names data is in no revision without it, whenever it is written.
func TestNamesAreNeverCommittedBeforeData(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Run("written while a commit is made", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, t.TempDir(), 1)
		t.Cleanup(c.close)
		s := &store{n: c.nodes[0]}
		const last = 15
		var next atomic.Int64
		var began time.Time
		s.n.room = func() error { // asked once a batch has come, before its files are read
			if i := int(next.Load()); i > 0 && i < last {
				if i > 3 && time.Since(began) > orderFor/2 { // what has been dirty for orderFor waits for nothing
					next.Store(last)
					return nil
				}
				s.commit(i)
				next.Add(1)
			}
			return nil
		}
		c.start()
		s.commit(0)
		c.settled()
		began = time.Now()
		next.Store(1)
		s.n.write("other", "x")
		eventually(t, "the commits", func() error {
			if i := next.Load(); i < last {
				return fmt.Errorf("%d of %d", i, last)
			}
			return nil
		})
		c.settled()
		s.committedWhole()
	})
	t.Run("written without a pause", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, 1)
		s := &store{n: c.nodes[0], keeps: true}
		for i, end := 0, time.Now().Add(seconds(2)); time.Now().Before(end); i++ { // two batches at least
			s.commit(i)
			time.Sleep(10 * time.Millisecond) // the program's pace
		}
		c.settled()
		s.committedWhole()
	})
	t.Run("written with many new files each time", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, 1)
		s := &store{n: c.nodes[0], keeps: true}
		for i, end := 0, time.Now().Add(seconds(3)); time.Now().Before(end); i++ {
			for k := range 20 {
				data := fmt.Sprintf("s/z/%d/data%d", k, i)
				c.ok(os.MkdirAll(s.n.path(fmt.Sprintf("s/z/%d", k)), 0o755))
				s.put(data, data, 0o444)
				s.live = append(s.live, data)
			}
			s.commit(i)
			time.Sleep(50 * time.Millisecond) // the program's pace
		}
		c.settled()
		s.committedWhole()
	})
}

// seconds is how long programs write: LOCKSTEP_SECONDS, or n.
func seconds(n int) time.Duration {
	if s, err := strconv.Atoi(os.Getenv("LOCKSTEP_SECONDS")); err == nil {
		n = s
	}
	return time.Duration(n) * time.Second
}

// slowBatch has a branch and then a head that names it written. The branch changes before it is read, and the batch gets no
// further than to read until a second after soon has run; late runs then.
func slowBatch(t *testing.T, soon, late func(*store)) *store {
	for range 5 {
		if s := trySlowBatch(t, soon, late); s != nil {
			return s
		}
	}
	t.Skip("SKIPPED: needs two files read in one batch within half a second; this machine was too busy five times")
	return nil
}

// trySlowBatch returns nil where that did not come about: the batch may close between the two files.
func trySlowBatch(t *testing.T, soon, late func(*store)) *store {
	c := newCluster(t, t.TempDir(), 1)
	t.Cleanup(c.close)
	s := &store{n: c.nodes[0], texts: map[id.Digest]string{chunks.Sum(chunks.Chunk, []byte("s/branch")): "s/branch"}}
	var armed atomic.Bool
	s.n.room = func() error { // asked once a batch has come, before its files are read
		if !armed.Swap(false) {
			return nil
		}
		return os.WriteFile(s.n.path("s/branch"), []byte("the second"), 0o644)
	}
	c.start()
	s.put("s/head", "", 0o644)
	c.settled()

	s.n.engine.mu.Lock()
	unlock := sync.OnceFunc(s.n.engine.mu.Unlock)
	defer unlock()
	read, began := s.n.steps("s/head", trace.Hashed), time.Now()
	armed.Store(true)
	s.put("s/branch", "one", 0o644)
	s.put("s/head", "s/branch", 0o644)
	branch, head := s.n.ctime("s/branch"), s.n.ctime("s/head")
	for s.n.steps("s/head", trace.Hashed) == read && time.Since(began) < leftFor/2 {
		time.Sleep(time.Millisecond) // the pace of looks
	}
	was := s.n.steps("s/head", trace.Hashed) > read
	soon(s)
	if !was || time.Since(began) >= leftFor || branch == head && time.Since(began) >= lag {
		return nil
	}
	time.Sleep(leftFor) // the batch's pace
	late(s)
	unlock()
	c.settled()
	return s
}

func (n *node) ctime(p id.Path) int64 {
	n.c.t.Helper()
	f, err := n.engine.openFS()
	n.c.ok(err)
	defer f.Close()
	return look(f, p).Stat.CTime
}

// A name that was replaced or removed at once was not left alone, however long its batch takes and whatever becomes of
// the path later: it does not go without what it names.
func TestNameOfASlowBatchWaits(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	replace := func(s *store) { s.put("s/head", "", 0o644) }
	remove := func(s *store) { s.n.remove("s/head") }
	leave := func(*store) {}
	for name, c := range map[string]struct{ soon, late func(*store) }{
		"replaced":               {replace, leave},
		"replaced twice":         {replace, replace},
		"removed":                {remove, leave},
		"removed and made again": {remove, replace},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			slowBatch(t, c.soon, c.late).committedWhole()
		})
	}
}

// Bytes that have stood for a second are in history, though the file is another when its batch is decided on.
func TestVersionOfASlowBatchThatStoodIsKept(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for name, soon := range map[string]func(string) error{
		"left alone":   func(string) error { return nil },
		"another mode": func(p string) error { return os.Chmod(p, 0o600) },
		"another time": func(p string) error { return os.Chtimes(p, time.Time{}, time.Unix(1e9, 0)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := slowBatch(t, func(s *store) { s.n.c.ok(soon(s.n.path("s/head"))) }, func(s *store) { s.put("s/head", "", 0o644) })
			s.n.c.inHistory("s/branch")
		})
	}
}

// So they are on a disk whose clock is ahead.
func TestVersionThatStoodWaitsOnNoClock(t *testing.T) {
	t.Parallel()
	now := time.Now()
	told := vfs.Stat{Kind: vfs.File, Mode: 0o644, CTime: now.Add(time.Hour).UnixNano()}
	for _, ended := range []time.Time{{}, now} {
		fd := &found{told: told, seen: now.Add(-leftFor), settled: now.Add(-leftFor), ended: func() time.Time { return ended }}
		if fd.waits() {
			t.Errorf("it waits; ended at %v", ended)
		}
	}
}

// What comes with another directory has a ctime of before that: the version whose place it takes was left alone.
func TestVersionOfASlowBatchGoesWithItsDirectory(t *testing.T) {
	t.Parallel()
	s := slowBatch(t, func(s *store) { s.n.write("new/head", "two") }, func(s *store) {
		s.n.remove("s")
		s.n.rename("new", "s")
	})
	s.n.c.inHistory("s/branch")
}
