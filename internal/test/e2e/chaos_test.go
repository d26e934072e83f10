package e2e

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// progressInterval is how often to log differences while waiting for the trees to converge.
const progressInterval = 20 * time.Second

// chaos holds the cluster and oracles of TestChaos.
type chaos struct {
	t              *testing.T
	c              *harness.Cluster
	seed           uint64
	round          int
	rnd            *rand.Rand // reseeded for each round
	journal        *chaosJournal
	privateJournal *harness.Journal
	history        historyIndex
	log            *logReplayer
	deadline       time.Time       // the first round to finish after this time is the last
	last           bool            // whether this is the last round
	known          map[string]bool // IDs of conflicts from earlier rounds
	sampleSize     int             // number of versions to read back in each round
}

// TestChaos runs random writers on the same paths of three nodes, while killing and
// partitioning nodes at random. After each round it checks that:
//   - all trees are identical;
//   - every version that had time to settle can be read from history;
//   - replaying the Raft log gives the same history hash and conflicts;
//   - no scripted concurrent change is lost, and every other conflict involves two writers.
//
// It runs one short round by default, and for 30 minutes with LOCKSTEP_LONG. LOCKSTEP_STORM
// overrides the duration. LOCKSTEP_SEED reproduces the random choices, but not their timing.
func TestChaos(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	length, duration := time.Duration(0), 4*time.Second
	if os.Getenv("LOCKSTEP_LONG") != "" {
		length, duration = 30*time.Minute, 40*time.Second
		if os.Getenv("LOCKSTEP_KEEP") == "" {
			t.Setenv("LOCKSTEP_KEEP", os.TempDir())
		}
	} else {
		t.Parallel()
	}
	if v := os.Getenv("LOCKSTEP_STORM"); v != "" {
		var err error
		length, err = time.ParseDuration(v)
		must(t, err)
	}
	seed := uint64(envInt(t, "LOCKSTEP_SEED", int(time.Now().UnixNano()%1_000_000)))
	t.Logf("reproduce with LOCKSTEP_SEED=%d", seed)
	ctx := testContext(t, length+15*time.Minute)
	s := &chaos{t: t, seed: seed, sampleSize: 25, privateJournal: harness.NewJournal(),
		history: newHistoryIndex(), known: map[string]bool{}}
	s.setup(ctx)
	start := time.Now()
	for s.deadline = start.Add(length); !s.last; {
		s.round++
		s.rnd = rand.New(rand.NewPCG(seed, uint64(s.round)))
		s.runRound(ctx, duration)
	}
	t.Logf("%d rounds in %s", s.round, time.Since(start).Round(time.Second))
}

// setup creates three nodes that start with the same 1,000 files.
func (s *chaos) setup(ctx context.Context) {
	c := newCluster(s.t)
	s.c = c
	s.journal = newChaosJournal(func(node string) time.Duration {
		return c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Name == node })].RunQueueDelay()
	})
	for i := range 3 {
		n, err := c.Add(ctx, string(rune('a'+i)))
		must(s.t, err)
		s.journal.up(n.Name)
	}
	s.log = newLogReplayer(s.t, c)
	must(s.t, c.WaitVoters(ctx, 3))
	for i := range 1000 {
		p := fmt.Sprintf("%s/%d/%d/%d", treeArea, i%5, i/5%4, i/20)
		writeFile(s.t, c.Nodes[0], p, []byte("the first version of "+p))
	}
	for _, n := range c.Nodes[1:] {
		_, err := harness.CopyTree(n.Tree, c.Nodes[0].Tree)
		must(s.t, err)
	}
	must(s.t, c.Share(ctx, folderName))
	must(s.t, c.WaitEqual(ctx))
}

// runRound makes the scripted conflicts, runs the writers under faults, waits for convergence
// and checks the result.
func (s *chaos) runRound(ctx context.Context, duration time.Duration) {
	t := s.t
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, duration+10*time.Minute)
	defer cancel()
	start := time.Now()
	m := startConflictScript(t, ctx, s.c, s.journal, s.round, s.rnd)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	errs := make([]error, len(s.c.Nodes))
	for i, n := range s.c.Nodes {
		w := &chaosWriter{n: n, j: s.journal, private: s.privateJournal, rnd: rand.New(rand.NewPCG(s.seed, uint64(s.round*10+i)))}
		wg.Go(func() { errs[i] = w.run(stop) })
	}
	defer wg.Wait()
	finish := sync.OnceFunc(func() { close(stop) })
	defer finish()
	kills, partitions := s.injectFaults(ctx, duration)
	finish()
	wg.Wait()
	must(t, errors.Join(errs...))
	s.c.Heal()
	s.journal.fault("all partitions healed")
	healed := time.Now()

	one, stopped := context.WithTimeout(ctx, 5*time.Minute) // generous, for busy machines
	defer stopped()
	head, tree := s.converge(one)
	took := time.Since(healed)
	s.last = time.Now().After(s.deadline)
	must(t, s.history.read(ctx, s.c.Nodes[s.rnd.IntN(len(s.c.Nodes))], head.HeadRevision))
	bad := append(s.checkRestorable(ctx), s.checkConflicts(ctx, tree, m)...)
	if bad = append(bad, s.checkPrivate(tree)...); len(bad) > 0 {
		s.fail("%d problems:\n%s", len(bad), strings.Join(bad[:min(len(bad), 10)], "\n"))
	}
	t.Logf("round %d: %s, %d kills, %d partitions; converged %s after healing; head %d, %d files, hash %s", s.round,
		time.Since(start).Round(time.Second), kills, partitions, took.Round(100*time.Millisecond), head.HeadRevision, len(tree), head.HistoryHash)
	s.journal.nextRound()
	must(t, s.removeConflictCopies(ctx, tree, s.rnd))
}

// injectFaults randomly kills, partitions and reconnects nodes for the given duration.
func (s *chaos) injectFaults(ctx context.Context, duration time.Duration) (kills, partitions int) {
	finish := time.Now().Add(duration)
	for time.Now().Before(finish) {
		select {
		case <-ctx.Done():
			s.t.Fatal(context.Cause(ctx))
		case <-time.After(time.Duration(200+s.rnd.IntN(2500)) * time.Millisecond): // Randomize when the fault occurs.
		}
		order := s.rnd.Perm(len(s.c.Nodes))
		one, two := s.c.Nodes[order[0]], s.c.Nodes[order[1]]
		mode := []harness.PartitionMode{harness.Reset, harness.Stall}[s.rnd.IntN(2)]
		switch k := s.rnd.IntN(10); {
		case k < 3:
			if leader := s.c.Leader(ctx); leader != nil && k == 0 {
				one = leader
			}
			s.journal.down(one.Name)
			must(s.t, one.Kill())
			time.Sleep(time.Duration(s.rnd.IntN(1500)) * time.Millisecond) // downtime
			must(s.t, one.Start(ctx))
			s.journal.up(one.Name)
			kills++
		case k < 5:
			partition(s.t, one, mode)
			s.journal.fault(fmt.Sprintf("%s partitioned (mode %d)", one.Name, mode))
			partitions++
		case k < 7:
			must(s.t, s.c.PartitionBetween(one, two, mode))
			s.journal.fault(fmt.Sprintf("%s partitioned from %s (mode %d)", one.Name, two.Name, mode))
			partitions++
		default:
			s.c.Heal()
			s.journal.fault("all partitions healed")
		}
	}
	return kills, partitions
}

// historyIndex indexes the versions in the folder's history by content hash and by revision.
type historyIndex struct {
	seen   uint64 // the latest revision indexed
	byHash map[string]api.CatRequest
	// links holds the hashes of symlink targets.
	links map[string]bool
	// changes holds the new state of each path that a revision changed.
	changes map[uint64]map[string]*api.PathState
}

func newHistoryIndex() historyIndex {
	return historyIndex{byHash: map[string]api.CatRequest{}, links: map[string]bool{}, changes: map[uint64]map[string]*api.PathState{}}
}

// read indexes n's revisions up to head.
func (h *historyIndex) read(ctx context.Context, n *harness.Node, head uint64) error {
	for ; h.seen < head; h.seen++ {
		r := api.ShowRequest{Target: api.Target{Folder: folderName}, Rev: api.Rev{Kind: api.RevNumber, Number: h.seen + 1}}
		made := map[string]*api.PathState{}
		h.changes[h.seen+1] = made
		err := api.OpShow.Call(ctx, n.Client(), r, func(i api.ShowItem) error {
			if i.Change == nil || i.Change.New == nil {
				return nil
			}
			made[i.Change.Path] = i.Change.New
			if to := i.Change.New.Target; to != "" {
				h.links[hexSum([]byte(to))] = true
			}
			if sum := i.Change.New.Content; sum != "" {
				h.byHash[sum] = api.CatRequest{Target: api.Target{Folder: folderName, Rel: api.RawPath(i.Change.Path)}, Rev: r.Rev}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("show revision %d on %s: %w", h.seen+1, n.Name, err)
		}
	}
	return nil
}

// fetchTime limits how long the last round spends reading versions back.
const fetchTime = 3 * time.Minute

// checkRestorable checks that history lists every required version, and reads a sample from
// random nodes. The last round reads as many as fit in fetchTime.
func (s *chaos) checkRestorable(ctx context.Context) (bad []string) {
	required := s.journal.required()
	var sample []string
	late := 0
	for key, m := range required {
		sum := hex.EncodeToString(key.sum[:])
		if s.history.links[sum] {
			continue
		}
		if _, ok := s.history.byHash[sum]; ok {
			sample = append(sample, sum)
			continue
		}
		what := fmt.Sprintf("%s: content %x… (%d bytes, written on %s, last touched at %s) is missing from history",
			m.path, key.sum[:4], m.size, key.node, m.since.at.Format("15:04:05.000"))
		if m.superseded && !m.settled {
			if late++; late > 5 {
				continue
			}
			s.t.Logf("  tolerated because the daemon was starved of CPU: %s", what)
			continue
		}
		bad = append(bad, what+"\n"+s.explain(ctx, m.path))
	}
	slices.Sort(sample) // Remove map order so that the seed determines the sample.
	s.rnd.Shuffle(len(sample), func(i, k int) { sample[i], sample[k] = sample[k], sample[i] })
	fetched, end := 0, time.Now().Add(fetchTime)
	for _, sum := range sample {
		if fetched >= s.sampleSize && (!s.last || time.Now().After(end)) {
			break
		}
		fetched++
		n, r := s.c.Nodes[s.rnd.IntN(len(s.c.Nodes))], s.history.byHash[sum]
		var got bytes.Buffer
		if err := api.OpCat.Call(ctx, n.Client(), r, func(api.CatInfo) io.Writer { return &got }); err != nil || hexSum(got.Bytes()) != sum {
			bad = append(bad, fmt.Sprintf("%s@%d on %s: %v, content %s, want %s", r.Target.Rel, r.Rev.Number, n.Name, err, hexSum(got.Bytes()), sum))
		}
	}
	s.t.Logf("  %d required versions (%d missed under CPU starvation), %d in history, read back %d of %d", len(required), late, len(s.history.byHash), fetched, len(sample))
	return bad
}

// converge waits until all nodes are idle and have identical trees.
func (s *chaos) converge(ctx context.Context) (api.FolderStatus, harness.Tree) {
	s.t.Helper()
	err := harness.Until(ctx, "the nodes to converge", func() error {
		s.allowDeletions(ctx)
		waitCtx, cancel := context.WithTimeout(ctx, progressInterval)
		defer cancel()
		err := s.c.WaitEqual(waitCtx)
		if err != nil && ctx.Err() == nil {
			s.t.Logf("  not converged after %s: %v\n%s", progressInterval, err, s.describeProgress(ctx))
		}
		return err
	})
	if err != nil {
		s.fail("%v\n%s", err, s.describeDifferences(ctx))
	}
	head := waitIdle(s.t, ctx, s.c)
	if err := s.c.WaitEqual(ctx); err != nil { // The trees must still match once the nodes are idle.
		s.fail("%v\n%s", err, s.describeDifferences(ctx))
	}
	return head, snapshot(s.t, s.c.Nodes[0])
}

// describeProgress formats each node's sync status.
func (s *chaos) describeProgress(ctx context.Context) string {
	var out strings.Builder
	for _, n := range s.c.Nodes {
		f, err := n.Folder(ctx, folderName)
		fmt.Fprintf(&out, "  %s %s: head %d, on disk %d, %d local changes, %d files pending, blocked %v: %s %v\n",
			n.Name, f.State, f.HeadRevision, f.AppliedRevision, f.LocalChanges, f.PendingFiles, f.Blocked, f.Summary, err)
	}
	return out.String()
}

// allowDeletions approves any deletions held by the mass-delete guard.
func (s *chaos) allowDeletions(ctx context.Context) {
	for _, n := range s.c.Nodes {
		f, err := n.Folder(ctx, folderName)
		if err != nil || len(f.Held) == 0 {
			continue
		}
		r, err := api.OpFolderAllow.Call(ctx, n.Client(), api.FolderAllowRequest{Name: folderName, User: "chaos"})
		s.t.Logf("  %s holds %+v; allowed %d: %v", n.Name, f.Held, r.Deletes, err)
	}
}

// describeDifferences explains the first few paths that differ between nodes.
func (s *chaos) describeDifferences(ctx context.Context) string {
	first := snapshot(s.t, s.c.Nodes[0])
	paths := map[string]bool{}
	for _, n := range s.c.Nodes[1:] {
		other := snapshot(s.t, n)
		for p := range first {
			paths[p] = paths[p] || first[p] != other[p]
		}
		for p := range other {
			paths[p] = paths[p] || first[p] != other[p]
		}
	}
	var out []string
	for p, differs := range paths {
		if differs {
			out = append(out, p)
		}
	}
	slices.Sort(out)
	var text strings.Builder
	for _, p := range out[:min(len(out), 5)] {
		text.WriteString(s.explain(ctx, p))
	}
	return text.String()
}

// explain formats a path's state on each node, its history and its journal entries.
func (s *chaos) explain(ctx context.Context, p string) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%s:\n", p)
	for _, n := range s.c.Nodes {
		e, ok := snapshot(s.t, n)[p]
		why, err := n.Run(ctx, "why", folderName+":"+p)
		fmt.Fprintf(&out, "  on %s: exists %v, %s %v, %x…, %d bytes; %s%s %v\n", n.Name, ok, e.Kind, e.Mode, e.Sum[:4], e.Size, why.Stdout, why.Stderr, err)
	}
	log, err := s.c.Nodes[0].Run(ctx, "log", folderName+":"+p, "-n", "25")
	fmt.Fprintf(&out, "%s%s %v\n%s", log.Stdout, log.Stderr, err, s.journal.describe(p))
	return out.String()
}

// fail stops the test with a message that includes the round and seed.
func (s *chaos) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("round %d of LOCKSTEP_SEED=%d: %s", s.round, s.seed, fmt.Sprintf(format, args...))
}

// checkConflicts compares all conflicts with a replay of the Raft log. New conflicts must also
// satisfy the script's invariants or be explained by the journal.
func (s *chaos) checkConflicts(ctx context.Context, tree harness.Tree, m *conflictScript) (bad []string) {
	var list []api.Conflict
	for _, n := range s.c.Nodes {
		all := conflicts(s.t, ctx, n, "--all")
		slices.SortFunc(all, func(a, b api.Conflict) int { return strings.Compare(a.ID, b.ID) })
		if list != nil && !slices.Equal(conflictIDs(list), conflictIDs(all)) {
			bad = append(bad, fmt.Sprintf("%s lists the conflicts %v, %s %v", s.c.Nodes[0].Name, conflictIDs(list), n.Name, conflictIDs(all)))
		}
		list = all
	}
	now, err := s.c.Nodes[0].Folder(ctx, folderName)
	must(s.t, err)
	wrong, err := s.log.check(ctx, now, list)
	must(s.t, err)
	s.t.Logf("  %d log entries replayed", s.log.m.AppliedIndex())
	bad = append(bad, wrong...)
	var scripted []api.Conflict
	others := 0
	for _, k := range list {
		if s.known[k.ID] {
			continue
		}
		s.known[k.ID] = true
		if strings.HasPrefix(k.Path, scriptArea+"/") {
			scripted = append(scripted, k)
			continue
		}
		others++
		if why := s.journal.unexplained(s.history.record(k)); why != "" {
			bad = append(bad, fmt.Sprintf("%s: unexplained conflict (%s): %+v\n%s", k.Path, why, k, s.explain(ctx, k.Path)))
		}
	}
	for _, b := range m.check(tree, scripted) {
		p, _, _ := strings.Cut(b, ":")
		bad = append(bad, b+"\n"+s.explain(ctx, p))
	}
	s.t.Logf("  %d conflicts in %d scripted files, %d elsewhere", len(scripted), len(m.first), others)
	return bad
}

func conflictIDs(list []api.Conflict) (out []string) {
	for _, k := range list {
		out = append(out, k.ID)
	}
	return out
}

// checkPrivate checks that the last write won in each writer's private directory.
func (s *chaos) checkPrivate(tree harness.Tree) (bad []string) {
	for _, b := range s.privateJournal.Check(tree) {
		bad = append(bad, "private directory: "+b)
	}
	return bad
}

// removeConflictCopies resolves conflicts by deleting their copies, so that they do not
// accumulate across rounds.
func (s *chaos) removeConflictCopies(ctx context.Context, tree harness.Tree, rnd *rand.Rand) error {
	w := &chaosWriter{n: s.c.Nodes[rnd.IntN(len(s.c.Nodes))], j: s.journal, rnd: rnd}
	var errs []error
	for _, p := range tree.Find(func(p string, e harness.Entry) bool { return strings.Contains(p, " (conflict ") && e.Kind != "dir" }) {
		errs = append(errs, w.remove(p))
	}
	return errors.Join(errs...)
}
