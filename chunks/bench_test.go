package chunks

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

func newBenchStore(b *testing.B) *testStore {
	db, err := kv.Open(filepath.Join(b.TempDir(), "kv"), kv.Options{})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = db.Close() })
	return newTestStore(b, func(o *Options) { o.KV = db })
}

func BenchmarkIngest(b *testing.B) {
	const size = 256 << 20
	for _, c := range []struct {
		name string
		data []byte
		m    Mode
	}{
		{"noise/pack", noise(1, size), Pack},
		{"noise/locate", noise(1, size), Locate(1)},
		{"text/pack", text(1, size), Pack},
		{"zeros/pack", make([]byte, size), Pack},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.SetBytes(size)
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				r := newBenchStore(b)
				b.StartTimer()
				r.ingestUnchecked(c.data, c.m)
				b.StopTimer()
				// Free the page cache now. Growing it is slow on a virtual machine.
				_ = r.Close()
				_ = os.RemoveAll(r.o.Dir)
				b.StartTimer()
			}
		})
	}
}

func BenchmarkSum(b *testing.B) {
	for _, c := range []struct {
		name string
		k    Kind
		size int
	}{{"chunk/4KiB", Chunk, 4 << 10}, {"chunk/64KiB", Chunk, 64 << 10}, {"node/64KiB", Node, 64 << 10}} {
		b.Run(c.name, func(b *testing.B) {
			data := noise(1, c.size)
			b.SetBytes(int64(c.size))
			b.ReportAllocs()
			for b.Loop() {
				Sum(c.k, data)
			}
		})
	}
}

// BenchmarkHas looks up 1,000 chunks in an index of 200,000, half packed and half located.
func BenchmarkHas(b *testing.B) {
	r := newBenchStore(b)
	const objects, asked = 200_000, 1000
	name := func(n int) id.Digest { return id.Sum(fmt.Append(nil, n)) }
	batch := r.o.KV.NewBatch()
	for n := range objects {
		if n%2 == 0 {
			batch.Set(packKey(key{Chunk, name(n)}), packEntry{pack: 1, off: uint32(n), stored: 100, raw: 100}.encode())
		} else {
			batch.Set(locationKey(name(n), 1, int64(n)), lengthValue(100))
		}
	}
	if err := batch.Commit(false); err != nil {
		b.Fatal(err)
	}
	for _, c := range []struct {
		name string
		pick func(i int) int
		want bool
	}{
		{"packed", func(i int) int { return i * 200 }, true},
		{"located", func(i int) int { return i*200 + 1 }, true},
		{"missing", func(i int) int { return objects + i }, false},
	} {
		b.Run(c.name, func(b *testing.B) {
			ids := make([]id.Digest, asked)
			for i := range ids {
				ids[i] = name(c.pick(i))
			}
			b.ReportAllocs()
			for b.Loop() {
				for _, ok := range r.Has(ids) {
					if ok != c.want {
						b.Fatal(ok)
					}
				}
			}
			b.ReportMetric(asked, "objects/op")
		})
	}
}

func (r *testStore) ingestUnchecked(b []byte, m Mode) {
	if _, err := r.Ingest(context.Background(), bytes.NewReader(b), int64(len(b)), m); err != nil {
		r.t.Fatal(err)
	}
}

// BenchmarkIngestAgain measures deduplication, including verification of the stored copies.
func BenchmarkIngestAgain(b *testing.B) {
	data := noise(1, 64<<20)
	r := newBenchStore(b)
	r.ingestUnchecked(data, Pack)
	r.sync()
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	for b.Loop() {
		clear(r.writer.verified.cur)
		r.ingestUnchecked(data, Pack)
	}
}

func BenchmarkIngestSmallFiles(b *testing.B) {
	src := text(3, 64<<20)
	r := newBenchStore(b)
	n := 0
	b.SetBytes(9 << 10)
	b.ReportAllocs()
	for b.Loop() {
		off := n * 7919 % (len(src) - 9<<10)
		r.ingestUnchecked(src[off:off+9<<10], Pack)
		n++
	}
	r.sync()
}

// BenchmarkGet reads all chunks of 64 MiB in packs, or in a file.
func BenchmarkGet(b *testing.B) {
	for _, c := range []struct {
		name string
		data []byte
		m    Mode
	}{{"noise/packed", noise(1, 64<<20), Pack}, {"text/packed", text(1, 64<<20), Pack}, {"noise/located", noise(1, 64<<20), Locate(1)}} {
		b.Run(c.name, func(b *testing.B) {
			r := newBenchStore(b)
			r.files.set(1, c.data)
			f := r.ingest(c.data, c.m)
			r.sync()
			rows := r.rows(f)
			var buf []byte
			b.SetBytes(64 << 20)
			b.ReportAllocs()
			for b.Loop() {
				for _, row := range rows {
					var err error
					if buf, err = r.Get(context.Background(), row.ID, Chunk, buf); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(float64(len(rows)), "objects/op")
		})
	}
}

// BenchmarkAssemble measures the local lookups that precede a pull.
func BenchmarkAssemble(b *testing.B) {
	for _, m := range []Mode{Pack, Locate(1)} {
		name := map[bool]string{false: "packed", true: "located"}[m.Locate]
		b.Run(name, func(b *testing.B) {
			r := newBenchStore(b)
			data := noise(1, 256<<20)
			f := r.ingest(data, m)
			r.sync()
			b.SetBytes(int64(len(data)))
			b.ReportAllocs()
			for b.Loop() {
				for p, err := range r.Assemble(context.Background(), f, nil) {
					if err != nil || !p.Local {
						b.Fatal(p, err)
					}
				}
			}
		})
	}
}

// benchObjects is the index size for the garbage collection benchmarks, whose cost is linear in
// it.
const benchObjects = 100_000

func benchKey(i int) key { return key{Chunk, id.Sum([]byte{byte(i), byte(i >> 8), byte(i >> 16)})} }

// fillRows adds index rows for a pack that does not exist.
func (r *testStore) fillRows(from, to int) {
	b := r.o.KV.NewBatch()
	for i := from; i < to; i++ {
		b.Set(packKey(benchKey(i)), packEntry{pack: 9, off: uint32(i) * 100, stored: 44, raw: 44}.encode())
	}
	b.Set(watermarkKey(9), watermarkValue(benchObjects*100+32))
	if err := b.Commit(false); err != nil {
		r.t.Fatal(err)
	}
}

// BenchmarkMark measures a dry run over many single-chunk files.
func BenchmarkMark(b *testing.B) {
	r := newTestStore(b)
	r.fillRows(0, benchObjects)
	for b.Loop() {
		c, err := r.Collect(context.Background(), CollectOptions{DryRun: true, Mark: func(ctx context.Context, l *Marker) error {
			for i := range benchObjects {
				if err := l.File(ctx, File{Size: 44, Content: benchKey(i).id}); err != nil {
					return err
				}
			}
			return nil
		}})
		if err != nil || c.Objects != 0 {
			b.Fatal(c, err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/benchObjects, "ns/object")
}

// BenchmarkMarkLarge walks the manifest of a file of 1 GiB.
func BenchmarkMarkLarge(b *testing.B) {
	r := newTestStore(b)
	t := r.ingester.newTree(context.Background())
	const chunk = 64 << 10
	for i := range (1 << 30) / chunk {
		if err := t.add(benchKey(i).id, chunk); err != nil {
			b.Fatal(err)
		}
	}
	root, err := t.finish()
	if err != nil {
		b.Fatal(err)
	}
	f := File{Size: 1 << 30, Manifest: root}
	for b.Loop() {
		l, err := r.collector.newMarker(newLiveSet(20_000, false))
		if err == nil {
			err = l.File(context.Background(), f)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/((1<<30)/chunk), "ns/object")
}

// BenchmarkSweep deletes the rows of a tenth of the objects.
func BenchmarkSweep(b *testing.B) {
	r := newTestStore(b)
	r.fillRows(0, benchObjects)
	live := newLiveSet(benchObjects, false)
	for i := range benchObjects {
		live.candidates.add(benchKey(i))
	}
	for i := benchObjects / 10; i < benchObjects; i++ {
		live.add(benchKey(i))
	}
	for b.Loop() {
		b.StopTimer()
		r.fillRows(0, benchObjects/10)
		b.StartTimer()
		w := sweep{gc: r.collector, live: live}
		if err := w.run(context.Background()); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/benchObjects, "ns/object")
}

// BenchmarkRewrite rewrites packs that are half live.
func BenchmarkRewrite(b *testing.B) {
	r := newTestStore(b, func(o *Options) { o.PackBytes = 16 << 20 })
	const files = 64
	for b.Loop() {
		b.StopTimer()
		var keep []File
		for i := range files {
			f := r.ingest(noise(i, 1<<20), Pack)
			if i%2 == 0 {
				keep = append(keep, f)
			}
		}
		r.sync()
		b.StartTimer()
		if c, err := r.Collect(context.Background(), CollectOptions{Mark: marks(keep...)}); err != nil || c.Freed < files/2<<20 {
			b.Fatal(c, err)
		}
	}
	b.SetBytes(files / 2 << 20)
}
