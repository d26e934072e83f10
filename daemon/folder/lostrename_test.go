package folder

import (
	"errors"
	"strings"
	"testing"
)

// TestLostThenRenamed: b's version of f lost, and its user gives it another name before b
// hears of that: a name that others have taken. There is one copy of it, not one of each name.
func TestLostThenRenamed(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name string
		then func(a, b *node) // what others, and b's user, do with f's place
	}{
		{"removed", func(a, _ *node) { a.remove("f") }},
		{"directory", func(a, b *node) { a.remove("f"); a.mkdir("f"); b.mkdir("f") }},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			b.set(false, true)
			a.write("f", "theirs")
			a.committed()
			b.write("f", "mine")
			b.captured()
			eventually(t, "b's version to be sent", func() error {
				if c.head().Revision < 2 {
					return errors.New("not yet")
				}
				return nil
			})
			b.end()
			b.rename("f", "g")
			a.write("g", "taken")
			k.then(a, b)
			a.committed()
			b.set(false, false)
			b.caught()
			b.start()
			c.done()
			copies := 0
			for p, x := range a.disk() {
				if strings.Contains(p, "(conflict ") && strings.Contains(x, `"mine"`) {
					copies++
				}
			}
			if copies != 1 {
				t.Errorf("%d copies of what lost\n%s%s", copies, c.story(), renderTree(a.disk()))
			}
			a.has("g", "taken")
			b.remove("f") // known to b, whatever it is now
			c.done()
			a.gone("f")
		})
	}
}

// TestRenamedBelowItsOwnName: a file took a directory's place, and before that is committed it
// goes into a new directory of its name. One writer alone makes no conflict by that.
func TestRenamedBelowItsOwnName(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	n := c.nodes[0]
	n.write("a/x", "x")
	n.write("c", "mine")
	c.settled()
	n.set(true, false)
	n.remove("a")
	n.rename("c", "a")
	n.captured()
	n.end() // so that all is found at once
	n.rename("a", "t")
	n.mkdir("a")
	n.rename("t", "a/a")
	n.start()
	n.captured()
	c.done()
	n.has("a/a", "mine")
	c.noRecords()
}
