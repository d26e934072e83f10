package folder

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// TestCommitLen: the parts hold everything once, in order, each within its bound
// unless it is one path.
func TestCommitLen(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ paths, length, parts int }{
		{0, 0, 0}, {1, 10, 1}, {20000, 50, 1}, {20000, 1000, 8}, {100000, 50, 5}, {300000, 6, 10},
	} {
		e := &Engine{commitMax: meta.MaxWeight}
		var all []*found
		for i := range c.paths {
			all = append(all, &found{path: id.Path(fmt.Sprintf("%06d%s", i, strings.Repeat("x", max(0, c.length-6))))})
		}
		parts, seen := 0, 0
		for rest := all; len(rest) > 0; parts++ {
			n := e.commitLen(rest)
			size := 0
			for _, fd := range rest[:n] {
				if fd != all[seen] {
					t.Fatalf("%+v: path %d is out of order", c, seen)
				}
				size += meta.Change{Path: fd.path}.Weight()
				seen++
			}
			if n > 1 && size > meta.MaxWeight/2 {
				t.Errorf("%+v: a part of %d bytes", c, size)
			}
			rest = rest[n:]
		}
		if seen != c.paths || parts != c.parts {
			t.Errorf("%+v: %d paths in %d parts", c, seen, parts)
		}
	}
}

// A file is of a later version than was told, and comes with what was written beside that, also where it
// has the same length. New attributes are no version.
func TestNewerThanTold(t *testing.T) {
	t.Parallel()
	told := vfs.Stat{Kind: vfs.File, Ino: 1, Size: 3, MTime: 1, CTime: 1}
	fd := &found{told: told, seen: time.Now()}
	for what, k := range map[string]struct {
		change func(*vfs.Stat)
		newer  bool
	}{
		"same":        {func(*vfs.Stat) {}, false},
		"written":     {func(st *vfs.Stat) { st.MTime, st.CTime = 2, 2 }, true},
		"replaced":    {func(st *vfs.Stat) { st.Ino = 2 }, true},
		"longer":      {func(st *vfs.Stat) { st.Size = 4 }, true},
		"made public": {func(st *vfs.Stat) { st.Mode, st.CTime = 0o644, 2 }, false},
	} {
		st := told
		k.change(&st)
		if got := fd.newer(st); got != k.newer {
			t.Errorf("%s: newer %v", what, got)
		}
	}
}

// A path that was told as a file, and is a directory when it is to be read, cannot be read as one: it is told again, and not
// listed as blocked.
func TestDirectoryInPlaceOfWhatIsRead(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	a.mkdir("d")
	f, err := a.engine.openFS()
	c.ok(err)
	defer f.Close()
	n := vfs.NewDirCache(f)
	defer n.Close()
	fd := &found{path: "d", told: vfs.Stat{Kind: vfs.File}}
	c.ok(a.engine.hashOne(t.Context(), n, fd))
	if !fd.again {
		t.Errorf("it does not come again: %v", fd.problem)
	}
}

// A version that was read is in history though its file is changed, replaced, renamed or
// removed before the commit: other files of the batch may take long, or the lock.
func TestVersionThatWasReadIsCommitted(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for name, then := range map[string]step{
		"changed":            func(n *node) { n.write("d/f", "two") },
		"replaced":           func(n *node) { n.write("t", "two"); n.rename("t", "d/f") },
		"renamed":            func(n *node) { n.rename("d/f", "d/g") },
		"removed":            func(n *node) { n.remove("d/f") },
		"directory renamed":  func(n *node) { n.rename("d", "e") },
		"directory removed":  func(n *node) { n.remove("d") },
		"now a directory":    func(n *node) { n.remove("d/f"); n.write("d/f/x", "two") },
		"now another's name": func(n *node) { n.rename("d/f", "d/g"); n.write("d/f", "two") },
	} {
		for _, known := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", known), func(t *testing.T) {
				t.Parallel()
				c := startCluster(t, 2)
				a := c.nodes[0]
				a.write("d/other", "other")
				if known {
					a.write("d/f", "zero")
				}
				c.settled()
				a.engine.mu.Lock()
				a.engine.leftFor = 0
				read := a.steps("d/f", trace.Hashed)
				a.write("d/f", "one")
				eventually(t, "the version to be read", func() error {
					if a.steps("d/f", trace.Hashed) == read {
						return errors.New("not yet")
					}
					return nil
				})
				then(a)
				want := renderTree(a.disk())
				a.engine.mu.Unlock()
				c.settled()
				for _, n := range c.nodes {
					if got := renderTree(n.disk()); got != want {
						t.Errorf("%s:\n%swant\n%s%s", n.root, got, want, c.story())
					}
				}
				if !strings.HasPrefix(name, "directory") && name != "now a directory" {
					c.inHistory("one")
				}
				c.noRecords()
			})
		}
	}
}
