package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// On a filesystem with reflinks, files that are unchanged in the folder use no space in the
// scratch directory.
func TestBisectUsesReflinks(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disk := onXFS(t, "400M", "a")
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 1, disk)
	a := c.Nodes[0]
	const size = 48 << 20
	large := make([]byte, size)
	rand.NewChaCha8([32]byte{23}).Read(large)
	writeFile(t, a, "large", large)
	lockstep(t, ctx, a, 0, "wait", folderName)
	first := waitIdle(t, ctx, c).HeadRevision
	for i := range 4 {
		if i == 2 {
			writeFile(t, a, "bug", nil)
		}
		writeFile(t, a, "n", fmt.Append(nil, i))
		lockstep(t, ctx, a, 0, "wait", folderName)
	}
	dir, err := os.Open(a.Tree)
	must(t, err)
	defer dir.Close()
	var before unix.Statfs_t
	must(t, unix.Syncfs(int(dir.Fd())))
	must(t, unix.Fstatfs(int(dir.Fd()), &before))

	r := lockstep(t, ctx, a, 0, "history", "bisect", folderName, "--good", fmt.Sprint(first), "--json", "--",
		"sh", "-c", `sync -f . && stat -f -c "free %f" . && cksum < large && test ! -e bug`)
	got := decode[struct {
		Bad   uint64
		Steps []struct{ Revision uint64 }
	}](t, r.Stdout)
	if log := versions(t, ctx, a, "bug"); len(log) != 1 || got.Bad != log[0].Revision || len(got.Steps) < 3 {
		t.Errorf("bisect result %+v does not match log %+v", got, log)
	}
	steps := 0
	for line := range strings.Lines(noticeText(t, r.Stderr)) {
		var free uint64
		if n, _ := fmt.Sscanf(line, "free %d", &free); n != 1 {
			continue
		}
		steps++
		taken := (int64(before.Bfree) - int64(free)) * before.Bsize
		t.Logf("step %d uses %d bytes", steps, taken)
		if taken > size/4 {
			t.Errorf("step %d uses %d bytes; the %d-byte file should have been cloned", steps, taken, size)
		}
	}
	if steps != len(got.Steps) {
		t.Errorf("%d of %d steps reported free space", steps, len(got.Steps))
	}
}
