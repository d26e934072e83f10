package e2e

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// faultKind is a type of fault and its target number of passing rounds.
type faultKind struct {
	name string
	want int
	// setup creates the cluster and returns a function that runs one round on it.
	setup func(ctx context.Context, f *faultRunner) func(ctx context.Context) error
}

func faultKinds() []faultKind {
	return slices.Concat(killKinds(), shutdownKinds(), recoveryKinds(), diskFullKinds(), ioErrorKinds(), freezeKinds(), processKinds(), partitionKinds())
}

// faultRunner injects a series of faults into one cluster. It reuses the writers, journal and
// checks of the chaos test.
type faultRunner struct {
	*chaos
	log     *faultLog
	kind    faultKind
	current faultRound // the round in progress
	disks   []*faultDisk
	delays  map[string]time.Duration // last known run queue delay of each node
	mu      sync.Mutex               // guards delays
}

// roundsPerCluster limits how many rounds reuse a cluster. Reuse exposes each fault to the
// state left by earlier ones.
const roundsPerCluster = 50

// TestFaults injects process, disk and network faults into real daemons under write load. After
// each round it checks that status reports the fault, the nodes converge and no data is lost.
// It resumes from its log and runs until every kind of fault has reached its target.
//
//	LOCKSTEP_FAULTS_LOG=FILE    log to resume and append to (default: a temporary file)
//	LOCKSTEP_FAULTS=A,B         run only the kinds whose names contain A or B
//	LOCKSTEP_FAULTS_POINT=TEXT  kill only at failpoints whose names contain TEXT
//	LOCKSTEP_FAULTS_EACH=N      lower each kind's target to N rounds
//	LOCKSTEP_FAULTS_TIME=90s    start no new round after this time, and skip slow ones
//	LOCKSTEP_FAULTS_ON=1        keep running a kind after one of its rounds fails
//	LOCKSTEP_SEED=N             use this seed for every round
func TestFaults(t *testing.T) {
	testutil.SkipUnlessLong(t)
	requireRoot(t)
	must(t, restoreQueueLimit())
	path := os.Getenv("LOCKSTEP_FAULTS_LOG")
	if path == "" {
		path = filepath.Join(t.TempDir(), "faults.jsonl")
	}
	l, err := openFaultLog(path)
	must(t, err)
	must(t, l.cleanUp())
	var until time.Time
	if v := os.Getenv("LOCKSTEP_FAULTS_TIME"); v != "" {
		d, err := time.ParseDuration(v)
		must(t, err)
		until = time.Now().Add(d)
	}
	expired := func() bool { return !until.IsZero() && time.Now().After(until) }
	kinds := slices.DeleteFunc(faultKinds(), func(k faultKind) bool { return !kindSelected(k.name) })
	if !until.IsZero() && len(kinds) > 0 { // Rotate the order daily so that time-limited runs cover every kind.
		day := time.Now().YearDay() * 5 % len(kinds)
		kinds = slices.Concat(kinds[day:], kinds[:day])
	}
	each := envInt(t, "LOCKSTEP_FAULTS_EACH", 1_000_000)
	for left := slices.Clone(kinds); len(left) > 0 && !expired(); {
		left = slices.DeleteFunc(left, func(k faultKind) bool {
			want, before := min(k.want, each), l.count(k.name, "", roundOK)
			if before >= want || expired() {
				return true
			}
			passed := t.Run(k.name, func(t *testing.T) { runFaultRounds(t, l, k, want, expired) })
			return l.count(k.name, "", roundOK) == before || !passed && os.Getenv("LOCKSTEP_FAULTS_ON") == "" // The kind was skipped or failed.
		})
	}
	for _, k := range kinds {
		t.Logf("%s: %d of %d", k.name, l.count(k.name, "", roundOK), k.want)
	}
}

// kindSelected reports whether LOCKSTEP_FAULTS selects a kind.
func kindSelected(kind string) bool {
	only := os.Getenv("LOCKSTEP_FAULTS")
	return only == "" || slices.ContainsFunc(strings.Split(only, ","), func(word string) bool { return strings.Contains(kind, word) })
}

// runFaultRounds runs rounds of one kind on a new cluster.
func runFaultRounds(t *testing.T, l *faultLog, k faultKind, want int, expired func() bool) {
	f := &faultRunner{log: l, kind: k, delays: map[string]time.Duration{}}
	f.chaos = &chaos{t: t, sampleSize: 3, privateJournal: harness.NewJournal(), history: newHistoryIndex(), known: map[string]bool{}}
	start := time.Now()
	round := k.setup(testContext(t, 10*time.Minute), f)
	t.Logf("cluster setup took %.1f s", time.Since(start).Seconds())
	full := func(d *faultDisk) bool { return !d.halfFree() }
	for i := 0; i < roundsPerCluster && l.count(k.name, "", roundOK) < want && !expired() && (i == 0 || !slices.ContainsFunc(f.disks, full)); i++ {
		if !f.runRound(round) {
			return
		}
	}
}

// runRound runs and logs one round and reports whether it passed.
func (f *faultRunner) runRound(round func(context.Context) error) (passed bool) {
	start := time.Now()
	f.round = 1
	f.seed = uint64(envInt(f.t, "LOCKSTEP_SEED", int(start.UnixMicro()%1_000_000_007)))
	f.rnd = rand.New(rand.NewPCG(f.seed, 0))
	f.current = faultRound{Time: start.UTC(), Build: buildCommit(), Kind: f.kind.name, Seed: f.seed, Result: "failed; see the test output"}
	defer func() { // Log the round even after t.Fatal.
		f.current.Took = float64(time.Since(start).Milliseconds()) / 1000
		dir := filepath.Dir(filepath.Dir(f.c.Nodes[0].Home)) // Strip the temporary directory from messages.
		f.current.Status, f.current.Result = strings.ReplaceAll(f.current.Status, dir, "…"), strings.ReplaceAll(f.current.Result, dir, "…")
		if err := f.log.add(f.current); err != nil {
			f.t.Errorf("log the round: %v", err)
		}
		f.t.Logf("%.1f s, %s, seed %d: %s; %s", f.current.Took, f.current.What, f.seed, f.current.Result, f.current.Status)
	}()
	err := round(testContext(f.t, 6*time.Minute))
	switch {
	case err == errMissed: // Not errors.Is: an error joined with errMissed is a real failure.
		f.current.Result = roundMissed
	case err != nil:
		f.current.Result = strings.SplitN(err.Error(), "\n", 2)[0]
		f.t.Errorf("%s, %s: %v", f.kind.name, f.current.What, err)
		return false
	default:
		f.current.Result = roundOK
	}
	return true
}

// errMissed is returned by a round that passed its checks but whose fault did not trigger.
var errMissed = errors.New("the fault did not trigger")

// buildCommit returns the commit that the binary under test was built from.
var buildCommit = sync.OnceValue(func() string {
	out, err := exec.Command("go", "version", "-m", binary).Output()
	rev := "unknown"
	if err != nil {
		return rev
	}
	for line := range strings.Lines(string(out)) {
		if _, v, ok := strings.Cut(strings.TrimSpace(line), "vcs.revision="); ok {
			rev = v[:min(len(v), 12)]
		}
		if strings.Contains(line, "vcs.modified=true") {
			rev += "+"
		}
	}
	return rev
})

// startCluster creates and starts the nodes. It calls prepare, if not nil, before initializing
// each one.
func (f *faultRunner) startCluster(ctx context.Context, nodes int, prepare func(*harness.Node)) {
	t := f.t
	c := newCluster(t, func(o *harness.Options) { o.Direct, o.StartTimeout = true, 2*time.Minute })
	f.c = c
	f.journal = newChaosJournal(f.runQueueDelay)
	first, err := c.NewNode("a")
	must(t, err)
	f.writeMarker(filepath.Dir(filepath.Dir(first.Home)))
	for i := range nodes {
		n := first
		if i > 0 {
			n, err = c.NewNode(string(rune('a' + i)))
			must(t, err)
		}
		if prepare != nil {
			prepare(n)
		}
		args := []string{"init"}
		if i > 0 {
			inv, err := api.OpInvite.Call(ctx, c.Nodes[0].Client(), api.InviteRequest{Role: "auto", TTL: time.Hour})
			must(t, err)
			args = []string{"join", inv.Token}
		}
		must(t, n.Init(ctx, args...))
		must(t, n.Start(ctx))
	}
	if nodes >= 3 {
		must(t, c.WaitVoters(ctx, 3))
	}
}

// share creates some initial files and syncs them to all nodes.
func (f *faultRunner) share(ctx context.Context) {
	for i := range 60 {
		p := fmt.Sprintf("%s/%d/%d/%d", treeArea, i%5, i/5%4, i/20)
		writeFile(f.t, f.c.Nodes[0], p, []byte("the first version of "+p))
	}
	must(f.t, f.c.Share(ctx, folderName))
	for _, n := range f.c.Nodes {
		f.started(n)
	}
	_, _, err := f.converge(ctx)
	must(f.t, err)
}

// runQueueDelay is like harness.Node.RunQueueDelay but keeps the last value after the daemon
// dies.
func (f *faultRunner) runQueueDelay(node string) time.Duration {
	v := f.c.Nodes[slices.IndexFunc(f.c.Nodes, func(n *harness.Node) bool { return n.Name == node })].RunQueueDelay()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.delays[node] = max(v, f.delays[node])
	return f.delays[node]
}

// keepWaiting reports whether less than d has passed since start, excluding the time that n
// waited for a CPU. The total is capped at 8 seconds, because the delays of concurrent threads
// add up.
func (f *faultRunner) keepWaiting(n *harness.Node, start timestamp, d time.Duration) bool {
	took := time.Since(start.at)
	return took < min(d+f.runQueueDelay(n.Name)-start.cpuWait, 8*time.Second)
}

// started records that n has a new daemon process.
func (f *faultRunner) started(n *harness.Node) {
	f.mu.Lock()
	delete(f.delays, n.Name)
	f.mu.Unlock()
	f.journal.up(n.Name)
}

// startWriters runs a writer on each node until the returned function is called. If exact is
// set, each writer also uses a private directory whose final state is checked exactly, and disk
// errors fail the test.
func (f *faultRunner) startWriters(exact bool, nodes ...*harness.Node) (stopWriters func()) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for _, n := range nodes {
		h := fnv.New64a()
		h.Write([]byte(n.Name))
		w := &chaosWriter{n: n, j: f.journal, private: f.privateJournal, rnd: rand.New(rand.NewPCG(f.seed, h.Sum64()))}
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(time.Duration(20+w.rnd.IntN(100)) * time.Millisecond): // Keep the load light, since there are many rounds.
				}
				var err error
				if exact && w.rnd.IntN(3) == 0 {
					err = privateStep(w.private, w.n, w.rnd)
				} else {
					err = w.step()
				}
				if err != nil && !isCollision(err) && (exact || !isDiskError(err)) {
					f.t.Errorf("write on %s: %v", n.Name, err)
					return
				}
			}
		})
	}
	stopWriters = sync.OnceFunc(func() { close(stop); wg.Wait() })
	f.t.Cleanup(stopWriters)
	return stopWriters
}

// isDiskError reports whether err comes from a full, failed or removed disk.
func isDiskError(err error) bool {
	for _, e := range []syscall.Errno{syscall.ENOSPC, syscall.EIO, syscall.EROFS, syscall.EDQUOT, syscall.ESHUTDOWN, syscall.ESTALE} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// checkStatus records n's status for the current round and checks that it contains each wanted
// string. A string can list alternatives separated by "|".
func (f *faultRunner) checkStatus(ctx context.Context, n *harness.Node, wantText ...string) error {
	r, err := n.Run(ctx, "status", folderName)
	if err != nil {
		return err
	}
	f.current.Status = summarizeStatus(r)
	if f.current.Status == "" {
		return fmt.Errorf("status on %s does not mention the folder: exit %d\n%s%s", n.Name, r.Code, r.Stdout, r.Stderr)
	}
	output := strings.Join(strings.Fields(r.Stdout+r.Stderr), " ") // Undo line wrapping.
	for _, s := range wantText {
		if !slices.ContainsFunc(strings.Split(s, "|"), func(s string) bool { return strings.Contains(output, s) }) {
			return fmt.Errorf("status on %s does not contain %q:\n%s%s", n.Name, s, r.Stdout, r.Stderr)
		}
	}
	return nil
}

// withTimestamp returns a checkStatus pattern for a prefix followed by a time in the 30 seconds
// from at. This excludes notices from earlier rounds.
func withTimestamp(prefix string, at time.Time) string {
	var out []string
	for s := range 30 {
		out = append(out, prefix+" "+at.Add(time.Duration(s)*time.Second).Format("15:04:05"))
	}
	return strings.Join(out, "|")
}

// summarizeStatus extracts the notices and folder summary from the output of `lockstep status`,
// or the error if the command failed.
func summarizeStatus(r harness.Result) string {
	if r.Code != 0 {
		return strings.Join(strings.Fields(r.Stderr), " ")
	}
	_, after, ok := strings.Cut("\n"+r.Stdout, "\n"+folderName+"  ") // The folder comes first.
	if !ok {
		return ""
	}
	var out []string
	_, machines, _ := strings.Cut(r.Stdout, "\nmachine  ")
	node, cluster, _ := strings.Cut(machines, "\ncluster ")
	if _, notice, ok := strings.Cut(node, "\n"); ok {
		out = append(strings.Fields(notice), "/")
	}
	cluster, _, _ = strings.Cut(cluster, "\n\n")
	if _, notices, ok := strings.Cut(cluster, "\n"); ok {
		out = append(append(out, strings.Fields(notices)...), "/")
	}
	for line := range strings.Lines(after) {
		if strings.Contains(line, " at /") { // The line with the folder's path follows the summary.
			break
		}
		out = append(out, strings.TrimSpace(line))
	}
	return strings.Join(out, " ")
}

// finishRound waits for the nodes to converge and checks that no data was lost.
func (f *faultRunner) finishRound(ctx context.Context) error {
	head, tree, err := f.converge(ctx)
	if err != nil {
		return err
	}
	if err := f.history.read(ctx, f.c.Nodes[f.rnd.IntN(len(f.c.Nodes))], head.HeadRevision); err != nil {
		return err
	}
	if bad := append(f.checkRestorable(ctx), f.checkPrivate(tree)...); len(bad) > 0 {
		return fmt.Errorf("%d problems: %s", len(bad), strings.Join(bad[:min(len(bad), 10)], "\n"))
	}
	f.journal.nextRound()
	if copies := tree.Find(func(p string, _ harness.Entry) bool { return strings.Contains(p, " (conflict ") }); len(copies) > 10 {
		return f.removeConflictCopies(ctx, tree, f.rnd)
	}
	return nil
}

// converge waits until all nodes have the same head and identical trees, making any decisions
// that they need from the user.
func (f *faultRunner) converge(ctx context.Context) (head api.FolderStatus, tree harness.Tree, err error) {
	err = harness.Until(ctx, "the nodes to converge", func() (err error) {
		if head, err = commonHead(ctx, f.c); err != nil {
			f.answerPrompts(ctx)
			return err
		}
		for _, n := range f.c.Nodes {
			t, err := harness.Snapshot(n.Tree)
			if err != nil {
				return err
			}
			if n == f.c.Nodes[0] {
				tree = t
			} else if d := harness.Diff(tree, t); len(d) > 0 {
				f.answerPrompts(ctx)
				return fmt.Errorf("%s and %s differ: %s", f.c.Nodes[0].Name, n.Name, harness.Summary(d))
			}
		}
		// A node that just restarted may have committed a change while the trees were being
		// read.
		if now, err := commonHead(ctx, f.c); err != nil || now.HeadRevision != head.HeadRevision {
			return errors.Join(err, fmt.Errorf("head moved from %d while the trees were read", head.HeadRevision))
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("%w\n%s%s", err, f.describeProgress(context.WithoutCancel(ctx)), f.describeDifferences(context.WithoutCancel(ctx)))
	}
	return head, tree, err
}

// answerPrompts acts as the user. It approves held deletions and reverts files that a power
// loss may have corrupted.
func (f *faultRunner) answerPrompts(ctx context.Context) {
	for _, n := range f.c.Nodes {
		st, err := n.Folder(ctx, folderName)
		if err != nil {
			continue
		}
		if len(st.Held) > 0 {
			f.allowDeletions(ctx)
		}
		if len(st.LocalOnly) > 0 && st.Mode != "receive" {
			r, err := n.Run(ctx, "folder", "revert", folderName)
			f.t.Logf("  %s has local-only changes %+v; revert: exit %d %s%s %v", n.Name, st.LocalOnly, r.Code, r.Stdout, r.Stderr, err)
		}
	}
}
