package chunks

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks/cdc"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// noise returns n reproducible random bytes.
func noise(seed, n int) []byte {
	h := blake3.NewDeriveKey("lockstep test noise")
	var s [8]byte
	binary.LittleEndian.PutUint64(s[:], uint64(seed))
	_, _ = h.Write(s[:])
	b := make([]byte, n)
	_, _ = h.Digest().Read(b)
	return b
}

// text returns n reproducible, compressible bytes.
func text(seed, n int) []byte {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	var b bytes.Buffer
	for b.Len() < n {
		fmt.Fprintf(&b, "line %d of a file that compresses\n", r.IntN(1e6))
	}
	return b.Bytes()[:n]
}

// memFiles is an in-memory FileOpener.
type memFiles struct {
	mu    sync.Mutex
	files map[uint64][]byte
	opens int
	// opened, if set, is called with each file that was opened.
	opened func(n uint64)
}

type memFile struct{ *bytes.Reader }

func (memFile) Close() error { return nil }

func (m *memFiles) set(n uint64, b []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.files == nil {
		m.files = map[uint64][]byte{}
	}
	if b == nil {
		delete(m.files, n)
		return
	}
	m.files[n] = b
}

func (m *memFiles) OpenLocation(n uint64) (LocationFile, error) {
	m.mu.Lock()
	m.opens++
	b, ok := m.files[n]
	opened := m.opened
	m.mu.Unlock()
	if opened != nil {
		opened(n)
	}
	if !ok {
		return nil, fs.ErrNotExist
	}
	return memFile{bytes.NewReader(b)}, nil
}

type testStore struct {
	*Store
	t     testing.TB
	o     Options
	files *memFiles
}

// newTestStore opens a store with an in-memory index.
func newTestStore(t testing.TB, mod ...func(*Options)) *testStore {
	t.Helper()
	db, err := kv.Open("local", kv.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	r := &testStore{t: t, files: &memFiles{}}
	r.o = Options{Dir: filepath.Join(t.TempDir(), "packs"), KV: db, Files: r.files}
	for _, m := range mod {
		m(&r.o)
	}
	r.open()
	t.Cleanup(func() { _ = r.Store.Close() })
	return r
}

func (r *testStore) open() {
	r.t.Helper()
	s, err := Open(r.o)
	if err != nil {
		r.t.Fatal(err)
	}
	r.Store = s
}

// reopen closes and reopens the store, which discards its in-memory state.
func (r *testStore) reopen() {
	r.t.Helper()
	if err := r.Close(); err != nil {
		r.t.Fatal(err)
	}
	r.open()
}

func (r *testStore) ingest(b []byte, m Mode) File {
	r.t.Helper()
	f, err := r.Ingest(context.Background(), bytes.NewReader(b), int64(len(b)), m)
	if err != nil {
		r.t.Fatal(err)
	}
	if f.Content != id.Sum(b) || f.Size != int64(len(b)) {
		r.t.Fatalf("ingest %d bytes: content %s size %d", len(b), f.Content, f.Size)
	}
	return f
}

func (r *testStore) sync() {
	r.t.Helper()
	if err := r.Sync(context.Background()); err != nil {
		r.t.Fatal(err)
	}
}

// read reassembles the content of f.
func (r *testStore) read(f File) ([]byte, error) {
	var out, buf []byte
	for row, err := range r.Rows(context.Background(), f, nil) {
		if err != nil {
			return nil, err
		}
		if row.Offset != int64(len(out)) {
			return nil, fmt.Errorf("row at %d, want %d", row.Offset, len(out))
		}
		b, err := r.Get(context.Background(), row.ID, Chunk, buf)
		if err != nil {
			return nil, err
		}
		if len(b) != row.Len {
			return nil, fmt.Errorf("chunk of %d bytes, want %d", len(b), row.Len)
		}
		buf = b
		out = append(out, b...)
	}
	return out, nil
}

func (r *testStore) checkContent(f File, want []byte) {
	r.t.Helper()
	got, err := r.read(f)
	if err != nil {
		r.t.Fatalf("file of %d bytes: %v", f.Size, err)
	}
	if !bytes.Equal(got, want) {
		r.t.Fatalf("file of %d bytes: wrong content", f.Size)
	}
}

func (r *testStore) rows(f File) (rows []Row) {
	r.t.Helper()
	for row, err := range r.Rows(context.Background(), f, nil) {
		if err != nil {
			r.t.Fatal(err)
		}
		rows = append(rows, row)
	}
	return rows
}

var sizes = append(
	[]int{0, 1, 63, 64, 1000, 16 << 10, 16<<10 + 1, 100000, 256 << 10, 256<<10 + 1, 2<<20 + 1},
	testutil.Scale(nil, []int{1 << 20, 2 << 20, 5 << 20, 12345678})...)

func TestIngestAndRead(t *testing.T) {
	t.Parallel()
	for _, kind := range []struct {
		name string
		make func(seed, n int) []byte
	}{
		{"noise", noise}, {"text", text},
		{"zeros", func(_, n int) []byte { return make([]byte, n) }},
	} {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			r := newTestStore(t, func(o *Options) { o.PackBytes = 3 << 20 })
			var files []File
			for _, n := range sizes {
				b := kind.make(n, n)
				f := r.ingest(b, Pack)
				if (f.Manifest.IsZero()) != (n <= 16<<10 || len(r.rows(f)) == 1) {
					t.Errorf("%d bytes: manifest %s", n, f.Manifest)
				}
				r.checkContent(f, b) // before any sync
				files = append(files, f)
			}
			r.sync()
			for i, n := range sizes {
				r.checkContent(files[i], kind.make(n, n))
			}
			r.reopen()
			for i, n := range sizes {
				r.checkContent(files[i], kind.make(n, n))
				if g := r.ingest(kind.make(n, n), Pack); g != files[i] {
					t.Errorf("%d bytes ingested again: %+v, was %+v", n, g, files[i])
				}
			}
			if n := len(r.index.pending); n != 0 {
				t.Errorf("%d objects stored twice", n)
			}
			if err := r.RebuildIndex(context.Background()); err != nil {
				t.Fatal(err)
			}
			for i, n := range sizes {
				r.checkContent(files[i], kind.make(n, n))
			}
		})
	}
}

func TestIngestSmallAndLargeAgree(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	b := append(noise(1, 700000), make([]byte, 900000)...)
	b = append(b, text(2, 400000)...)
	want, err := r.ingester.ingestSmall(context.Background(), bytes.NewReader(b), int64(len(b)), Pack)
	if err != nil {
		t.Fatal(err)
	}
	got, err := r.ingester.ingestLarge(context.Background(), bytes.NewReader(b), int64(len(b)), Pack, cdc.For(0))
	if err != nil {
		t.Fatal(err)
	}
	if got != want {
		t.Fatalf("ingestLarge = %+v, ingestSmall = %+v", got, want)
	}
}

func TestIngestShortFile(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	for _, n := range []int{10, 3 << 20} {
		_, err := r.Ingest(context.Background(), bytes.NewReader(noise(1, n)), int64(n)+1, Pack)
		if !errors.Is(err, ErrChanged) {
			t.Errorf("file of %d bytes, one too short: got %v, want ErrChanged", n, err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := r.Ingest(ctx, bytes.NewReader(noise(1, 3<<20)), 3<<20, Pack); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
}

func TestInsertionChangesLittle(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	r := newTestStore(t)
	b := noise(5, 48<<20)
	f := r.ingest(b, Locate(1))
	nodes := len(r.index.pending)
	g := r.ingest(append([]byte{1}, b...), Locate(2))
	if n := len(r.index.pending) - nodes; n > 4 {
		t.Errorf("one byte inserted: %d new manifest nodes of %d", n, nodes)
	}
	old := map[id.Digest]bool{}
	for _, row := range r.rows(f) {
		old[row.ID] = true
	}
	fresh := 0
	for _, row := range r.rows(g) {
		if !old[row.ID] {
			fresh += row.Len
		}
	}
	if fresh > 300<<10 {
		t.Errorf("one byte inserted: %d bytes of new chunks", fresh)
	}
}

func TestPutAndRaw(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	ctx := context.Background()
	for _, b := range [][]byte{noise(1, 5000), text(1, 50000), {7}} {
		d := id.Sum(b)
		if err := r.Put(ctx, Chunk, d, b); err != nil {
			t.Fatal(err)
		}
		if err := r.Put(ctx, Chunk, id.Sum([]byte("else")), b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("put under a wrong ID: %v", err)
		}
		raw, z, err := r.Raw(ctx, d, Chunk)
		if err != nil {
			t.Fatal(err)
		}
		if z && len(raw) >= len(b) {
			t.Errorf("%d bytes compressed to %d", len(b), len(raw))
		}
		for _, n := range []int{0, len(b)} {
			if got, err := Decode(Chunk, d, raw, z, n, nil); err != nil || !bytes.Equal(got, b) {
				t.Errorf("decode: %v", err)
			}
		}
		if z {
			if _, err := Decode(Chunk, d, raw, z, len(b)-1, nil); !errors.Is(err, ErrCorrupt) {
				t.Errorf("Decode with too small a length: got %v, want ErrCorrupt", err)
			}
		}
		if _, err := r.Get(ctx, d, Node, nil); !errors.Is(err, ErrMissing) {
			t.Errorf("Get of a chunk as a node: got %v, want ErrMissing", err)
		}
	}
	var me *MissingError
	if _, err := r.Get(ctx, id.Digest{1}, Chunk, nil); !errors.As(err, &me) || me.ID != (id.Digest{1}) {
		t.Errorf("missing chunk: %v", err)
	}
	if err := r.Put(ctx, Chunk, id.Sum(nil), nil); !errors.Is(err, ErrCorrupt) {
		t.Errorf("empty chunk: %v", err)
	}
	if _, err := r.PutNodes(ctx, [][]byte{{1, 2, 3}}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("garbage as a node: %v", err)
	}
}

func TestZeroChunksAreImplicit(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	ctx := context.Background()
	f := r.ingest(make([]byte, 64<<20), Pack)
	zero := 0
	for p, err := range r.Assemble(ctx, f, nil) {
		if err != nil {
			t.Fatal(err)
		}
		if p.Zero && p.Local {
			zero += p.Len
		}
	}
	if zero != 64<<20 {
		t.Errorf("%d bytes known as zeros", zero)
	}
	if r.writer.appender.active[mainDir].end > 20<<10 {
		t.Errorf("64 MiB of zeros take %d bytes", r.writer.appender.active[mainDir].end)
	}
	for n, d := range zeroIDs() {
		raw, z, err := r.Raw(ctx, d, Chunk)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := Decode(Chunk, d, raw, z, n, nil); err != nil || len(b) != n {
			t.Errorf("decode zeros: %v", err)
		}
		if !r.Has([]id.Digest{d})[0] || !IsZero(d, n) || IsZero(d, n-1) {
			t.Errorf("zero chunk of %d bytes is not recognized", n)
		}
	}
}

// sparse is a file of zeros with random data at every multiple of step.
type sparse struct {
	step  int64
	noise []byte
}

func (s sparse) ReadAt(b []byte, off int64) (int, error) {
	clear(b)
	for at := off / s.step * s.step; at < off+int64(len(b)); at += s.step {
		if at >= off {
			copy(b[at-off:], s.noise)
		} else if off-at < int64(len(s.noise)) {
			copy(b, s.noise[off-at:])
		}
	}
	return len(b), nil
}

// TestHugeFile checks that memory stays bounded for huge files of both chunk classes.
func TestHugeFile(t *testing.T) {
	testutil.SkipUnlessLong(t)
	var peak atomic.Uint64
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			peak.Store(max(peak.Load(), m.HeapInuse))
			select {
			case <-ctx.Done():
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	r := newTestStore(t)
	for _, size := range []int64{12 << 30, 20 << 30} {
		src := sparse{64 << 20, noise(1, 3<<20)}
		start := time.Now()
		f, err := r.Ingest(ctx, src, size, Pack)
		if err != nil {
			t.Fatal(err)
		}
		took := time.Since(start)
		var n int64
		count := 0
		for row, err := range r.Rows(ctx, f, nil) {
			if err != nil {
				t.Fatal(err)
			}
			n += int64(row.Len)
			count++
		}
		if n != size {
			t.Errorf("rows hold %d bytes", n)
		}
		t.Logf("%d GiB: %v, %d chunks", size>>30, took, count)
	}
	cancel()
	<-done
	t.Logf("peak heap %d MiB", peak.Load()>>20)
	if peak.Load() > 128<<20 {
		t.Errorf("peak heap %d MiB", peak.Load()>>20)
	}
}

// The later stages can see the end of their input before they learn of the read error.
func TestIngestLargeFailsOnFirstRead(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	for range 2000 {
		if _, err := r.ingester.ingestLarge(context.Background(), bytes.NewReader(nil), 4<<20, Pack, cdc.For(0)); err == nil {
			t.Fatal("ingested a file that cannot be read")
		}
	}
}
