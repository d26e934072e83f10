package folder

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// steps counts how often the path came to a step of its way.
func (n *node) steps(p id.Path, name string) (count int) {
	for _, s := range n.engine.Trace(p) {
		if s.Name == name {
			count++
		}
	}
	return count
}

// slowly does something to the disk and returns when the engine has decided on what it did
// to the path: the user's program was stopped there for a moment.
func (n *node) slowly(p string, do func()) {
	n.c.t.Helper()
	at := id.Path(p)
	left, queued := n.steps(at, trace.Postponed), n.steps(at, trace.Queued)
	do()
	eventually(n.c.t, "a decision on "+p, func() error {
		if n.steps(at, trace.Postponed) == left && n.steps(at, trace.Queued) == queued {
			return errors.New("none yet")
		}
		return nil
	})
}

// copyOf makes a copy as editors do that must keep the file's inode.
func (n *node) copyOf(from, to string) {
	n.c.t.Helper()
	text, err := os.ReadFile(n.path(from))
	n.c.ok(err)
	n.write(to, string(text))
}

// saves are how programs save f.txt; each writes the text "saved".
var saves = []struct {
	name  string
	rules string // for what is ignored
	save  func(n *node)
}{
	{"emacs", "", func(n *node) { n.rename("f.txt", "f.txt~"); n.write("f.txt", "saved") }},
	{"emacs, slowly", "", func(n *node) {
		n.symlink("me@here.1", ".#f.txt")
		n.slowly("f.txt~", func() { n.rename("f.txt", "f.txt~") })
		n.write("f.txt", "saved")
		n.remove(".#f.txt")
	}},
	{"emacs, slowly, numbered", "", func(n *node) {
		n.slowly("f.txt.~3~", func() { n.rename("f.txt", "f.txt.~3~") })
		n.write("f.txt", "saved")
	}},
	{"emacs, slowly, backups ignored", "*~\n", func(n *node) {
		n.slowly("f.txt", func() { n.rename("f.txt", "f.txt~") })
		n.write("f.txt", "saved")
	}},
	{"emacs, backup by copying", "", func(n *node) { n.copyOf("f.txt", "f.txt~"); n.write("f.txt", "saved") }},
	{"vim", "", func(n *node) {
		n.write(".f.txt.swp", "b0VIM")
		n.write("4913", "")
		n.remove("4913")
		n.rename("f.txt", "f.txt~")
		n.write("f.txt", "saved")
		n.remove("f.txt~")
		n.remove(".f.txt.swp")
	}},
	{"vim, slowly", "", func(n *node) {
		n.slowly("f.txt~", func() { n.rename("f.txt", "f.txt~") })
		n.write("f.txt", "saved")
		n.remove("f.txt~")
	}},
	{"vim, backupcopy=yes", "", func(n *node) { n.copyOf("f.txt", "f.txt~"); n.write("f.txt", "saved"); n.remove("f.txt~") }},
	{"gedit, slowly", "", func(n *node) {
		n.slowly(".goutputstream-X1", func() { n.write(".goutputstream-X1", "saved") })
		n.rename(".goutputstream-X1", "f.txt")
	}},
	{"sed -i", "", func(n *node) { n.write("sedA1b2", "saved"); n.rename("sedA1b2", "f.txt") }},
	{"sed -i.bak, slowly", "", func(n *node) {
		n.slowly("sedA1b2", func() { n.write("sedA1b2", "saved") })
		n.slowly("f.txt.bak", func() { n.rename("f.txt", "f.txt.bak") })
		n.rename("sedA1b2", "f.txt")
	}},
	{"by two renames, found at once", "", func(n *node) {
		n.write("new", "saved")
		n.committed()
		n.end()
		n.rename("f.txt", "f.txt.old")
		n.rename("new", "f.txt")
		n.start()
	}},
	{"LibreOffice", "", func(n *node) {
		n.write(".~lock.f.txt#", ",me,here")
		n.slowly("lu1234.tmp", func() { n.write("lu1234.tmp", "saved") })
		n.rename("lu1234.tmp", "f.txt")
		n.remove(".~lock.f.txt#")
	}},
}

// TestSaves: however a program saves a file, history has an edit of that file, and an
// edit made elsewhere at the same time meets it there, not at a backup.
func TestSaves(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, k := range saves {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 2)
			t.Cleanup(c.close)
			c.nodes[0].saving = 10 * time.Second // however slow the machine is
			c.start()
			a, b := c.nodes[0], c.nodes[1]
			if k.rules != "" {
				a.write(".lockstepignore", k.rules)
			}
			a.write("f.txt", "old")
			c.settled()
			b.set(true, false)
			b.write("f.txt", "elsewhere")
			b.captured()
			k.save(a)
			a.committed()
			a.has("f.txt", "saved")
			c.settled()
			for _, n := range c.nodes {
				n.has("f.txt", "saved")
			}
			c.inHistory("elsewhere")
			c.meets("f.txt")
			c.quiet()
		})
	}
}

// meets fails unless the path was there in all its versions, none came from elsewhere, and
// there is one conflict, which is about it.
func (c *cluster) meets(p id.Path) {
	c.t.Helper()
	v := c.leader.View()
	defer v.Close()
	c.ok(v.History(c.folder, p, func(ver meta.Version) error {
		if ver.Entry.Kind != meta.File || ver.From != "" {
			c.t.Fatalf("in revision %d %s is %s, from %q\n%s", ver.Revision, p, ver.Entry.Kind, ver.From, c.story())
		}
		return nil
	}))
	var all []meta.Conflict
	c.ok(v.Conflicts(c.folder, func(x meta.Conflict) error { all = append(all, x); return nil }))
	if len(all) != 1 || all[0].Path != p || !strings.HasPrefix(string(all[0].CopyPath), "f (conflict") {
		c.t.Fatalf("conflicts %+v, want one, about %s\n%s", all, p, c.story())
	}
}

// TestRenameToALongerName: what is no save is told as the rename that it is, a moment
// later, and others' edits follow it.
func TestRenameToALongerName(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("notes", "old")
	c.settled()
	b.set(true, false)
	b.write("notes", "edited")
	b.captured()
	a.rename("notes", "notes.txt")
	c.settled()
	for _, n := range c.nodes {
		n.has("notes.txt", "edited")
		n.gone("notes")
	}
	c.noRecords()
}
