package folder

import (
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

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

// TestRenamedAndChangedByOne: one writer's renames with changes are renames in history, and no conflict,
// whatever else he did at once, and also where his machine has not heard of what he did before.
func TestRenamedAndChangedByOne(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, k := range []struct {
		name, to string
		do       step
	}{
		{"into new directories", "x/y/g", func(n *node) {
			n.mkdir("x/y")
			n.chmod("x", 0o700)
			n.rename("d/f", "x/y/g")
			n.chmod("x/y/g", 0o700)
			n.remove("d")
		}},
		{"into what was a file", "e/g", func(n *node) { n.remove("e"); n.mkdir("e"); n.rename("d/f", "e/g"); n.chmod("e/g", 0o700) }},
		{"with its directory", "x/f", func(n *node) { n.chmod("d/f", 0o700); n.rename("d", "x") }},
		{"beside another rename", "g", func(n *node) { n.rename("d/f", "g"); n.chmod("g", 0o700); n.rename("e", "h") }},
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
					t.Errorf("got\n%swant\n%s%s", renderTree(got), renderTree(want), c.story())
				}
				c.moved("d/f", k.to)
				c.noRecords()
			})
		}
	}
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
			a.giveNumber("f", "g")
			a.resume()
			a.committed()
			c.done()
			b.has("f", "edited")
			b.has("g", texts[1])
		})
	}
}

// giveNumber makes it so that what is at to has the inode number that is recorded at from, whichever the disk has chosen.
func (n *node) giveNumber(from, to id.Path) {
	f, err := vfs.OpenReal(n.root)
	n.c.ok(err)
	defer f.Close()
	st, err := f.Lstat(to)
	n.c.ok(err)
	old, _, err := n.local.Get(n.c.folder, from)
	n.c.ok(err)
	row, batch := old, n.local.NewBatch()
	row.Stat.Ino = st.Ino
	batch.Put(n.c.folder, from, row, &old)
	n.c.ok(batch.Commit(true))
}

// TestNewSymlinkWithAnOldNumber: nor is a link, though it has the same target.
func TestNewSymlinkWithAnOldNumber(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.ok(os.Symlink("v1", a.path("current")))
	c.settled()
	b.set(true, false)
	b.remove("current")
	c.ok(os.Symlink("v2", b.path("current")))
	b.captured()
	a.pause()
	a.remove("current")
	c.ok(os.Symlink("v1", a.path("previous")))
	a.giveNumber("current", "previous")
	a.resume()
	a.committed()
	c.done()
	for p, want := range map[string]string{"current": "v2", "previous": "v1"} {
		if got, err := os.Readlink(a.path(p)); got != want {
			t.Errorf("%s leads to %q, want %q: %v\n%s", p, got, want, err, c.story())
		}
	}
}

// TestManyRenamedAndChanged: all files of a folder are renamed and changed, more than fit into a commit. That is
// no mass deletion.
func TestManyRenamedAndChanged(t *testing.T) {
	testutil.SkipUnlessExtended(t)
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
	a.commitMax = 26 << 10
	a.many(count)
	c.settled()
	each(func(p string) { a.rename(p, p+"-x"); a.chmod(p+"-x", 0o700) })
	c.done()
	c.moved("t/0/f0", "t/0/f0-x")
	if got, want := b.disk(), a.disk(); !maps.Equal(got, want) {
		t.Errorf("got\n%swant\n%s", renderTree(got), renderTree(want))
	}
	c.noRecords()
}

// TestB08FinishedAndRenamed: a download of which a part is in history is finished and given its name. No revision has
// the part under that name.
func TestB08FinishedAndRenamed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a := c.nodes[0]
	a.write("x.part", "half")
	c.settled()
	a.atOnce(func() { a.write("x.part", "half and the rest"); a.rename("x.part", "x") })
	c.done()
	v := c.leader.View()
	defer v.Close()
	for r := c.head().Revision; r > 0; r-- {
		x, _, err := v.At(c.folder, "x", r)
		if c.ok(err); x.Entry.Kind == meta.File && x.Entry.Size == int64(len("half")) {
			t.Errorf("revision %d has the half\n%s", r, c.story())
		}
	}
}
