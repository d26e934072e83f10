package e2e

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// A thin node evicts old versions that a peer stores and reads them from that peer. The last
// full node evicts nothing, and removing it re-replicates its versions. This works without
// reflinks.
func TestThinEvictsOldVersions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b, k := c.Nodes[0], c.Nodes[1], c.Nodes[2]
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
			if got := lockstep(t, ctx, n, 0, "cat", fmt.Sprintf("%s:file@%d", folderName, v.Revision)).Stdout; got != all[count-1-i] {
				t.Errorf("%s: revision %d has wrong content on %s", when, v.Revision, n.Name)
			}
		}
	}
	liveBytes := func(n *harness.Node) int64 { return runGC(t, ctx, n).Needed }

	if got := liveBytes(a); got < count*size {
		t.Fatalf("a initially stores %d bytes, want at least %d", got, count*size)
	}
	for _, n := range []*harness.Node{a, b} {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
		must(t, harness.Until(ctx, "old versions to be evicted", func() error { // The peers must pack them first.
			if got := liveBytes(n); got > size+size/2 {
				return fmt.Errorf("%s has %d bytes", n.Name, got)
			}
			return nil
		}))
		checkHistory(n, "thin")
		r := lockstep(t, ctx, n, 0, "verify", "--json")
		if v := decode[control.VerifyResult](t, lastLine(r.Stdout)); v.Problems != 0 {
			t.Errorf("verify on %s: %+v", n.Name, v)
		}
	}
	if got := liveBytes(k); got < (count-1)*size {
		t.Errorf("the full node stores only %d bytes", got)
	}

	must(t, b.Stop(ctx))
	must(t, k.Stop(ctx))
	first := versions(t, ctx, a, "file")[count-1].Revision
	r := lockstep(t, ctx, a, 1, "cat", fmt.Sprintf("%s:file@%d", folderName, first))
	if !strings.Contains(r.Stderr, "start b or c") {
		t.Errorf("cat does not name the offline peers: %s", r.Stderr)
	}
	must(t, b.Start(ctx))
	must(t, k.Start(ctx))
	must(t, c.WaitVoters(ctx, 3))
	waitSynced(t, ctx, c, a)

	if got := dryRunRemove(t, ctx, a, b.Name); len(got.History)+len(got.Only) != 0 {
		t.Errorf("removing %s puts data at risk although %s has it all: %+v", b.Name, k.Name, got)
	}
	if got := dryRunRemove(t, ctx, a, k.Name); len(got.History) != 1 {
		t.Errorf("dry run for the full node = %+v, want old versions at risk", got)
	}
	lockstep(t, ctx, a, 0, "node", "rm", k.Name)
	must(t, k.Kill())
	if got := liveBytes(a); got < (count-1)*size {
		t.Errorf("a stores only %d bytes after the full node was removed", got)
	}
	checkHistory(a, "after removing the full node")
	checkHistory(b, "after removing the full node")
}

// Without reflinks, a thin node evicts current versions from its packs once a peer stores them,
// and reads overwritten versions from that peer. Setting history=full packs the current
// versions again.
func TestThinEvictsCurrentVersions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 3)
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
	if got := lockstep(t, ctx, a, 0, "cat", fmt.Sprintf("%s:file@%d", folderName, old)).Stdout; got != string(first) {
		t.Error("the overwritten version has wrong content")
	}
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=full")
	waitPacked(t, ctx, a, size)
}

// Without reflinks, small files are also evicted once a peer stores them.
func TestThinEvictsSmallFiles(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	testThinSmallFiles(t, ctx, startCluster(t, ctx, 3).Nodes[0], 5000)
}

// smallFiles exceeds the batch sizes for cloning and for querying peers.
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
			lockstep(t, ctx, n, 0, "tag", "first", folderName)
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

// A node that promises to store chunks of a version it never pulled must also fetch that
// version's manifest. Otherwise its own gc would free the chunks along with the other version
// that shares them.
func TestThinPeerFetchesManifest(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	const size = 1_000_000
	first := randomBytes(1, size)
	second := append(bytes.Clone(first[:size/2]), randomBytes(2, size/2)...)
	must(t, b.Stop(ctx))
	writeFile(t, a, "file", first)
	lockstep(t, ctx, a, 0, "wait", folderName)
	lockstep(t, ctx, a, 0, "tag", "first", folderName)
	writeFile(t, a, "file", second)
	lockstep(t, ctx, a, 0, "wait", folderName)
	must(t, b.Start(ctx))
	waitSynced(t, ctx, c, a)
	for _, n := range []*harness.Node{a, c.Nodes[2]} { // Only b keeps full history.
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
		must(t, harness.Until(ctx, "the chunks that b stores to be evicted", func() error {
			if got := runGC(t, ctx, n).Needed; got > size*6/10 {
				return fmt.Errorf("%s needs %d bytes", n.Name, got)
			}
			return nil
		}))
	}
	must(t, a.Stop(ctx))
	must(t, c.Nodes[2].Stop(ctx))
	if r := lockstep(t, ctx, b, 1, "cat", folderName+":file@first"); !strings.Contains(r.Stderr, "chunk ") || strings.Contains(r.Stderr, "manifest") {
		t.Errorf("want an error about a missing chunk, not a missing manifest: %s", r.Stderr)
	}
}

// TestRetainedVersionsThin runs TestRetainedVersions with two thin nodes and no reflinks.
func TestRetainedVersionsThin(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	testRetainedVersions(t, 2)
}

// With --accept-loss, a single node without reflinks stores files only once and loses the
// versions that are overwritten.
func TestThinAcceptLoss(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	const size = 2_000_000
	first, second := randomBytes(1, size), randomBytes(2, size)
	writeFile(t, a, "file", first)
	lockstep(t, ctx, a, 0, "wait", folderName)
	refused, err := a.Run(ctx, "folder", "set", folderName, "history=thin")
	must(t, err)
	if refused.Code == 0 {
		t.Skip("needs a filesystem without reflinks")
	}
	if refused.Code != 1 || !strings.Contains(refused.Stderr, "cannot share blocks") || !strings.Contains(refused.Stderr, "--accept-loss") {
		t.Errorf("exit %d: %s", refused.Code, refused.Stderr)
	}
	if out := lockstep(t, ctx, a, 0, "folder", "set", folderName).Stdout; strings.Contains(out, "thin --accept-loss") {
		t.Errorf("the rejected setting was applied:\n%s", out)
	}
	lockstep(t, ctx, a, 2, "folder", "set", folderName, "history=full", "--accept-loss")
	r := lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=thin", "--accept-loss")
	if !strings.Contains(r.Stdout, "thin --accept-loss") {
		t.Errorf("the new setting is not shown:\n%s", r.Stdout)
	}
	if got := runGC(t, ctx, a).Needed; got > size/10 {
		t.Errorf("packs still hold %d live bytes", got)
	}
	at := func(r any) string { return fmt.Sprintf("%s:file@%v", folderName, r) }
	made := versions(t, ctx, a, "file")[0].Revision
	if got := lockstep(t, ctx, a, 0, "cat", at(made)).Stdout; got != string(first) {
		t.Error("the current version has wrong content")
	}
	writeFile(t, a, "file", second)
	lockstep(t, ctx, a, 0, "wait", folderName)
	lockstep(t, ctx, a, 1, "cat", at(made))
	// A rollback to a lost version is refused, since no node could install it.
	for _, args := range [][]string{{at(made)}, {fmt.Sprintf("%s@%d", folderName, made)}, {"--dry-run", at(made)}} {
		if stderr := lockstep(t, ctx, a, 1, append([]string{"rollback"}, args...)...).Stderr; !strings.Contains(stderr, "no member has") {
			t.Errorf("rollback %v: %s", args, stderr)
		}
	}
	if n := len(versions(t, ctx, a, "file")); n != 2 {
		t.Fatalf("%d versions after rollbacks that were refused", n)
	}

	runGC(t, ctx, a)
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=full")
	waitPacked(t, ctx, a, size)
	made = versions(t, ctx, a, "file")[0].Revision
	writeFile(t, a, "file", first)
	lockstep(t, ctx, a, 0, "wait", folderName)
	if got := lockstep(t, ctx, a, 0, "cat", at(made)).Stdout; got != string(second) {
		t.Error("the version overwritten under history=full has wrong content")
	}
	lockstep(t, ctx, a, 0, "rollback", at(made))
	lockstep(t, ctx, a, 0, "wait", folderName)
}

// A rollback to a version that its author lost is refused, even on a node that never saw the
// version's manifest.
func TestRollbackToVersionLostByPeer(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, b.Stop(ctx))
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=thin", "--accept-loss")
	writeFile(t, a, "file", randomBytes(1, 2_000_000))
	lockstep(t, ctx, a, 0, "wait", folderName)
	if runGC(t, ctx, a).Needed > 200_000 {
		t.Skip("needs a filesystem without reflinks")
	}
	first := fmt.Sprintf("%s:file@%d", folderName, versions(t, ctx, a, "file")[0].Revision)
	writeFile(t, a, "file", randomBytes(2, 2_000_000))
	lockstep(t, ctx, a, 0, "wait", folderName)
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--linearizable")
	if stderr := lockstep(t, ctx, b, 1, "rollback", first).Stderr; !strings.Contains(stderr, "no member has") {
		t.Error(stderr)
	}
}

// When `folder set history=full` returns, overwriting files no longer loses versions. The
// verify and cat commands attribute earlier losses to --accept-loss.
func TestOverwriteAfterEnablingFullHistory(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	n := startCluster(t, ctx, 1).Nodes[0]
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx, slowReplication))
	if r, err := n.Run(ctx, "folder", "set", folderName, "history=thin"); err == nil && r.Code == 0 {
		t.Skip("needs a filesystem without reflinks")
	}
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin", "--accept-loss")
	writeFile(t, n, "f0", []byte("given up"))
	lockstep(t, ctx, n, 0, "wait", folderName)
	runGC(t, ctx, n)
	tagged := writeTagged(t, ctx, n)
	runGC(t, ctx, n)

	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=full")
	checkSurvivesOverwrite(t, ctx, n, tagged)
	if v := decode[control.VerifyResult](t, lastLine(lockstep(t, ctx, n, 0, "verify", "--json").Stdout)); v.Abandoned != 1 || v.Problems != 0 {
		t.Errorf("verify: %+v", v)
	}
	if r := lockstep(t, ctx, n, 1, "cat", folderName+":f0@1"); !strings.Contains(r.Stderr, "--accept-loss") {
		t.Errorf("cat: %s", r.Stderr)
	}
}
