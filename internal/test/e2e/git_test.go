package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// gitChecker repeatedly checks that every object reachable from a repository's refs exists.
type gitChecker struct {
	checks   int
	failures []string
}

func (g *gitChecker) watch(ctx context.Context, repo string, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		// git fsck is unsuitable here. It lists objects before it reads refs, so it reports
		// concurrent commits as missing even without Lockstep.
		_, err := runProgram(ctx, repo, "git", "rev-list", "--objects", "--quiet", "--all", "HEAD")
		if err != nil && g.checks == 0 {
			time.Sleep(time.Millisecond) // The repository has no commits yet.
			continue
		}
		g.checks++
		if err != nil && ctx.Err() == nil {
			g.failures = append(g.failures, time.Now().Format(time.TimeOnly)+": "+err.Error())
		}
	}
}

// gitWorkload creates commits from through to-1, with occasional branches, merges and garbage
// collection. It calls pause, if not nil, after each git command.
func gitWorkload(t *testing.T, ctx context.Context, a *harness.Node, from, to int, pause func()) {
	t.Helper()
	git := func(args ...string) {
		t.Helper()
		runInTree(t, ctx, a, "code", "git", args...)
		if pause != nil {
			pause()
		}
	}
	for i := from; i < to; i++ {
		branch := i%10 == 4
		if branch {
			git("switch", "-q", "-c", fmt.Sprintf("topic/%d", i))
		}
		for k := range 3 {
			writeFile(t, a, fmt.Sprintf("code/dir%d/file%d", (i+k)%7, (i*k)%5), fmt.Appendf(nil, "commit %d, file %d\n", i, k))
		}
		git("add", "-A")
		git("commit", "-q", "-m", fmt.Sprint("commit ", i))
		if branch {
			git("switch", "-q", "main")
			writeFile(t, a, fmt.Sprintf("code/main%d", i), []byte("beside the topic\n"))
			git("add", "-A")
			git("commit", "-q", "-m", "beside")
			git("merge", "-q", "-m", "merged", fmt.Sprintf("topic/%d", i))
		}
		if i%20 == 14 {
			git("gc", "-q", "--prune=now")
		}
	}
}

// A repository in use on one node is consistent on the others at all times, and identical once
// they are in sync. With LOCKSTEP_LONG the test does not wait between git commands.
func TestGitRepository(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "git")
	t.Parallel()
	commits := scaleLong(20, 200)
	ctx := testContext(t, 2*time.Minute+time.Duration(commits)*5*time.Second)
	c := startCluster(t, ctx, 3)
	a := c.Nodes[0]
	must(t, os.Mkdir(treePath(a, "code"), 0o755))
	runInTree(t, ctx, a, "code", "git", "init", "-q", "-b", "main")
	runInTree(t, ctx, a, "code", "git", "config", "gc.autoDetach", "false")
	waitSynced(t, ctx, c, a)

	checkers := make([]gitChecker, len(c.Nodes)) // The author's repository serves as a control.
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for i, n := range c.Nodes {
		wg.Go(func() { checkers[i].watch(ctx, treePath(n, "code"), stop) })
	}
	stopCheckers := sync.OnceFunc(func() { close(stop); wg.Wait() })
	defer stopCheckers()
	start := time.Now()
	pause := func() { lockstep(t, ctx, a, 0, "wait", folderName) }
	if commits > 20 {
		pause = nil
	}
	gitWorkload(t, ctx, a, 0, commits, pause)
	worked := time.Since(start)
	waitSynced(t, ctx, c, a)
	stopCheckers()
	head := waitIdle(t, ctx, c)
	for i, n := range c.Nodes {
		if g := checkers[i]; len(g.failures) > 0 || g.checks == 0 {
			t.Errorf("%s: %d of %d checks found an inconsistent repository:\n%s", n.Name, len(g.failures), g.checks, strings.Join(g.failures[:min(len(g.failures), 5)], "\n"))
		}
	}
	if t.Failed() {
		t.Log(diagnoseRepository(t, ctx, a, int(head.HeadRevision), slices.Concat(checkers[0].failures, checkers[1].failures, checkers[2].failures)))
	}
	must(t, compareRepositories(t, ctx, c))
	if got := conflicts(t, ctx, a, "--all"); len(got) > 0 {
		t.Errorf("a single writer caused conflicts: %+v", got)
	}
	t.Logf("%d commits in %.1f s, %d revisions; checks: %d on the author, %d and %d on the peers", commits, worked.Seconds(),
		head.HeadRevision, checkers[0].checks, checkers[1].checks, checkers[2].checks)
}

// diagnoseRepository lists the revisions in which the repository is inconsistent, which means
// that the author committed changes out of order. It also lists the revisions made at the time
// of a failed check, which a peer may have installed out of order.
func diagnoseRepository(t *testing.T, ctx context.Context, n *harness.Node, head int, bad []string) string {
	t.Helper()
	var out strings.Builder
	for r := 1; r <= head; r++ {
		rev := fmt.Sprintf("%s@%d", folderName, r)
		dir := filepath.Join(t.TempDir(), "then")
		lockstep(t, ctx, n, 0, "restore", rev, "--to", dir)
		_, err := runProgram(ctx, filepath.Join(dir, "code"), "git", "rev-list", "--objects", "--quiet", "--all", "HEAD")
		show := lockstep(t, ctx, n, 0, "history", "show", rev).Stdout
		if err != nil || slices.ContainsFunc(bad, func(b string) bool { return strings.Contains(show, " "+b[:len(time.TimeOnly)]+"\n") }) {
			fmt.Fprintf(&out, "revision %d: %v\n%s", r, err, show)
		}
		must(t, os.RemoveAll(dir))
	}
	return fmt.Sprintf("%d revisions; suspects:\n%s", head, &out)
}

func compareRepositories(t *testing.T, ctx context.Context, c *harness.Cluster) error {
	t.Helper()
	var errs []error
	refs := runInTree(t, ctx, c.Nodes[0], "code", "git", "for-each-ref")
	for _, n := range c.Nodes {
		runInTree(t, ctx, n, "code", "git", "fsck", "--strict")
		if got := runInTree(t, ctx, n, "code", "git", "for-each-ref"); got != refs {
			errs = append(errs, fmt.Errorf("%s: refs\n%swant\n%s", n.Name, got, refs))
		}
		if got := runInTree(t, ctx, n, "code", "git", "status", "--porcelain"); got != "" {
			errs = append(errs, fmt.Errorf("%s: status\n%s", n.Name, got))
		}
	}
	return errors.Join(errs...)
}

// A node killed at any install step leaves a consistent repository and catches up after a
// restart.
func TestGitRepositorySurvivesKillDuringPull(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "git")
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, os.Mkdir(treePath(a, "code"), 0o755))
	runInTree(t, ctx, a, "code", "git", "init", "-q", "-b", "main")
	gitWorkload(t, ctx, a, 0, 6, nil)
	waitSynced(t, ctx, c, a)
	must(t, b.Stop(ctx))
	gitWorkload(t, ctx, a, 6, 12, nil)
	runInTree(t, ctx, a, "code", "git", "gc", "-q", "--prune=now")
	gitWorkload(t, ctx, a, 12, 14, nil)
	lockstep(t, ctx, a, 0, "wait", folderName)
	want := snapshot(t, a)

	kills, limit := 0, scaleLong(4, 100)
	for step := 1; kills < limit; step += 1 + kills/4 {
		err := b.Start(ctx, fmt.Sprintf("LOCKSTEP_FAILPOINTS=materialize/before-step=kill@%d", step))
		if err != nil && b.Running() {
			t.Fatal(err)
		}
		equal := false
		must(t, harness.Until(ctx, "b to be killed or catch up", func() error {
			if !b.Running() {
				return nil
			}
			if d := harness.Diff(want, snapshot(t, b)); len(d) > 0 {
				return errors.New(harness.Summary(d))
			}
			equal = true
			return nil
		}))
		if equal {
			break
		}
		must(t, b.Kill()) // Kill reaps the exited process.
		kills++
		// git fsck would fail if the commit-graph names commits that have not arrived yet.
		runInTree(t, ctx, b, "code", "git", "rev-list", "--objects", "--quiet", "--all", "HEAD")
	}
	if !b.Running() {
		must(t, b.Start(ctx))
	}
	must(t, harness.WaitTree(ctx, want, c.Nodes...))
	waitIdle(t, ctx, c)
	if got := conflicts(t, ctx, a, "--all"); len(got) > 0 || kills == 0 {
		t.Errorf("%d kills, conflicts %+v", kills, got)
	}
	t.Logf("%d kills", kills)
}

// Both sides' commits survive a kill of the losing node, and every node tells the user where they are.
func TestGitConflictSurvivesKill(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "git")
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, os.Mkdir(treePath(a, "code"), 0o755))
	runInTree(t, ctx, a, "code", "git", "init", "-q", "-b", "main")
	gitWorkload(t, ctx, a, 0, 1, nil)
	waitSynced(t, ctx, c, a)
	must(t, b.Kill())
	for _, n := range c.Nodes {
		runInTree(t, ctx, n, "code", "git", "commit", "-q", "--allow-empty", "-m", n.Name)
	}
	lockstep(t, ctx, a, 0, "wait", folderName)

	if err := b.Start(ctx, "LOCKSTEP_FAILPOINTS=pull/recorded=kill"); err != nil && b.Running() {
		t.Fatal(err)
	}
	must(t, harness.Until(ctx, "b to be killed", func() error {
		if b.Running() {
			return errors.New("it is running")
		}
		return nil
	}))
	must(t, b.Kill()) // Kill reaps the exited process.
	must(t, b.Start(ctx))
	for _, n := range c.Nodes {
		must(t, harness.Until(ctx, "the status to name the saved refs", func() error {
			if out := lockstep(t, ctx, n, 0, "status").Stdout; !strings.Contains(out, "refs/lockstep") {
				return errors.New(out)
			}
			return nil
		}))
	}
	waitIdle(t, ctx, c)
	must(t, compareRepositories(t, ctx, c))
	if got := runInTree(t, ctx, a, "code", "git", "rev-list", "--all", "--count"); strings.TrimSpace(got) != "3" {
		t.Errorf("refs reach %s commits, want 3", got)
	}
	if got := conflicts(t, ctx, a); len(got) > 0 {
		t.Errorf("open conflicts: %+v", got)
	}
}
