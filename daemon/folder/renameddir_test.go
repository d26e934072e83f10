package folder

import (
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestRemovedWhereRenamed: one takes a file out of a directory; the other, cut off, renames the directory and
// removes it there. The file stays.
func TestRemovedWhereRenamed(t *testing.T) {
	t.Parallel()
	for _, what := range []string{"old", "old/a"} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			a.write("c/a", "one")
			a.write("c/b", "two")
			c.settled()
			b.set(true, false)
			a.rename("c/a", "a")
			a.committed()
			b.rename("c", "old")
			b.captured()
			b.remove(what)
			b.captured()
			c.settled()
			a.has("a", "one")
		})
	}
}

// TestMadeWhereRenamed: one takes a file out of a directory, and the other has followed that while something
// else is still to come. Cut off, he renames the directory and makes another file there. Both files stay.
func TestMadeWhereRenamed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("c/a", "one")
	a.write("c/b", "two")
	c.settled()
	c.mu.Lock()
	c.missing = map[id.Digest]bool{chunks.Sum(chunks.Chunk, []byte("big")): true}
	c.mu.Unlock()
	a.write("big", "big")
	a.committed()
	a.rename("c/a", "a")
	a.committed()

	eventually(t, "b to have a", b.eventuallyHas("a", "one"))
	b.gone("c/a")
	b.gone("big")
	b.set(true, false)
	// The lock waits for the move to finish. Renaming its source directory sooner would undo it.
	b.engine.mu.Lock()
	b.rename("c", "d")
	b.engine.mu.Unlock()
	b.captured()
	b.write("d/a", "new")
	b.captured()
	b.has("a", "one")
	b.has("d/a", "new")
	c.mu.Lock()
	c.missing = nil
	c.mu.Unlock()
	c.settled()
	a.has("a", "one")
	a.has("d/a", "new")
}
