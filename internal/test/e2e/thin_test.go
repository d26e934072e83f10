package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A thin node evicts old versions that a peer stores and reads them from that peer. The last
// full node evicts nothing, and removing it re-replicates its versions. This works without
// reflinks.
func TestThinEvictsOldVersions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 3, withoutCheckpoints)
	a, b, k := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	// The leader chooses two of the three nodes as keepers, and the third may evict old versions at any time.
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=full")
	const size, count = 600_000, 5 // Each version spans several chunks.
	var all []string
	for i := range count {
		now := randomBytes(byte(i), size)
		all = append(all, string(now))
		writeFile(t, a, "file", now)
		waitSynced(t, ctx, c, a)
	}
	checkHistory := func(n *harness.Node, when string) {
		t.Helper()
		for i, v := range versions(t, ctx, n, "file") {
			if got := lockstep(t, ctx, n, 0, "history", "cat", fmt.Sprintf("%s:file@%d", folderName, v.Revision)).Stdout; got != all[count-1-i] {
				t.Errorf("%s: revision %d has wrong content on %s", when, v.Revision, n.Name)
			}
		}
	}
	liveBytes := func(n *harness.Node) int64 { return runGC(t, ctx, n).Needed }

	if got := liveBytes(a); got < count*size {
		t.Fatalf("a initially stores %d bytes, want at least %d", got, count*size)
	}
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "copies=1")
	for _, n := range []*harness.Node{a, b} {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
		must(t, harness.Until(ctx, "old versions to be evicted", func() error { // The peers must pack them first.
			if got := liveBytes(n); got > size+size/2 {
				return fmt.Errorf("%s has %d bytes", n.Name, got)
			}
			return nil
		}))
		checkHistory(n, "thin")
		r := lockstep(t, ctx, n, 0, "history", "verify", "--json")
		if v := decode[api.VerifyResult](t, lastLine(r.Stdout)); v.Problems != 0 {
			t.Errorf("verify on %s: %+v", n.Name, v)
		}
	}
	if got := liveBytes(k); got < (count-1)*size {
		t.Errorf("the full node stores only %d bytes", got)
	}

	must(t, b.Stop(ctx))
	must(t, k.Stop(ctx))
	first := versions(t, ctx, a, "file")[count-1].Revision
	r := lockstep(t, ctx, a, 1, "history", "cat", fmt.Sprintf("%s:file@%d", folderName, first))
	if !strings.Contains(r.Stderr, "start c ") {
		t.Errorf("cat does not name the offline keeper: %s", r.Stderr)
	}
	if !strings.Contains(r.Stderr, "no online machine has its content") {
		t.Errorf("cat does not give the cause that diff relies on: %s", r.Stderr)
	}
	must(t, b.Start(ctx))
	must(t, k.Start(ctx))
	must(t, c.WaitVoters(ctx, 3))
	waitSynced(t, ctx, c, a)

	if got := dryRunRemove(t, ctx, a, b.Name); len(got.HistoryAtRisk)+len(got.FilesAtRisk) != 0 {
		t.Errorf("removing %s puts data at risk although %s has it all: %+v", b.Name, k.Name, got)
	}
	if got := dryRunRemove(t, ctx, a, k.Name); len(got.HistoryAtRisk) != 1 {
		t.Errorf("dry run for the full node = %+v, want old versions at risk", got)
	}
	lockstep(t, ctx, a, 1, "machine", "rm", k.Name) // Thin nodes do not take over.
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=auto")
	lockstep(t, ctx, a, 0, "machine", "rm", k.Name)
	must(t, k.Kill())
	if got := liveBytes(a); got < (count-1)*size {
		t.Errorf("a stores only %d bytes after the full node was removed", got)
	}
	checkHistory(a, "after removing the full node")
	checkHistory(b, "after removing the full node")
}

// Without reflinks, a thin node evicts current versions from its packs once the keepers store them,
// and reads overwritten versions from that peer. Setting history=full packs the current
// versions again.
func TestThinEvictsCurrentVersions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 3, withoutCheckpoints)
	a := c.Nodes[0]
	const size = 2_000_000
	first, second := randomBytes(1, size), randomBytes(2, size)
	writeFile(t, a, "file", first)
	waitSynced(t, ctx, c, a)
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=thin")
	must(t, harness.Until(ctx, "the file to be evicted from the packs", func() error {
		if got := runGC(t, ctx, a).Needed; got > size/10 {
			return fmt.Errorf("%d live bytes", got)
		}
		return nil
	}))
	writeFile(t, a, "file", second)
	waitSynced(t, ctx, c, a)
	old := versions(t, ctx, a, "file")[1].Revision
	if got := lockstep(t, ctx, a, 0, "history", "cat", fmt.Sprintf("%s:file@%d", folderName, old)).Stdout; got != string(first) {
		t.Error("the overwritten version has wrong content")
	}
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=full")
	waitPacked(t, ctx, a, size)
}

// Without reflinks, small files are also evicted once the keepers store them.
func TestThinEvictsSmallFiles(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	testThinSmallFiles(t, ctx, startCluster(t, ctx, 3, withoutCheckpoints).Nodes[0], 5000)
}

// smallFiles exceeds the batch size for cloning.
const smallFiles = 300

// testThinSmallFiles writes two versions of many files on a thin node and checks that the
// current versions leave its packs.
func testThinSmallFiles(t *testing.T, ctx context.Context, n *harness.Node, size int) {
	t.Helper()
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
	var first harness.Tree
	for round := range 2 {
		all := randomBytes(byte(round), smallFiles*size)
		for i := range smallFiles {
			writeFile(t, n, fmt.Sprintf("%d/%d", i%10, i), all[i*size:][:size])
		}
		lockstep(t, ctx, n, 0, "wait", folderName, "--all")
		if round == 0 {
			first = snapshot(t, n)
			lockstep(t, ctx, n, 0, "history", "tag", "first", folderName)
		}
		must(t, harness.Until(ctx, "current versions to be evicted from the packs", func() error {
			if got := runGC(t, ctx, n).Needed; got > int64(round*len(all)+len(all)/20) {
				return fmt.Errorf("%d live bytes after writing %d times %d", got, round+1, len(all))
			}
			return nil
		}))
	}
	checkRestore(t, ctx, n, "first", first)
}

// TestRetainedVersionsThin runs TestRetainedVersions with two thin nodes and no reflinks.
func TestRetainedVersionsThin(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	testRetainedVersions(t, 2)
}
