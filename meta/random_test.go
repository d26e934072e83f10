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

// chooser is a source of random decisions for generated histories.
type chooser interface {
	// choose returns a number in [0, n). Smaller numbers should lead to simpler histories.
	choose(n int, what string) int
}

// rapidChooser is a chooser backed by package rapid.
type rapidChooser struct{ *rapid.T }

func (d rapidChooser) choose(n int, what string) int { return rapid.IntRange(0, n-1).Draw(d.T, what) }

func oneOf[T any](c chooser, what string, all ...T) T { return all[c.choose(len(all), what)] }

// dice is a chooser that is much faster than rapid, for tests that run millions of histories.
// It records the rolls of each step separately, so that shrink can remove whole steps.
type dice struct {
	steps [][]uint16
	rng   *rand.Rand // if nil, recorded rolls are replayed, followed by zeros
	left  int        // steps still to generate
	at    int
	used  int
}

// next advances to the next step and reports whether there is one.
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

// trial is a testing.TB that turns failures into panics, which runTrial recovers.
type trial struct{ testing.TB }

type failure string

func (trial) Helper()                        {}
func (trial) Fatal(args ...any)              { panic(failure(fmt.Sprint(args...))) }
func (trial) Fatalf(format string, a ...any) { panic(failure(fmt.Sprintf(format, a...))) }
func (trial) Error(args ...any)              { panic(failure(fmt.Sprint(args...))) }
func (trial) Errorf(format string, a ...any) { panic(failure(fmt.Sprintf(format, a...))) }

func runTrial(w *world, d *dice, try func(*world, *dice)) (why failure) {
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

// resetFolder switches to a new, empty folder, which is much cheaper than creating a new world.
// It writes the record directly, because FolderCmd would scan all existing folders.
func (w *world) resetFolder(n uint64) {
	w.folder = id.Folder{0xf2, byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24), byte(n >> 32)}
	b := w.db.NewBatch()
	b.Set(folderKey(keyFolder, w.folder), packRow(Folder{Name: "docs"}.row()))
	if err := b.Commit(false); err != nil {
		w.t.Fatal(err)
	}
	w.log = w.log[:0]
	w.transcript.Reset()
}

func envInt(name string, fallback int) int {
	n, err := strconv.Atoi(os.Getenv(name))
	if err != nil {
		return fallback
	}
	return n
}

// histories runs try on count random histories of up to maxSteps steps, or on a tenth as many
// in the default suite. Each history has its own seed, and failures are shrunk. These
// environment variables apply:
//
//   - LOCKSTEP_CASES overrides the number of histories.
//   - LOCKSTEP_SEED sets the first seed.
//   - LOCKSTEP_FAILURES sets the number of failures after which to stop. The default is 1.
func histories(t *testing.T, count, maxSteps int, try func(*world, *dice)) {
	first, cases := envInt("LOCKSTEP_SEED", 1), envInt("LOCKSTEP_CASES", testutil.Scale(count/10, count))
	const perWorld = 250 // limits the size of one store
	steps, tried, failed, limit := 0, 0, 0, envInt("LOCKSTEP_FAILURES", 1)
	defer func() { t.Logf("%d histories, %d steps, %d failed", tried, steps, failed) }()
	for n := 0; n < cases && failed < limit; n += perWorld {
		t.Run(fmt.Sprint("from seed ", first+n), func(t *testing.T) {
			w := newUncheckedWorld(t)
			w.t, w.quiet = trial{t}, true
			for i := n; i < min(n+perWorld, cases) && failed < limit; i++ {
				tried++
				seed := uint64(first + i)
				w.resetFolder(seed)
				rng := rand.New(rand.NewPCG(seed, 0))
				d := &dice{rng: rng, steps: [][]uint16{nil}, left: 1 + rng.IntN(maxSteps)}
				if runTrial(w, d, try) == "" {
					steps += len(d.steps) - 1
					continue
				}
				rolls, why := shrink(t, d.steps, try)
				failed++
				t.Errorf("reproduce with LOCKSTEP_SEED=%d LOCKSTEP_CASES=1; shrunk to %v:\n%s", seed, rolls, why)
			}
		})
	}
}

// shrink minimizes a failing history by removing steps and reducing rolls.
func shrink(t *testing.T, steps [][]uint16, try func(*world, *dice)) ([][]uint16, failure) {
	w, n := newUncheckedWorld(t), uint64(0)
	w.t, w.quiet = trial{t}, true
	run := func(s [][]uint16) failure {
		n++
		w.resetFolder(n)
		return runTrial(w, &dice{steps: s}, try)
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
