package folder

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// afterLeft calls f as after a power cut that has left the disk as left makes it, and deed at the first hit of
// a failpoint, later by the disk's clock. Nothing is decided meanwhile.
func (n *node) afterLeft(t *testing.T, left func(), point string, deed func(), do func(c *cut)) {
	t.Helper()
	e := n.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	f, err := e.openFS()
	n.c.ok(err)
	defer f.Close()
	left()
	cutAt, err := diskTime(f)
	n.c.ok(err)
	onceAt(t, point, func() {
		eventually(t, "the disk's clock to go on", func() error {
			if now, err := diskTime(f); err != nil || now == cutAt {
				return fmt.Errorf("it is %d: %v", now, err)
			}
			return nil
		})
		deed()
	})
	s, err := e.snap()
	n.c.ok(err)
	defer s.Close()
	e.session.Firm = 0
	c := &cut{e: e, s: s, f: f, b: e.o.Local.NewBatch(), placed: make(map[uint64]bool), last: cutAt}
	defer c.b.Discard()
	do(c)
}

// files are the texts of those that TestB03PlaceWindow may leave.
func (n *node) files() map[string]string {
	out := make(map[string]string)
	for _, p := range []string{"p", "q", "r", "p/a", "q/a", "r/a", "p/b", "q/b", "p/new", "q/new"} {
		if b, err := os.ReadFile(n.path(p)); err == nil {
			out[p] = string(b)
		}
	}
	return out
}

// Directories get their names back after a power cut. What the user puts at one of them in that moment stays
// where he has put it, and replaces nothing.
func TestB03PlaceWindow(t *testing.T) {
	exchanged := func(b *node) { b.rename("p", "r"); b.rename("q", "p"); b.rename("r", "q") }
	away := func(b *node) { b.rename("p", "r") }
	fresh := func(p string) func(b *node) {
		return func(b *node) { b.remove(p); b.write(p+"/new", "new work") }
	}
	file := func(p string) func(b *node) { return func(b *node) { b.remove(p); b.write(p, "new work") } }
	nothing := func(*node) {}
	for _, k := range []struct {
		name             string
		left, deed, then func(b *node) // then: while it is put right
		want             map[string]string
	}{
		{"renamed", away, nothing, nil, map[string]string{"p/a": "one", "q/b": "two"}},
		{"exchanged", exchanged, nothing, nil, map[string]string{"p/a": "one", "q/b": "two"}},
		{"a file at the free name", away, file("p"), nil, map[string]string{"p": "new work", "r/a": "one", "q/b": "two"}},
		{"a directory at the free name", away, fresh("p"), nil, map[string]string{"p/new": "new work", "r/a": "one", "q/b": "two"}},
		{"a file in its own place", away, file("r"), nothing, map[string]string{"r": "new work", "q/b": "two"}},
		{"a file in its own place, and another", away, file("r"), func(b *node) { b.write("r", "newer") }, map[string]string{"p": "new work", "r": "newer", "q/b": "two"}},
		{"a directory in one's place", exchanged, fresh("p"), nothing, map[string]string{"p/new": "new work", "q/a": "one"}},
		{"a file in the other's place", exchanged, file("q"), nothing, map[string]string{"p/b": "two", "q": "new work"}},
		{"a file, and the other goes", exchanged, file("q"), func(b *node) { b.remove("q") }, map[string]string{"q": "new work"}},
		{"a file, and that goes", exchanged, file("q"), func(b *node) { b.remove("p") }, map[string]string{"p/b": "two"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			c := startCluster(t, 1)
			b := c.nodes[0]
			b.write("p/a", "one")
			b.write("q/b", "two")
			b.committed()
			back := false
			onceAt(t, "folder/before-place-back", func() {
				back = true
				if k.then != nil {
					k.then(b)
				}
			})
			var got map[string]string
			b.afterLeft(t, func() { k.left(b) }, "folder/before-place", func() { k.deed(b) }, func(cut *cut) {
				c.ok(cut.placeDirs())
				got = b.files()
			})
			if !maps.Equal(got, k.want) {
				t.Errorf("the disk has %v, want %v", got, k.want)
			}
			if back != (k.then != nil) {
				t.Errorf("put right: %v", back)
			}
			c.done()
		})
	}
}

// Whatever he does at the name, or to what it is in, as a directory gets it back, and as that is put right, is
// not lost.
func TestB03PlaceWindowInADirectory(t *testing.T) {
	c := startCluster(t, 1)
	b := c.nodes[0]
	windows := []string{"folder/before-place", "folder/before-place-back"}
	top := func(i, w int) string { return fmt.Sprintf("t%d-%d", i, w) }
	for i := range vfstest.UserActions {
		for w := range windows {
			b.write(top(i, w)+"/d/p/a", "one")
		}
	}
	b.committed()
	for i, k := range vfstest.UserActions {
		for w, window := range windows {
			t.Run(window+" "+k.Name, func(t *testing.T) {
				// The directory p has become r, and is to be p again; or what the user has put there is to be r again.
				top, source, target := top(i, w), "r", "p"
				first := func() {}
				if w == 1 {
					source, target = "p", "r"
					first = func() { b.remove(top + "/d/r"); b.write(top+"/d/r", "new work") }
				}
				outside := newOutside(t, source)
				had := "" // of texts, once he has done it
				deed := func() {
					_ = k.Do(b.path(top), b.path(top+"/d/"+target), outside, "newest") // there is nothing to remove
					had = "done\n" + vfstest.ReadAllFiles(t, b.path(top))
				}
				if w == 0 {
					first = deed
				} else {
					onceAt(t, window, deed)
				}
				b.afterLeft(t, func() { b.rename(top+"/d/p", top+"/d/r") }, windows[0], first, func(cut *cut) {
					_, err := cut.putBack(id.Path(top + "/d/r"))
					c.ok(err)
				})
				holdsAll(t, vfstest.ReadAllFiles(t, b.path(top)), had)
				untouched(t, outside, source)
			})
		}
	}
	c.done()
}

// noRenames is a disk that fails at each.
type noRenames struct{ vfs.FS }

func (noRenames) Rename(id.Path, id.Path, vfs.RenameMode) error { return syscall.EIO }

// Where the disk fails to give a directory its name again that is an error, and no rename of its user's.
func TestPlaceOnAFailingDisk(t *testing.T) {
	c := startCluster(t, 1)
	b := c.nodes[0]
	b.write("p/a", "one")
	b.committed()
	b.afterLeft(t, func() { b.rename("p", "r") }, "folder/before-place", func() {}, func(cut *cut) {
		disk := cut.f
		cut.f = noRenames{disk}
		if err := cut.placeDirs(); !errors.Is(err, syscall.EIO) {
			t.Errorf("got %v", err)
		}
		cut.f = disk
		c.ok(cut.placeDirs())
		if got := b.files(); got["p/a"] != "one" {
			t.Errorf("the disk has %v", got)
		}
	})
	c.done()
}

// A directory that a power cut has put back where a file is recorded is torn, but not what the user makes in it
// as it is moved away.
func TestB03TornDirectoryWindow(t *testing.T) {
	for _, work := range []bool{false, true} {
		c := startCluster(t, 1)
		b := c.nodes[0]
		b.write("p/sub/old", "old")
		b.committed()
		b.remove("p")
		b.write("p", "one")
		b.committed()
		row, _, err := b.local.Get(c.folder, "p")
		c.ok(err)
		left := func() { b.remove("p"); b.mkdir("p/sub") }
		deed := func() {
			if work {
				b.write("p/sub/new", "new work")
			}
		}
		b.afterLeft(t, left, "folder/before-torn", deed, func(cut *cut) {
			row.Stat.CTime = cut.last
			st, err := cut.f.Lstat("p")
			c.ok(err)
			if moved, err := cut.setTorn("p", st, row); err != nil || moved == work {
				t.Errorf("moved: %v, %v", moved, err)
			}
			if work {
				b.has("p/sub/new", "new work")
			} else {
				b.gone("p")
			}
		})
	}
}

// So it is whatever he does in it, or to it.
func TestB03TornDirectoryWindowDeeds(t *testing.T) {
	c := startCluster(t, 1)
	b := c.nodes[0]
	files := []string{"/p/sub/new", "/p/new"}
	top := func(i, f int) string { return fmt.Sprintf("t%d-%d", i, f) }
	for i := range vfstest.UserActions {
		for f := range files {
			b.write(top(i, f)+"/p", "one")
		}
	}
	b.committed()
	for i, k := range vfstest.UserActions {
		for f, file := range files {
			t.Run(file+" "+k.Name, func(t *testing.T) {
				top := top(i, f)
				p := id.Path(top + "/p")
				row, _, err := b.local.Get(c.folder, p)
				c.ok(err)
				outside := newOutside(t, "new")
				had := "" // of texts, once he has done it
				deed := func() {
					_ = k.Do(b.path(top), b.path(top+file), outside, "newest") // there is nothing to remove
					had = "done\n" + vfstest.ReadAllFiles(t, b.path(top))
				}
				b.afterLeft(t, func() { b.remove(string(p)); b.mkdir(top + "/p/sub") }, "folder/before-torn", deed, func(cut *cut) {
					row.Stat.CTime = cut.last
					st, err := cut.f.Lstat(p)
					c.ok(err)
					_, err = cut.setTorn(p, st, row)
					c.ok(err)
				})
				holdsAll(t, vfstest.ReadAllFiles(t, b.path(top)), had)
				untouched(t, outside, "new")
			})
		}
	}
	c.done()
}

// holdsAll fails if a line of had is not in now, or if had is empty: then nothing was done.
func holdsAll(t *testing.T, now, had string) {
	t.Helper()
	lines := strings.Split(strings.TrimPrefix(had, "done\n"), "\n")
	if had == "" || slices.ContainsFunc(lines, func(l string) bool { return !strings.Contains(now, l) }) {
		t.Errorf("there is %q, and was %q", now, had)
	}
}
