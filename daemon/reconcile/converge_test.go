package reconcile

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// maxRounds is in how many rounds all nodes must have come to rest once the users stop: in a
// round each node applies the log, brings what it can, and proposes what it finds.
const maxRounds = 6

// TestConvergence: one tree is changed differently on 2 to 4 nodes, while proposals and the
// log reach them late, twice or out of order, and nodes crash between any two steps. In the
// end all disks are the head, no byte string or link that was settled anywhere is missing in history, none
// was written over that nobody had, a second run does nothing, and where one node alone was
// written to there is no conflict on record.
//
// LOCKSTEP_CASES is the number of cases, LOCKSTEP_SEED the first one's; a seed is a case.
func TestConvergence(t *testing.T) {
	t.Parallel()
	first, count := number(t, "LOCKSTEP_SEED", 1), number(t, "LOCKSTEP_CASES", testutil.Scale[uint64](500, 3000))
	workers := min(uint64(runtime.GOMAXPROCS(0)), count)
	var next, done, commits, conflicts, worst atomic.Uint64
	var bad sync.Map
	begun := time.Now()
	var wg sync.WaitGroup
	for range workers {
		wg.Add(1)
		go func() {
			defer wg.Done()
			var h *hub
			for n := 0; ; n++ {
				i := next.Add(1)
				if i > count {
					break
				}
				if n%hubCases == 0 {
					if h != nil {
						_ = h.db.Close()
					}
					h = newHub()
				}
				r := runCase(h, first+i-1, maxSteps, nil)
				if r.failed != "" {
					bad.Store(first+i-1, r.failed)
					next.Store(count)
					break
				}
				commits.Add(uint64(r.commits))
				conflicts.Add(uint64(r.conflicts))
				for w := worst.Load(); uint64(r.rounds) > w && !worst.CompareAndSwap(w, uint64(r.rounds)); w = worst.Load() {
				}
				if d := done.Add(1); d%100_000 == 0 {
					fmt.Printf("%d cases in %v\n", d, time.Since(begun).Round(time.Second))
				}
			}
			_ = h.db.Close()
		}()
	}
	wg.Wait()
	bad.Range(func(seed, why any) bool { explain(t, seed.(uint64), why.(failure)); return true })
	t.Logf("%d of %d cases from seed %d in %v: %d commits, %d conflicts on record; at rest after %d rounds at most", done.Load(), count, first, time.Since(begun).Round(time.Millisecond), commits.Load(), conflicts.Load(), worst.Load())
}

// TestCaseIsItsSeed: a case is the same each time, whatever ran before it.
func TestCaseIsItsSeed(t *testing.T) {
	t.Parallel()
	h := newHub()
	defer h.db.Close()
	var first [20]string
	for _, again := range []bool{false, true} {
		for i := range first {
			var story strings.Builder
			runCase(h, uint64(i), maxSteps, &story)
			if again && story.String() != first[i] {
				t.Fatalf("seed %d:\n%s\nand again:\n%s", i, first[i], story.String())
			}
			first[i] = story.String()
		}
	}
}

// number is the value of an environment variable.
func number(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// explain tells the shortest beginning of a case that fails.
func explain(t *testing.T, seed uint64, why failure) {
	for steps := 0; steps <= maxSteps; steps++ {
		h := newHub()
		var story strings.Builder
		r := runCase(h, seed, steps, &story)
		_ = h.db.Close()
		if r.failed != "" {
			t.Errorf("%s\nreplay: LOCKSTEP_SEED=%d LOCKSTEP_CASES=1 go test -run Convergence ./daemon/reconcile\nits first %d steps:\n%s", r.failed, seed, steps, story.String())
			return
		}
	}
	t.Errorf("seed %d failed once, and not again: %s", seed, why)
}

// result is what became of a case.
type result struct {
	failed                     failure
	rounds, commits, conflicts int
}

// maxSteps is how many steps a case has at most before its users stop.
const maxSteps = 60

func runCase(h *hub, seed uint64, steps int, story *strings.Builder) (r result) {
	rng := rand.New(rand.NewPCG(seed, 0))
	s := newSim(h, rng, 2+rng.IntN(maxSimNodes-1))
	s.story = story
	defer func() {
		if p := recover(); p != nil {
			f, ok := p.(failure)
			if !ok {
				panic(p)
			}
			r.failed = f
		}
	}()
	writers := s.nodes
	if s.chance(4) {
		writers = s.nodes[:1]
	}
	s.begin()
	s.tell("-- %d nodes, %d are written to", len(s.nodes), len(writers))
	for range min(steps, 5+rng.IntN(maxSteps-4)) {
		if s.chance(3) {
			writers[rng.IntN(len(writers))].act()
		} else {
			s.nodes[rng.IntN(len(s.nodes))].step()
		}
	}
	s.tell("-- the users stop")
	r.rounds = s.rest(true)
	for d := range s.queued {
		if !s.history[d] {
			fail("the content %s is lost", d.Short())
		}
	}
	s.oneCopy()
	records := s.conflicts()
	r.conflicts = len(records)
	if len(writers) == 1 {
		for _, c := range records {
			fail("one node alone was written to, and there is a conflict of %s: %s, %s", c.Path, c.Kind, c.State)
		}
	}
	r.commits = int(s.log[len(s.log)-1].head.Revision)
	return r
}

// begin gives all nodes one tree.
func (s *sim) begin() {
	a := s.nodes[0]
	for range 1 + s.rng.IntN(6) {
		a.act()
	}
	s.rest(false)
}

// step does one thing that a node does by itself.
func (n *node) step() {
	newest := len(n.s.log) - 1
	k := n.s.rng.IntN(24)
	if k < 23 { // only a crash, or a user, comes between placing and recording
		n.record()
	}
	switch {
	case k < 4:
		n.look(false)
	case k < 8:
		if len(n.looked) == 0 {
			n.look(false)
		}
		n.propose()
	case k < 12:
		if len(n.queue) > 0 {
			n.s.deliver(n, n.session, n.queue[0])
		}
	case k == 12:
		if len(n.queue) > 0 {
			n.s.deliver(n, n.session, n.queue[n.s.rng.IntN(len(n.queue))])
		}
	case k == 13:
		if len(n.stray) > 0 {
			n.s.deliver(n, n.late, n.stray[0])
			n.stray = n.stray[1:]
		}
	case k < 17:
		n.at += n.s.rng.IntN(newest - n.at + 1)
	case k < 20:
		n.follow()
	case k < 22:
		if len(n.staged) > 0 {
			n.place()
		}
	case k == 22:
		n.bring()
	default:
		n.crash()
	}
}

// rest lets every node do all that it has to do, until none finds anything. It returns in
// how many rounds, the last of which does nothing. With restarts, each is another run.
func (s *sim) rest(restarts bool) int {
	for round := 1; round <= maxRounds; round++ {
		busy := false
		for _, n := range s.nodes {
			if restarts && round > 1 {
				n.crash()
			}
			n.record()
			n.at = len(s.log) - 1
			busy = !n.follow() || busy
			n.bring()
			n.look(true)
			n.propose()
			busy = busy || len(n.queue) > 0
			for _, q := range n.queue {
				s.deliver(n, n.session, q)
			}
		}
		if !busy {
			s.equal()
			return round
		}
	}
	fail("no rest after %d rounds", maxRounds)
	return 0
}

// oneCopy checks that no node's version has two conflict copies.
func (s *sim) oneCopy() {
	copies := make(map[string]id.Path)
	for p, v := range s.log[len(s.log)-1].tree {
		_, made, ok := strings.Cut(p.Base(), "(conflict ")
		if !ok || v.Entry.Kind != meta.File || v.Entry.Size == 1 { // what several write may have several
			continue
		}
		by, _, _ := strings.Cut(made, " ")
		if q, twice := copies[by+string(v.Entry.Content[:])]; twice {
			fail("%s and %s are copies of one version", min(p, q), max(p, q))
		}
		copies[by+string(v.Entry.Content[:])] = p
	}
}

// equal checks that all disks are the head.
func (s *sim) equal() {
	want := make(map[id.Path]meta.Entry)
	for p, v := range s.log[len(s.log)-1].tree {
		if v.Entry.Kind != meta.Absent {
			want[p] = v.Entry
		}
	}
	for _, n := range s.nodes {
		got := make(map[id.Path]meta.Entry, len(n.disk))
		for p, t := range n.disk {
			got[p] = t.entry
		}
		if !maps.Equal(got, want) {
			fail("the disk of n%d is %v, want the head: %v", n.id[0], got, want)
		}
	}
}
