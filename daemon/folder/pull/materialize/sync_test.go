package materialize

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// oneAtATime protects the state of a hook from syncs that overlap.
func oneAtATime(hook func(memfs.Call) error) func(memfs.Call) error {
	var mu sync.Mutex
	return func(c memfs.Call) error {
		mu.Lock()
		defer mu.Unlock()
		return hook(c)
	}
}

// Each sync takes one virtual second, so the clock counts those that are in series.
func TestSyncsBeforeReplacementOverlap(t *testing.T) {
	for _, files := range []int{1, 5} {
		synctest.Test(t, func(t *testing.T) {
			fx := newFixture(t, memfs.Options{})
			old, want := map[id.Path]entry.Entry{}, map[id.Path]entry.Entry{}
			for i := range files {
				p := id.Path(fmt.Sprint("f", i))
				old[p], want[p] = fx.file("old "+string(p), 0o644, 1), fx.file("new "+string(p), 0o644, 2)
				fx.create(p, old[p])
			}
			fx.must(fx.x.Recover(context.Background()))
			count := func() int { return fx.mem.OpCount(memfs.OpSync) + fx.mem.OpCount(memfs.OpSyncDir) }
			start, before := time.Now(), count()
			var total, inSeries int
			fx.mem.Hook(func(c memfs.Call) error {
				if c.Op == memfs.OpSync || c.Op == memfs.OpSyncDir {
					time.Sleep(time.Second)
				} else if c.To == "f0" {
					total, inSeries = count()-before, int(time.Since(start)/time.Second)
				}
				return nil
			})
			staged, err := fx.x.Stage(context.Background(), fx.diff(old, want))
			fx.must(err)
			fx.commit(staged)
			if total != files+3 || inSeries != 2 {
				t.Errorf("%d files take %d syncs, %d in series; want %d and 2", files, total, inSeries, files+3)
			}
		})
	}
}

// Either the content or the name of an intent log may become durable first.
func TestPowerLossBetweenOverlappingSyncs(t *testing.T) {
	for _, slow := range []memfs.Op{memfs.OpSync, memfs.OpSyncDir} {
		synctest.Test(t, func(t *testing.T) {
			fx, staged := stageReplacement(t)
			var after *memfs.FS
			fx.mem.Hook(func(c memfs.Call) error {
				if c.Op == slow && after == nil {
					synctest.Wait()
					after = fx.mem.Crash(memfs.PowerLoss, 0)
					if got := content(t, fx.user, "f"); got != "old bytes" {
						t.Errorf("f = %q before %v", got, c)
					}
				}
				return nil
			})
			fx.commit(staged)
			n := &fixture{t: t, mem: after, fs: after, user: after.Plain(), store: newStore()}
			n.restart()
			n.must(n.x.Recover(context.Background()))
			if got := content(t, n.user, "f"); got != "old bytes" {
				t.Errorf("f = %q after Recover", got)
			}
			n.checkClean()
		})
	}
}
