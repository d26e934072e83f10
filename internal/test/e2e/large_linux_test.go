package e2e

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// With reflinks, a file and its copy in history take one write of each byte, on the author and on a receiver.
func TestLargeFileIsWrittenOnce(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disks := onXFS(t, "2G", "a", "b")
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 2, disks)
	a, b := c.Nodes[0], c.Nodes[1]
	before := []int64{writtenToDevice(t, a), writtenToDevice(t, b)}
	const size = chunks.LocateBytes + 16<<20
	moveIn(t, a, "films", map[string][]byte{"film": randomBytes(1, size)})
	lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--copies", "2")
	for i, n := range c.Nodes {
		if written := writtenToDevice(t, n) - before[i]; written < size || written > size*5/4 {
			t.Errorf("%s wrote %d bytes for a file of %d", n.Name, written, size)
		}
	}
}

// writtenToDevice flushes n's filesystem, and returns how many bytes its block device has written.
func writtenToDevice(t *testing.T, n *harness.Node) int64 {
	t.Helper()
	dir, err := os.Open(n.Home)
	must(t, err)
	defer dir.Close()
	must(t, unix.Syncfs(int(dir.Fd())))
	var st unix.Stat_t
	must(t, unix.Fstat(int(dir.Fd()), &st))
	counters, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(st.Dev), unix.Minor(st.Dev)))
	must(t, err)
	const writtenField, sectorBytes = 6, 512
	sectors, err := strconv.ParseInt(strings.Fields(string(counters))[writtenField], 10, 64)
	must(t, err)
	return sectors * sectorBytes
}
