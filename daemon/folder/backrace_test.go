package folder

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/chunks"
)

// TestChangedWhileBytesAreGivenBack: what a program wrote into the old version of f, as a received
// one took its place, is given back as a change of that old version. What the user does to f
// himself, before or after that, he does to the received one: it neither goes where those bytes go,
// nor do they go over it.
func TestChangedWhileBytesAreGivenBack(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	edit := func(n *node) { n.write("f", "newer") }
	for _, k := range []struct {
		name    string
		earlier bool // before the bytes are given back
		cut     bool // and not sent before
		do      step
		want    map[string]string // "": nothing
	}{
		{"edited", false, true, edit, map[string]string{"f": "newer"}},
		{"removed", false, true, func(n *node) { n.remove("f") }, map[string]string{"f": ""}},
		{"renamed", false, true, func(n *node) { n.rename("f", "g") }, map[string]string{"f": "", "g": "new"}},
		{"edited before", true, false, edit, map[string]string{"f": "newer"}},
		{"edited before, offline", true, true, edit, map[string]string{"f": "newer"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			a.write("f", "old")
			c.settled()
			old := filepath.Join(c.dir, "old") // a way to the file that is displaced
			c.ok(os.Link(b.path("f"), old))
			b.unswept.Store(true)
			a.write("f", "new")
			a.committed()
			b.caught()
			b.follows()
			b.set(k.cut, false)
			c.ok(os.WriteFile(old, []byte("raced"), 0o644))
			b.unswept.Store(false)
			if k.earlier {
				k.do(b)
				b.captured()
			}
			eventually(t, "the bytes to be given back", func() error {
				if files, _ := b.engine.exec.DisplacedFiles(); files > 0 {
					return errors.New("not yet")
				}
				return nil
			})
			if !k.earlier {
				k.do(b)
				b.captured()
			}
			c.done()
			for _, n := range c.nodes {
				for p, text := range k.want {
					if text == "" {
						n.gone(p)
					} else {
						n.has(p, text)
					}
				}
				n.holdsText("raced")
			}
			c.conflicts(1)
		})
	}
}

// TestGivenBackToItsCopy: b's version of f lost, and a program of b's writes on into it after the
// other one took its place. That goes to the copy, as all that is built on it, though b's outcome
// was not needed for anything else any more.
func TestGivenBackToItsCopy(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("f", "old")
	c.settled()
	b.set(true, false)
	a.write("f", "theirs")
	a.committed()
	b.write("f", "mine")
	b.captured()
	old := filepath.Join(c.dir, "old") // a way to the file that is displaced
	c.ok(os.Link(b.path("f"), old))
	b.unswept.Store(true)
	c.settled()
	b.has("f", "theirs")
	c.ok(os.WriteFile(old, []byte("mine, and more"), 0o644))
	b.unswept.Store(false)
	b.write("g", "with which b says what it has heard")
	b.committed()
	eventually(t, "the bytes to be given back", func() error {
		if files, _ := b.engine.exec.DisplacedFiles(); files > 0 {
			return errors.New("not yet")
		}
		return nil
	})
	c.done()
	c.conflicts(1)
	a.has("f", "theirs")
	a.holdsText("mine, and more")
}

// TestGivenBackThoughRefused: the file is gone once its bytes are queued, so they are proposed again
// where the cluster refuses that, as after a home was restored from a backup.
func TestGivenBackThoughRefused(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("f", "old")
	c.settled()
	old := filepath.Join(c.dir, "old") // a way to the file that is displaced
	c.ok(os.Link(b.path("f"), old))
	b.unswept.Store(true)
	a.write("f", "new")
	a.committed()
	b.caught()
	b.follows()
	c.refuseNext(b)
	c.ok(os.WriteFile(old, []byte("raced"), 0o644))
	b.unswept.Store(false)
	eventually(t, "the bytes to be given back", func() error {
		if files, _ := b.engine.exec.DisplacedFiles(); files > 0 {
			return errors.New("not yet")
		}
		return nil
	})
	c.done()
	c.inHistory("raced")
	a.has("f", "new")
	a.holdsText("raced")
}

// TestAppendedToWhatWasDisplaced: a program that had opened the old version of f, as a received one took
// its place, writes on at its end. What b had of the old version, it has.
func TestAppendedToWhatWasDisplaced(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, mode := range []Mode{ModeBoth, ModeReceive} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			b.setMode(mode)
			a.write("f", "old")
			a.committed()
			b.follows()
			b.unswept.Store(true)
			a.write("f", "new")
			a.committed()
			b.follows()
			old, err := filepath.Glob(b.path(".lockstep/kept/p-*/*"))
			if err != nil || len(old) != 1 {
				t.Fatalf("displaced: %q %v", old, err)
			}
			c.ok(os.WriteFile(old[0], []byte("old, and more"), 0o644))
			b.unswept.Store(false)
			eventually(t, "the bytes to be given back", func() error {
				if files, _ := b.engine.exec.DisplacedFiles(); files > 0 {
					return errors.New("not yet")
				}
				return nil
			})
			got, err := b.chunks.Get(t.Context(), chunks.Sum(chunks.Chunk, []byte("old")), chunks.Chunk, nil)
			if err != nil || string(got) != "old" {
				t.Errorf("%q %v", got, err)
			}
		})
	}
}
