//go:build unix

package watcher

import (
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// A write through one hard link is reported for the other links, which get no event.
func TestHardLinkChangesAreFound(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.write("f", "1")
	x.must(os.Mkdir(x.path("d"), 0o755))
	x.must(os.Link(x.path("f"), x.path("d/g")))
	x.start()
	x.waitReported("f", vfs.File)
	x.waitReported("d/g", vfs.File)
	x.flush()
	x.write("f", "22")
	x.waitFor("the other name", func([]Batch) bool { return x.index.paths()["d/g"].Size == 2 })
}
