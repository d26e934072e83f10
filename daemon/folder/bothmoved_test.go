package folder

import (
	"fmt"
	"os"
	"sync/atomic"
	"testing"
)

// TestRenamedOnTwoAtOnce: two users give one file, or one directory, different names, and a machine hears
// of the other's rename before it has taken that of its own user. There is one of it in the end.
func TestRenamedOnTwoAtOnce(t *testing.T) {
	t.Parallel()
	for _, files := range [][]string{{"x"}, {"x/f", "x/s/g"}} {
		t.Run(fmt.Sprint(files), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 2)
			t.Cleanup(c.close)
			a, b := c.nodes[0], c.nodes[1]
			var armed atomic.Bool
			taking, rest := make(chan struct{}), make(chan struct{})
			a.room = func() error { // asked once a batch has come
				if armed.CompareAndSwap(true, false) {
					close(taking)
					<-rest
				}
				return nil
			}
			c.start()
			for _, p := range files {
				a.write(p, "text of "+p)
			}
			c.settled()
			armed.Store(true)
			a.write("other", "1")
			<-taking
			a.rename("x", "mine")
			b.rename("x", "theirs")
			b.committed()
			eventually(t, "the other name", func() error { _, err := os.Lstat(a.path("theirs")); return err })
			close(rest)
			c.done()
			_, mine := c.tree()["mine"]
			_, theirs := c.tree()["theirs"]
			if mine == theirs {
				t.Errorf("want one of the two names\n%s%s", renderTree(c.tree()), c.story())
			}
		})
	}
}
