package folder

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestReturnedWhileItsDeletionIsCommitted: a directory is moved away, and back in the moment in which
// that is committed: all that is in it is as recorded then, and nothing is a moment later. It is on the
// other disk again without a scan of the folder.
func TestReturnedWhileItsDeletionIsCommitted(t *testing.T) {
	for _, c := range []struct{ name, to string }{
		{"out of the folder", "../away"},
		{"within it", "e"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := startCluster(t, 2)
			a, b := cl.nodes[0], cl.nodes[1]
			a.write("d/x", "x")
			a.write("d/s/y", "y")
			a.write("other", "stays")
			cl.settled()
			onceAt(t, "folder/queueing", func() {
				if err := os.Rename(filepath.Join(a.root, c.to), a.path("d")); err != nil {
					t.Error(err)
				}
				later, err := os.Create(a.path("later"))
				if err != nil {
					t.Error(err)
					return
				}
				defer later.Close()
				eventually(t, "the events up to now", func() error {
					if slices.Contains(a.engine.watch.Busy(), "later") {
						return nil
					}
					return errors.New("they have not come")
				})
				within(t, "a look into it", func(ctx context.Context) error { return a.engine.watch.Scan(ctx, "d") })
			})
			first := cl.head()
			cl.ok(os.Rename(a.path("d"), filepath.Join(a.root, c.to)))
			eventually(t, "the directory to be there again", func() error {
				if got := cl.tree(); cl.head() == first || got["d/x"] == "" || got["d/s/y"] == "" {
					return fmt.Errorf("history has\n%s", renderTree(got))
				}
				return nil
			})
			cl.done()
			b.has("d/x", "x")
			b.has("d/s/y", "y")
			cl.noRecords()
		})
	}
}
