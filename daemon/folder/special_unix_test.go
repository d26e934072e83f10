//go:build unix

package folder

import (
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// TestSpecialFileInADeletedDirectory: a directory that others deleted, and that cannot go
// because something is in it that is never synced, is blocked with that as the reason. It
// does not come back for others.
func TestSpecialFileInADeletedDirectory(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("d/e/f", "1")
	a.write("g/f", "1")
	a.write("other", "1")
	c.settled()
	c.ok(syscall.Mkfifo(b.path("d/e/pipe"), 0o600))
	c.ok(syscall.Mkfifo(b.path("g/pipe"), 0o600))
	b.committed()
	a.remove("d")
	a.remove("g")
	a.committed()
	b.caught()
	const why = ": child_blocked: the directory cannot be removed because it contains "
	b.blockedAt("d"+why+`"d/e/pipe": FIFOs, sockets and devices`, "d/e"+why+`"d/e/pipe"`, "g"+why+`"g/pipe"`)
	if in, err := b.engine.Info(); err != nil || in.OnDisk != c.head().Revision {
		t.Errorf("revision %d is on the disk (%v), want %d", in.OnDisk, err, c.head().Revision)
	}
	a.write(ignore.Name, "/g/pipe\n") // then it may stay, with its directory
	a.committed()
	b.caught()
	b.blockedAt("d"+why, "d/e"+why)
	b.remove("d/e/pipe")
	b.waits()
	b.gone("d")
	if c.inHead("d") || c.inHead("g") {
		t.Errorf("it came back\n%s", c.story())
	}
	b.remove("g")
	c.done()
}
