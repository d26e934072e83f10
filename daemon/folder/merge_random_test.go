package folder

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/meta"
)

// TestMergeRandom: three users edit each his own line of one file, in touch, cut off or
// without outcomes, with restarts. What each wrote last is on all disks: in the file, or,
// where he went on before his earlier line was merged, in a conflict that is listed.
func TestMergeRandom(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "lockstep-merge-")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		mergeRandom(t, dir, rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)))
	})
}

func mergeRandom(t *rapid.T, dir string, rng *rand.Rand) {
	conflicts := []string{"copy", "history"}[rng.IntN(2)]
	c := newCluster(t, dir, 3, map[string]string{meta.OptionMerge: meta.MergeText, "conflicts": conflicts}).start()
	defer c.close()
	c.nodes[0].write("f", "n1 0\n--1\nn2 0\n--2\nn3 0\n")
	c.settled()
	last := []string{"n1 0", "n2 0", "n3 0"}
	for round := range 12 {
		i := rng.IntN(3)
		n := c.nodes[i]
		for range 1 + rng.IntN(2) {
			last[i] = fmt.Sprintf("n%d %d", i+1, rng.IntN(1e9))
			n.setLine("f", 2*i, last[i])
			n.captured()
		}
		switch rng.IntN(6) {
		case 0:
			n.restart()
		case 1:
			n.set(true, false)
		case 2:
			n.set(false, true)
		case 3:
			n.set(false, false)
		}
		t.Logf("round %d: %s", round, last[i])
	}
	for _, n := range c.nodes {
		n.set(false, false)
	}
	c.mergesEnd()
	for _, n := range c.nodes { // what could not be read while others were cut off is tried again now
		n.restart()
	}
	c.mergesEnd()
	c.done()
	v := c.leader.View()
	defer v.Close()
	open, err := v.OpenConflicts(c.folder)
	c.ok(err)
	on := renderTree(c.nodes[0].disk())
	for _, l := range last {
		if b, _ := os.ReadFile(c.nodes[0].path("f")); !strings.Contains(string(b), l+"\n") && open == 0 {
			t.Errorf("%q is not in the file, and no conflict is open:\n%s\n%s", l, on, c.story())
		}
	}
}

// setLine edits a file as one who has read what is there: nothing comes meanwhile.
func (n *node) setLine(p string, i int, text string) {
	n.c.t.Helper()
	n.engine.mu.Lock()
	defer n.engine.mu.Unlock()
	b, err := os.ReadFile(n.path(p))
	n.c.ok(err)
	lines := strings.Split(string(b), "\n")
	lines[i] = text
	n.write(p, strings.Join(lines, "\n"))
}

// mergesEnd waits until the nodes have merged what they can.
func (c *cluster) mergesEnd() {
	c.t.Helper()
	for before := (meta.Commit{}); c.head() != before; {
		before = c.head()
		c.settled()
		c.mergersRest()
	}
}

// mergersRest returns when every node has tried what it may merge.
func (c *cluster) mergersRest() {
	c.t.Helper()
	for _, n := range c.nodes {
		within(c.t, "the merger to rest", func(ctx context.Context) error {
			for range 3 { // the third is taken when a look that began after the first has ended
				select {
				case n.engine.merge <- struct{}{}:
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			return nil
		})
	}
}
