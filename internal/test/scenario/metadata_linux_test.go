package scenario

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestRepairKeepsLocalMetadata(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given f=good")
		path := c.node("b").path("f")
		if err := unix.Setxattr(path, "user.tag", []byte("red"), 0); err != nil {
			t.Skipf("cannot set an extended attribute: %v", err)
		}
		c.run("sync", "b: corrupt f evil", "b: repair f; has f=good")
		value(unix.Getxattr(path, "user.tag", nil))
	})
}
