package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
)

// retentionOutput is the output of `folder retention --json`.
type retentionOutput struct {
	api.RetentionResult
	Revisions []api.RevisionDecision `json:"revisions"`
}

// A policy set on one node and applied on another prunes the same revisions on all nodes,
// including one that was offline. Retained revisions can be restored, and requests for pruned
// ones fail with an explanation.
func TestRetention(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b, offline := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	text := make(map[uint64]string) // content of f.txt by revision
	for i := range 12 {
		n := c.Nodes[i%2]
		want := fmt.Sprintf("version %d\n", i)
		writeFile(t, n, "f.txt", []byte(want))
		if i == 4 {
			writeFile(t, n, "once.txt", []byte("written once\n"))
		}
		waitSynced(t, ctx, c, n)
		text[waitIdle(t, ctx, c).HeadRevision] = want
		if i == 3 {
			lockstep(t, ctx, a, 0, "history", "tag", "early", folderName)
		}
	}
	head := waitIdle(t, ctx, c).HeadRevision

	must(t, offline.Stop(ctx))
	if out := lockstep(t, ctx, a, 0, "folder", "retention", folderName).Stdout; !strings.Contains(out, "retention=all=30d,daily=1y,monthly=all: ") || !strings.Contains(out, " 0 would be pruned") {
		t.Errorf("with the default policy:\n%s", out)
	}
	lockstep(t, ctx, a, 2, "folder", "set", folderName, "retention=last=0")
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention=last=3")
	lockstep(t, ctx, b, 0, "status", "--linearizable") // b may not have applied the policy yet.
	plan := decode[retentionOutput](t, lockstep(t, ctx, b, 0, "folder", "retention", folderName, "--json").Stdout)
	if plan.Policy != "last=3" || !plan.DryRun || plan.Kept != 4 || plan.Pruned != head-4 || len(plan.Revisions) != int(head) {
		t.Errorf("the plan: %+v", plan)
	}
	if got := decode[retentionOutput](t, lockstep(t, ctx, b, 0, "folder", "retention", folderName, "--apply", "--json").Stdout); got.DryRun || got.Pruned != plan.Pruned {
		t.Errorf("applied: %+v", got)
	}
	must(t, offline.Start(ctx))
	waitSynced(t, ctx, c, a)

	for _, n := range c.Nodes {
		must(t, harness.Until(ctx, n.Name+" to prune the same revisions", func() error {
			got := decode[retentionOutput](t, lockstep(t, ctx, n, 0, "folder", "retention", folderName, "--json").Stdout)
			if got.AlreadyPruned != plan.Pruned || got.Pruned != 0 {
				return fmt.Errorf("%+v", got)
			}
			return nil
		}))
		for _, x := range plan.Revisions {
			path := fmt.Sprintf("%s@%d", folderName, x.Revision)
			if len(x.KeptBy) == 0 {
				if got := lockstep(t, ctx, n, 1, "history", "show", path); !strings.Contains(got.Stderr, fmt.Sprintf("revision %d of folder %q was pruned by its retention policy; ", x.Revision, folderName)) {
					t.Errorf("%s on %s: %s", path, n.Name, got.Stderr)
				}
				continue
			}
			dir := filepath.Join(t.TempDir(), n.Name)
			lockstep(t, ctx, n, 0, "restore", path, "--to", dir)
			if got, err := os.ReadFile(filepath.Join(dir, "f.txt")); err != nil || string(got) != text[x.Revision] {
				t.Errorf("%s on %s has %q (%v), want %q", path, n.Name, got, err, text[x.Revision])
			}
		}
		if got := lockstep(t, ctx, n, 0, "history", "cat", folderName+":once.txt@head").Stdout; got != "written once\n" {
			t.Errorf("a current file from a pruned revision has content %q on %s", got, n.Name)
		}
	}
	if s := waitIdle(t, ctx, c); s.HeadRevision != head {
		t.Errorf("head = %d, want %d: pruning must not create a revision", s.HeadRevision, head)
	}
}

// A large revision is pruned in several batches. If the daemon is killed between them, the
// revision already counts as pruned, commits continue, and the next gc finishes the work.
func TestPruneLargeRevisionInBatches(t *testing.T) {
	testutil.SkipUnlessLong(t)
	ctx := testContext(t, 10*time.Minute)
	c := startCluster(t, ctx, 1)
	n := c.Nodes[0]
	const files = 25_000
	name := func(i int) string { return fmt.Sprintf("%02d/%05d", i/1000, i) }
	for i := range files {
		writeFile(t, n, name(i), nil)
	}
	lockstep(t, ctx, n, 0, "wait", "--timeout", "5m")
	original := waitIdle(t, ctx, c).HeadRevision
	for i := range files {
		must(t, os.Chmod(treePath(n, name(i)), 0o700))
	}
	lockstep(t, ctx, n, 0, "wait", "--timeout", "5m")
	before := waitIdle(t, ctx, c).HeadRevision
	// A rollback changes all files in one revision. Only it and its predecessor stay.
	lockstep(t, ctx, n, 0, "rollback", fmt.Sprintf("%s@%d", folderName, original), "--yes")
	lockstep(t, ctx, n, 0, "wait", "--timeout", "5m")
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "retention=last=2")
	lockstep(t, ctx, n, 0, "history", "gc")
	lockstep(t, ctx, n, 0, "ls", fmt.Sprintf("%s@%d", folderName, before))
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "retention=last=1")
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx, failpoint.Env+"=prune/written=kill"))
	_, _ = n.Run(ctx, "history", "gc") // The daemon dies before it replies.
	must(t, n.Kill())
	must(t, n.Start(ctx))

	writeFile(t, n, "between", []byte("committed between prune batches"))
	lockstep(t, ctx, n, 0, "wait", "--timeout", "5m")
	lockstep(t, ctx, n, 1, "history", "show", fmt.Sprintf("%s@%d", folderName, before))
	if !hasUnsweptVersions(t, ctx, n) {
		t.Error("the prune is complete although it was interrupted")
	}
	lockstep(t, ctx, n, 0, "history", "gc")
	if hasUnsweptVersions(t, ctx, n) {
		t.Error("gc has not completed the prune")
	}
	for _, p := range []string{name(0), name(files - 1)} {
		if got := versions(t, ctx, n, p); len(got) != 1 {
			t.Errorf("%s has versions %+v, want only the rollback", p, got)
		}
	}
	if v := decode[api.VerifyResult](t, lastLine(lockstep(t, ctx, n, 0, "history", "verify", "--json").Stdout)); v.Problems != 0 {
		t.Errorf("verify: %+v", v)
	}
}

// hasUnsweptVersions restarts n to read its store, because no command lists the versions of pruned revisions.
func hasUnsweptVersions(t *testing.T, ctx context.Context, n *harness.Node) bool {
	t.Helper()
	st, restart := stopAndOpenStore(t, ctx, n)
	defer restart()
	machine, err := meta.NewStateMachine(st, nil)
	must(t, err)
	v := machine.View()
	defer v.Close()
	folder, _, err := v.FolderByName(folderName)
	must(t, err)
	_, unswept, err := v.In(folder.ID).Unswept(1)
	must(t, err)
	return unswept
}

// After random edits, prunes, collections and kills, every retained revision on every node must
// match an independent snapshot. The bytes freed and left by each collection must be within 10%
// of gcModel's prediction.
func TestRetainedVersions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	testRetainedVersions(t, 0)
}

// testRetainedVersions implements TestRetainedVersions. The first thin nodes use thin history.
func testRetainedVersions(t *testing.T, thin int, change ...func(*harness.Options)) {
	t.Helper()
	edits := envInt(t, "LOCKSTEP_EDITS", scaleLong(16, 200))
	seed := uint64(envInt(t, "LOCKSTEP_SEED", int(time.Now().UnixNano()%1_000_000)))
	t.Logf("reproduce with LOCKSTEP_SEED=%d", seed)
	rnd := rand.New(rand.NewPCG(seed, 1))
	ctx := testContext(t, 2*time.Minute+time.Duration(edits)*5*time.Second)
	c := startCluster(t, ctx, 3, append(change, withoutCheckpoints)...)
	for _, n := range c.Nodes[:thin] {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
	}
	lockstep(t, ctx, c.Nodes[0], 0, "folder", "set", folderName, "retention=last=5")
	var keepers []string
	for _, n := range c.Nodes[thin:] {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=full", "copies=1")
		keepers = append(keepers, n.Name)
	}
	model := newGCModel(c.Nodes, thin)
	edit := func(i int) *harness.Node {
		n := c.Nodes[rnd.IntN(3)]
		randomEdit(t, rnd, n, i)
		waitSynced(t, ctx, c, n)
		lockstep(t, ctx, n, 0, "wait", folderName, "--copies", fmt.Sprint(len(keepers)))
		waitKeepers(t, ctx, n, keepers...)
		model.recordEdit(n, waitIdle(t, ctx, c).HeadRevision, snapshot(t, n))
		return n
	}
	for i := range edits {
		n := edit(i)
		switch rnd.IntN(8) {
		case 0:
			lockstep(t, ctx, n, 0, "history", "tag", fmt.Sprint("t", i, ".x"), folderName)
			model.tagged[model.head] = true
		case 1, 2:
			lockstep(t, ctx, n, 0, "folder", "retention", folderName, "--apply")
		case 3:
			killDuring(t, ctx, n, c.Nodes[rnd.IntN(3)], "folder", "retention", folderName, "--apply")
		case 4, 5:
			model.collect(t, ctx, n)
		case 6:
			killDuring(t, ctx, n, n, "history", "gc")
		}
	}
	// A killed keeper may resume from an older watermark and publish that until it has checked the
	// rest again. Thin nodes do not evict those versions meanwhile. The keeper is past that
	// point once it claims a revision that was made after its restart.
	edit(edits)
	for _, n := range c.Nodes {
		model.collect(t, ctx, n)
		model.checkTotals(t, n)
	}
	waitSynced(t, ctx, c, c.Nodes[0])
	waitIdle(t, ctx, c)
	for _, n := range c.Nodes {
		compared, retained := 0, model.retained()
		for _, x := range decode[retentionOutput](t, lockstep(t, ctx, n, 0, "folder", "retention", folderName, "--json").Stdout).Revisions {
			if !retained[x.Revision] {
				t.Errorf("revision %d is still on %s", x.Revision, n.Name)
			}
			delete(retained, x.Revision)
			want, known := model.trees[x.Revision]
			if !known {
				continue // an intermediate revision with no snapshot
			}
			dir := filepath.Join(t.TempDir(), "then")
			lockstep(t, ctx, n, 0, "restore", fmt.Sprintf("%s@%d", folderName, x.Revision), "--to", dir)
			got, err := harness.Snapshot(dir)
			if diff := harness.Diff(want, got); err != nil || len(diff) > 0 {
				t.Errorf("revision %d on %s: %q, %v", x.Revision, n.Name, diff, err)
			}
			compared++
		}
		if compared < 3 || len(retained) > 0 {
			t.Errorf("compared %d revisions on %s, want at least 3; missing revisions: %v", compared, n.Name, retained)
		}
	}
}

// randomEdit makes one random change on n. Most files are large enough for thin storage. They
// are incompressible and share no chunks, so gcModel can predict their stored size.
func randomEdit(t *testing.T, rnd *rand.Rand, n *harness.Node, i int) {
	t.Helper()
	files := snapshot(t, n).Find(func(_ string, e harness.Entry) bool { return e.Kind == "file" })
	text := fmt.Appendf(nil, "edit %d of %s\n", i, n.Name)
	if rnd.IntN(8) > 0 {
		text = make([]byte, 70_000+rnd.IntN(400_000))
		rand.NewChaCha8([32]byte(fmt.Appendf(nil, "%32d", i))).Read(text)
	}
	path := fmt.Sprintf("d%d/f%d", rnd.IntN(3), i)
	if len(files) < 3 {
		writeFile(t, n, path, text)
		return
	}
	old := files[rnd.IntN(len(files))]
	switch rnd.IntN(6) {
	case 0:
		writeFile(t, n, path, text)
	case 1:
		must(t, os.Remove(treePath(n, old)))
	case 2, 3:
		must(t, os.MkdirAll(filepath.Dir(treePath(n, path)), 0o755))
		must(t, os.Rename(treePath(n, old), treePath(n, path)))
	default:
		writeFile(t, n, old, text)
	}
}

// killDuring kills and restarts victim while a command runs. The command may or may not
// succeed.
func killDuring(t *testing.T, ctx context.Context, by, victim *harness.Node, args ...string) {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		_, err := by.Run(ctx, args...)
		done <- err
	}()
	must(t, victim.Kill())
	must(t, <-done)
	must(t, victim.Start(ctx))
}
