package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// progressInterval is how often to log differences while waiting for the trees to converge.
const patience = 20 * time.Second

// chaos holds the cluster and oracles of TestChaos.
type storm struct {
	t          *testing.T
	c          *harness.Cluster
	seed       uint64
	round      int
	rnd        *rand.Rand // reseeded for each round
	journal    *stormJournal
	ownJournal *harness.Journal
	history    stormHistory
	log        *stormLog
	end        time.Time       // the first round to finish after this time is the last
	last       bool            // whether this is the last round
	known      map[string]bool // IDs of conflicts from earlier rounds
	fetch      int             // number of versions to read back in each round
}

// TestChaos runs random writers on the same paths of three nodes, while killing and
// partitioning nodes at random. After each round it checks that:
//   - all trees are identical;
//   - every version that had time to settle can be read from history;
//   - replaying the Raft log gives the same history hash and conflicts, and agrees with the
//     reference rules in meta/plain;
//   - scripted conflicts match conflictModel, and the writers' journal explains all others.
//
// It runs one short round by default, and for 30 minutes with LOCKSTEP_LONG. LOCKSTEP_STORM
// overrides the duration. LOCKSTEP_SEED reproduces the random choices, but not their timing.
func TestStorm(t *testing.T) {
	length, work := time.Duration(0), 4*time.Second
	if os.Getenv("LOCKSTEP_LONG") != "" {
		length, work = 30*time.Minute, 40*time.Second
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
	ctx := within(t, length+15*time.Minute)
	s := &storm{t: t, seed: seed, fetch: 25, ownJournal: harness.NewJournal(),
		history: newStormHistory(), known: map[string]bool{}}
	s.begin(ctx)
	begin := time.Now()
	for s.end = begin.Add(length); !s.last; {
		s.round++
		s.rnd = rand.New(rand.NewPCG(seed, uint64(s.round)))
		s.once(ctx, work)
	}
	t.Logf("%d rounds in %s", s.round, time.Since(begin).Round(time.Second))
}

// setup creates three nodes that start with the same 1,000 files.
func (s *storm) begin(ctx context.Context) {
	c := newCluster(s.t)
	s.c = c
	s.journal = newStormJournal(func(node string) time.Duration {
		return c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Name == node })].Starved()
	})
	for i := range 3 {
		n, err := c.Add(ctx, string(rune('a'+i)))
		must(s.t, err)
		s.journal.up(n.Name)
	}
	s.log = newStormLog(s.t, c)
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
func (s *storm) once(ctx context.Context, work time.Duration) {
	t := s.t
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, work+10*time.Minute)
	defer cancel()
	begin := time.Now()
	m := modelRound(t, ctx, s.c, s.journal, s.round, s.rnd)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	errs := make([]error, len(s.c.Nodes))
	for i, n := range s.c.Nodes {
		w := &stormWriter{n: n, j: s.journal, own: s.ownJournal, rnd: rand.New(rand.NewPCG(s.seed, uint64(s.round*10+i)))}
		wg.Go(func() { errs[i] = w.run(stop) })
	}
	defer wg.Wait()
	end := sync.OnceFunc(func() { close(stop) })
	defer end()
	kills, cuts := s.faults(ctx, work)
	end()
	wg.Wait()
	must(t, errors.Join(errs...))
	s.c.Heal()
	s.journal.fault("all partitions healed")
	healed := time.Now()

	one, stopped := context.WithTimeout(ctx, 5*time.Minute) // generous, for busy machines
	defer stopped()
	head, tree := s.rest(one)
	took := time.Since(healed)
	s.last = time.Now().After(s.end)
	must(t, s.history.read(ctx, s.c.Nodes[s.rnd.IntN(len(s.c.Nodes))], head.HeadRevision))
	bad := append(s.restorable(ctx), s.judge(ctx, tree, m)...)
	if bad = append(bad, s.own(tree)...); len(bad) > 0 {
		s.fail("%d problems:\n%s", len(bad), strings.Join(bad[:min(len(bad), 10)], "\n"))
	}
	t.Logf("round %d: %s, %d kills, %d partitions; converged %s after healing; head %d, %d files, hash %s", s.round,
		time.Since(begin).Round(time.Second), kills, cuts, took.Round(100*time.Millisecond), head.HeadRevision, len(tree), head.HistoryHash)
	s.journal.rest()
	must(t, s.tidy(ctx, tree, s.rnd))
}

// injectFaults randomly kills, partitions and reconnects nodes for the given duration.
func (s *storm) faults(ctx context.Context, work time.Duration) (kills, cuts int) {
	end := time.Now().Add(work)
	for time.Now().Before(end) {
		select {
		case <-ctx.Done():
			s.t.Fatal(context.Cause(ctx))
		case <-time.After(time.Duration(200+s.rnd.IntN(2500)) * time.Millisecond): // Randomize when the fault occurs.
		}
		order := s.rnd.Perm(len(s.c.Nodes))
		one, two := s.c.Nodes[order[0]], s.c.Nodes[order[1]]
		mode := []harness.CutMode{harness.Reset, harness.Stall}[s.rnd.IntN(2)]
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
			cut(s.t, one, mode)
			s.journal.fault(fmt.Sprintf("%s partitioned (mode %d)", one.Name, mode))
			cuts++
		case k < 7:
			must(s.t, s.c.CutBetween(one, two, mode))
			s.journal.fault(fmt.Sprintf("%s partitioned from %s (mode %d)", one.Name, two.Name, mode))
			cuts++
		default:
			s.c.Heal()
			s.journal.fault("all partitions healed")
		}
	}
	return kills, cuts
}
