package memory

import (
	"context"
	"math"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
)

// Neither a fragmented heap nor stores that cannot be flushed make an idle node collect again and again.
func TestIdleTrimmerCollectsOnlyForNewGarbage(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off") // keeps limitMemory out of the bubble
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	var sparse []*[1024]byte
	for i := range burstBytes / 1024 {
		sparse = append(sparse, new([1024]byte))
		if i%4 != 0 {
			sparse[i] = nil
		}
	}
	synctest.Test(t, func(t *testing.T) {
		trimmer := &Trimmer{Home: home.Dir(filepath.Join(t.TempDir(), "unavailable"))}
		go trimmer.Run(t.Context())
		start := forcedCollections()
		time.Sleep(10 * time.Minute)
		if n := forcedCollections() - start; n != 1 {
			t.Errorf("%d collections while idle, want 1", n)
		}

		start = forcedCollections()
		runtime.KeepAlive(make([]byte, 2*minReclaimable))
		time.Sleep(10 * time.Minute)
		if n := forcedCollections() - start; n != 1 {
			t.Errorf("%d collections after new garbage, want 1", n)
		}
	})
	runtime.KeepAlive(sparse)
}

func forcedCollections() uint64 {
	s := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// Garbage counts as reclaimable until it is released.
func TestHeapUse(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // disable automatic collection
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
		t.Errorf("reclaimable %d bytes after FreeOSMemory, %d before", after, reclaimable)
	}
}

// The limit grows smoothly, always leaves an eighth as headroom, and exceeds targetLimit only
// when it must.
func TestMemoryLimit(t *testing.T) {
	t.Parallel()
	last := memoryLimit(0)
	for live := int64(0); live < 4<<30; live += 1 << 20 {
		limit := memoryLimit(live)
		if limit < live+live/8 || limit < last || limit > last+2<<20 || live+live/8 <= targetLimit && limit > targetLimit {
			t.Fatalf("%d MiB in use: %d MiB, after %d", live>>20, limit>>20, last>>20)
		}
		last = limit
	}
}

func TestLimitRespectsTheBudget(t *testing.T) {
	t.Parallel()
	for _, mib := range []struct{ budget, live, want int64 }{
		{48, 20, 48},
		{48, 40, 58},
		{48, 400, 450},
		{192, 150, 176},
		{8192, 20, 164},
	} {
		if got := limitWithin(mib.budget<<20, mib.live<<20) >> 20; got != mib.want {
			t.Errorf("%+v: got %d", mib, got)
		}
	}
}

func TestLimitFollowsCollections(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	limitMemory(ctx)
	live := make([]byte, 2*targetLimit) // never touched
	for range 1000 {
		if runtime.GC(); debug.SetMemoryLimit(-1) > int64(len(live)) {
			runtime.KeepAlive(live)
			return
		}
	}
	t.Errorf("the limit stays at %d MiB", debug.SetMemoryLimit(-1)>>20)
}
