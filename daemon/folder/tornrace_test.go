package folder

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// tear has the node end, and text be at p as a power cut leaves it: no newer than its record, which is
// as afterCut makes it.
func (n *node) tear(p id.Path, text string) {
	n.c.t.Helper()
	n.end()
	n.write(string(p), text)
	f, err := vfs.OpenReal(n.root)
	n.c.ok(err)
	defer f.Close()
	st, err := f.Lstat(p)
	n.c.ok(err)
	l, err := local.Open(filepath.Join(n.home, "local"), local.Options{})
	n.c.ok(err)
	r, had, err := l.Get(n.c.folder, p)
	n.c.ok(err)
	if !had {
		n.c.t.Fatalf("nothing is recorded of %s", p)
	}
	old := r
	r.Stat = vfs.Stat{Kind: vfs.File, Size: sizeUnsure, Ino: st.Ino, CTime: st.CTime}
	b := l.NewBatch()
	b.Put(n.c.folder, p, r, &old)
	n.c.ok(b.Commit(true))
	n.c.ok(l.Close())
}

// startTorn starts two nodes, of which b has a torn file d/f and is off.
func startTorn(t *testing.T) (c *cluster, a, b *node) {
	t.Helper()
	c = startCluster(t, 2)
	a, b = c.nodes[0], c.nodes[1]
	b.write("d/f", "committed")
	b.write("d/g", "beside it")
	c.settled()
	b.tear("d/f", "torn")
	return c, a, b
}

// What the user does to a torn file between the decision and its move is his work: it is in history, and
// nothing else is.
func TestB03TornWindow(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, k := range []struct {
		name string
		deed func(b *node)
		want map[string]string // on both disks then
	}{
		{"nothing", func(*node) {}, map[string]string{"d/f": "committed", "d/g": "beside it"}},
		{"writes into it", func(b *node) { b.write("d/f", "newest") }, map[string]string{"d/f": "newest"}},
		{"replaces it", func(b *node) { b.write("t", "newest"); b.rename("t", "d/f") }, map[string]string{"d/f": "newest"}},
		{"removes it", func(b *node) { b.remove("d/f") }, map[string]string{"d/f": "committed"}},
		{"puts a directory in its place", func(b *node) { b.remove("d/f"); b.write("d/f/new", "newest") }, map[string]string{"d/f/new": "newest"}},
		{"puts a file in its directory's place", func(b *node) { b.remove("d"); b.write("d", "newest") }, map[string]string{"d": "newest"}},
		{"moves its directory", func(b *node) { b.rename("d", "e") }, map[string]string{"e/f": "committed", "e/g": "beside it"}},
		{"puts a symlink in its directory's place", func(b *node) {
			b.rename("d", "e")
			b.write("../outside/f", "outside")
			b.symlink("../outside", "d")
		}, map[string]string{"e/f": "committed", "e/g": "beside it"}},
		{"makes its directory anew, once that has moved", func(b *node) { b.rename("d", "e"); b.write("d/new", "newest") },
			map[string]string{"e/f": "committed", "e/g": "beside it", "d/new": "newest"}},
		{"removes its directory", func(b *node) { b.remove("d") }, nil},
		{"writes into it, and puts a symlink in its place", func(b *node) {
			b.write("d/f", "newest")
			b.rename("d/f", "away")
			b.symlink(b.home, "d/f")
		}, map[string]string{"away": "newest", "d/g": "beside it"}},
		{"writes into it, and puts a symlink in its directory's place", func(b *node) {
			b.write("d/f", "newest")
			b.rename("d", "e")
			b.write("../outside/f", "outside")
			b.symlink("../outside", "d")
		}, map[string]string{"e/f": "newest", "e/g": "beside it"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			c, a, b := startTorn(t)
			hit := false
			onceAt(t, "folder/before-torn", func() { hit = true; k.deed(b) })
			b.start()
			c.done()
			if !hit {
				t.Fatal("nothing was torn")
			}
			for p, text := range k.want {
				a.has(p, text)
				b.has(p, text)
			}
			if text, err := os.ReadFile(b.path("../outside/f")); err == nil && string(text) != "outside" {
				t.Errorf("outside: %q", text)
			}
			c.conflicts(0)
		})
	}
}

// Whatever he does at the path while his own change is given back to it takes nothing from that.
func TestB03TornBackWindow(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, k := range vfstest.UserActions {
		t.Run(k.Name, func(t *testing.T) {
			c, _, b := startTorn(t)
			outside := newOutside(t, "f")
			onceAt(t, "folder/before-torn", func() { b.write("d/f", "newest") })
			hit := false
			onceAt(t, "folder/before-torn-back", func() {
				hit = true
				_ = k.Do(b.root, b.path("d/f"), outside, "newer still") // there is nothing to remove
			})
			b.start()
			c.done()
			if !hit {
				t.Fatal("nothing was given back")
			}
			c.inHistory("newest")
			if !k.Removes {
				c.inHistory("newer still")
			}
			untouched(t, outside, "f")
		})
	}
}

// newOutside makes a directory elsewhere, with a file.
func newOutside(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte("outside"), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// untouched fails if anything was done in what newOutside has made.
func untouched(t *testing.T, dir, name string) {
	t.Helper()
	list, err := os.ReadDir(dir)
	text, rerr := os.ReadFile(filepath.Join(dir, name))
	if err != nil || rerr != nil || len(list) != 1 || string(text) != "outside" {
		t.Errorf("outside are %v, %q: %v", list, text, errors.Join(err, rerr))
	}
}

// So it is where the daemon ends before it could give his change back.
func TestB03TornBackAfterAKill(t *testing.T) {
	c, a, b := startTorn(t)
	onceAt(t, "folder/before-torn", func() { b.write("d/f", "newest") })
	failpoint.Set("folder/before-torn-back", func() error { return failpoint.ErrInjected })
	t.Cleanup(func() { failpoint.Set("folder/before-torn-back", nil) })
	b.start()
	b.halts()
	b.end()
	failpoint.Set("folder/before-torn-back", nil)
	b.start()
	c.done()
	a.has("d/f", "newest")
	b.has("d/f", "newest")
}

// looksAtTorn returns when the engine waits for nobody any more who could write to a torn file.
func (n *node) looksAtTorn() {
	n.c.t.Helper()
	eventually(n.c.t, "torn files to be left alone", func() error {
		n.engine.mu.Lock()
		defer n.engine.mu.Unlock()
		if left := len(n.engine.tornLately); left > 0 {
			return fmt.Errorf("%d are looked at again", left)
		}
		return nil
	})
}

// A program that had a torn file open goes on writing to it: that is its user's work, wherever the file is.
func TestWrittenAfterItWasTorn(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	c, a, b := startTorn(t)
	var h *os.File
	onceAt(t, "folder/before-torn", func() {
		var err error
		h, err = os.OpenFile(b.path("d/f"), os.O_WRONLY, 0)
		c.ok(err)
	})
	b.start()
	eventually(t, "the committed version", func() error {
		if text, err := os.ReadFile(b.path("d/f")); err != nil || string(text) != "committed" {
			return errors.New(string(text) + b.state())
		}
		return nil
	})
	_, err := h.WriteString("goes on")
	c.ok(errors.Join(err, h.Close()))
	b.looksAtTorn()
	c.done()
	c.inHistory("goes on")
	a.has("d/g", "beside it")
}

// What changes only the attributes of a torn file that was moved away, as a backup does that links it, makes
// no version of it.
func TestTornFileLinked(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	c, a, b := startTorn(t)
	before := c.head().Revision
	b.start()
	eventually(t, "the torn file to be moved", func() error {
		b.engine.mu.Lock()
		defer b.engine.mu.Unlock()
		at, _ := filepath.Glob(b.path(tornName + "/*/d/f"))
		if len(at) == 0 {
			return errors.New("it is not")
		}
		return os.Link(at[0], b.home+"/backup")
	})
	b.looksAtTorn()
	c.done()
	a.has("d/f", "committed")
	c.conflicts(0)
	if now := c.head().Revision; now != before {
		t.Errorf("it was committed:\n%s", c.story())
	}
}
