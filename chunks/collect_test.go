package chunks

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// marks returns a Mark function that marks files.
func marks(files ...File) func(context.Context, *Marker) error {
	return func(ctx context.Context, l *Marker) error {
		for _, f := range files {
			if err := l.File(ctx, f); err != nil {
				return err
			}
		}
		return nil
	}
}

func (r *testStore) collect(files ...File) CollectStats {
	r.t.Helper()
	c, err := r.Collect(context.Background(), CollectOptions{Mark: marks(files...)})
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

// diskUsage returns the total size of the pack files.
func (r *testStore) diskUsage() (n int64) {
	r.t.Helper()
	names, err := filepath.Glob(filepath.Join(r.o.Dir, "*.pack"))
	if err != nil {
		r.t.Fatal(err)
	}
	for _, name := range names {
		st, err := os.Stat(name)
		if err != nil {
			r.t.Fatal(err)
		}
		n += st.Size()
	}
	return n
}

func (r *testStore) checkMissing(f File) {
	r.t.Helper()
	if _, err := r.read(f); !errors.Is(err, ErrMissing) {
		r.t.Errorf("read file of %d bytes: got %v, want ErrMissing", f.Size, err)
	}
}

func TestCollect(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, func(o *Options) { o.PackBytes = 1 << 20 })
	a, b, both := noise(1, 700_000), noise(2, 900_000), noise(3, 300_000)
	keep, drop := append(a, both...), append(b, both...)
	fk, fd := r.ingest(keep, Pack), r.ingest(drop, Pack)
	r.sync()
	before := r.diskUsage()

	dry, err := r.Collect(context.Background(), CollectOptions{Mark: marks(fk), DryRun: true})
	if err != nil {
		t.Fatal(err)
	}
	r.checkContent(fd, drop)
	c := r.collect(fk)
	if dry.Freed -= c.Freed; dry.Freed < -200 || dry.Freed > 0 { // allow for pack headers
		t.Errorf("dry run is off by %d bytes", dry.Freed)
	}
	if dry.Freed = c.Freed; dry != c {
		t.Errorf("dry run reported %+v, real run %+v", dry, c)
	}
	if freed := before - r.diskUsage(); freed < 850_000 || c.Freed != freed {
		t.Errorf("freed %d bytes, reported %+v", freed, c)
	}
	r.checkContent(fk, keep)
	r.checkMissing(fd)
	if c := r.collect(fk); c != (CollectStats{Live: c.Live}) {
		t.Errorf("a second collection found %+v", c)
	}
	r.reopen()
	r.checkRows()
	r.checkContent(fk, keep)
	r.checkContent(r.ingest(drop, Pack), drop) // collected content can be stored again
	if err := r.RebuildIndex(context.Background()); err != nil {
		t.Fatal(err)
	}
	r.checkContent(fk, keep)
	r.checkContent(fd, drop)
}

// The number of a collected pack is not reused.
func TestCollectEverything(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	b := noise(1, 50_000)
	r.ingest(b, Pack)
	r.sync()
	r.collect()
	if n := r.diskUsage(); n != 0 {
		t.Errorf("%d bytes are left", n)
	}
	r.reopen()
	f := r.ingest(b, Pack)
	r.checkContent(f, b)
	if n := r.writer.appender.active[mainDir].n; n != 2 {
		t.Errorf("pack %d follows pack 1", n)
	}
}

func TestCollectPinsObjectsInUse(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	ctx := context.Background()
	hit, read, has, gone := noise(1, 5000), noise(2, 5000), noise(3, 5000), noise(4, 5000)
	var files []File
	for _, b := range [][]byte{hit, read, has, gone} {
		files = append(files, r.ingest(b, Pack))
	}
	r.sync()
	fresh := noise(5, 5000)
	_, err := r.Collect(ctx, CollectOptions{Mark: func(context.Context, *Marker) error {
		r.ingest(hit, Pack)
		r.checkContent(files[1], read)
		if !r.Has([]id.Digest{files[2].Content})[0] {
			t.Error("chunk is missing before the sweep")
		}
		files = append(files, r.ingest(fresh, Pack))
		return r.Sync(ctx)
	}})
	if err != nil {
		t.Fatal(err)
	}
	r.checkMissing(files[3])
	for i, b := range [][]byte{hit, read, has, nil, fresh} {
		if b != nil {
			r.checkContent(files[i], b)
		}
	}
}

// waitSpy is a context that calls onWait whenever Done is called.
type waitSpy struct {
	context.Context
	onWait func()
}

func (c waitSpy) Done() <-chan struct{} {
	c.onWait()
	return c.Context.Done()
}

func TestCollectWaitsForLeases(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	release := r.Lease()
	b := noise(1, 5000)
	f := r.ingest(b, Pack)
	r.sync()
	named := make(chan File, 1)
	done := make(chan error, 1)
	waits := make(chan struct{})
	ctx := waitSpy{context.Background(), sync.OnceFunc(func() { close(waits) })}
	go func() {
		_, err := r.Collect(ctx, CollectOptions{Mark: func(ctx context.Context, l *Marker) error {
			select {
			case f := <-named:
				return l.File(ctx, f)
			default:
				return errors.New("marking started before the lease was released")
			}
		}})
		done <- err
	}()
	select {
	case <-waits:
	case err := <-done:
		t.Fatalf("Collect did not wait for the lease: %v", err)
	}
	named <- f
	release()
	release() // must be idempotent
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	r.checkContent(f, b)

	defer r.Lease()()
	ended, cancel := context.WithCancelCause(context.Background())
	cancel(errStop)
	if _, err := r.Collect(ended, CollectOptions{Mark: marks()}); !errors.Is(err, errStop) {
		t.Errorf("Collect canceled while waiting: got %v, want the cause", err)
	}
}

// corrupt flips a bit in an object's record. It returns the pack's path and a function that
// undoes the change.
func (r *testStore) corrupt(k key) (pack string, undo func()) {
	r.t.Helper()
	p, ok, err := r.index.find(k)
	if !ok || err != nil {
		r.t.Fatal(ok, err)
	}
	pack = filepath.Join(r.o.Dir, packName(p.pack))
	flip := func() {
		r.t.Helper()
		data, err := os.ReadFile(pack)
		if err != nil {
			r.t.Fatal(err)
		}
		data[p.off+80] ^= 1
		if err := os.WriteFile(pack, data, 0o600); err != nil {
			r.t.Fatal(err)
		}
	}
	flip()
	return pack, flip
}

// Nothing is freed if a live manifest is corrupt. A manifest that was never stored is reported
// as merely missing.
func TestCollectWithUnreadableManifest(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	big, other := noise(1, 600_000), noise(2, 9000)
	f, dead := r.ingest(big, Pack), r.ingest(other, Pack)
	r.sync()
	r.corrupt(key{Node, f.Manifest})
	for range 2 { // first while indexed, then while recorded as lost
		if _, err := r.Collect(context.Background(), CollectOptions{Mark: marks(f)}); !errors.Is(err, ErrIncompleteMark) {
			t.Errorf("corrupt manifest: got %v, want ErrIncompleteMark", err)
		}
	}
	r.checkContent(dead, other)
	never := File{Size: 1 << 20, Content: id.Sum(other), Manifest: id.Sum(big)}
	if _, err := r.Collect(context.Background(), CollectOptions{Mark: marks(never)}); !errors.Is(err, ErrMissing) || errors.Is(err, ErrIncompleteMark) {
		t.Errorf("unknown manifest: got %v, want only ErrMissing", err)
	}
	r.checkContent(dead, other)

	// Ingesting the file again repairs the manifest and unblocks collection.
	r.checkContent(r.ingest(big, Pack), big)
	r.collect(f)
	r.checkContent(f, big)
	r.checkMissing(dead)
}

// Lost manifests block collection until they are given up. That decision survives MarkLost but
// ends when the manifest is stored again.
func TestGiveUp(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	ctx := context.Background()
	big, more, small := noise(1, 600_000), noise(2, 700_000), noise(3, 9000)
	f, g, kept, dead := r.ingest(big, Pack), r.ingest(more, Pack), r.ingest(small, Pack), r.ingest(noise(4, 9000), Pack)
	r.sync()
	r.corrupt(key{Node, f.Manifest})
	r.corrupt(key{Node, g.Manifest})
	both := []id.Digest{f.Manifest, g.Manifest}
	order := func(a, b id.Digest) int { return bytes.Compare(a[:], b[:]) }
	slices.SortFunc(both, order)
	lost := func(o CollectOptions, want []id.Digest, fails error) {
		t.Helper()
		var got []id.Digest
		o.Mark = func(ctx context.Context, l *Marker) error {
			for _, x := range []File{f, g, kept} {
				if err := l.File(ctx, x); err != nil && !errors.Is(err, ErrMissing) {
					return err
				}
			}
			got = l.Lost()
			return nil
		}
		_, err := r.Collect(ctx, o)
		slices.SortFunc(got, order)
		if !errors.Is(err, fails) || !slices.Equal(got, want) {
			t.Errorf("%v are lost, want %v: %v", got, want, err)
		}
	}
	lost(CollectOptions{}, both, ErrIncompleteMark)
	lost(CollectOptions{GiveUp: true, DryRun: true}, both, nil)
	lost(CollectOptions{}, both, ErrIncompleteMark)
	r.checkContent(dead, noise(4, 9000))
	lost(CollectOptions{GiveUp: true}, both, nil)
	r.checkMissing(dead)
	r.checkContent(kept, small)
	if err := r.Verifier().MarkLost([]Lost{{Kind: Node, ID: f.Manifest}}); err != nil {
		t.Fatal(err)
	}
	lost(CollectOptions{}, nil, nil)

	r.checkContent(r.ingest(big, Pack), big)
	r.sync()
	lost(CollectOptions{}, nil, nil)
	r.checkContent(f, big)
	r.corrupt(key{Node, f.Manifest})
	lost(CollectOptions{}, []id.Digest{f.Manifest}, ErrIncompleteMark)
}

// A pack is not removed while it has a live record that cannot be copied.
func TestCollectKeepsCorruptPack(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	a, b, dead := noise(1, 9000), noise(2, 9000), noise(3, 90_000)
	fa := r.ingest(a, Pack)
	fb, fd := r.ingest(b, Pack), r.ingest(dead, Pack)
	r.sync()
	name, undo := r.corrupt(key{Chunk, fa.Content})
	r.collect(fa, fb)
	r.checkContent(fb, b)
	r.checkMissing(fd)
	if _, err := os.Stat(name); err != nil {
		t.Errorf("the damaged pack: %v", err)
	}
	undo() // the fault was transient
	r.checkContent(fa, a)
	r.collect(fa, fb)
	r.reopen()
	r.checkContent(fa, a)
	r.checkContent(fb, b)
	if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("repaired pack was not collected: %v", err)
	}
}

// A condemned pack is reinstated if a repair indexes an object in it.
func TestCondemnedPackIsReinstated(t *testing.T) {
	t.Parallel()
	for _, killed := range []bool{false, true} {
		r := newTestStore(t)
		a, b := noise(1, 9000), noise(2, 9000)
		fa := r.ingest(a, Pack)
		r.ingest(b, Pack)
		r.sync()
		k := key{Chunk, fa.Content}
		p, _, _ := r.index.find(k)
		r.index.deleteIfEqual(packKey(k), p.encode())
		delete(r.index.recent, k)
		r.writer.appender.sealIfActive(p.pack)
		r.sync()
		batch := r.o.KV.NewBatch()
		batch.Set(condemnedKey(p.pack), nil)
		batch.Delete(watermarkKey(p.pack))
		batch.Set(packKey(k), p.encode())
		if err := batch.Commit(true); err != nil {
			t.Fatal(err)
		}
		if killed {
			r.reopen()
		}
		r.collect(fa)
		r.checkContent(fa, a)
		r.reopen()
		r.checkContent(fa, a)
	}
}

func TestBloomFilter(t *testing.T) {
	t.Parallel()
	const n = 200_000
	f := newBloomFilter(n)
	of := func(i int) key { return key{Chunk, id.Sum([]byte{byte(i), byte(i >> 8), byte(i >> 16)})} }
	for i := range n {
		f.add(of(i))
	}
	wrong := 0
	for i := range 2 * n {
		if has := f.has(of(i)); i < n && !has {
			t.Fatalf("false negative for key %d", i)
		} else if i >= n && has {
			wrong++
		}
	}
	if wrong > n/300 {
		t.Errorf("%d false positives in %d lookups", wrong, n)
	}
}

// A reader with a stale entry follows the object to its new pack.
func TestMovedWhileRead(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	a, dead := noise(1, 9000), noise(2, 9000)
	f := r.ingest(a, Pack)
	r.ingest(dead, Pack)
	r.sync()
	k := key{Chunk, f.Content}
	old, _, err := r.index.find(k)
	if err != nil {
		t.Fatal(err)
	}
	r.collect(f)
	var got []byte
	now, err := r.objects.packReader.follow(k, old, func(p packEntry) (err error) {
		got, err = r.packs.readObject(k, p, nil)
		return err
	})
	if err != nil || !bytes.Equal(got, a) || now == old {
		t.Errorf("read with a stale entry: %v", err)
	}
	if r.objects.packReader.invalidate(k, old, os.ErrNotExist) {
		t.Error("a stale entry was treated as data loss")
	}
	r.checkContent(f, a)
}

// A manifest that a pull stores while it is being marked is either missing or present. It must
// never be reported as unreadable, which would fail the collection.
func TestMarkWhileManifestArrives(t *testing.T) {
	source, r := newTestStore(t), newTestStore(t)
	mark := func(ctx context.Context, m *Marker) error {
		for seed := range 40 {
			f := source.ingest(noise(seed, 300_000), Pack)
			manifest, err := source.Get(ctx, f.Manifest, Node, nil)
			if err != nil {
				return err
			}
			stored := make(chan error, 1)
			go func() { stored <- r.Put(ctx, Node, f.Manifest, manifest) }()
			for len(stored) == 0 && !errors.Is(err, ErrIncompleteMark) {
				err = m.File(ctx, f)
			}
			if putErr := <-stored; putErr != nil || errors.Is(err, ErrIncompleteMark) {
				return errors.Join(putErr, err)
			}
		}
		return nil
	}
	if _, err := r.Collect(t.Context(), CollectOptions{Mark: mark}); err != nil {
		t.Fatal(err)
	}
}

func TestDryRunIgnoresConcurrentReads(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	f := r.ingest(noise(1, 1000), Pack)
	r.sync()
	stats, err := r.Collect(t.Context(), CollectOptions{DryRun: true, Mark: func(context.Context, *Marker) error {
		_, err := r.read(f)
		return err
	}})
	if err != nil || stats.Objects != 1 {
		t.Errorf("dry run = %+v, %v; want 1 object", stats, err)
	}
}

// Most of what a node marks may be in no pack. That must not make dead objects look live.
func TestCollectWithManyAbsentObjects(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones)
	content, clonedContent := noise(1, 300_000), noise(2, 1<<20)
	live, cloned := r.ingest(content, Pack), r.ingest(clonedContent, Pack)
	r.clone(cloned, clonedContent)
	dead := r.ingest(noise(3, 1<<20), Pack)
	r.sync()
	_, err := r.Collect(t.Context(), CollectOptions{
		KeepClone: func(File) (bool, error) { return false, nil },
		Mark: func(ctx context.Context, m *Marker) error {
			for i := range 100_000 {
				if err := m.File(ctx, File{Size: 1, Content: benchKey(i).id}); err != nil {
					return err
				}
			}
			return m.File(ctx, live)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	r.checkContent(live, content)
	r.checkMissing(dead)
	if has, err := r.Clones().Has(cloned); has || err != nil {
		t.Errorf("the dead clone exists: %v, %v", has, err)
	}
}
