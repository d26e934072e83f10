package gc

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// measure runs fn and returns the peak resident memory of the process meanwhile, in bytes.
func measure(t *testing.T, what string, fn func() error) int {
	t.Helper()
	debug.FreeOSMemory()
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
		t.Skipf("cannot reset the peak memory use: %v", err)
	}
	cpu := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	start, startCPU := time.Now(), cpu()
	if err := fn(); err != nil {
		t.Fatal(err)
	}
	status, _ := os.ReadFile("/proc/self/status")
	kib, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	t.Logf("%s: %s, %s of CPU, peak %d MiB", what, time.Since(start).Round(time.Millisecond), (cpu() - startCPU).Round(time.Millisecond), kib>>10)
	return kib << 10
}

func TestCollectionMemoryWithCheckpoints(t *testing.T) {
	testutil.SkipUnlessLong(t)
	const files, perCommit, checkpoints, limit = 100_000, 10_000, 20, 256_000_000
	ctx, h := t.Context(), home.Dir(t.TempDir())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	live, err := store.Open(h.MetaDir(), store.Options{})
	must(err)
	t.Cleanup(func() { _ = live.Close() })
	fx := historytest.NewIn(t, live)
	db, err := local.Open(h.LocalDir(), local.Options{})
	must(err)
	t.Cleanup(func() { _ = db.Close() })
	packs, err := chunks.Open(chunks.Options{Dir: h.PacksDir(), KV: db.KV()})
	must(err)
	t.Cleanup(func() { _ = packs.Close() })
	clock := time.Now()
	held, err := checkpoint.Open(checkpoint.Options{Home: h, Delay: time.Hour, Now: func() time.Time { return clock }})
	must(err)
	held.Protect(fx.Machine, live, fx.Self)
	fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: 2},
		command.KeeperCmd{
			Op: command.KeeperOffer, Folder: fx.Folder, Keeper: command.Keeper{ID: fx.Self, Offer: command.OfferFull},
		})

	put := func(text string) chunks.File {
		f, err := packs.Ingest(ctx, strings.NewReader(text), int64(len(text)), chunks.Pack)
		must(err)
		return f
	}
	var changes []entry.Change
	for i := range files {
		name := fmt.Sprint("file", i)
		text := name
		if i%100 == 0 { // large enough for a manifest
			text = strings.Repeat(name, 40_000)
		}
		if changes = append(changes, historytest.Put(name, put(text))); len(changes) == perCommit {
			fx.Do(command.CommitCmd{Folder: fx.Folder, Origin: command.OriginEdit, Changes: changes})
			changes = nil
		}
	}
	fx.Write("edited", put("first"))
	for i := range checkpoints {
		head := fx.Write("edited", put(fmt.Sprint("edit", i))).Revision
		clock = clock.Add(time.Hour)
		fx.Prune(uint64(head-1), uint64(head-1))
	}
	must(packs.Sync(ctx))
	if n := len(held.List()); n != checkpoints {
		t.Fatalf("there are %d checkpoints", n)
	}

	marker := NewMarker(MarkerOptions{Home: h, Machine: fx.Machine, Local: db, Checkpoints: held})
	var stats chunks.CollectStats
	collect := func() (err error) {
		stats, err = packs.Collect(ctx, chunks.CollectOptions{Mark: func(ctx context.Context, m *chunks.Marker) error {
			return marker.Mark(ctx, m, nil)
		}})
		return err
	}
	peak := measure(t, "collection with checkpoints", collect)
	if stats.Objects > 0 {
		t.Errorf("the collection freed what checkpoints hold: %+v", stats)
	}
	peak = max(peak, measure(t, "measuring what they hold back", func() error {
		_, err := liveset.HeldBack(ctx, held, packs, fx.Machine, fx.Self)
		return err
	}))
	if peak > limit {
		t.Errorf("the process used %d bytes", peak)
	}
	err = held.Expire(held.List(), clock.Add(time.Hour))
	must(err)
	if measure(t, "collection without checkpoints", collect); stats.Objects == 0 {
		t.Errorf("nothing was freed after they expired: %+v", stats)
	}
}
