package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Rolling back many files creates one revision, restores the exact tree on every node, and can
// itself be rolled back.
func TestRollbackOfManyFiles(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	files := 1000
	if os.Getenv("LOCKSTEP_LONG") != "" {
		files = 10_000
	}
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	name := func(i int) string { return fmt.Sprintf("%03d/%05d", i/100, i) }
	for i := range files {
		writeFile(t, a, name(i), fmt.Appendf(nil, "first version of %d\n", i))
	}
	first := snapshot(t, a)
	must(t, harness.WaitTree(ctx, first, c.Nodes...))
	firstRev := waitIdle(t, ctx, c).HeadRevision

	for i := range files {
		switch i % 10 {
		case 0:
			must(t, os.Remove(treePath(b, name(i))))
		case 1:
			must(t, os.Chmod(treePath(b, name(i)), 0o600))
		default:
			writeFile(t, b, name(i), fmt.Appendf(nil, "second version of %d\n", i))
		}
		if i%100 == 0 {
			writeFile(t, b, fmt.Sprintf("new/%d", i), []byte("added later"))
		}
	}
	must(t, os.Rename(treePath(b, "001"), treePath(b, "moved")))
	second := snapshot(t, b)
	must(t, harness.WaitTree(ctx, second, c.Nodes...))
	secondRev := waitIdle(t, ctx, c).HeadRevision

	dry := decode[struct {
		Changes  uint64               `json:"changes"`
		Revision uint64               `json:"revision"`
		List     []api.RollbackChange `json:"list"`
	}](t, lockstep(t, ctx, b, 0, "rollback", fmt.Sprintf("%s@%d", folderName, firstRev), "--dry-run", "--json").Stdout)
	listed := map[string]bool{} // A move changes two paths.
	for _, change := range dry.List {
		listed[change.Path] = true
		listed[cmp.Or(change.From, change.Path)] = true
	}
	if dry.Revision != 0 || len(listed) < files || uint64(len(listed)) != dry.Changes {
		t.Errorf("dry run: revision %d, %d changes, %d listed", dry.Revision, dry.Changes, len(listed))
	}
	if d := harness.Diff(second, snapshot(t, b)); len(d) > 0 {
		t.Fatalf("the dry run changed the disk: %s", harness.Summary(d))
	}

	rollBack := func(n *harness.Node, rev uint64, want harness.Tree, head uint64) {
		t.Helper()
		start := time.Now()
		r := decode[api.RollbackResult](t, lockstep(t, ctx, n, 0, "rollback", fmt.Sprintf("%s@%d", folderName, rev), "--json").Stdout)
		if r.Revision != head || r.Target != rev {
			t.Errorf("rollback made revision %d of target %d, want %d of %d", r.Revision, r.Target, head, rev)
		}
		must(t, harness.WaitTree(ctx, want, c.Nodes...))
		t.Logf("%d changes on three disks after %s", r.Changes, time.Since(start).Round(time.Millisecond))
		if got := waitIdle(t, ctx, c).HeadRevision; got != head {
			t.Errorf("head = %d after the rollback, want %d (one new revision)", got, head)
		}
	}
	rollBack(c.Nodes[2], firstRev, first, secondRev+1)
	rollBack(a, secondRev, second, secondRev+2)

	log := decode[[]api.LogCommit](t, lockstep(t, ctx, a, 0, "log", folderName, "-n", "2", "--json").Stdout)
	if len(log) != 2 || log[0].Origin != "rollback" || log[1].Origin != "rollback" || log[1].Target != firstRev {
		t.Errorf("unexpected log: %+v", log)
	}
}

// A rollback reads old versions from the local store, even on nodes that only pulled them. It
// does not touch unchanged files.
func TestRollbackUsesLocalChunks(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	const size = 1 << 20
	random := rand.NewChaCha8([32]byte{21})
	write := func(n *harness.Node, names ...string) {
		t.Helper()
		for _, name := range names {
			data := make([]byte, size)
			random.Read(data)
			writeFile(t, n, name, data)
		}
		waitSynced(t, ctx, c, n)
	}
	photos := []string{"photo0", "photo1", "photo2", "photo3"}
	write(a, append(photos, "same")...)
	first, rev := snapshot(t, a), waitIdle(t, ctx, c).HeadRevision
	write(b, photos...)
	waitIdle(t, ctx, c)

	stats := func(n *harness.Node) (received int64, same vfs.Stat) {
		t.Helper()
		f, err := n.Folder(ctx, folderName)
		must(t, err)
		fs, err := vfs.OpenReal(n.Tree)
		must(t, err)
		same, err = fs.Lstat("same")
		must(t, errors.Join(err, fs.Close()))
		return f.WireBytesReceived, same
	}
	received, same := make([]int64, len(c.Nodes)), make([]vfs.Stat, len(c.Nodes))
	for i, n := range c.Nodes {
		received[i], same[i] = stats(n)
	}
	lockstep(t, ctx, b, 0, "rollback", fmt.Sprintf("%s@%d", folderName, rev))
	must(t, harness.WaitTree(ctx, first, c.Nodes...))
	waitIdle(t, ctx, c)
	for i, n := range c.Nodes {
		got, stat := stats(n)
		got -= received[i]
		t.Logf("%s received %d bytes for a rollback of %d", n.Name, got, len(photos)*size)
		if n != b && got > size/16 { // Node b overwrote its copies in place, so it may need to fetch them.
			t.Errorf("%s fetched %d bytes that it already had", n.Name, got)
		}
		if !stat.Same(same[i]) {
			t.Errorf("%s touched a file that does not differ: %+v, was %+v", n.Name, stat, same[i])
		}
	}
}

func TestRollbackFileAndDirectory(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 2)
	a := c.Nodes[0]
	writeFile(t, a, "d/x", []byte("x1"))
	writeFile(t, a, "d/sub/y", []byte("y1"))
	writeFile(t, a, "z", []byte("z1"))
	waitSynced(t, ctx, c, a)
	first := waitIdle(t, ctx, c).HeadRevision
	writeFile(t, a, "d/x", []byte("x2"))
	must(t, os.RemoveAll(treePath(a, "d/sub")))
	writeFile(t, a, "z", []byte("z2"))
	waitSynced(t, ctx, c, a)
	waitIdle(t, ctx, c)

	content := func(n *harness.Node, path string) string {
		b, err := os.ReadFile(treePath(n, path))
		if err != nil {
			return err.Error()
		}
		return string(b)
	}
	// The target can be a local path or FOLDER:PATH.
	lockstep(t, ctx, a, 0, "rollback", fmt.Sprintf("%s@%d", treePath(a, "d"), first))
	must(t, c.WaitEqual(ctx))
	must(t, harness.Until(ctx, "the directory to be rolled back on b", func() error {
		n := c.Nodes[1]
		if x, y, z := content(n, "d/x"), content(n, "d/sub/y"), content(n, "z"); x != "x1" || y != "y1" || z != "z2" {
			return fmt.Errorf("x %q, y %q, z %q", x, y, z)
		}
		return nil
	}))
	lockstep(t, ctx, c.Nodes[1], 0, "rollback", fmt.Sprintf("%s:z@%d", folderName, first))
	must(t, harness.Until(ctx, "the file to be rolled back on a", func() error {
		if z := content(a, "z"); z != "z1" {
			return fmt.Errorf("z %q", z)
		}
		return nil
	}))
	if got := lockstep(t, ctx, a, 0, "history", "cat", folderName+":d/x@head~1").Stdout; got != "x1" {
		t.Errorf("cat = %q, want x1", got)
	}
	lockstep(t, ctx, a, 1, "history", "cat", folderName+":d/x@9999")
	lockstep(t, ctx, a, 1, "history", "cat", folderName+":nothing@head")
	lockstep(t, ctx, a, 1, "history", "cat", folderName+":d@head")
	lockstep(t, ctx, a, 1, "rollback", folderName+"@9999")
	lockstep(t, ctx, a, 1, "rollback", folderName+"@no-such-tag")
	lockstep(t, ctx, a, 1, "log", "no-such-folder:x")
}
