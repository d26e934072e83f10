package memory

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/internal/sysmem"
	"github.com/lockstep-sync/lockstep/meta/store"
)

const (
	// The interval between checks backs off from minInterval to maxInterval while the node is
	// idle.
	minInterval = slowclock.Period
	maxInterval = 4 * slowclock.Period
	// idleBytes is the most that an idle node allocates between two checks. Heartbeats and
	// status requests need about a tenth of it.
	idleBytes = 4 << 20
	// minReclaimable is the amount of unused memory that justifies a collection, which costs
	// about 10 ms of CPU.
	minReclaimable = 8 << 20
	// burstBytes is the amount of allocation after which the stores' write buffers are worth
	// flushing.
	burstBytes = 64 << 20
	// softLimit is the lowest memory limit given to the runtime. It excludes the executable and
	// the memory-mapped Raft log.
	softLimit = 164 << 20
	// targetLimit is exceeded only if the live heap requires it. It aims at a process size
	// below 256 MB.
	targetLimit = 176 << 20
	// minHeadroom is the least that the limit exceeds the live heap by. The runtime counts stacks, its own
	// tables and the gaps between objects against the limit too.
	minHeadroom = 18 << 20
)

// Trimmer returns unused memory to the operating system when the node is idle.
type Trimmer struct {
	Home      home.Dir
	MetaStore *store.Store
	Local     *kv.DB
	Chunks    *chunks.Store
	// Release, if set, frees the caches of other stores.
	Release func()
	Log     *slog.Logger
}

// Run frees memory after each burst of work until ctx is done. The runtime only collects while
// the program allocates, so an idle node would otherwise stay at its peak size.
func (t *Trimmer) Run(ctx context.Context) error {
	limitMemory(ctx)
	releaseMappedFiles()
	wait := minInterval
	var before, flushed uint64
	var stuck uint64 // what seemed reclaimable even after the last release, such as gaps between live objects
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-slowclock.After(wait):
		}
		allocated, reclaimable := heapUse()
		idle := allocated-before < idleBytes
		burst := allocated-flushed >= burstBytes
		if !idle {
			releaseMappedFiles()
		}
		// Flushing reopens the stores, which would be fatal on a full disk.
		flush := idle && burst && diskguard.CheckSpace(t.Home) == nil
		if flush {
			if t.Release != nil {
				t.Release()
			}
			err := errors.Join(t.MetaStore.ReleaseMemory(), t.Local.ReleaseMemory())
			if errors.Is(err, kv.ErrBusy) { // the stores are still working
				before = allocated
				wait = minInterval
				continue
			}
			if err != nil {
				t.Log.Warn("cannot flush the stores", "error", err)
			}
			t.Chunks.ReleaseCache()
			runtime.GC() // emptying a sync.Pool takes two collections
			flushed = allocated
		}
		stuck = min(stuck, reclaimable)
		worthFreeing := flush || reclaimable-stuck >= minReclaimable
		if idle && worthFreeing {
			debug.FreeOSMemory()
			_, stuck = heapUse()
		}
		before = allocated
		if idle {
			wait = min(2*wait, maxInterval)
		} else {
			wait = minInterval
		}
	}
}

// memoryLimit returns the runtime memory limit for a live heap size, both in bytes. It is 1.5
// times the live heap, clamped between softLimit and targetLimit. If that leaves less than an
// eighth as headroom, it grows further to avoid continuous collection.
func memoryLimit(live int64) int64 {
	const tight = targetLimit * 8 / 9
	return min(max(softLimit, live+live/2), targetLimit+max(0, live-tight)*3/2)
}

// limitWithin lowers memoryLimit to a budget, as far as that does not lead to continuous collection.
func limitWithin(budget, live int64) int64 {
	needed := live + max(minHeadroom, live/8)
	return min(memoryLimit(live), max(budget, needed))
}

// limitMemory applies limitWithin now and after every collection until ctx is done. GOMEMLIMIT
// overrides it.
func limitMemory(ctx context.Context) {
	if os.Getenv("GOMEMLIMIT") != "" || ctx.Err() != nil {
		return
	}
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	debug.SetMemoryLimit(limitWithin(sysmem.Budget(), int64(s[0].Value.Uint64())))
	runtime.AddCleanup(new(*byte), limitMemory, ctx) // a pointer type avoids the tiny allocator, which could delay the cleanup
}

// heapUse returns the bytes allocated since the process started, and an upper bound on the
// bytes that a collection could release.
func heapUse() (allocated, reclaimable uint64) {
	s := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(s)
	v := func(i int) uint64 { return s[i].Value.Uint64() }
	return v(0), v(1) + v(2) + v(3) - min(v(3), v(4))
}
