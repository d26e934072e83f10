package folder

import (
	"errors"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestRenamesTogether: renames that go on from each other, move up in a row or change
// places, found at once or one after the other. Others' edits made meanwhile follow each
// file to where it went, though something else is at its old path by then.
func TestRenamesTogether(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	mv := func(from, to string) step { return func(n *node) { n.rename(from, to) } }
	for _, k := range []struct {
		name    string
		steps   []step
		a, b, c string // where what was a, b and c is in the end
	}{
		{"twice", []step{mv("a", "t"), mv("t", "d")}, "d", "b", "c"},
		{"there and back", []step{mv("a", "t"), mv("t", "a")}, "a", "b", "c"},
		{"row", []step{mv("c", "d"), mv("b", "c"), mv("a", "b")}, "b", "c", "d"},
		{"swap", []step{mv("a", "t"), mv("b", "a"), mv("t", "b")}, "b", "a", "c"},
		{"round", []step{mv("a", "t"), mv("c", "a"), mv("b", "c"), mv("t", "b")}, "b", "c", "a"},
	} {
		for _, what := range []string{"files", "directories"} {
			for _, how := range []string{"at once", "step by step", "step by step, offline"} {
				t.Run(k.name+"/"+what+"/"+how, func(t *testing.T) {
					t.Parallel()
					c := startCluster(t, 2)
					a, b := c.nodes[0], c.nodes[1]
					in := func(p string) string { return p }
					if what == "directories" {
						in = func(p string) string { return p + "/f" }
					}
					for _, p := range []string{"a", "b", "c"} {
						a.write(in(p), "old "+p)
					}
					c.settled()
					a.set(how == "step by step, offline", false)
					b.set(how != "step by step, offline", false)
					b.write(in("a"), "a, edited")
					b.write(in("b"), "b, edited")
					b.captured()
					if how == "at once" {
						a.end() // so that all is found at once
					}
					for _, s := range k.steps {
						s(a)
						if how != "at once" {
							a.captured()
						}
					}
					if how == "at once" {
						a.times.CloseAfter = patience
						a.start()
					}
					if how != "step by step, offline" {
						a.committed()
					}
					c.done()
					for _, n := range c.nodes {
						n.has(in(k.a), "a, edited")
						n.has(in(k.b), "b, edited")
						n.has(in(k.c), "old c")
					}
					c.inHistory("old a") // an edit that followed it replaced it
					c.inHistory("old b")
					c.noRecords()
				})
			}
		}
	}
}

// TestSwapSeenHalfWay: of names that are being exchanged, what was seen too early waits for
// the rest, for as long as a program may take to save a file.
func TestSwapSeenHalfWay(t *testing.T) {
	t.Parallel()
	for _, third := range []string{"t", "a.tmp"} {
		t.Run(third, func(t *testing.T) { t.Parallel(); swapSeenHalfWay(t, third) })
	}
}

func swapSeenHalfWay(t *testing.T, third string) {
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("a", "old a")
	a.write("b", "old b")
	c.settled()
	b.set(true, false)
	b.write("a", "a, edited")
	b.captured()
	a.engine.mu.Lock() // nothing is decided until t was read, and b has its new name
	a.engine.savingFor = patience
	a.rename("a", third)
	eventually(t, third+" to be read", func() error {
		if a.steps(id.Path(third), trace.Hashed) == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	a.rename("b", "a")
	a.slowly(third, a.engine.mu.Unlock)
	a.rename(third, "b")
	c.done()
	for _, n := range c.nodes {
		n.has("a", "old b")
		n.has("b", "a, edited")
	}
	c.noRecords()
}

// TestSwapByABackupsName: who exchanges names by way of one that backups have, and takes longer than a
// program that saves a file, puts nothing aside, though the first two of his renames are found at once.
func TestSwapByABackupsName(t *testing.T) {
	t.Parallel()
	for _, k := range []struct{ what, in string }{{"files", ""}, {"directories", "/f"}} {
		t.Run(k.what, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			a.write("a"+k.in, "old a")
			a.write("b"+k.in, "old b")
			c.settled()
			b.set(true, false)
			b.write("a"+k.in, "a, edited")
			b.captured()
			a.end()
			a.saving, a.times.CloseAfter = -1, patience
			a.rename("a", "a.tmp")
			a.rename("b", "a")
			a.start()
			a.committed()
			a.rename("a.tmp", "b")
			a.committed()
			c.done()
			for _, n := range c.nodes {
				n.has("a"+k.in, "old b")
				n.has("b"+k.in, "a, edited")
			}
			c.noRecords()
		})
	}
}

// TestSwapSeenOneByOne: the watcher tells of each file at its own time; those that were left for later
// come with the next batch. Not what may be half written.
func TestSwapSeenOneByOne(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	a.write("a", "old a")
	a.write("b", "old b")
	c.settled()
	a.pause() // so that nothing is decided
	a.rename("a", "a.tmp")
	a.rename("b", "a")
	a.write("new", "half")
	e := a.engine
	for _, p := range []id.Path{"a", "a.tmp", "b", "new", "a"} {
		e.waiting.add(p)
	}
	f, err := e.openFS()
	c.ok(err)
	defer f.Close()
	for _, want := range []string{"a.tmp a", "a.tmp"} {
		all, err := e.withWaiting(f, []*found{{path: "a.tmp"}})
		c.ok(err)
		var got []string
		for _, fd := range all {
			got = append(got, string(fd.path))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q, want %s", got, want)
		}
	}
}
