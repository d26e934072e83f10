package folder

import "testing"

// TestDeletedBelowARename: one node deletes a file while another renames the directory
// that it is in. It is gone everywhere, without a restart.
func TestDeletedBelowARename(t *testing.T) {
	t.Parallel()
	for _, cut := range []string{"cut", "held"} {
		t.Run(cut, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 3)
			a, b := c.nodes[0], c.nodes[1]
			a.write("d/x", "x")
			a.write("d/s/y", "y")
			a.write("d/z", "z")
			c.settled()
			b.set(cut == "cut", cut == "held")
			a.remove("d/x")
			a.remove("d/s")
			a.committed()
			b.rename("d", "e")
			b.captured()
			c.done()
			b.has("e/z", "z")
			b.gone("e/x")
			b.gone("e/s")
		})
	}
}

// TestRemovedWhereADirectoryCame: b's user makes a file and removes it, with its directory,
// before b knows that others have a directory of that name, which stays. No copy of the file does.
func TestRemovedWhereADirectoryCame(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	b.set(true, true)
	b.write("d/f", "mine")
	b.captured()
	a.write("d/f/g", "theirs")
	a.committed()
	for range 10 {
		b.step() // it learns of that, and cannot send
	}
	b.remove("d")
	b.captured()
	c.done()
	a.has("d/f/g", "theirs")
	c.inHistory("mine")
	if all := a.disk(); len(all) != 3 {
		t.Errorf("want d, d/f and d/f/g\n%s", renderTree(all))
	}
}
