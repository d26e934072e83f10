package folder

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// needsBirths skips the test where the disk does not tell when a file was made.
func (n *node) needsBirths(t *testing.T) {
	t.Helper()
	f, err := vfs.OpenReal(n.root)
	n.c.ok(err)
	defer f.Close()
	h, err := f.Open(id.Path(id.ReservedName).Join(filepath.Base(MarkerPath(n.root))))
	n.c.ok(err)
	defer h.Close()
	if vfs.Born(h) == 0 {
		t.Skip("SKIPPED: this filesystem tells no birth times")
	}
}

// TestRenamedWithOtherAttributes: a file that got another name and another mode and time is that file,
// and an edit made elsewhere follows it.
func TestRenamedWithOtherAttributes(t *testing.T) {
	t.Parallel()
	inBothOrders(t, func(t *testing.T, c *cluster, first int) {
		a, b := c.nodes[0], c.nodes[1]
		a.write("f", "old")
		c.meet(first, func() {
			a.rename("f", "g")
			a.chmod("g", 0o700)
			c.ok(os.Chtimes(a.path("g"), time.Time{}, time.Unix(1e9, 0)))
		}, func() { b.write("f", "edited") })
		for _, n := range c.nodes {
			n.has("g", "edited")
			n.gone("f")
			st, err := os.Stat(n.path("g"))
			if c.ok(err); st.Mode().Perm() != 0o700 {
				t.Errorf("g has mode %v\n%s", st.Mode(), c.story())
			}
		}
		c.moved("f", "g")
		c.noRecords()
	})
}

// TestRenamedAndEdited: so is one that was written to, on the machine that made it or on another.
func TestRenamedAndEdited(t *testing.T) {
	t.Parallel()
	inBothOrders(t, func(t *testing.T, c *cluster, first int) {
		a, b := c.nodes[0], c.nodes[1]
		a.needsBirths(t)
		c.nodes[first].write("f", "old")
		c.meet(first, func() { a.rename("f", "g"); a.write("g", "mine") }, func() { b.write("f", "theirs") })
		for _, n := range c.nodes {
			n.has("g", []string{"mine", "theirs"}[first])
			n.gone("f")
		}
		c.moved("f", "g")
		c.inHistory("mine")
		c.inHistory("theirs")
		c.oneConflictAt("g")
	})
}

// TestRenamedAndChangedByOne: one writer's renames with changes are renames in history, and no conflict,
// whatever else he did at once, and also where his machine has not heard of what he did before.
func TestRenamedAndChangedByOne(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name, to string
		do       step
	}{
		{"into new directories", "x/y/g", func(n *node) {
			n.mkdir("x/y")
			n.chmod("x", 0o700)
			n.rename("d/f", "x/y/g")
			n.write("x/y/g", "more")
			n.remove("d")
		}},
		{"into what was a file", "e/g", func(n *node) { n.remove("e"); n.mkdir("e"); n.rename("d/f", "e/g"); n.write("e/g", "more") }},
		{"with its directory", "x/f", func(n *node) { n.write("d/f", "more"); n.rename("d", "x") }},
		{"beside another rename", "g", func(n *node) { n.rename("d/f", "g"); n.write("g", "more"); n.rename("e", "h") }},
		{"exchanged", "e", func(n *node) { n.rename("d/f", "t"); n.rename("e", "d/f"); n.rename("t", "e"); n.chmod("e", 0o700) }},
		{"with a second link", "g", func(n *node) {
			n.rename("d/f", "g")
			n.c.ok(os.Link(n.path("g"), n.path("h")))
			n.chmod("g", 0o700)
		}},
	} {
		for _, offline := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/offline %v", k.name, offline), func(t *testing.T) {
				t.Parallel()
				c := startCluster(t, 2)
				a := c.nodes[0]
				a.needsBirths(t)
				a.set(offline, false)
				a.write("d/f", "old")
				a.write("e", "other")
				if a.captured(); !offline {
					c.settled()
				}
				var want map[string]string
				a.atOnce(func() { k.do(a); want = a.disk() })
				c.done()
				if got := c.nodes[1].disk(); !maps.Equal(got, want) {
					t.Errorf("got\n%swant\n%s%s", render(got), render(want), c.story())
				}
				c.moved("d/f", k.to)
				c.noRecords()
			})
		}
	}
}

// TestRenamedAndEditedMeetsOthers: the edit is kept, once, whatever others did to the file meanwhile.
func TestRenamedAndEditedMeetsOthers(t *testing.T) {
	t.Parallel()
	for name, theirs := range map[string]step{
		"removed":        func(n *node) { n.remove("f") },
		"renamed alike":  func(n *node) { n.rename("f", "g") },
		"renamed":        func(n *node) { n.rename("f", "h") },
		"took the name":  func(n *node) { n.write("g", "theirs") },
		"gave it a mode": func(n *node) { n.chmod("f", 0o700) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBothOrders(t, func(t *testing.T, c *cluster, first int) {
				a, b := c.nodes[0], c.nodes[1]
				a.needsBirths(t)
				a.write("f", "old")
				c.meet(first, func() { a.rename("f", "g"); a.write("g", "mine") }, func() { theirs(b) })
				b.gone("f")
				if got := render(b.disk()); strings.Count(got, `"mine"`) != 1 {
					t.Errorf("want the edit once\n%s%s", got, c.story())
				}
			})
		})
	}
}

// TestRenamedAndEditedWhileWatched: the two are one rename and one edit also as the watcher tells them.
func TestRenamedAndEditedWhileWatched(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a := c.nodes[0]
	a.needsBirths(t)
	a.write("f", "old")
	c.settled()
	a.rename("f", "g")
	a.write("g", "and more")
	c.nodes[1].comes("g", "and more")
	c.done()
	c.moved("f", "g")
	c.noRecords()
}

// TestNewFileWithAnOldNumber: a file that was given the inode number of a removed one is not that one,
// though both be empty: an edit made elsewhere does not come to it.
func TestNewFileWithAnOldNumber(t *testing.T) {
	t.Parallel()
	for _, texts := range [][2]string{{"old", "new"}, {"", ""}} {
		t.Run(texts[0], func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			a.write("f", texts[0])
			c.settled()
			b.set(true, false)
			b.write("f", "edited")
			b.captured()
			a.pause()
			a.remove("f")
			a.write("g", texts[1])
			f, err := a.engine.openFS()
			c.ok(err)
			defer f.Close()
			st, err := f.Lstat("g")
			c.ok(err)
			old, _, err := a.local.Get(c.folder, "f")
			c.ok(err)
			row, batch := old, a.local.NewBatch()
			row.Stat.Ino = st.Ino // whichever number the disk has chosen
			batch.Put(c.folder, "f", row, &old)
			c.ok(batch.Commit(true))
			a.resume()
			a.committed()
			c.done()
			b.has("f", "edited")
			b.has("g", texts[1])
		})
	}
}

// TestManyRenamedAndChanged: all files of a folder are renamed and changed, more than fit into a commit. That is
// no mass deletion.
func TestManyRenamedAndChanged(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	const count = 120
	each := func(do func(p string)) {
		a.atOnce(func() {
			for i := range count {
				do(fmt.Sprintf("t/%d/f%d", i%10, i))
			}
		})
	}
	a.needsBirths(t)
	a.commitMax = 16 << 10
	a.many(count)
	c.settled()
	each(func(p string) { a.rename(p, p+"-x"); a.chmod(p+"-x", 0o700) })
	c.done()
	c.moved("t/0/f0", "t/0/f0-x")
	each(func(p string) { a.rename(p+"-x", p+"-y"); a.write(p+"-y", p) })
	c.done()
	for i := range count {
		p := fmt.Sprintf("t/%d/f%d", i%10, i)
		b.has(p+"-y", p)
		c.moved(p+"-x", p+"-y")
	}
	c.noRecords()
}

func (c *cluster) oneConflictAt(p id.Path) {
	c.t.Helper()
	v := c.leader.View()
	defer v.Close()
	var all []meta.Conflict
	c.ok(v.Conflicts(c.folder, func(x meta.Conflict) error { all = append(all, x); return nil }))
	if len(all) != 1 || all[0].Path != p {
		c.t.Fatalf("conflicts %+v, want one, about %s\n%s", all, p, c.story())
	}
}
