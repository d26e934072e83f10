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

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// maintenanceTest holds a two-node cluster and a snapshot of its tree at each revision.
type upkeep struct {
	t     *testing.T
	c     *harness.Cluster
	spare *harness.Node // restore target for backups, in a separate cluster
	dir   string        // output directory for restores and backups
	then  map[uint64]harness.Tree
	took  map[string]time.Duration // duration of each task's last uninterrupted run
}

// maintenanceTask is a kind of operation to interrupt.
type chore struct {
	name string
	// estimate is the duration to assume until one has been measured.
	takes time.Duration
	// prepare sets up a randomized run of the task on n.
	begin func(ctx context.Context, u *upkeep, r *rand.Rand, n *harness.Node) work
	// points lists the failpoints that the task passes.
	points []string
	// prunes is set if the task may prune revisions.
	prunes bool
}

// taskRun is one prepared run of a maintenanceTask.
type work struct {
	run func(context.Context) error
	// progressDir becomes non-empty once the work has started. It is set for tasks that run in
	// a CLI process, which can be killed instead of the daemon.
	sign string
	// verify checks the result once run has succeeded.
	done func() error
}

// command returns a function that runs a lockstep command on n and converts its exit code to an
// error.
func command(n *harness.Node, args ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		res, err := n.Run(ctx, args...)
		switch {
		case err != nil:
			return err
		case res.Code == 3:
			return control.Errorf(control.CodeNotRunning, "%s", res.Stderr)
		case res.Code != 0:
			return fmt.Errorf("lockstep %q: exit %d: %s%s", args, res.Code, res.Stdout, res.Stderr)
		}
		return nil
	}
}

var chores = []chore{
	{name: "gc", takes: 30 * time.Millisecond, begin: beginCollection, prunes: true, points: []string{
		"chunks.gc.marked", "chunks.gc.swept", "chunks.gc.copied", "chunks.gc.moved", "chunks.gc.condemned", "chunks.gc.removed"}},
	{name: "prune", takes: 4 * time.Millisecond, begin: beginPrune, prunes: true, points: []string{"prune/flush=error,prune/written"}},
	{name: "repair", takes: 70 * time.Millisecond, begin: beginRepair, points: []string{"chunks.pack.written", "chunks.pack.synced", "chunks.index.written"}},
	{name: "restore", takes: 30 * time.Millisecond, begin: beginRestore},
	{name: "backup", takes: 80 * time.Millisecond, begin: beginBackup, points: []string{"backup/state", "backup/packs"}},
	{name: "restore-backup", takes: 300 * time.Millisecond, begin: beginRestoreBackup},
}

func beginCollection(ctx context.Context, u *upkeep, _ *rand.Rand, n *harness.Node) work {
	collect := func(ctx context.Context) (res control.GCResult, err error) {
		res, err = n.Client().GC(ctx, control.GCRequest{})
		if err == nil && len(res.NotApplied) > 0 {
			err = fmt.Errorf("retention policies were not applied: %+v", res.NotApplied)
		}
		return res, err
	}
	var had []string // displaced files before the last collection
	run := func(ctx context.Context) error {
		had = putAway(u.t, n)
		_, err := collect(ctx)
		return err
	}
	return work{run, "", func() error {
		for same := false; ; {
			before := had
			had = putAway(u.t, n)
			got, err := collect(ctx)
			if err != nil || got.Freed == 0 && len(got.Retention) == 0 {
				return err
			}
			// A displaced file is packed just before it is removed, which can create new
			// garbage.
			stays := slices.Equal(before, putAway(u.t, n))
			if stays && same {
				return fmt.Errorf("a repeated gc still found garbage: %+v", got)
			}
			same = stays
		}
	}}
}

// displacedPaths lists n's displaced files.
func putAway(t *testing.T, n *harness.Node) (all []string) {
	t.Helper()
	for _, depth := range []string{"*", "*/*"} {
		some, err := filepath.Glob(filepath.Join(n.Tree, ".lockstep/kept", depth))
		must(t, err)
		all = append(all, some...)
	}
	return all
}

func beginPrune(ctx context.Context, u *upkeep, _ *rand.Rand, n *harness.Node) work {
	want := u.kept(ctx, u.other(n), true)
	return work{func(ctx context.Context) error {
		_, err := n.Client().Retention(ctx, control.RetentionRequest{Folder: folderName, Apply: true}, nil)
		return err
	}, "", func() error {
		if got := u.kept(ctx, n, false); !slices.Equal(got, want) {
			return fmt.Errorf("revisions %d are left, want %d", got, want)
		}
		return nil
	}}
}

// prepareRepair corrupts some of n's packs.
func beginRepair(ctx context.Context, u *upkeep, r *rand.Rand, n *harness.Node) work {
	packs := filepath.Join(n.Home, "packs/*.pack")
	for range 1 + r.IntN(8) {
		flip(u.t, r, anyOf(u.t, r, packs))
	}
	if r.IntN(3) == 0 {
		must(u.t, os.Remove(anyOf(u.t, r, packs)))
	}
	return work{func(ctx context.Context) error {
		left := ""
		_, err := n.Client().Verify(ctx, control.VerifyRequest{Repair: true}, func(x control.VerifyItem) error {
			if x.Problem != nil && !x.Problem.Mended {
				left += fmt.Sprintf("\n%+v", *x.Problem)
			}
			return nil
		})
		if err == nil && left != "" {
			err = fmt.Errorf("not repaired: %s", left)
		}
		return err
	}, "", func() error { return u.c.WaitEqual(ctx) }}
}

func beginRestore(ctx context.Context, u *upkeep, r *rand.Rand, n *harness.Node) work {
	all := u.kept(ctx, u.other(n), false)
	rev, to := all[r.IntN(len(all))], filepath.Join(u.dir, "restored")
	return work{command(n, "restore", fmt.Sprintf("%s@%d", folderName, rev), "--to", to), u.dir, func() error {
		got, err := harness.Snapshot(to)
		for path := range got {
			if strings.HasPrefix(path, ".lockstep-restore-") {
				delete(got, path) // A killed restore leaves this for a later command to remove.
			}
		}
		if diff := harness.Diff(u.then[rev], got); err == nil && len(diff) > 0 {
			err = fmt.Errorf("restored from revision %d: %s", rev, harness.Summary(diff))
		}
		return err
	}}
}

func beginBackup(ctx context.Context, u *upkeep, _ *rand.Rand, n *harness.Node) work {
	file := filepath.Join(u.dir, "backup")
	return work{command(n, "backup", file, "--force"), filepath.Join(n.Home, "backing-up"), func() error {
		return command(u.spare, "restore-backup", "--dry-run", file)(ctx)
	}}
}

// prepareRestoreBackup backs up n and partitions both nodes, so that the spare node may restore
// as a new cluster.
func beginRestoreBackup(ctx context.Context, u *upkeep, _ *rand.Rand, n *harness.Node) work {
	file := u.dir + ".backup"
	lockstep(u.t, ctx, n, 0, "backup", file)
	all := u.kept(ctx, n, false)
	for _, n := range u.c.Nodes {
		must(u.t, n.Cut(harness.Reset))
	}
	s := u.spare
	return work{func(ctx context.Context) error {
		if _, err := os.Lstat(filepath.Join(s.Home, "node.json")); err == nil {
			return nil // The killed attempt had already finished.
		}
		return command(s, "restore-backup", file, "--i-know-the-others-are-gone", "--listen", "127.0.0.1:0")(ctx)
	}, filepath.Join(s.Home, "restoring"), func() error {
		defer u.c.Heal()
		must(u.t, s.Start(ctx))
		must(u.t, harness.Until(ctx, "the restored node to form its own cluster", func() error {
			_, err := s.Client().GC(ctx, control.GCRequest{DryRun: true})
			return err
		}))
		bring(u.t, ctx, s)
		return errors.Join(u.check(ctx, s, all), s.Stop(ctx), os.Remove(file), os.RemoveAll(s.Home), os.RemoveAll(s.Tree), os.Mkdir(s.Tree, 0o755))
	}}
}

func (u *upkeep) other(n *harness.Node) *harness.Node {
	if n == u.c.Nodes[0] {
		return u.c.Nodes[1]
	}
	return u.c.Nodes[0]
}

// edit commits random revisions. Each file has a single writer, so both nodes store every
// version.
func (u *upkeep) edit(ctx context.Context, r *rand.Rand, revisions int) {
	for i := range revisions {
		n := u.c.Nodes[r.IntN(len(u.c.Nodes))]
		path := fmt.Sprintf("%s/f%d", n.Name, r.IntN(4))
		data := make([]byte, 1+r.IntN(1<<20))
		_, _ = rand.NewChaCha8([32]byte{byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32())}).Read(data) // never fails
		if remove := r.IntN(6) == 0; !remove || os.Remove(at(n, path)) != nil {
			writeFile(u.t, n, path, data)
		}
		lockstep(u.t, ctx, n, 0, "wait", folderName, "--all")
		u.then[settled(u.t, ctx, u.c).HeadRevision] = snapshot(u.t, n)
		if tag := fmt.Sprint("tag", r.IntN(4)); r.IntN(6) == 0 && i+1 < revisions { // Waiting for the next revision ensures that both nodes have the tag.
			_, err := n.Run(ctx, "tag", "--delete", tag, folderName) // Moving the tag lets its old revision be pruned.
			must(u.t, err)
			lockstep(u.t, ctx, n, 0, "tag", tag, folderName)
		}
	}
}

// revisions lists the recorded revisions that n has. If retainedOnly is set, it omits those
// that the policy would prune.
func (u *upkeep) kept(ctx context.Context, n *harness.Node, policy bool) (all []uint64) {
	_, err := n.Client().Retention(ctx, control.RetentionRequest{Folder: folderName, Each: true}, func(x control.RevisionFate) error {
		if _, ok := u.then[x.Revision]; ok && (!policy || len(x.KeptBy) > 0) {
			all = append(all, x.Revision)
		}
		return nil
	})
	must(u.t, err)
	return all
}

// check reads every file version in the given revisions on n and compares it with the
// snapshots.
func (u *upkeep) check(ctx context.Context, n *harness.Node, revisions []uint64) error {
	read := map[string]bool{}
	for _, rev := range revisions {
		for path, e := range u.then[rev] {
			version := fmt.Sprintf("%s %x", path, e.Sum)
			if e.Kind != "file" || read[version] {
				continue
			}
			read[version] = true
			var got bytes.Buffer
			err := n.Client().Cat(ctx, control.CatRequest{
				Target: control.Target{Folder: folderName, Rel: control.RawPath(path)},
				Rev:    control.Rev{Kind: control.RevNumber, Number: rev, Text: fmt.Sprint(rev)},
			}, func(control.CatInfo) io.Writer { return &got })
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
func (u *upkeep) alone(ctx context.Context, n *harness.Node, revisions []uint64) error {
	if err := n.Cut(harness.Reset); err != nil {
		return err
	}
	err := u.check(ctx, n, revisions)
	n.Heal()
	return errors.Join(err, harness.Until(ctx, "the leader to answer "+n.Name+" again", func() error {
		return command(n, "wait", folderName, "--linearizable")(ctx)
	}))
}

// interrupt runs w and kills the daemon or CLI process, either at the armed failpoint or at a
// random time. It reports whether w finished first. If not, killed describes the kill, or is
// empty if the daemon died before w started.
func (u *upkeep) strike(ctx context.Context, r *rand.Rand, j chore, n *harness.Node, w work, point string) (done bool, killed string) {
	moment := time.Duration((0.1 + 0.9*r.Float64()) * float64(cmp.Or(u.took[j.name], j.takes)))
	itself := w.sign != "" && r.IntN(2) == 0 || j.name == "restore-backup" // restore-backup does not use a daemon.
	if point != "" {
		moment, itself = time.Hour, false
	}
	one, cancel := context.WithCancel(ctx)
	defer cancel()
	var err error
	ended := make(chan struct{})
	go func() { err = w.run(one); close(ended) }()
	begin := begun(w.sign, ended)
	select {
	case <-ended:
		switch {
		case err == nil:
			u.took[j.name] = time.Since(begin)
			return true, ""
		case point == "":
			u.t.Fatalf("%s on %s: %v", j.name, n.Name, err)
		}
		soon, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		must(u.t, harness.Until(soon, "the daemon to exit", func() error {
			if n.Running() {
				return fmt.Errorf("still running after %s failed: %w", j.name, err)
			}
			return nil
		}))
		killed = "the daemon at " + point
	case <-time.After(moment):
		killed = fmt.Sprintf("the daemon after %s", moment.Round(time.Millisecond/10))
		if itself {
			killed = fmt.Sprintf("the CLI process after %s", moment.Round(time.Millisecond/10))
			cancel()
		} else {
			must(u.t, n.Kill())
		}
		<-ended
	}
	if err == nil {
		return true, ""
	}
	if (w.sign == "" || point != "") && control.CodeOf(err) == control.CodeNotRunning {
		killed = "" // The daemon died before it received the request.
	}
	return false, killed
}

// waitStarted waits until dir is non-empty or the task has finished, and returns the time. It
// does not wait if dir is "".
func begun(dir string, ended <-chan struct{}) time.Time {
	for dir != "" {
		if all, err := os.ReadDir(dir); err == nil && len(all) > 0 {
			break
		}
		select {
		case <-ended:
			return time.Now()
		case <-time.After(time.Millisecond):
		}
	}
	return time.Now()
}

// round repeats a task until a kill interrupts it, and returns a description of that kill.
func (u *upkeep) round(ctx context.Context, r *rand.Rand, j chore) string {
	n := u.c.Nodes[r.IntN(2)]
	armed, hit := len(j.points) > 0 && r.IntN(2) == 1, 1+r.IntN(2) // With the default seed, every task that has failpoints uses one.
	for range 30 {
		u.edit(ctx, r, 3)
		must(u.t, errors.Join(os.RemoveAll(u.dir), os.Mkdir(u.dir, 0o755)))
		if j.name == "repair" && r.IntN(2) == 0 { // flipInTree restarts the daemon, so call it before arming the failpoint.
			flipInTree(u.t, ctx, r, n, "[ab]/f*")
			settled(u.t, ctx, u.c)
		}
		point := ""
		if armed {
			point = fmt.Sprintf("%s=kill@%d", j.points[r.IntN(len(j.points))], hit)
			hit = 1                // Most tasks reach a failpoint only once.
			must(u.t, n.Stop(ctx)) // After a kill, the daemon would replay earlier prunes and hit the failpoint too soon.
			if err := n.Start(ctx, failpoint.Env+"="+point); err != nil && !strings.Contains(err.Error(), "signal: killed") {
				u.t.Fatal(err) // Being killed during startup is the only acceptable error.
			}
		}
		keep := u.kept(ctx, u.other(n), j.prunes)
		w := j.begin(ctx, u, r, n)
		done, killed := u.strike(ctx, r, j, n, w, point)
		if point != "" || !n.Running() {
			must(u.t, n.Kill())
			must(u.t, n.Start(ctx))
			settled(u.t, ctx, u.c)
			if j.name == "repair" { // Corrupt data must still be read from the peer.
				must(u.t, u.check(ctx, n, keep))
			} else {
				must(u.t, u.alone(ctx, n, keep))
			}
		}
		if !done {
			must(u.t, w.run(ctx))
		}
		must(u.t, w.done())
		must(u.t, u.alone(ctx, n, keep))
		if killed != "" {
			return n.Name + ", " + killed
		}
	}
	u.t.Fatalf("%s was never interrupted", j.name)
	return ""
}

// The daemon or CLI is killed during gc, prune, repair, restore, backup and restore-backup.
// Every retained version must stay readable without the peer, and the command must succeed when
// it is run again.
//
// LOCKSTEP_KILLS sets the number of kills. Each depends only on its number and LOCKSTEP_SEED,
// so LOCKSTEP_FROM can resume a run.
func TestKilledInUpkeep(t *testing.T) {
	t.Parallel()
	kills := len(chores)
	if os.Getenv("LOCKSTEP_LONG") != "" {
		kills = 120
	}
	kills = envInt(t, "LOCKSTEP_KILLS", kills)
	seed := uint64(envInt(t, "LOCKSTEP_SEED", 1))
	ctx := within(t, 2*time.Minute+time.Duration(kills)*20*time.Second)
	u := &upkeep{t: t, c: shared(t, ctx, 2), dir: filepath.Join(t.TempDir(), "out"), then: map[uint64]harness.Tree{}, took: map[string]time.Duration{}}
	var err error
	u.spare, err = newCluster(t).New("spare")
	must(t, err)
	lockstep(t, ctx, u.c.Nodes[0], 0, "folder", "set", folderName, "retention=last=8")
	u.edit(ctx, rand.New(rand.NewPCG(seed, 0)), 10)
	done := map[string]int{}
	for i := envInt(t, "LOCKSTEP_FROM", 1); i <= kills; i++ {
		turn := rand.New(rand.NewPCG(seed, uint64((i-1)/len(chores)))).Perm(len(chores))
		j := chores[turn[(i-1)%len(chores)]]
		begin := time.Now()
		killed := u.round(ctx, rand.New(rand.NewPCG(seed, uint64(i))), j)
		t.Logf("kill %d, %s on %s: passed (%.1f s)", i, j.name, killed, time.Since(begin).Seconds())
		done[j.name]++
	}
	t.Logf("kills by task: %v", done)
	must(t, u.c.WaitEqual(ctx))
	for _, n := range u.c.Nodes {
		lockstep(t, ctx, n, 0, "verify")
		must(t, u.alone(ctx, n, u.kept(ctx, n, false)))
	}
	if l := conflicts(t, ctx, u.c.Nodes[0], "--all"); len(l) > 0 {
		t.Errorf("got %d conflicts, want none", len(l))
	}
}
