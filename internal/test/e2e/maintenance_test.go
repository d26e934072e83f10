package e2e

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// maintenanceTest holds a two-node cluster and a snapshot of its tree at each revision.
type maintenanceTest struct {
	t     *testing.T
	c     *harness.Cluster
	spare *harness.Node // restore target for backups, in a separate cluster
	dir   string        // output directory for restores and backups
	trees map[uint64]harness.Tree
	took  map[string]time.Duration // duration of each task's last uninterrupted run
}

// maintenanceTask is a kind of operation to interrupt.
type maintenanceTask struct {
	name string
	// estimate is the duration to assume until one has been measured.
	estimate time.Duration
	// prepare sets up a randomized run of the task on n.
	prepare func(ctx context.Context, m *maintenanceTest, r *rand.Rand, n *harness.Node) taskRun
	// points lists the failpoints that the task passes.
	points []string
	// prunes is set if the task may prune revisions.
	prunes bool
}

// taskRun is one prepared run of a maintenanceTask.
type taskRun struct {
	run func(context.Context) error
	// progressDir becomes non-empty once the work has started. It is set for tasks that run in
	// a CLI process, which can be killed instead of the daemon.
	progressDir string
	// verify checks the result once run has succeeded.
	verify func() error
}

// commandOn returns a function that runs a lockstep command on n and converts its exit code to an
// error.
func commandOn(n *harness.Node, args ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		res, err := n.Run(ctx, args...)
		switch {
		case err != nil:
			return err
		case res.Code == 3:
			return api.Errorf(api.CodeNotRunning, "%s", res.Stderr)
		case res.Code != 0:
			return fmt.Errorf("lockstep %q: exit %d: %s%s", args, res.Code, res.Stdout, res.Stderr)
		}
		return nil
	}
}

var maintenanceTasks = []maintenanceTask{
	{name: "gc", estimate: 30 * time.Millisecond, prepare: prepareGC, prunes: true, points: []string{
		"chunks.gc.marked", "chunks.gc.swept", "chunks.gc.copied", "chunks.gc.moved", "chunks.gc.condemned", "chunks.gc.removed"}},
	{name: "prune", estimate: 4 * time.Millisecond, prepare: preparePrune, prunes: true, points: []string{"prune/flush=error,prune/written"}},
	{name: "repair", estimate: 70 * time.Millisecond, prepare: prepareRepair, points: []string{"chunks.pack.written", "chunks.pack.synced", "chunks.index.written"}},
	{name: "restore", estimate: 30 * time.Millisecond, prepare: prepareRestore},
	{name: "backup recover", estimate: 300 * time.Millisecond, prepare: prepareRestoreBackup, prunes: true},
}

func prepareGC(ctx context.Context, m *maintenanceTest, _ *rand.Rand, n *harness.Node) taskRun {
	collect := func(ctx context.Context) (res api.GCResult, err error) {
		res, err = api.OpGC.Call(ctx, n.Client(), api.GCRequest{})
		if err == nil && len(res.NotApplied) > 0 {
			err = fmt.Errorf("retention policies were not applied: %+v", res.NotApplied)
		}
		return res, err
	}
	var displaced []string // displaced files before the last collection
	run := func(ctx context.Context) error {
		displaced = displacedPaths(m.t, n)
		_, err := collect(ctx)
		return err
	}
	return taskRun{run, "", func() error {
		for same := false; ; {
			before := displaced
			displaced = displacedPaths(m.t, n)
			got, err := collect(ctx)
			if err != nil || got.Freed == 0 && len(got.Retention) == 0 {
				return err
			}
			// A displaced file is packed just before it is removed, which can create new
			// garbage.
			unchanged := slices.Equal(before, displacedPaths(m.t, n))
			if unchanged && same {
				return fmt.Errorf("a repeated gc still found garbage: %+v", got)
			}
			same = unchanged
		}
	}}
}

// displacedPaths lists n's displaced files.
func displacedPaths(t *testing.T, n *harness.Node) (all []string) {
	t.Helper()
	for _, depth := range []string{"*", "*/*"} {
		some, err := filepath.Glob(filepath.Join(n.Tree, ".lockstep/kept", depth))
		must(t, err)
		all = append(all, some...)
	}
	return all
}

func preparePrune(ctx context.Context, m *maintenanceTest, _ *rand.Rand, n *harness.Node) taskRun {
	want := m.revisions(ctx, m.other(n), true)
	return taskRun{func(ctx context.Context) error {
		_, err := api.OpRetention.Call(ctx, n.Client(), api.RetentionRequest{Folder: folderName, Apply: true}, nil)
		return err
	}, "", func() error {
		if got := m.revisions(ctx, n, false); !slices.Equal(got, want) {
			return fmt.Errorf("revisions %d are left, want %d", got, want)
		}
		return nil
	}}
}

// prepareRepair corrupts some of n's packs.
func prepareRepair(ctx context.Context, m *maintenanceTest, r *rand.Rand, n *harness.Node) taskRun {
	packs := filepath.Join(n.Home, "packs/*.pack")
	for range 1 + r.IntN(8) {
		flipBit(m.t, r, randomFile(m.t, r, packs))
	}
	if r.IntN(3) == 0 {
		must(m.t, os.Remove(randomFile(m.t, r, packs)))
	}
	return taskRun{func(ctx context.Context) error {
		left := ""
		_, err := api.OpVerify.Call(ctx, n.Client(), api.VerifyRequest{Repair: true}, func(x api.VerifyItem) error {
			if x.Problem != nil && !x.Problem.Repaired {
				left += fmt.Sprintf("\n%+v", *x.Problem)
			}
			return nil
		})
		if err == nil && left != "" {
			err = fmt.Errorf("not repaired: %s", left)
		}
		return err
	}, "", func() error { return m.c.WaitEqual(ctx) }}
}

func prepareRestore(ctx context.Context, m *maintenanceTest, r *rand.Rand, n *harness.Node) taskRun {
	all := m.revisions(ctx, m.other(n), false)
	rev, to := all[r.IntN(len(all))], filepath.Join(m.dir, "restored")
	return taskRun{commandOn(n, "restore", fmt.Sprintf("%s@%d", folderName, rev), "--to", to), m.dir, func() error {
		got, err := harness.Snapshot(to)
		for path := range got {
			if strings.HasPrefix(path, ".lockstep-restore-") {
				delete(got, path) // A killed restore leaves this for a later command to remove.
			}
		}
		if diff := harness.Diff(m.trees[rev], got); err == nil && len(diff) > 0 {
			err = fmt.Errorf("restored from revision %d: %s", rev, harness.Summary(diff))
		}
		return err
	}}
}

// prepareRestoreBackup backs up n, so that the spare node may be recovered as a new cluster.
func prepareRestoreBackup(ctx context.Context, m *maintenanceTest, _ *rand.Rand, n *harness.Node) taskRun {
	disk := addBackup(m.t, ctx, n)
	backUpNow(m.t, ctx, n)
	lockstep(m.t, ctx, n, 0, "backup", "rm", "usb", "--force")
	all := m.revisions(ctx, n, false)
	s := m.spare
	args := disk.recoverArgs(s, "--read-only")
	return taskRun{func(ctx context.Context) error {
		if _, err := os.Lstat(filepath.Join(s.Home, "node.json")); err == nil {
			return nil // The killed attempt had created the node, whose daemon does the rest.
		}
		return commandOn(s, args...)(ctx)
	}, filepath.Join(s.Home, "lockstep-restoring"), func() error {
		must(m.t, s.Start(ctx))
		must(m.t, harness.Until(ctx, "the restored node to form its own cluster", func() error {
			_, err := api.OpGC.Call(ctx, s.Client(), api.GCRequest{DryRun: true})
			return err
		}))
		lockstep(m.t, ctx, s, 0, "wait")
		return errors.Join(m.check(ctx, s, all), s.Stop(ctx), os.RemoveAll(s.Home), os.RemoveAll(s.Tree), os.Mkdir(s.Tree, 0o755))
	}}
}

func (m *maintenanceTest) other(n *harness.Node) *harness.Node {
	if n == m.c.Nodes[0] {
		return m.c.Nodes[1]
	}
	return m.c.Nodes[0]
}

// edit commits random revisions. Each file has a single writer, so both nodes store every
// version.
func (m *maintenanceTest) edit(ctx context.Context, r *rand.Rand, revisions int) {
	for i := range revisions {
		n := m.c.Nodes[r.IntN(len(m.c.Nodes))]
		path := fmt.Sprintf("%s/f%d", n.Name, r.IntN(4))
		data := make([]byte, 1+r.IntN(1<<20))
		_, _ = rand.NewChaCha8([32]byte{byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32())}).Read(data) // never fails
		if remove := r.IntN(6) == 0; !remove || os.Remove(treePath(n, path)) != nil {
			writeFile(m.t, n, path, data)
		}
		lockstep(m.t, ctx, n, 0, "wait", folderName, "--all")
		m.trees[waitIdle(m.t, ctx, m.c).HeadRevision] = snapshot(m.t, n)
		if tag := fmt.Sprint("tag", r.IntN(4)); r.IntN(6) == 0 && i+1 < revisions { // Waiting for the next revision ensures that both nodes have the tag.
			_, err := n.Run(ctx, "history", "tag", "--delete", tag, folderName) // Moving the tag lets its old revision be pruned.
			must(m.t, err)
			lockstep(m.t, ctx, n, 0, "history", "tag", tag, folderName)
		}
	}
}

// revisions lists the recorded revisions that n has. If retainedOnly is set, it omits those
// that the policy would prune.
func (m *maintenanceTest) revisions(ctx context.Context, n *harness.Node, retainedOnly bool) (all []uint64) {
	_, err := api.OpRetention.Call(ctx, n.Client(), api.RetentionRequest{Folder: folderName, List: true}, func(x api.RevisionDecision) error {
		if _, ok := m.trees[x.Revision]; ok && (!retainedOnly || len(x.KeptBy) > 0) {
			all = append(all, x.Revision)
		}
		return nil
	})
	must(m.t, err)
	return all
}

// check reads every file version in the given revisions on n and compares it with the
// snapshots.
func (m *maintenanceTest) check(ctx context.Context, n *harness.Node, revisions []uint64) error {
	read := map[string]bool{}
	for _, rev := range revisions {
		for path, e := range m.trees[rev] {
			version := fmt.Sprintf("%s %x", path, e.Sum)
			if e.Kind != "file" || read[version] {
				continue
			}
			read[version] = true
			var got bytes.Buffer
			err := api.OpCat.Call(ctx, n.Client(), api.CatRequest{
				Target: api.Target{Folder: folderName, Rel: api.RawPath(path)},
				Rev:    api.Rev{Kind: api.RevNumber, Number: rev, Text: fmt.Sprint(rev)},
			}, func(api.CatInfo) io.Writer { return &got })
			if err == nil && harness.Sum(got.Bytes()) != e.Sum {
				err = errors.New("wrong content")
			}
			if err != nil {
				return fmt.Errorf("%s@%d on %s: %w", path, rev, n.Name, err)
			}
		}
	}
	return nil
}

// checkIsolated runs check while n is partitioned from its peer.
func (m *maintenanceTest) checkIsolated(ctx context.Context, n *harness.Node, revisions []uint64) error {
	if err := n.Partition(harness.Reset); err != nil {
		return err
	}
	err := m.check(ctx, n, revisions)
	n.Heal()
	return errors.Join(err, harness.Until(ctx, "the leader to answer "+n.Name+" again", func() error {
		return commandOn(n, "wait", folderName, "--linearizable")(ctx)
	}))
}

// interrupt runs w and kills the daemon or CLI process, either at the armed failpoint or at a
// random time. It reports whether w finished first. If not, killed describes the kill, or is
// empty if the daemon died before w started.
func (m *maintenanceTest) interrupt(ctx context.Context, r *rand.Rand, task maintenanceTask, n *harness.Node, w taskRun, point string) (done bool, killed string) {
	delay := time.Duration((0.1 + 0.9*r.Float64()) * float64(cmp.Or(m.took[task.name], task.estimate)))
	killCLI := w.progressDir != "" && r.IntN(2) == 0 || task.name == "backup recover" // It does not use a daemon.
	if point != "" {
		delay, killCLI = time.Hour, false
	}
	runCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	var err error
	finished := make(chan struct{})
	go func() { err = w.run(runCtx); close(finished) }()
	start := waitStarted(w.progressDir, finished)
	select {
	case <-finished:
		switch {
		case err == nil:
			m.took[task.name] = time.Since(start)
			return true, ""
		case point == "":
			m.t.Fatalf("%s on %s: %v", task.name, n.Name, err)
		}
		waitCtx, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		must(m.t, harness.Until(waitCtx, "the daemon to exit", func() error {
			if n.Running() {
				return fmt.Errorf("still running after %s failed: %w", task.name, err)
			}
			return nil
		}))
		killed = "the daemon at " + point
	case <-time.After(delay):
		killed = fmt.Sprintf("the daemon after %s", delay.Round(time.Millisecond/10))
		if killCLI {
			killed = fmt.Sprintf("the CLI process after %s", delay.Round(time.Millisecond/10))
			cancel()
		} else {
			must(m.t, n.Kill())
		}
		<-finished
	}
	if err == nil {
		return true, ""
	}
	if (w.progressDir == "" || point != "") && api.CodeOf(err) == api.CodeNotRunning {
		killed = "" // The daemon died before it received the request.
	}
	return false, killed
}

// waitStarted waits until dir is non-empty or the task has finished, and returns the time. It
// does not wait if dir is "".
func waitStarted(dir string, finished <-chan struct{}) time.Time {
	for dir != "" {
		if all, err := os.ReadDir(dir); err == nil && len(all) > 0 {
			break
		}
		select {
		case <-finished:
			return time.Now()
		case <-time.After(time.Millisecond):
		}
	}
	return time.Now()
}

// round repeats a task until a kill interrupts it, and returns a description of that kill.
func (m *maintenanceTest) round(ctx context.Context, r *rand.Rand, task maintenanceTask) string {
	n := m.c.Nodes[r.IntN(2)]
	armed, hit := len(task.points) > 0 && r.IntN(2) == 1, 1+r.IntN(2) // With the default seed, every task that has failpoints uses one.
	for range 30 {
		m.edit(ctx, r, 3)
		must(m.t, errors.Join(os.RemoveAll(m.dir), os.Mkdir(m.dir, 0o755)))
		if task.name == "repair" && r.IntN(2) == 0 { // flipInTree restarts the daemon, so call it before arming the failpoint.
			flipInTree(m.t, ctx, r, n, "[ab]/f*")
			waitIdle(m.t, ctx, m.c)
		}
		point := ""
		if armed {
			point = fmt.Sprintf("%s=kill@%d", task.points[r.IntN(len(task.points))], hit)
			hit = 1                // Most tasks reach a failpoint only once.
			must(m.t, n.Stop(ctx)) // After a kill, the daemon would replay earlier prunes and hit the failpoint too soon.
			if err := n.Start(ctx, failpoint.Env+"="+point); err != nil && !strings.Contains(err.Error(), "signal: killed") {
				m.t.Fatal(err) // Being killed during startup is the only acceptable error.
			}
		}
		keep := m.revisions(ctx, m.other(n), task.prunes)
		w := task.prepare(ctx, m, r, n)
		done, killed := m.interrupt(ctx, r, task, n, w, point)
		if point != "" || !n.Running() {
			must(m.t, n.Kill())
			must(m.t, n.Start(ctx))
			waitIdle(m.t, ctx, m.c)
			if task.name == "repair" { // Corrupt data must still be read from the peer.
				must(m.t, m.check(ctx, n, keep))
			} else {
				must(m.t, m.checkIsolated(ctx, n, keep))
			}
		}
		if !done {
			must(m.t, w.run(ctx))
		}
		must(m.t, w.verify())
		must(m.t, m.checkIsolated(ctx, n, keep))
		if killed != "" {
			return n.Name + ", " + killed
		}
	}
	m.t.Fatalf("%s was never interrupted", task.name)
	return ""
}

// The daemon or CLI is killed during gc, prune, repair, restore and backup recover.
// Every retained version must stay readable without the peer, and the command must succeed when
// it is run again.
//
// LOCKSTEP_KILLS sets the number of kills. Each depends only on its number and LOCKSTEP_SEED,
// so LOCKSTEP_FROM can resume a run.
func TestKillDuringMaintenance(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	kills := envInt(t, "LOCKSTEP_KILLS", scaleLong(len(maintenanceTasks), 120))
	seed := uint64(envInt(t, "LOCKSTEP_SEED", 1))
	ctx := testContext(t, 2*time.Minute+time.Duration(kills)*20*time.Second)
	m := &maintenanceTest{t: t, c: startCluster(t, ctx, 2, withoutCheckpoints), dir: filepath.Join(t.TempDir(), "out"), trees: map[uint64]harness.Tree{}, took: map[string]time.Duration{}}
	var err error
	m.spare, err = newCluster(t).NewNode("spare")
	must(t, err)
	lockstep(t, ctx, m.c.Nodes[0], 0, "folder", "set", folderName, "retention=last=8")
	m.edit(ctx, rand.New(rand.NewPCG(seed, 0)), 10)
	done := map[string]int{}
	for i := envInt(t, "LOCKSTEP_FROM", 1); i <= kills; i++ {
		turn := rand.New(rand.NewPCG(seed, uint64((i-1)/len(maintenanceTasks)))).Perm(len(maintenanceTasks))
		task := maintenanceTasks[turn[(i-1)%len(maintenanceTasks)]]
		start := time.Now()
		killed := m.round(ctx, rand.New(rand.NewPCG(seed, uint64(i))), task)
		t.Logf("kill %d, %s on %s: passed (%.1f s)", i, task.name, killed, time.Since(start).Seconds())
		done[task.name]++
	}
	t.Logf("kills by task: %v", done)
	must(t, m.c.WaitEqual(ctx))
	for _, n := range m.c.Nodes {
		lockstep(t, ctx, n, 0, "history", "verify")
		must(t, m.checkIsolated(ctx, n, m.revisions(ctx, n, false)))
	}
	if l := conflicts(t, ctx, m.c.Nodes[0], "--all"); len(l) > 0 {
		t.Errorf("got %d conflicts, want none", len(l))
	}
}
