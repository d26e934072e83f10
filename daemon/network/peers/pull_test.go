package peers

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// gathered checks that a pull delivers each object intact and at most once.
type gathered struct {
	t    testing.TB
	want []Want
	mu   sync.Mutex
	n    map[int]int
}

func gather(t testing.TB, want []Want) *gathered {
	return &gathered{t: t, want: want, n: make(map[int]int)}
}

func (g *gathered) got(i int, data []byte) error {
	if chunks.Sum(g.want[i].Kind, data) != g.want[i].ID {
		g.t.Errorf("object %d: got wrong bytes", i)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.n[i]++
	if g.n[i] > 1 {
		g.t.Errorf("object %d: got it twice", i)
	}
	return nil
}

func (g *gathered) complete() {
	g.t.Helper()
	if len(g.n) != len(g.want) {
		g.t.Errorf("got %d of %d objects", len(g.n), len(g.want))
	}
}

func random(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func randoms(count, size int) (all [][]byte) {
	for range count {
		all = append(all, random(size))
	}
	return all
}

func mustPull(t testing.TB, n *node, prefer []id.Node, want []Want) {
	t.Helper()
	g := gather(t, want)
	missing, err := n.Pull(t.Context(), id.Folder{1}, prefer, want, g.got)
	if err != nil || len(missing) != 0 {
		t.Fatalf("missing %v, err %v", missing, err)
	}
	g.complete()
}

func TestPull(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	waitOnline(t, a, b)
	want := b.backend.put(randoms(300, 1000)...)
	want = append(want, b.backend.put(random(chunks.MaxChunk), []byte{1})...)
	// Add a compressed chunk and a compressed manifest node of unknown length.
	enc, _ := zstd.NewWriter(nil)
	text := bytes.Repeat([]byte("lockstep "), 10_000)
	node := bytes.Repeat([]byte("node"), 500)
	b.backend.zstd = map[id.Digest]bool{id.Sum(text): true, chunks.Sum(chunks.Node, node): true}
	b.backend.objects[id.Sum(text)] = enc.EncodeAll(text, nil)
	b.backend.objects[chunks.Sum(chunks.Node, node)] = enc.EncodeAll(node, nil)
	want = append(want, Want{Kind: chunks.Chunk, ID: id.Sum(text), Len: len(text)}, Want{Kind: chunks.Node, ID: chunks.Sum(chunks.Node, node)})
	mustPull(t, a, nil, want)

	in, out := a.Traffic(id.Folder{1}), b.Traffic(id.Folder{1})
	if in.ObjectsReceived != uint64(len(want)) || out.ObjectsSent != uint64(len(want)) || in.PendingObjects != 0 || in.PendingBytes != 0 {
		t.Errorf("traffic %+v, %+v", in, out)
	}
	if in.Received < 300*1000+chunks.MaxChunk || in.Received != out.Sent || in.Sent != out.Received {
		t.Errorf("bytes %+v, %+v", in, out)
	}
	if missing, err := a.Pull(t.Context(), id.Folder{}, nil, nil, nil); missing != nil || err != nil {
		t.Errorf("pull of nothing: %v, %v", missing, err)
	}
}

func TestPullMissing(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b, c := start(t, m), start(t, m), start(t, m)
	waitOnline(t, a, b, c)
	objects := randoms(200, 500)
	want := b.backend.put(objects[:120]...) // both peers have 80-119; neither has 180-199
	want = append(want, c.backend.put(objects[80:180]...)[40:]...)
	var none []int
	for i := 180; i < 200; i++ {
		none = append(none, i)
		want = append(want, Want{Kind: chunks.Chunk, ID: id.Sum(objects[i]), Len: 500})
	}
	for _, prefer := range [][]id.Node{nil, {b.id()}, {c.id()}, {b.id(), c.id()}, {id.Node{9}}} {
		g := gather(t, want)
		missing, err := a.Pull(t.Context(), id.Folder{}, prefer, want, g.got)
		if err != nil || !slices.Equal(missing, none) {
			t.Errorf("missing %v, err %v, want %v", missing, err, none)
		}
		if len(g.n) != 180 {
			t.Errorf("got %d", len(g.n))
		}
	}
}

// Other peers are not asked if the preferred one has everything.
func TestPullPrefers(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b, c := start(t, m), start(t, m), start(t, m)
	waitOnline(t, a, b, c)
	objects := randoms(10, 100)
	want := b.backend.put(objects...)
	c.backend.put(objects...)
	mustPull(t, a, []id.Node{c.id()}, want)
	if b.backend.served.Load() != 0 || c.backend.served.Load() != 10 {
		t.Errorf("served %d by the other, %d by the preferred", b.backend.served.Load(), c.backend.served.Load())
	}
}

func TestPullNobodyOnline(t *testing.T) {
	t.Parallel()
	m := &members{}
	a := start(t, m)
	m.set(id.Node{7}, "127.0.0.1:1")
	missing, err := a.Pull(t.Context(), id.Folder{}, nil, []Want{{Kind: chunks.Chunk, ID: id.Digest{1}, Len: 1}}, nil)
	if err != nil || !slices.Equal(missing, []int{0}) {
		t.Errorf("missing %v, err %v", missing, err)
	}
}

// Corrupt data never reaches the callback, and another peer is tried.
func TestPullRejectsCorruptObjects(t *testing.T) {
	t.Parallel()
	zeros := make([]byte, chunks.MaxChunk+1)
	enc, _ := zstd.NewWriter(nil)
	bomb := enc.EncodeAll(make([]byte, 64<<20), nil)
	faults := map[string]func(good []byte) ([]byte, bool, error){
		"other bytes":      func(g []byte) ([]byte, bool, error) { return random(len(g)), false, nil },
		"one bit":          func(g []byte) ([]byte, bool, error) { b := slices.Clone(g); b[7] ^= 1; return b, false, nil },
		"shorter":          func(g []byte) ([]byte, bool, error) { return g[:len(g)-1], false, nil },
		"longer":           func(g []byte) ([]byte, bool, error) { return append(slices.Clone(g), 0), false, nil },
		"giant":            func(g []byte) ([]byte, bool, error) { return zeros, false, nil },
		"no zstd":          func(g []byte) ([]byte, bool, error) { return random(len(g)), true, nil },
		"other bytes zstd": func(g []byte) ([]byte, bool, error) { return enc.EncodeAll(random(len(g)), nil), true, nil },
		"bomb":             func(g []byte) ([]byte, bool, error) { return bomb, true, nil },
		"failing":          func(g []byte) ([]byte, bool, error) { return nil, false, errors.New("disk") },
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := &members{}
			a, b, c := start(t, m), start(t, m), start(t, m)
			waitOnline(t, a, b, c)
			objects := randoms(20, 5000)
			want := c.backend.put(objects...)
			good := make(map[id.Digest][]byte)
			for _, o := range objects {
				good[id.Sum(o)] = o
			}
			b.backend.onObject(func(_ context.Context, d id.Digest) ([]byte, bool, error) { return fault(good[d]) })
			mustPull(t, a, []id.Node{b.id()}, want)
			c.stop()
			g := gather(t, want)
			missing, err := a.Pull(t.Context(), id.Folder{}, nil, want, g.got)
			if err != nil || len(missing) != len(want) || len(g.n) != 0 {
				t.Errorf("with only the corrupt peer: missing %d of %d, err %v", len(missing), len(want), err)
			}
		})
	}
}

// A pull switches to another peer if one stalls or disconnects mid-response.
func TestPullFromAStuckOrDyingMember(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"stuck", "dying", "cut"} {
		t.Run(how, func(t *testing.T) {
			if how == "stuck" {
				testutil.SkipUnlessExtended(t)
			}
			t.Parallel()
			m := &members{}
			short := func(o *Options) {
				if how == "stuck" {
					o.StallAfter = 5 * time.Second // generous, so that the healthy peer does not time out under load
				}
			}
			a, b, c := start(t, m, short), start(t, m), start(t, m)
			waitOnline(t, a, b, c)
			objects := randoms(200, 2000)
			want := c.backend.put(objects...)
			good := make(map[id.Digest][]byte)
			for _, o := range objects {
				good[id.Sum(o)] = o
			}
			var served atomic.Int64
			b.backend.onObject(func(ctx context.Context, d id.Digest) ([]byte, bool, error) {
				if n := served.Add(1); n > 30 {
					switch how {
					case "stuck":
						<-ctx.Done()
						return nil, false, ctx.Err()
					case "dying":
						go b.stop()
						<-ctx.Done()
					case "cut":
						panic("cut")
					}
				}
				return good[d], false, nil
			})
			mustPull(t, a, []id.Node{b.id()}, want)
			if c.backend.served.Load() == 0 {
				t.Error("the other member was not asked")
			}
		})
	}
}

// A slow peer's objects are requested elsewhere before the stall timeout.
func TestPullHedgesASlowMember(t *testing.T) {
	t.Parallel()
	m := &members{}
	a := start(t, m, func(o *Options) { o.HedgeAfter = 50 * time.Millisecond; o.StallAfter = time.Hour })
	b, c := start(t, m), start(t, m)
	waitOnline(t, a, b, c)
	want := c.backend.put(randoms(100, 1000)...)
	b.backend.onObject(func(ctx context.Context, d id.Digest) ([]byte, bool, error) {
		<-ctx.Done()
		return nil, false, ctx.Err()
	})
	mustPull(t, a, []id.Node{b.id()}, want)
}

func TestPullCanceled(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m, func(o *Options) { o.StallAfter = time.Hour }), start(t, m)
	waitOnline(t, a, b)
	asked := make(chan struct{})
	var once sync.Once
	b.backend.onObject(func(ctx context.Context, d id.Digest) ([]byte, bool, error) {
		once.Do(func() { close(asked) })
		<-ctx.Done()
		return nil, false, ctx.Err()
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-asked; cancel() }()
	_, err := a.Pull(ctx, id.Folder{}, nil, []Want{{Kind: chunks.Chunk, ID: id.Digest{1}, Len: 1}}, nil)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("err %v", err)
	}
	if len(a.candidates(id.Folder{}, nil)) == 0 {
		t.Error("cancellation put the peer into backoff")
	}
}

func TestPullReturnsCallbackError(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	waitOnline(t, a, b)
	want := b.backend.put(randoms(500, 100)...)
	full := errors.New("disk full")
	_, err := a.Pull(t.Context(), id.Folder{}, nil, want, func(i int, _ []byte) error {
		if i == 100 {
			return full
		}
		return nil
	})
	if !errors.Is(err, full) {
		t.Errorf("err %v", err)
	}
	if len(a.candidates(id.Folder{}, nil)) == 0 {
		t.Error("a callback error put the peer into backoff")
	}
}

// A failing peer is put into backoff, and watchers are notified when that ends.
func TestBackoff(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	waitOnline(t, a, b)
	want := b.backend.put(random(100))
	good := b.backend.objects
	b.backend.onObject(func(context.Context, id.Digest) ([]byte, bool, error) { panic("cut") })
	g := gather(t, want)
	if missing, err := a.Pull(t.Context(), id.Folder{}, nil, want, g.got); err != nil || len(missing) != 1 {
		t.Fatal(missing, err)
	}
	a.Presence.mu.Lock()
	fromB := a.links[b.id()].source
	a.Presence.mu.Unlock()
	fromB.mu.Lock()
	if fromB.fails == 0 {
		t.Error("not backed off")
	}
	fromB.mu.Unlock()
	b.backend.onObject(func(_ context.Context, d id.Digest) ([]byte, bool, error) { return good[d], false, nil })
	ch, cancel := a.Watch()
	defer cancel()
	deadline := time.After(testWait)
	for len(a.candidates(id.Folder{}, nil)) == 0 {
		select {
		case <-ch:
		case <-deadline:
			t.Fatal("no notification after the backoff")
		}
	}
	mustPull(t, a, nil, want)
}

// Memory use is bounded regardless of the size of the pull.
func TestPullMemory(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	m := &members{}
	a, b := start(t, m), start(t, m)
	waitOnline(t, a, b)
	one := random(4 << 20)
	debug.FreeOSMemory() // exclude earlier tests from the measurement
	want := b.backend.put(one)
	for range 6 {
		want = append(want, want...) // 64 times the same 4 MiB
	}
	var held, most atomic.Int64
	missing, err := a.Pull(t.Context(), id.Folder{}, nil, want, func(_ int, data []byte) error {
		n := held.Add(int64(len(data)))
		for {
			old := most.Load()
			if n <= old || most.CompareAndSwap(old, n) {
				break
			}
		}
		runtime.Gosched()
		held.Add(-int64(len(data)))
		return nil
	})
	if err != nil || len(missing) != 0 {
		t.Fatal(missing, err)
	}
	if most.Load() > memoryInFlight {
		t.Errorf("%d bytes in flight", most.Load())
	}
	var ms runtime.MemStats
	runtime.ReadMemStats(&ms)
	if heap := ms.HeapSys - ms.HeapReleased; heap > 160<<20 {
		t.Errorf("heap of %d MiB", heap>>20)
	}
}

func TestServingIsBounded(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	waitOnline(t, a, b)
	taken := 0
	waitFor(t, b, "all request slots", func() bool { // heartbeats briefly occupy slots
		for taken < servingPerMember && b.quotas.enter(a.id()) != nil {
			taken++
		}
		return taken == servingPerMember
	})
	if _, err := a.ping(t.Context(), b.id()); !errors.Is(err, ErrStatus) {
		t.Errorf("over the bound: %v", err)
	}
	for range servingPerMember {
		b.quotas.leave(a.id())
	}
	if _, err := a.ping(t.Context(), b.id()); err != nil {
		t.Error(err)
	}
}

func BenchmarkPull(b *testing.B) {
	for _, size := range []int{4 << 10, 64 << 10, 1 << 20} {
		b.Run(fmt.Sprintf("%dKiB", size>>10), func(b *testing.B) {
			m := &members{}
			x, y := start(b, m), start(b, m)
			waitOnline(b, x, y)
			want := y.backend.put(randoms(32<<20/size, size)...)
			b.SetBytes(32 << 20)
			b.ReportAllocs()
			for b.Loop() {
				missing, err := x.Pull(b.Context(), id.Folder{}, nil, want, func(int, []byte) error { return nil })
				if err != nil || len(missing) != 0 {
					b.Fatal(missing, err)
				}
			}
			b.ReportMetric(float64(len(want)), "objects/op")
		})
	}
}

// BenchmarkPullMissing asks another node for 8,192 objects that it does not have.
func BenchmarkPullMissing(b *testing.B) {
	m := &members{}
	x, y := start(b, m), start(b, m)
	waitOnline(b, x, y)
	want := new(fakeBackend).put(randoms(8192, 4<<10)...)
	b.ReportAllocs()
	for b.Loop() {
		missing, err := x.Pull(b.Context(), id.Folder{}, nil, want, func(int, []byte) error { return nil })
		if err != nil || len(missing) != len(want) {
			b.Fatal(len(missing), err)
		}
	}
	b.ReportMetric(float64(len(want)), "objects/op")
}

// Sources lists only peers that recently delivered an object.
func TestSources(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b, c := start(t, m), start(t, m), start(t, m)
	waitOnline(t, a, b, c)
	want := b.backend.put(randoms(10, 100)...)
	f := id.Folder{1}
	if got := a.Sources(f, time.Hour); got != nil {
		t.Errorf("before the pull: %v", got)
	}
	mustPull(t, a, []id.Node{c.id(), b.id()}, want) // c has nothing
	if got := a.Sources(f, time.Hour); !slices.Equal(got, []id.Node{b.id()}) {
		t.Errorf("sources %v, want %v", got, b.id())
	}
	if got := a.Sources(f, 0); got != nil {
		t.Errorf("long after: %v", got)
	}
}

// Many failures during one outage must not cause a long backoff once the peer is back.
func TestPullResumesAfterOutage(t *testing.T) {
	t.Parallel()
	ma, mb := &members{}, &members{}
	a, b := start(t, ma), start(t, mb)
	mb.set(a.id(), a.t.ListenAddr().String())
	ma.set(b.id(), b.t.ListenAddr().String())
	waitOnline(t, a, b)
	want := b.backend.put(randoms(16, 100)...)
	b.backend.onObject(func(context.Context, id.Digest) ([]byte, bool, error) {
		mb.remove(a.id()) // closes the connection
		panic(http.ErrAbortHandler)
	})
	var g sync.WaitGroup
	for i := range want {
		g.Go(func() {
			if _, err := a.Pull(t.Context(), id.Folder{1}, nil, want[i:i+1], func(int, []byte) error { return nil }); err != nil {
				t.Error(err)
			}
		})
	}
	g.Wait()
	waitFor(t, a, "offline", func() bool { return !a.Online(b.id()) && a.LastError(b.id()) != nil })
	b.backend.onObject(nil)
	mb.set(a.id(), a.t.ListenAddr().String())
	waitOnline(t, a, b)
	mustPull(t, a, nil, want)
}

// A laptop that has just gone to sleep still counts as online. Having written earlier revisions
// must not make it the first choice for a revision that it has not applied.
func TestPullPrefersTheLatestAuthor(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, latest, earlier := start(t, m), start(t, m), start(t, m)
	state := Heartbeat{Folders: []FolderState{{Folder: id.Folder{1}, Revision: 2, Applied: 1}}}
	a.backend.set(state)
	earlier.backend.set(state)
	waitOnline(t, a, latest, earlier)
	if err := a.Refresh(t.Context(), earlier.id()); err != nil {
		t.Fatal(err)
	}
	for range 50 {
		mustPull(t, a, []id.Node{latest.id(), earlier.id()}, latest.backend.put(randoms(1, 100)...))
	}
	if n := earlier.backend.served.Load(); n > 0 {
		t.Errorf("the earlier author was asked %d times", n)
	}
}

// Requests that fail during a backoff belong to the same outage and must not lengthen it.
func TestFailuresDuringBackoffAreIgnored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSource(id.Node{1}, newWatchers())
		for range 16 {
			s.failed(errStalled)
		}
		s.stopTimer()
		if got := time.Until(s.backoffUntil); got != firstBackoff {
			t.Errorf("backoff = %v, want %v", got, firstBackoff)
		}
	})
}

func TestPullReportsProgressWithinAnObject(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	waitOnline(t, a, b)
	var notes atomic.Int64
	ctx := WithProgress(t.Context(), func() { notes.Add(1) })
	_, err := a.Pull(ctx, id.Folder{1}, nil, b.backend.put(random(1<<20)), func(int, []byte) error {
		if notes.Load() < 2 {
			t.Errorf("progress was noted %d times before the object arrived", notes.Load())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
