package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// envUint returns the value of an environment variable, or fallback if it is unset.
func envUint(t *testing.T, name string, fallback uint64) uint64 {
	s := os.Getenv(name)
	if s == "" {
		return fallback
	}
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestMain initializes the shared codecs, because channels created in one synctest bubble
// cannot be used in another.
func TestMain(m *testing.M) {
	text := []byte(strings.Repeat("a text that shrinks, ", 100))
	packed, _ := chunks.Compress(text)
	_, err := chunks.Decode(chunks.Chunk, chunks.Sum(chunks.Chunk, text), packed, true, len(text), nil)
	body, berr := command.Encode(command.FolderCmd{Op: command.FolderCreate, Name: string(text)})
	_, cerr := body.Command()
	if err := errors.Join(err, berr, cerr); err != nil {
		panic(err)
	}
	// Show each goroutine's seed label in tracebacks.
	if err := os.Setenv("GODEBUG", strings.TrimPrefix(os.Getenv("GODEBUG")+",tracebacklabels=1", ",")); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// batchSize is the number of scenarios per batch. A resumed run repeats each batch that had a failure.
const batchSize = 400

// TestSimulation runs LOCKSTEP_CASES random scenarios, starting at LOCKSTEP_SEED. If
// LOCKSTEP_SIM_LOG names a file, it records progress there and resumes from it.
func TestSimulation(t *testing.T) { campaign(t, testutil.Scale[uint64](8, 50), runSeeds) }

// campaign calls runSeeds for each batch of the seeds that the environment selects. It goes on after a
// failure, unless -failfast is set, so that one run lists all seeds that fail.
func campaign(t *testing.T, defaultCases uint64, runSeeds func(t *testing.T, first, end uint64)) {
	first, cases := envUint(t, "LOCKSTEP_SEED", 1), envUint(t, "LOCKSTEP_CASES", defaultCases)
	passed, err := openProgress(os.Getenv("LOCKSTEP_SIM_LOG"))
	if err != nil {
		t.Fatal(err)
	}
	ran, start := uint64(0), time.Now()
	seed, end := passed.next(first), first+cases
	for seed < end {
		next, batchStart := min(seed+batchSize, end), time.Now()
		hasPassed := false
		t.Run(fmt.Sprint("from ", seed), func(t *testing.T) {
			t.Cleanup(func() { hasPassed = !t.Failed() }) // Run's result is also true if it skips the batch.
			runSeeds(t, seed, next)
		})
		if hasPassed {
			if err := passed.add(passedBatch{seed, next - 1, perMinute(next-seed, batchStart)}); err != nil {
				t.Fatal(err)
			}
		}
		ran += next - seed
		seed = passed.next(next)
		if cases > batchSize {
			fmt.Printf("%d of %d scenarios from seed %d are done, %d per minute\n", min(seed, end)-first, cases, first, perMinute(ran, start))
		}
	}
}

// perMinute returns the rate of n events since the given time.
func perMinute(n uint64, since time.Time) uint64 {
	return uint64(float64(n) / time.Since(since).Minutes())
}

// runSeeds runs the scenarios for the seeds in [first, end).
func runSeeds(t *testing.T, first, end uint64) {
	ran := make([]atomic.Bool, end-first)
	var finished, voteMoved atomic.Int64
	t.Cleanup(func() {
		t.Logf("votes moved automatically in %d of %d scenarios", voteMoved.Load(), finished.Load())
		if finished.Load() >= 50 && voteMoved.Load() == 0 {
			t.Error("no scenario exercised automatic voter changes")
		}
	})
	for seed := first; seed < end; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if ran[seed-first].Swap(true) {
				t.Fatalf("seed %d ran twice", seed)
			}
			rng := rand.New(rand.NewPCG(seed, 0))
			n := 2 + rng.IntN(3)
			simulate(t, seed, n, func(w *world) {
				for _, m := range w.machines[:1+rng.IntN(n)] {
					w.users = append(w.users, newUser(m))
				}
				s := &scenario{w: w, rng: rng}
				if seed%2 == 0 {
					s.crashRNG = rand.New(rand.NewPCG(seed, 3))
				}
				if seed%4 == 0 {
					s.churnRNG = rand.New(rand.NewPCG(seed, 4))
				}
				w.varyUptime.Store(seed%3 != 0)
				s.run()
				finished.Add(1)
				if w.voteMoved {
					voteMoved.Add(1)
				}
			})
		})
	}
}
