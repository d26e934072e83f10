package folder

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestWidenedBelowOwnRename: what this node's user has renamed, with a directory or alone, and whose record
// was let go before history had the new name, has one again once it is kept: what he does to it then is no
// conflict with himself, and what he deletes stays deleted.
func TestWidenedBelowOwnRename(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, k := range []struct {
		name string
		deed func(b *node) // while no outcome comes; it leaves big/new/{f,sub/g}
	}{
		{"a directory that history has", func(b *node) { b.rename("big/old", "big/new") }},
		{"one that was renamed again", func(b *node) {
			b.rename("big/old", "big/then")
			b.captured()
			b.rename("big/then", "big/new")
		}},
		{"one of which a part was renamed first", func(b *node) {
			b.rename("big/old/sub", "big/old/part")
			b.captured()
			b.rename("big/old", "big/new")
			b.captured()
			b.rename("big/new/part", "big/new/sub")
		}},
		{"one that is new too", func(b *node) {
			b.remove("big/old")
			b.captured()
			b.write("big/made/f", "f1")
			b.write("big/made/sub/g", "g1")
			b.captured()
			b.rename("big/made", "big/new")
		}},
		{"one in which a file was edited", func(b *node) {
			b.write("big/old/f", "f0")
			b.captured()
			b.rename("big/old", "big/new")
			b.captured()
			b.write("big/new/f", "f1")
		}},
		{"files alone", func(b *node) {
			b.mkdir("big/new/sub")
			b.captured()
			b.rename("big/old/f", "big/new/f")
			b.rename("big/old/sub/g", "big/new/sub/g")
		}},
		{"files whose first name history has by now", func(b *node) {
			b.write("big/then/f", "f1")
			b.write("big/then/g", "g1")
			b.captured()
			b.c.nodes[0].follows()
			first := b.c.head()
			b.mkdir("big/new/sub")
			b.rename("big/then/f", "big/new/f")
			b.rename("big/then/g", "big/new/sub/g")
			b.captured()
			b.stepTo(first.Revision)
			eventually(b.c.t, "the first outcome to be taken", func() error {
				return b.local.Queue(b.c.folder, 1, func(it local.Item) error {
					if it.Sequence <= first.Sequence {
						return fmt.Errorf("change %d is queued", it.Sequence)
					}
					return nil
				})
			})
		}},
	} {
		t.Run(k.name, func(t *testing.T) {
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			b.write("docs/x", "x")
			a.write("big/old/f", "f1")
			a.write("big/old/sub/g", "g1")
			c.settled()
			b.set(false, true)
			k.deed(b)
			b.captured()
			a.follows()
			b.keep("/docs")
			b.captured()
			b.setKept("")
			b.end()
			hit := false
			onceAt(t, "folder/widened", func() { // all is compared, and now the history comes
				hit = true
				for _, p := range []id.Path{"big/new", "big/new/f", "big/new/sub", "big/new/sub/g"} {
					if r, ok, err := b.local.Get(c.folder, p); err != nil || !ok || r.Base.Own == 0 {
						t.Errorf("%s has the record %+v, %v, %v", p, r, ok, err)
					}
				}
				b.set(false, false)
				b.caught()
				b.write("big/new/f", "f2")
				b.remove("big/new/sub")
			})
			b.start()
			within(t, "compare", b.engine.Compared)
			c.done()
			if !hit {
				t.Fatal("nothing was compared")
			}
			a.has("big/new/f", "f2")
			a.gone("big/new/sub")
			c.conflicts(0)
		})
	}
}

// TestWidenedOwnLinkChanged: a link that its user has let point elsewhere while it was not kept is an edit of
// what he had proposed.
func TestWidenedOwnLinkChanged(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	b.write("docs/x", "x")
	c.settled()
	b.set(false, true)
	b.mkdir("big")
	b.symlink("one", "big/link")
	b.captured()
	a.follows()
	b.keep("/docs")
	b.remove("big/link")
	b.symlink("two", "big/link")
	b.keep("")
	b.captured()
	c.done()
	if to := c.tree()["big/link"]; to != "link two" {
		t.Errorf("history has %q\n%s", to, c.story())
	}
	c.conflicts(0)
}
