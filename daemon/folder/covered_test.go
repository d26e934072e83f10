package folder

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestCovered: one change stands for a directory only where that, and all in it, is as it was when the whole disk was level last.
func TestCovered(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 2).start()
	t.Cleanup(c.close)
	a, b := c.nodes[0], c.nodes[1]
	for _, d := range []string{"same", "edited", "less"} {
		a.write(d+"/f", "one")
		a.write(d+"/g", "two")
	}
	c.done()
	level := c.head()
	a.write("edited/f", "three")
	a.rename("less/f", "f")
	a.mkdir("new")
	c.done()

	e := b.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sure = level // as while another path waits
	s, err := e.snap()
	c.ok(err)
	defer s.Close()
	for d, want := range map[id.Path]bool{"same": true, "edited": false, "less": false, "new": false} {
		if got, err := e.covered(s, d); err != nil || got != want {
			t.Errorf("%s: %v, %v", d, got, err)
		}
	}
}
