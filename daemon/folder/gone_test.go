package folder

import (
	"context"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// TestGoneWithItsDirectory: what cannot be read since a file took its directory's place is gone. Listed as
// one that cannot be read it would keep the directory in history, and make a conflict of the file.
func TestGoneWithItsDirectory(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	a.write("dir", "a file now")
	a.symlink("dir", "link")
	c.settled()
	f, err := a.engine.openFS()
	c.ok(err)
	defer f.Close()
	n := vfs.NewDirCache(f)
	defer n.Close()
	for _, fd := range []*found{{path: "dir/b"}, {path: "link/b"}, {path: "none/b"}} {
		c.ok(a.engine.hashOne(context.Background(), n, fd))
		if !fd.again {
			t.Errorf("%s counts as one that cannot be read: %v", fd.path, fd.problem)
		}
	}
}
