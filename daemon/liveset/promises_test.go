package liveset

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// cluster models a single old version, committed by member 0, and a replicated log of which
// each member has applied a prefix.
type cluster struct {
	log   []logEntry
	nodes []*member
	// State of the member removal in progress.
	remover, leaving, step int
	trace                  []string
}

type logEntry struct {
	kind string // "thin", "learner" or "removed"
	node int
}

type member struct {
	Promises
	applied int
	thin    bool
	has     bool
	run     *collection
}

// collection is a garbage collection that may evict the version.
type collection struct {
	resume             func()
	declared, promised bool // promised is true once a peer has promised to store it
	pinned, finished   bool
}

var testFolder = id.Folder{1}

func (c *cluster) hasApplied(viewer int, kind string, node int) bool {
	for _, e := range c.log[:c.nodes[viewer].applied] {
		if e == (logEntry{kind, node}) {
			return true
		}
	}
	return false
}

func (c *cluster) commit(by int, kind string, node int) {
	c.log = append(c.log, logEntry{kind, node})
	c.nodes[by].applied = len(c.log)
}

func (c *cluster) removed(n int) bool {
	for _, e := range c.log {
		if e == (logEntry{"removed", n}) {
			return true
		}
	}
	return false
}

// promises reports whether member n promises asker to store the version.
func (c *cluster) promises(asker, n int) bool {
	m := c.nodes[n]
	if n == asker || c.removed(n) || c.hasApplied(asker, "learner", n) || c.hasApplied(asker, "removed", n) {
		return false
	}
	return m.Give(testFolder, func() bool { return !m.thin && !c.hasApplied(n, "learner", n) && m.has })
}

func (c *cluster) randomStep(rng *rand.Rand) {
	i := rng.IntN(len(c.nodes))
	m := c.nodes[i]
	if c.removed(i) {
		return
	}
	note := func(format string, args ...any) {
		c.trace = append(c.trace, fmt.Sprintf("%d ", i)+fmt.Sprintf(format, args...))
	}
	switch rng.IntN(6) {
	case 0:
		m.applied += rng.IntN(len(c.log) - m.applied + 1)
	case 1:
		m.thin = !m.thin
		note("thin=%v", m.thin)
	case 2, 3, 4:
		c.collect(i, rng, note)
	case 5:
		c.remove(i, rng, note)
	}
}

// collect advances member i's collection by one step.
func (c *cluster) collect(i int, rng *rand.Rand, note func(string, ...any)) {
	m := c.nodes[i]
	switch r := m.run; {
	case r == nil:
		if m.thin {
			m.run = &collection{resume: m.Suspend(Exemptions{testFolder: {}})}
			note("starts collection")
		}
	case !r.declared:
		c.commit(i, "thin", i)
		r.declared = true
		note("declares")
	case !r.finished && !r.promised && rng.IntN(4) > 0:
		other := rng.IntN(len(c.nodes))
		r.promised = m.thin && c.promises(i, other)
		note("asks %d: %v", other, r.promised)
	case !r.finished:
		if r.promised && !r.pinned {
			m.has = false
			note("evicts")
		}
		r.finished = true
	default:
		r.resume()
		m.run = nil
		note("ends")
	}
}

// remove advances a removal run by member i by one step.
func (c *cluster) remove(i int, rng *rand.Rand, note func(string, ...any)) {
	m := c.nodes[i]
	switch {
	case c.step == 0:
		c.remover, c.leaving = i, rng.IntN(len(c.nodes))
		if c.leaving == i || c.removed(c.leaving) || c.hasApplied(i, "removed", c.leaving) {
			return
		}
		c.commit(i, "learner", c.leaving)
		note("demotes %d", c.leaving)
	case i != c.remover:
		return
	case c.step == 1:
		note("checks replicas")
		if c.removed(c.leaving) {
			c.step = 0
			return
		}
		if !c.storedElsewhere(i) { // fetch it from any member that has it
			for n, x := range c.nodes {
				m.has = m.has || x.has && !c.removed(n)
			}
		}
		if m.run != nil && m.has {
			m.run.pinned = true
		}
	default:
		c.commit(i, "removed", c.leaving)
		note("removes %d", c.leaving)
		c.step = 0
		return
	}
	c.step++
}

// storedElsewhere reports whether member i believes that the version survives the removal.
func (c *cluster) storedElsewhere(i int) bool {
	if c.nodes[i].has {
		return true
	}
	if c.leaving != 0 && !c.removed(0) && !c.hasApplied(i, "thin", 0) {
		return true // the author still has it
	}
	for n := range c.nodes {
		if n != c.leaving && c.promises(i, n) {
			return true
		}
	}
	return false
}

// Members switch between thin and full history, evict and are removed in random order, each
// with a stale view of the log. A remaining member must always have the version.
func TestLastCopyIsNeverEvicted(t *testing.T) {
	t.Parallel()
	cases, _ := strconv.Atoi(os.Getenv("LOCKSTEP_CASES"))
	dropped := 0
	for seed := range uint64(max(cases, testutil.Scale(2_000, 20_000))) {
		rng := rand.New(rand.NewPCG(seed, 7))
		c := &cluster{}
		for i := range 3 + rng.IntN(2) {
			c.nodes = append(c.nodes, &member{has: i == 0 || rng.IntN(3) > 0})
		}
		before := 0
		for range 120 {
			c.randomStep(rng)
			have := 0
			for n, m := range c.nodes {
				if m.has && !c.removed(n) {
					have++
				}
			}
			if have < before {
				dropped++
			}
			if before = have; have == 0 {
				t.Fatalf("seed %d: last copy lost after %q", seed, c.trace)
			}
		}
	}
	if dropped < cases/10 || dropped == 0 {
		t.Errorf("only %d evictions were exercised", dropped)
	}
}
