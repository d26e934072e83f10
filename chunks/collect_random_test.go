package chunks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	pvfs "github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// collectPoints lists the failpoints that a collection passes.
var collectPoints = []string{
	"chunks.gc.marked", "chunks.gc.swept", "chunks.gc.copied", "chunks.gc.moved", "chunks.gc.condemned", "chunks.gc.removed",
	"chunks.pack.written", "chunks.pack.synced", "chunks.index.written",
}

// history models the durable references to files.
type history struct {
	mu    sync.Mutex
	files []version
}

type version struct {
	File
	seed [3]int
}

// bytes regenerates the version's content from three pieces that other versions may share.
func (v version) bytes() []byte {
	var b []byte
	for i, s := range v.seed {
		switch {
		case s == 0:
		case s%3 == 0:
			b = append(b, text(s, 20_000+1000*i)...)
		default:
			b = append(b, noise(s, 1000+s%7*12_000)...)
		}
	}
	return b
}

func (h *history) pick(r *rand.Rand) (version, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.files) == 0 {
		return version{}, false
	}
	return h.files[r.IntN(len(h.files))], true
}

func (h *history) drop(r *rand.Rand) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for n := r.IntN(len(h.files)/2 + 1); n > 0; n-- {
		i := r.IntN(len(h.files))
		h.files = slices.Delete(h.files, i, i+1)
	}
}

func (h *history) mark(ctx context.Context, l *Marker) error {
	h.mu.Lock()
	all := slices.Clone(h.files)
	h.mu.Unlock()
	for _, v := range all {
		if err := l.File(ctx, v.File); err != nil {
			return err
		}
	}
	return nil
}

// write stores a new version and adds it to h, like a commit.
func (r *testStore) write(h *history, rnd *rand.Rand) error {
	defer r.Lease()()
	v := version{seed: [3]int{rnd.IntN(40), rnd.IntN(40), rnd.IntN(400)}}
	b := v.bytes()
	f, err := r.Ingest(context.Background(), bytes.NewReader(b), int64(len(b)), Pack)
	if err == nil {
		err = r.Sync(context.Background())
	}
	if err != nil {
		return err
	}
	v.File = f
	h.mu.Lock()
	defer h.mu.Unlock()
	h.files = append(h.files, v)
	return nil
}

// readRandom reads a random version, which may be pruned concurrently.
func (r *testStore) readRandom(h *history, rnd *rand.Rand) error {
	defer r.Lease()()
	v, ok := h.pick(rnd)
	if !ok {
		return nil
	}
	got, err := r.read(v.File)
	if err != nil {
		return fmt.Errorf("read live version: %w", err)
	}
	if !bytes.Equal(got, v.bytes()) {
		return errors.New("live version has the wrong content")
	}
	return nil
}

// TestCollectRandom mixes writes, reads, pruning, collections and power losses. Live versions
// must always be readable, and a collected store must be about as small as a new one with the
// same versions.
func TestCollectRandom(t *testing.T) { // not parallel: failpoints are global
	cases, first := testutil.Scale(2, 30), 0
	if n, err := strconv.Atoi(os.Getenv("LOCKSTEP_CASES")); err == nil {
		cases = n
	}
	if n, err := strconv.Atoi(os.Getenv("LOCKSTEP_SEED")); err == nil {
		first, cases = n, 1
	}
	kills, compared := 0, 0
	for seed := first; seed < first+cases && !t.Failed(); seed++ {
		k, c := collectRandom(t, uint64(seed))
		kills, compared = kills+k, compared+c
	}
	t.Logf("%d collections were interrupted, %d compared with a new store", kills, compared)
}

func collectRandom(t *testing.T, seed uint64) (kills, compared int) {
	defer failpoint.Reset()
	defer func() {
		if t.Failed() {
			t.Logf("LOCKSTEP_SEED=%d", seed)
		}
	}()
	rnd := rand.New(rand.NewPCG(seed, 7))
	mem := pvfs.NewCrashableMem()
	dir := filepath.Join(t.TempDir(), "packs")
	cfs := newCrashFS()
	h := &history{}
	for range 3 {
		db, err := kv.Open("kv", kv.Options{FS: mem})
		if err != nil {
			t.Fatal(err)
		}
		r := &testStore{t: t, o: Options{Dir: dir, KV: db, PackBytes: 300 << 10, fs: cfs}}
		r.open()
		r.checkRows()
		r.checkHistory(h)
		for range 1 + rnd.IntN(4) {
			for range rnd.IntN(8) {
				if err := r.write(h, rnd); err != nil {
					t.Fatal(err)
				}
			}
			h.drop(rnd)
			if rnd.IntN(3) == 0 {
				failpoint.Set(collectPoints[rnd.IntN(len(collectPoints))], atHit(1+rnd.IntN(3)))
			}
			err := r.collectUnderLoad(h, rnd)
			failpoint.Reset()
			if errors.Is(err, errKilled) {
				kills++
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			r.checkHistory(h)
			if rnd.IntN(3) == 0 {
				r.compareWithNew(h)
				compared++
			}
		}
		clone := mem.CrashClone(pvfs.CrashCloneCfg{UnsyncedDataPercent: rnd.IntN(101), RNG: rnd})
		_ = db.Close()
		r.kill()
		mem = clone
		cfs.crash(t, dir, rnd)
	}
	return kills, compared
}

// A collection can be canceled at any step, and the next one completes its work.
func TestCollectInterrupted(t *testing.T) { // not parallel: failpoints are global
	testutil.SkipUnlessExtended(t)
	defer failpoint.Reset()
	rnd, h, ended := rand.New(rand.NewPCG(1, 7)), &history{}, 0
	db, err := kv.Open("kv", kv.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	r := &testStore{t: t, o: Options{Dir: filepath.Join(t.TempDir(), "packs"), KV: db, PackBytes: 300 << 10}}
	r.open()
	defer r.Close()
	for _, point := range collectPoints {
		for range 20 {
			if err := r.write(h, rnd); err != nil {
				t.Fatal(err)
			}
		}
		h.files = slices.DeleteFunc(h.files, func(version) bool { return rnd.IntN(3) > 0 })
		ctx, cancel := context.WithCancel(t.Context())
		failpoint.Set(point, func() error { cancel(); return nil })
		_, err := r.Collect(ctx, CollectOptions{Mark: h.mark})
		failpoint.Reset()
		cancel()
		if errors.Is(err, context.Canceled) {
			ended++
		} else if err != nil {
			t.Fatalf("at %s: %v", point, err)
		}
		// Remove already condemned packs now, since the next collection would not count them as
		// freed.
		if _, err := r.Collect(t.Context(), CollectOptions{Mark: h.mark, DryRun: true}); err != nil {
			t.Fatal(err)
		}
		r.checkHistory(h)
		r.compareWithNew(h)
	}
	if ended < len(collectPoints)/2 {
		t.Errorf("only %d of %d collections stopped when canceled", ended, len(collectPoints))
	}
}

var errKilled = errors.New("killed")

// atHit returns a failpoint action that fails from the nth hit on.
func atHit(n int) func() error {
	var hits atomic.Int64
	return func() error {
		if hits.Add(1) < int64(n) {
			return nil
		}
		return errKilled
	}
}

// collectUnderLoad runs a collection, in half of the cases with concurrent reads, writes and
// pruning.
func (r *testStore) collectUnderLoad(h *history, rnd *rand.Rand) error {
	var eg errgroup.Group
	stop := make(chan struct{})
	spawn := func(do func(*history, *rand.Rand) error) {
		own := rand.New(rand.NewPCG(rnd.Uint64(), 1))
		eg.Go(func() error {
			for range 40 {
				select {
				case <-stop:
					return nil
				default:
				}
				if err := do(h, own); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if rnd.IntN(2) == 0 {
		spawn(r.readRandom)
		spawn(r.write)
		spawn(func(h *history, own *rand.Rand) error {
			if own.IntN(20) == 0 {
				h.drop(own)
			}
			return r.readRandom(h, own)
		})
	}
	_, err := r.Collect(context.Background(), CollectOptions{Mark: h.mark})
	close(stop)
	return errors.Join(err, eg.Wait())
}

func (r *testStore) checkHistory(h *history) {
	r.t.Helper()
	for _, v := range h.files {
		r.checkContent(v.File, v.bytes())
	}
}

// compareWithNew collects the idle store and compares its size with that of a new one.
func (r *testStore) compareWithNew(h *history) {
	r.t.Helper()
	before := r.diskUsage()
	c, err := r.Collect(context.Background(), CollectOptions{Mark: h.mark})
	if err != nil {
		r.t.Fatal(err)
	}
	after := r.diskUsage()
	if d := c.Freed - (before - after); d < 0 || d > 1000 || d%32 != 0 { // allow for new pack headers
		r.t.Errorf("freed %d bytes, reported %d", before-after, c.Freed)
	}
	model := newTestStore(r.t)
	for _, v := range h.files {
		model.ingest(v.bytes(), Pack)
	}
	model.sync()
	if want := model.diskUsage(); after < want-want/10-2000 || after > want+want/10+2000 {
		r.t.Errorf("%d bytes are left on the disk, a new store has %d", after, want)
	}
}
