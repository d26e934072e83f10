package folder

import (
	"fmt"
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// A program that keeps a file open that it has changed does not hold up what others did to the
// file: its version is committed while it has the file open, and meets theirs.
func TestChangedByOthersWhileOpen(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := startCluster(t, 2)
	needsLeases(t)
	a, b := c.nodes[0], c.nodes[1]
	a.write("f", "base")
	c.settled()
	h, err := os.OpenFile(b.path("f"), os.O_RDWR, 0)
	c.ok(err)
	defer h.Close()
	b.set(true, false) // else a slow machine has the one version be an edit of the other
	_, err = h.WriteString("changed and open")
	c.ok(err)
	a.write("f", "theirs")
	a.committed()
	b.set(false, false)
	eventually(t, "the open file's version to be committed", func() error {
		if at := c.head().Revision; at < 3 {
			return fmt.Errorf("history ends with revision %d", at)
		}
		return nil
	})
	c.inHistory("theirs")
	c.inHistory("changed and open")
	c.ok(h.Close())
	c.done()
	c.conflicts(1)
}
