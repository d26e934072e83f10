package folder

import (
	"os"
	"testing"
)

// TestRenamedSymlink: a symlink's rename is one, and the target that it got elsewhere follows it.
func TestRenamedSymlink(t *testing.T) {
	t.Parallel()
	inBothOrders(t, func(t *testing.T, c *cluster, first int) {
		a, b := c.nodes[0], c.nodes[1]
		c.nodes[first].symlink("old", "l")
		c.meet(first, func() { a.rename("l", "m") }, func() { b.symlink("new", "t"); b.rename("t", "l") })
		for _, n := range c.nodes {
			if to, err := os.Readlink(n.path("m")); err != nil || to != "new" {
				t.Errorf("m leads to %q (%v)\n%s", to, err, c.story())
			}
			n.gone("l")
		}
		c.moved("l", "m")
		c.noRecords()
	})
}
