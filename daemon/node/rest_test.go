package node

import (
	"context"
	"math"
	"runtime"
	"runtime/debug"
	"testing"
)

// What was allocated and dropped counts as reclaimable until it is given back.
func TestHeapUse(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // no collection but the one asked for
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	debug.FreeOSMemory()
	before, _ := heapUse()
	b := make([]byte, 64<<20)
	runtime.KeepAlive(b)
	allocated, reclaimable := heapUse()
	if got := allocated - before; got < uint64(len(b)) {
		t.Errorf("allocated %d bytes, want at least %d", got, len(b))
	}
	if reclaimable < 32<<20 {
		t.Errorf("reclaimable %d bytes with 64 MiB of garbage", reclaimable)
	}
	debug.FreeOSMemory()
	if _, after := heapUse(); after >= reclaimable {
		t.Errorf("reclaimable %d bytes after they were given back, %d before", after, reclaimable)
	}
}

// The limit leaves an eighth to work in at least, is firm for as long as that can be, and has no step: a moment with
// a little more in use does not let the process grow by a third.
func TestMemoryLimit(t *testing.T) {
	t.Parallel()
	last := memoryLimit(0)
	for live := int64(0); live < 4<<30; live += 1 << 20 {
		limit := memoryLimit(live)
		if limit < live+live/8 || limit < last || limit > last+2<<20 || live+live/8 <= firmMemory && limit > firmMemory {
			t.Fatalf("%d MiB in use: %d MiB, after %d", live>>20, limit>>20, last>>20)
		}
		last = limit
	}
}

func TestLimitFollowsCollections(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	limitMemory(ctx)
	held := make([]byte, 2*firmMemory) // never touched
	for range 1000 {
		if runtime.GC(); debug.SetMemoryLimit(-1) > int64(len(held)) {
			runtime.KeepAlive(held)
			return
		}
	}
	t.Errorf("the limit stays at %d MiB", debug.SetMemoryLimit(-1)>>20)
}
