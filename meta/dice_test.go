package meta

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// chooser decides what random authors do.
type chooser interface {
	// choose returns a number from 0 to n-1. Small ones make simpler histories.
	choose(n int, what string) int
}

// drawn is a chooser for properties of package rapid.
type drawn struct{ *rapid.T }

func (d drawn) choose(n int, what string) int { return rapid.IntRange(0, n-1).Draw(d.T, what) }

func oneOf[T any](c chooser, what string, all ...T) T { return all[c.choose(len(all), what)] }

// dice is a chooser many times as fast as rapid's, for properties that need millions of
// histories. The rolls of each step stand by themselves, so that a failure is told without
// the steps that it does not need.
type dice struct {
	steps [][]uint16
	rng   *rand.Rand // nil: what was rolled before, then zeros
	left  int        // steps to come
	at    int
	used  int
}

// next begins another step, and reports whether there is one.
func (d *dice) next() bool {
	if d.rng != nil && d.left > 0 {
		d.left--
		d.steps = append(d.steps, nil)
	}
	d.at++
	d.used = 0
	return d.at < len(d.steps)
}

func (d *dice) choose(n int, _ string) int {
	s := &d.steps[d.at]
	if d.used == len(*s) {
		roll := 0
		if d.rng != nil {
			roll = d.rng.IntN(n)
		}
		*s = append(*s, uint16(roll))
	}
	d.used++
	return int((*s)[d.used-1]) % n
}

// trial is the test of one history: its failure is a panic, caught by fails.
type trial struct{ testing.TB }

type failure string

func (trial) Helper()                        {}
func (trial) Fatal(args ...any)              { panic(failure(fmt.Sprint(args...))) }
func (trial) Fatalf(format string, a ...any) { panic(failure(fmt.Sprintf(format, a...))) }
func (trial) Error(args ...any)              { panic(failure(fmt.Sprint(args...))) }
func (trial) Errorf(format string, a ...any) { panic(failure(fmt.Sprintf(format, a...))) }

func fails(w *world, d *dice, try func(*world, *dice)) (why failure) {
	defer func() {
		if r := recover(); r != nil {
			var ok bool
			if why, ok = r.(failure); !ok {
				why = failure(fmt.Sprint("panic: ", r))
			}
		}
	}()
	try(w, d)
	return ""
}

// anew gives the world an empty folder in place of the one it has: much cheaper than a
// new world. The folder's record is written past the log, which would look at all names.
func (w *world) anew(n uint64) {
	w.folder = id.Folder{0xf2, byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24), byte(n >> 32)}
	b := w.db.NewBatch()
	b.Set(folderKey(keyFolder, w.folder), packRow(Folder{Name: "docs"}.row()))
	if err := b.Commit(false); err != nil {
		w.t.Fatal(err)
	}
	w.log = w.log[:0]
	w.story.Reset()
}

func number(name string, or int) int {
	n, err := strconv.Atoi(os.Getenv(name))
	if err != nil {
		return or
	}
	return n
}

// histories tries random histories of up to most steps: LOCKSTEP_CASES, or few of them,
// each from a seed of its own, the first from LOCKSTEP_SEED. A failure is made small; the run ends
// after LOCKSTEP_FAILURES of them, or one.
func histories(t *testing.T, few, most int, try func(*world, *dice)) {
	first, cases := number("LOCKSTEP_SEED", 1), number("LOCKSTEP_CASES", testutil.Scale(few/10, few))
	const each = 250 // in one world: its store grows
	steps, tried, failed, limit := 0, 0, 0, number("LOCKSTEP_FAILURES", 1)
	defer func() { t.Logf("%d histories, %d steps, %d failed", tried, steps, failed) }()
	for n := 0; n < cases && failed < limit; n += each {
		t.Run(fmt.Sprint("from seed ", first+n), func(t *testing.T) {
			w := newUnjudged(t)
			w.t, w.quiet = trial{t}, true
			for i := n; i < min(n+each, cases) && failed < limit; i++ {
				tried++
				seed := uint64(first + i)
				w.anew(seed)
				rng := rand.New(rand.NewPCG(seed, 0))
				d := &dice{rng: rng, steps: [][]uint16{nil}, left: 1 + rng.IntN(most)}
				if fails(w, d, try) == "" {
					steps += len(d.steps) - 1
					continue
				}
				rolls, why := smaller(t, d.steps, try)
				failed++
				t.Errorf("LOCKSTEP_SEED=%d LOCKSTEP_CASES=1 shows it; with fewer steps, %v:\n%s", seed, rolls, why)
			}
		})
	}
}

// smaller leaves steps out and makes rolls smaller, as long as try fails.
func smaller(t *testing.T, steps [][]uint16, try func(*world, *dice)) ([][]uint16, failure) {
	w, n := newUnjudged(t), uint64(0)
	w.t, w.quiet = trial{t}, true
	run := func(s [][]uint16) failure {
		n++
		w.anew(n)
		return fails(w, &dice{steps: s}, try)
	}
	clone := func() [][]uint16 {
		out := make([][]uint16, len(steps))
		for i, s := range steps {
			out[i] = slices.Clone(s)
		}
		return out
	}
	for again := true; again; {
		again = false
		for i := len(steps) - 1; i > 0; i-- {
			if next := slices.Delete(clone(), i, i+1); len(next) > 0 {
				if run(next) != "" {
					steps, again = next, true
				}
			}
		}
		for i := range steps {
			for j := range steps[i] {
				for _, v := range []uint16{0, steps[i][j] / 2, steps[i][j] - 1} {
					if v >= steps[i][j] {
						continue
					}
					next := clone()
					next[i][j] = v
					if run(next) != "" {
						steps, again = next, true
						break
					}
				}
			}
		}
	}
	w.quiet = false
	return steps, run(clone())
}
