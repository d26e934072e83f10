package folder

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// TestKindsChange: a path becomes something of another kind, and that again, while what it
// was is edited elsewhere. Nothing that either side wrote is lost, and all disks agree.
func TestKindsChange(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	kinds := map[string]struct{ as, edit step }{
		"file":      {func(n *node) { n.write("x", "a file") }, func(n *node) { n.write("x", "edited") }},
		"directory": {func(n *node) { n.write("x/in/f", "in a directory") }, func(n *node) { n.write("x/in/f", "edited"); n.write("x/new", "new") }},
		"symlink":   {func(n *node) { n.symlink("there", "x") }, func(n *node) { n.remove("x"); n.symlink("elsewhere", "x") }},
	}
	for was, from := range kinds {
		for is, to := range kinds {
			if was == is {
				continue
			}
			for _, how := range []string{"first", "second", "and back"} {
				t.Run(fmt.Sprint(was, " to ", is, "/", how), func(t *testing.T) {
					t.Parallel()
					c := startCluster(t, 2)
					a, b := c.nodes[0], c.nodes[1]
					from.as(a)
					c.settled()
					b.set(true, false)
					from.edit(b)
					b.captured()
					if how == "second" { // the edit is in history when the kind changes
						a.set(false, true)
						b.set(false, false)
						b.committed()
					}
					a.remove("x")
					to.as(a)
					a.captured()
					if how == "and back" {
						a.remove("x")
						from.as(a)
						a.captured()
					}
					c.done()
					if was == "symlink" {
						c.linkInHistory("elsewhere")
					} else {
						c.inHistory("edited")
					}
					for _, n := range c.nodes {
						if was == "symlink" {
							n.holdsLink("elsewhere")
						} else {
							n.holdsText("edited")
						}
					}
				})
			}
		}
	}
}

// linkInHistory fails unless some revision has a symlink to that target.
func (c *cluster) linkInHistory(to string) {
	c.t.Helper()
	v := c.leader.View()
	defer v.Close()
	h, err := v.Head(c.folder)
	c.ok(err)
	found := false
	for r := id.Revision(1); r <= h.Revision; r++ {
		c.ok(v.Changes(c.folder, r, func(x meta.Version) error {
			found = found || x.Entry.Target == to || x.Lost.Target == to
			return nil
		}))
	}
	if !found {
		c.t.Fatalf("the link to %s is lost\n%s", to, c.story())
	}
}

// holdsLink fails unless some symlink on the node's disk has that target.
func (n *node) holdsLink(to string) {
	n.c.t.Helper()
	for _, d := range n.disk() {
		if d == "link "+to {
			return
		}
	}
	n.c.t.Fatalf("no link to %s is on %s\n%s%s", to, n.root, renderTree(n.disk()), n.c.story())
}

// holdsText fails unless some file on the node's disk has the text.
func (n *node) holdsText(text string) {
	n.c.t.Helper()
	for _, d := range n.disk() {
		if strings.Contains(d, fmt.Sprintf(" %q ", text)) {
			return
		}
	}
	n.c.t.Fatalf("%q is not on %s\n%s%s", text, n.root, renderTree(n.disk()), n.c.story())
}
