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

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// faultKind is a kind of fault, and how many rounds of it are wanted.
type faultKind struct {
	name string
	want int
	// begin makes what the rounds share, and returns what plays one.
	begin func(ctx context.Context, f *faults) func(ctx context.Context) error
}

func faultKinds() []faultKind {
	return slices.Concat(killKinds(), shutdownKinds(), cutKinds(), fullKinds(), errorKinds(), freezeKinds(), processKinds(), partitionKinds())
}

// faults is a cluster of which one fault after the other is asked. It has the writers,
// the journal and the checks of a storm.
type faults struct {
	*storm
	log     *faultLog
	kind    faultKind
	now     faultRound               // the round that is being played
	disks   []*machineDisk           // of its own
	waited  map[string]time.Duration // for a processor, by nodes whose daemon may be gone
	waiting sync.Mutex               // guards waited
}

// sharing is how many rounds one cluster serves, at most: what a fault has left behind meets the next.
const sharing = 50

// TestFaults plays rounds of real faults against real daemons, and goes on where its log ends,
// until it has as many of each kind as are wanted. See docs/faults.md.
//
//	LOCKSTEP_FAULTS_LOG=FILE   the log; without it, one that ends with the test
//	LOCKSTEP_FAULTS=REGEXP…    only these kinds: words in their names, with commas between
//	LOCKSTEP_FAULTS_EACH=N     at most N rounds of each kind in all
//	LOCKSTEP_FAULTS_TIME=90s   begin no further round after that
//	LOCKSTEP_FAULTS_ON=1       go on with a kind of which a round has failed
//	LOCKSTEP_SEED=N            the choices of the round that had that seed, in each
func TestFaults(t *testing.T) {
	long(t)
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: real faults need root")
	}
	must(t, restoreQueue())
	path := os.Getenv("LOCKSTEP_FAULTS_LOG")
	if path == "" {
		path = filepath.Join(t.TempDir(), "faults.jsonl")
	}
	l, err := openFaultLog(path)
	must(t, err)
	must(t, l.tidy())
	var until time.Time
	if v := os.Getenv("LOCKSTEP_FAULTS_TIME"); v != "" {
		d, err := time.ParseDuration(v)
		must(t, err)
		until = time.Now().Add(d)
	}
	over := func() bool { return !until.IsZero() && time.Now().After(until) }
	kinds := slices.DeleteFunc(faultKinds(), func(k faultKind) bool { return !chosen(k.name) })
	if !until.IsZero() && len(kinds) > 0 { // others come first each day
		day := time.Now().YearDay() * 5 % len(kinds)
		kinds = slices.Concat(kinds[day:], kinds[:day])
	}
	each := envInt(t, "LOCKSTEP_FAULTS_EACH", 1_000_000)
	for left := slices.Clone(kinds); len(left) > 0 && !over(); {
		left = slices.DeleteFunc(left, func(k faultKind) bool {
			want, before := min(k.want, each), l.count(k.name, "", roundOK)
			if before >= want || over() {
				return true
			}
			held := t.Run(k.name, func(t *testing.T) { playFaults(t, l, k, want, over) })
			return l.count(k.name, "", roundOK) == before || !held && os.Getenv("LOCKSTEP_FAULTS_ON") == "" // it cannot be played here, or has failed
		})
	}
	for _, k := range kinds {
		t.Logf("%s: %d of %d", k.name, l.count(k.name, "", roundOK), k.want)
	}
}

// chosen reports whether a kind is among LOCKSTEP_FAULTS.
func chosen(kind string) bool {
	only := os.Getenv("LOCKSTEP_FAULTS")
	return only == "" || slices.ContainsFunc(strings.Split(only, ","), func(word string) bool { return strings.Contains(kind, word) })
}

// playFaults plays some rounds of a kind on one cluster.
func playFaults(t *testing.T, l *faultLog, k faultKind, want int, over func() bool) {
	f := &faults{log: l, kind: k, waited: map[string]time.Duration{}}
	f.storm = &storm{t: t, fetch: 3, ownJournal: harness.NewJournal(), history: newStormHistory(), known: map[string]bool{}}
	begin := time.Now()
	round := k.begin(within(t, 10*time.Minute), f)
	t.Logf("the cluster took %.1f s", time.Since(begin).Seconds())
	full := func(d *machineDisk) bool { return !d.roomy() }
	for i := 0; i < sharing && l.count(k.name, "", roundOK) < want && !over() && (i == 0 || !slices.ContainsFunc(f.disks, full)); i++ {
		if !f.play(round) {
			return
		}
	}
}

// play plays one round and logs it.
func (f *faults) play(round func(context.Context) error) (held bool) {
	begin := time.Now()
	f.round = 1
	f.seed = uint64(envInt(f.t, "LOCKSTEP_SEED", int(begin.UnixMicro()%1_000_000_007)))
	f.rnd = rand.New(rand.NewPCG(f.seed, 0))
	f.now = faultRound{Time: begin.UTC(), Build: build(), Kind: f.kind.name, Seed: f.seed, Result: "failed, as the test's output says"}
	defer func() { // also when a check has ended the test
		f.now.Took = float64(time.Since(begin).Milliseconds()) / 1000
		dir := filepath.Dir(filepath.Dir(f.c.Nodes[0].Home)) // of this cluster alone
		f.now.Status, f.now.Result = strings.ReplaceAll(f.now.Status, dir, "…"), strings.ReplaceAll(f.now.Result, dir, "…")
		if err := f.log.add(f.now); err != nil {
			f.t.Errorf("log the round: %v", err)
		}
		f.t.Logf("%.1f s, %s, seed %d: %s; %s", f.now.Took, f.now.What, f.seed, f.now.Result, f.now.Status)
	}()
	err := round(within(f.t, 6*time.Minute))
	switch {
	case err == errMissed: // alone: what it is joined to has failed
		f.now.Result = roundMissed
	case err != nil:
		f.now.Result = strings.SplitN(err.Error(), "\n", 2)[0]
		f.t.Errorf("%s, %s: %v", f.kind.name, f.now.What, err)
		return false
	default:
		f.now.Result = roundOK
	}
	return true
}

// errMissed is returned by a round whose fault did not come about. All else was checked.
var errMissed = errors.New("the fault did not come about")

// build is the commit that the program under test was built from.
var build = sync.OnceValue(func() string {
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

// cluster makes the nodes. prepare is called for each before it has a home.
func (f *faults) cluster(ctx context.Context, nodes int, prepare func(*harness.Node)) {
	t := f.t
	c := newCluster(t, func(o *harness.Options) { o.Direct, o.StartTimeout = true, 2*time.Minute })
	f.c = c
	f.journal = newStormJournal(f.starved)
	first, err := c.New("a")
	must(t, err)
	f.leaves(filepath.Dir(filepath.Dir(first.Home)))
	for i := range nodes {
		n := first
		if i > 0 {
			n, err = c.New(string(rune('a' + i)))
			must(t, err)
		}
		if prepare != nil {
			prepare(n)
		}
		args := []string{"init"}
		if i > 0 {
			inv, err := c.Nodes[0].Client().Invite(ctx, control.InviteRequest{Role: "auto", TTL: time.Hour})
			must(t, err)
			args = []string{"join", inv.Token}
		}
		must(t, n.Make(ctx, args...))
		must(t, n.Start(ctx))
	}
	if nodes >= 3 {
		must(t, c.WaitVoters(ctx, nodes-1+nodes%2)) // of five, three vote for some milliseconds only
	}
}

// share shares the trees, with some files in them.
func (f *faults) share(ctx context.Context) {
	for i := range 60 {
		p := fmt.Sprintf("%s/%d/%d/%d", treeArea, i%5, i/5%4, i/20)
		writeFile(f.t, f.c.Nodes[0], p, []byte("the first version of "+p))
	}
	must(f.t, f.c.Share(ctx, folderName))
	for _, n := range f.c.Nodes {
		f.up(n)
	}
	_, _, err := f.rest(ctx)
	must(f.t, err)
}

// starved is harness.Node.Starved, also right after the daemon has died.
func (f *faults) starved(node string) time.Duration {
	v := f.c.Nodes[slices.IndexFunc(f.c.Nodes, func(n *harness.Node) bool { return n.Name == node })].Starved()
	f.waiting.Lock()
	defer f.waiting.Unlock()
	f.waited[node] = max(v, f.waited[node])
	return f.waited[node]
}

// patiently reports whether a node has had less than d since begin, not counting for how long its
// daemon had no processor; but it waits for 8 s at most, for its threads wait together.
func (f *faults) patiently(n *harness.Node, begin moment, d time.Duration) bool {
	took := time.Since(begin.at)
	return took < min(d+f.starved(n.Name)-begin.starved, 8*time.Second)
}

// up tells the journal that a daemon runs, a new one.
func (f *faults) up(n *harness.Node) {
	f.waiting.Lock()
	delete(f.waited, n.Name)
	f.waiting.Unlock()
	f.journal.up(n.Name)
}

// work has writers on nodes until the returned function is called. Exact ones have a directory
// for themselves, where what they did last counts to the byte.
func (f *faults) work(exact bool, nodes ...*harness.Node) (end func()) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for _, n := range nodes {
		h := fnv.New64a()
		h.Write([]byte(n.Name))
		w := &stormWriter{n: n, j: f.journal, own: f.ownJournal, rnd: rand.New(rand.NewPCG(f.seed, h.Sum64()))}
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(time.Duration(20+w.rnd.IntN(100)) * time.Millisecond): // a light load: rounds are many
				}
				var err error
				if exact && w.rnd.IntN(3) == 0 {
					err = ownStep(w.own, w.n, w.rnd)
				} else {
					err = w.step()
				}
				if err != nil && !clash(err) && (exact || !ofDisk(err)) {
					f.t.Errorf("write on %s: %v", n.Name, err)
					return
				}
			}
		})
	}
	end = sync.OnceFunc(func() { close(stop); wg.Wait() })
	f.t.Cleanup(end)
	return end
}

// ofDisk tells what a disk answers that is full, has failed or was taken away.
func ofDisk(err error) bool {
	for _, e := range []syscall.Errno{syscall.ENOSPC, syscall.EIO, syscall.EROFS, syscall.EDQUOT, syscall.ESHUTDOWN, syscall.ESTALE} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// first notes what the first status after a fault says, and checks that each of say is in it, or
// one of the parts that are parted by |.
func (f *faults) first(ctx context.Context, n *harness.Node, say ...string) error {
	r, err := n.Run(ctx, "status", folderName)
	if err != nil {
		return err
	}
	f.now.Status = firstStatus(r)
	if f.now.Status == "" {
		return fmt.Errorf("the first status on %s says nothing of the folder: exit %d\n%s%s", n.Name, r.Code, r.Stdout, r.Stderr)
	}
	said := strings.Join(strings.Fields(r.Stdout+r.Stderr), " ") // lines are wrapped
	for _, s := range say {
		if !slices.ContainsFunc(strings.Split(s, "|"), func(s string) bool { return strings.Contains(said, s) }) {
			return fmt.Errorf("the first status on %s does not say %q:\n%s%s", n.Name, s, r.Stdout, r.Stderr)
		}
	}
	return nil
}

// about is how status tells that something was at a time, or within half a minute of it: what it
// says of an earlier round does not count.
func about(words string, at time.Time) string {
	var out []string
	for s := range 30 {
		out = append(out, words+" "+at.Add(time.Duration(s)*time.Second).Format("15:04:05"))
	}
	return strings.Join(out, "|")
}

// firstStatus is the line of a status that says how the folder is, or why nothing can be said.
func firstStatus(r harness.Result) string {
	if r.Code != 0 {
		return strings.Join(strings.Fields(r.Stderr), " ")
	}
	_, after, ok := strings.Cut(r.Stdout, "\n"+folderName+"  ")
	if !ok {
		return ""
	}
	var out []string
	node, cluster, _ := strings.Cut(r.Stdout, "\ncluster ")
	if _, notice, ok := strings.Cut(node, "\n"); ok {
		out = append(strings.Fields(notice), "/")
	}
	cluster, _, _ = strings.Cut(cluster, "\n\n")
	if _, notices, ok := strings.Cut(cluster, "\n"); ok {
		out = append(append(out, strings.Fields(notices)...), "/")
	}
	for line := range strings.Lines(after) {
		if strings.Contains(line, " at /") { // what it holds: the phrase has ended
			break
		}
		out = append(out, strings.TrimSpace(line))
	}
	return strings.Join(out, " ")
}

// rested ends a round: all disks are equal at one head, nothing is lost.
func (f *faults) rested(ctx context.Context) error {
	head, tree, err := f.rest(ctx)
	if err != nil {
		return err
	}
	if err := f.history.read(ctx, f.c.Nodes[f.rnd.IntN(len(f.c.Nodes))], head.HeadRevision); err != nil {
		return err
	}
	if bad := append(f.restorable(ctx), f.own(tree)...); len(bad) > 0 {
		return fmt.Errorf("%d faults: %s", len(bad), strings.Join(bad[:min(len(bad), 10)], "\n"))
	}
	f.journal.rest()
	if copies := tree.Find(func(p string, _ harness.Entry) bool { return strings.Contains(p, " (conflict ") }); len(copies) > 10 {
		return f.tidy(ctx, tree, f.rnd)
	}
	return nil
}

// rest waits until all nodes have one head and equal disks, and does meanwhile what their
// users are asked for.
func (f *faults) rest(ctx context.Context) (head control.FolderStatus, tree harness.Tree, err error) {
	err = harness.Until(ctx, "equal disks at one head", func() (err error) {
		if head, err = oneHead(ctx, f.c); err != nil {
			f.answer(ctx)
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
				f.answer(ctx)
				return fmt.Errorf("%s against %s: %s", f.c.Nodes[0].Name, n.Name, harness.Summary(d))
			}
		}
		// A node that has just started may have found a change meanwhile, which made the disks equal.
		if now, err := oneHead(ctx, f.c); err != nil || now.HeadRevision != head.HeadRevision {
			return errors.Join(err, fmt.Errorf("the head was %d before the disks were read", head.HeadRevision))
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("%w\n%s%s", err, f.standing(context.WithoutCancel(ctx)), f.differing(context.WithoutCancel(ctx)))
	}
	return head, tree, err
}

// answer says what a node waits for its user to say: that deletions which are held may go, and
// that the committed versions are to be had back of what a power cut may have damaged.
func (f *faults) answer(ctx context.Context) {
	for _, n := range f.c.Nodes {
		st, err := n.Folder(ctx, folderName)
		if err != nil {
			continue
		}
		if len(st.Held) > 0 {
			f.allow(ctx)
		}
		if len(st.Kept) > 0 && st.Mode != "receive" {
			r, err := n.Run(ctx, "folder", "revert", folderName)
			f.t.Logf("  %s holds %+v; reverted: exit %d %s%s %v", n.Name, st.Kept, r.Code, r.Stdout, r.Stderr, err)
		}
	}
}
