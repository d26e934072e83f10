package node

import (
	"context"
	"errors"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

const (
	// restEvery is how often it is looked whether a burst of work has ended, and restMost
	// how seldom, after some time in which there was none.
	restEvery = 3 * time.Second
	restMost  = 12 * time.Second
	// restQuiet is how much is allocated between two looks at most by a node that has
	// nothing to do. Heartbeats and status take a tenth of it.
	restQuiet = 4 << 20
	// restBytes is how much the runtime has to hold beyond what is in use before it is
	// worth a collection to give it back: about 10 ms of CPU.
	restBytes = 8 << 20
	// restBurst is how much is allocated by a burst that is worth a flush of the stores:
	// they keep in memory what was written last, and half of it is the burst's.
	restBurst = 64 << 20
	// softMemory is from how many bytes on the runtime collects more often than it would: without,
	// it lets the heap grow to twice what is in use. The program itself and the mapped log come
	// on top.
	softMemory = 176 << 20
	// firmMemory is the most that it holds for as long as that leaves an eighth to work in. The aim is
	// a process under 256 MiB.
	firmMemory = 208 << 20
)

// rest gives the memory that a burst of work needed back to the system once the burst
// has ended. The runtime does so by itself only while it allocates: after a first sync
// a node that has nothing to do would keep twice what it uses for good.
func (n *Node) rest(ctx context.Context) error {
	limitMemory(ctx)
	wait := restEvery
	next := time.NewTimer(wait)
	defer next.Stop()
	var before, flushed uint64
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
		}
		allocated, reclaimable := heapUse()
		quiet, burst := allocated-before < restQuiet, allocated-flushed >= restBurst
		// Not on a full disk: a store that cannot be opened anew ends the daemon.
		if quiet && burst && n.home.CheckSpace() == nil {
			err := errors.Join(n.metaStore.Rest(), n.local.KV().Rest())
			if errors.Is(err, kv.ErrBusy) { // the burst goes on in the stores
				before = allocated
				next.Reset(restEvery)
				continue
			}
			if err != nil {
				n.log.Warn("flush the stores", "error", err) // who needs them meets it too
			}
			n.chunks.Rest()
			runtime.GC() // what pools hold goes with the second collection
			flushed = allocated
		}
		if quiet && (burst || reclaimable >= restBytes) {
			debug.FreeOSMemory()
		}
		before = allocated
		if wait = min(2*wait, restMost); !quiet {
			wait = restEvery
		}
		next.Reset(wait)
	}
}

// memoryLimit is how many bytes the runtime may hold where so many are in use: softMemory, or half as much again as is in use,
// up to firmMemory. From where that leaves less than an eighth to work in it grows again, for at the limit the runtime would collect all the time.
func memoryLimit(live int64) int64 {
	const tight = firmMemory * 8 / 9
	return min(max(softMemory, live+live/2), firmMemory+max(0, live-tight)*3/2)
}

// limitMemory tells the runtime its memoryLimit, now and after each collection until ctx ends. Who sets GOMEMLIMIT knows better.
func limitMemory(ctx context.Context) {
	if os.Getenv("GOMEMLIMIT") != "" || ctx.Err() != nil {
		return
	}
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	debug.SetMemoryLimit(memoryLimit(int64(s[0].Value.Uint64())))
	runtime.AddCleanup(new(*byte), limitMemory, ctx) // garbage at once; with a pointer, it shares its block with nothing
}

// heapUse is how many bytes were allocated since the process started, and how many a
// collection now could give back at most: what was allocated since the last one, and
// what is free and was not given back.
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
