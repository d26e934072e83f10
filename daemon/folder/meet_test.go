package folder

import "testing"

// atOnce has the node find all that do does in one batch.
func (n *node) atOnce(do func()) {
	n.c.t.Helper()
	n.end()
	do()
	n.times.CloseAfter = patience
	n.start()
	n.captured()
}

// meet has mine done on the first node, at once, and theirs on the second, neither knowing of the
// other. first is the node whose change is committed first.
func (c *cluster) meet(first int, mine, theirs func()) {
	c.t.Helper()
	c.settled()
	a, b := c.nodes[0], c.nodes[1]
	a.set(true, false)
	b.set(true, false)
	theirs()
	b.captured()
	a.atOnce(mine)
	c.nodes[first].set(false, false)
	c.nodes[first].wake <- struct{}{}
	c.nodes[first].committed()
	c.done()
}

// inBothOrders runs a test with each of two nodes as the first to commit.
func inBothOrders(t *testing.T, test func(t *testing.T, c *cluster, first int)) {
	t.Helper()
	for first, name := range []string{"rename first", "rename last"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startCluster(t, 2), first)
		})
	}
}
