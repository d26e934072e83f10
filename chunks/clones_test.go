package chunks

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// withClones enables clones on any filesystem by copying instead of reflinking.
func withClones(o *Options) {
	o.Clones = filepath.Join(filepath.Dir(o.Dir), "clones")
	o.clone = func(to, from vfs.Handle) error {
		st, err := from.Stat()
		if err == nil {
			_, err = io.Copy(to, io.NewSectionReader(from, 0, st.Size))
		}
		return err
	}
}

// userFile returns an open file that contains b.
func userFile(t testing.TB, b []byte) vfs.Handle {
	t.Helper()
	f, err := vfs.OpenReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	h, err := f.Create("file", 0o600)
	if err == nil {
		_, err = h.Write(b)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}

func (r *testStore) clone(f File, b []byte) {
	r.t.Helper()
	if err := r.Clones().Add(context.Background(), f, userFile(r.t, b)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *testStore) dropClones(keep ...File) int {
	r.t.Helper()
	n, err := r.Clones().Drop(context.Background(), func(f File) (bool, error) {
		for _, k := range keep {
			if k == f {
				return true, nil
			}
		}
		return false, nil
	}, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	return n
}

// verifyClones verifies all clones and returns the number of corrupt chunks.
func (r *testStore) verifyClones() (lost int) {
	r.t.Helper()
	for at := uint64(0); ; {
		n, bad, ok, err := r.Verifier().VerifyClone(context.Background(), at, func(context.Context, int64) error { return nil })
		if err != nil {
			r.t.Fatal(err)
		}
		if !ok {
			return lost
		}
		at, lost = n, lost+bad
	}
}

// changed returns a copy of b with 100 bytes in the middle overwritten.
func changed(b []byte, seed int) []byte {
	b = append([]byte(nil), b...)
	copy(b[len(b)/2:], noise(seed, 100))
	return b
}

// Cloned chunks leave the packs. They return when the clone is dropped, unless another clone
// has them.
func TestClones(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones)
	for _, size := range []int{50_000, 3_000_000} {
		one := noise(size, size)
		f := r.ingest(one, Pack)
		r.sync()
		r.clone(f, one)
		r.collect(f)
		if n := r.diskUsage(); n > int64(size)/50 {
			t.Errorf("packs still use %d bytes after cloning a file of %d", n, size)
		}
		r.checkContent(f, one)
		r.reopen()
		r.checkContent(f, one)

		two := changed(one, 1)
		g := r.ingest(two, Pack)
		r.sync()
		if some, err := r.Clones().WouldSaveSpace(context.Background(), g); size > 1<<20 && !some || err != nil {
			t.Errorf("WouldSaveSpace(edited file) = %v, %v; want true", some, err)
		}
		if n := r.diskUsage(); n > int64(size)/50+300_000 {
			t.Errorf("an edit packed %d bytes of %d", n, size)
		}
		r.clone(g, two)
		if n := r.dropClones(g); n != 1 {
			t.Errorf("%d clones were dropped", n)
		}
		r.collect(f, g)
		if n := r.diskUsage(); n > int64(size)/50+300_000 {
			t.Errorf("an old version packed %d bytes of %d", n, size)
		}
		r.checkContent(f, one)
		r.checkContent(g, two)
		r.dropClones()
		r.collect(f, g)
		if names, err := os.ReadDir(r.o.Clones); err != nil || len(names) > 0 {
			t.Errorf("clones are left: %v, %v", names, err)
		}
		r.reopen()
		r.checkContent(f, one)
		r.checkContent(g, two)
		r.collect()
	}
}

func TestCloneRejectsModifiedFile(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones)
	b := noise(1, 400_000)
	f := r.ingest(b, Pack)
	for _, other := range [][]byte{changed(b, 2), append(b, 1), b[:300_000]} {
		if err := r.Clones().Add(context.Background(), f, userFile(t, other)); !errors.Is(err, ErrChanged) {
			t.Errorf("cloning a modified file: got %v, want ErrChanged", err)
		}
	}
	if ok, err := r.Clones().Has(f); ok || err != nil {
		t.Errorf("cloned: %v, %v", ok, err)
	}
	r.collect(f)
	r.checkContent(f, b)
	if names, err := os.ReadDir(r.o.Clones); err != nil || len(names) > 0 {
		t.Errorf("clones are left: %v, %v", names, err)
	}
}

// Open rebuilds the index of clones from their files.
func TestClonesWithoutIndex(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones)
	b := noise(1, 2_000_000)
	f := r.ingest(b, Pack)
	r.clone(f, b)
	r.collect(f)
	r.sync()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	other := newTestStore(t, func(o *Options) { withClones(o); o.Dir, o.Clones = r.o.Dir, r.o.Clones })
	other.checkContent(f, b)
	other.collect(f)
	other.checkContent(f, b)
}

// The chunks of a corrupt or deleted clone are reported as lost and can be repaired.
func TestDamagedClone(t *testing.T) {
	t.Parallel()
	for name, corrupt := range map[string]func(file string) error{
		"flipped": func(file string) error {
			b, err := os.ReadFile(file)
			if err == nil {
				b[len(b)/2] ^= 1
				err = os.WriteFile(file, b, 0o600)
			}
			return err
		},
		"truncated": func(file string) error { return os.Truncate(file, 700_000) },
		"gone":      os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTestStore(t, withClones)
			b := noise(1, 1_000_000)
			f := r.ingest(b, Pack)
			r.clone(f, b)
			r.collect(f)
			if err := corrupt(filepath.Join(r.o.Clones, string(cloneName(f)))); err != nil {
				t.Fatal(err)
			}
			r.reopen()
			r.verifyClones()
			var lost []Lost
			if err := r.Verifier().Lost(func(l Lost) error { lost = append(lost, l); return nil }); err != nil || len(lost) == 0 {
				t.Fatalf("lost: %v, %v", lost, err)
			}
			r.checkMissing(f)
			for _, row := range r.rows(f) { // as if pulled from a peer
				if err := r.Put(context.Background(), Chunk, row.ID, b[row.Offset:][:row.Len]); err != nil {
					t.Fatal(err)
				}
			}
			r.sync()
			r.checkContent(f, b)
			if again := r.verifyClones(); again > 0 {
				t.Errorf("%d repaired chunks are still reported as lost", again)
			}
			r.collect(f)
			r.dropClones()
			r.collect(f)
			r.checkContent(f, b)
			if err := r.Verifier().Lost(func(l Lost) error { return errors.New("unexpected lost object") }); err != nil {
				t.Error(err)
			}
		})
	}
}

// Garbage collection must not rely on a clone whose file has been deleted.
func TestCloneRemovedBeforeCollection(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones)
	b := noise(1, 1_000_000)
	f := r.ingest(b, Pack)
	r.clone(f, b)
	if err := os.RemoveAll(r.o.Clones); err != nil {
		t.Fatal(err)
	}
	r.collect(f)
	r.checkContent(f, b)
}

// Whichever step fails, all versions stay readable before and after a restart, and the next
// round completes the work.
func TestClonesInterrupted(t *testing.T) {
	points := []string{
		"chunks.clone.made", "chunks.clone.packed", "chunks.clone.forgotten",
		"chunks.gc.marked", "chunks.gc.swept", "chunks.gc.copied", "chunks.gc.moved", "chunks.gc.condemned", "chunks.gc.removed",
	}
	for _, point := range testutil.Scale(points[:3], points) {
		t.Run(point, func(t *testing.T) {
			defer failpoint.Reset()
			r := newTestStore(t, withClones)
			ctx := context.Background()
			var all []File
			var contents [][]byte
			b := noise(1, 800_000)
			round := func() error {
				f := all[len(all)-1]
				_, err := r.Clones().Drop(ctx, func(x File) (bool, error) { return x == f, nil }, nil)
				if cerr := r.Clones().Add(ctx, f, userFile(t, contents[len(contents)-1])); cerr != nil {
					return cerr
				}
				if err == nil {
					_, err = r.Collect(ctx, CollectOptions{Mark: marks(all...)})
				}
				return err
			}
			for i := range 4 {
				b = changed(b, i)
				all, contents = append(all, r.ingest(b, Pack)), append(contents, b)
				r.sync()
				if i == 2 {
					failpoint.Set(point, func() error { return failpoint.ErrInjected })
				}
				err := round()
				failpoint.Reset()
				if i == 2 && !errors.Is(err, failpoint.ErrInjected) {
					t.Fatalf("got %v, want the injected error", err)
				}
				if i != 2 && err != nil {
					t.Fatal(err)
				}
				for range 2 {
					for j, f := range all {
						r.checkContent(f, contents[j])
					}
					r.reopen()
				}
			}
			if n := r.diskUsage(); n > 900_000 {
				t.Errorf("%d bytes are in packs in the end", n)
			}
		})
	}
}

// All content survives a random sequence of edits, clones, collections and restarts.
func TestClonesRandom(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	cases := 2
	if n, err := strconv.Atoi(os.Getenv("LOCKSTEP_CASES")); err == nil {
		cases = n
	}
	for seed := range uint64(cases) {
		random := rand.New(rand.NewPCG(seed, 1))
		r := newTestStore(t, withClones, func(o *Options) { o.PackBytes = 1 << 20 })
		ctx := context.Background()
		var all []File
		contents := map[id.Digest][]byte{}
		now := [][]byte{noise(1, 300_000), noise(2, 90_000), noise(3, 1_500_000)}
		for range 60 {
			i := random.IntN(len(now))
			f := r.ingest(now[i], Pack)
			if _, ok := contents[f.Content]; !ok {
				all = append(all, f)
			}
			contents[f.Content] = now[i]
			r.sync()
			switch random.IntN(6) {
			case 0, 1:
				now[i] = changed(now[i], random.Int())
			case 2:
				r.clone(f, now[i])
			case 3:
				r.dropClones(all[random.IntN(len(all))], f)
			case 4:
				r.collect(all...)
			case 5:
				if err := r.RebuildIndex(ctx); err != nil {
					t.Fatal(err)
				}
				r.reopen()
			}
			some := all[random.IntN(len(all))]
			r.checkContent(some, contents[some.Content])
		}
		r.collect(all...)
		r.reopen()
		for _, f := range all {
			r.checkContent(f, contents[f.Content])
		}
	}
}

// Reads and writes succeed while clones are added and dropped and packs are collected.
func TestClonesConcurrent(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones, func(o *Options) { o.PackBytes = 1 << 20 })
	ctx := context.Background()
	b := noise(1, 600_000)
	all := make([]File, 8)
	contents := make([][]byte, len(all))
	for i := range all {
		contents[i] = b
		all[i] = r.ingest(b, Pack)
		b = changed(b, i)
	}
	r.sync()
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for worker := range 3 {
		readers.Go(func() {
			for i := worker; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				f, want := all[i%len(all)], contents[i%len(all)]
				got, err := r.read(f)
				if err != nil || !bytes.Equal(got, want) {
					t.Errorf("version %d cannot be read: %v", i%len(all), err)
					return
				}
				if worker > 0 {
					continue
				}
				if again, err := r.Ingest(ctx, bytes.NewReader(want), int64(len(want)), Pack); err != nil || again != f {
					t.Errorf("version %d cannot be stored again: %v", i%len(all), err)
					return
				}
			}
		})
	}
	for i := range testutil.Scale(4, 16) {
		r.clone(all[i%len(all)], contents[i%len(all)])
		r.collect(all...)
		r.dropClones(all[(i+3)%len(all)], all[i%len(all)])
	}
	close(stop)
	readers.Wait()
	r.reopen()
	for i, f := range all {
		r.checkContent(f, contents[i])
	}
	if err := r.Verifier().Lost(func(Lost) error { return errors.New("unexpected lost object") }); err != nil {
		t.Error(err)
	}
}

// A batch tolerates duplicates and pruned files. Clones that are dropped together do not rely
// on each other for shared chunks.
func TestCloneBatch(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones)
	ctx := context.Background()
	one := noise(1, 600_000)
	contents := [][]byte{one, changed(one, 2), one, noise(3, 5000)}
	c := r.Clones().NewBatch()
	var all []File
	for _, b := range append(contents, noise(4, 600_000)) {
		all = append(all, r.ingest(b, Pack))
		if err := c.Add(ctx, all[len(all)-1], userFile(t, b)); err != nil {
			t.Fatal(err)
		}
	}
	all = all[:len(contents)]
	r.sync()
	r.collect(all...) // frees the last file's manifest
	if kept, err := c.Flush(ctx); err != nil || kept != 1_205_000 {
		t.Errorf("Flush with one pruned file = %d, %v; want 1205000", kept, err)
	}
	r.collect(all...)
	if names, err := os.ReadDir(r.o.Clones); err != nil || len(names) != 3 || r.diskUsage() > 5000 {
		t.Errorf("clones %v, %d bytes in packs: %v", names, r.diskUsage(), err)
	}
	if n := r.dropClones(); n != 3 {
		t.Errorf("%d were dropped", n)
	}
	r.reopen()
	for i, f := range all {
		r.checkContent(f, contents[i])
	}
}

// cloneMany ingests n files of the given size and adds them to c.
func (r *testStore) cloneMany(c *CloneBatch, n, size int) map[File][]byte {
	r.t.Helper()
	contents := make(map[File][]byte)
	for i := range n {
		b := noise(size+i, size)
		f := r.ingest(b, Pack)
		contents[f] = b
		if err := c.Add(context.Background(), f, userFile(r.t, b)); err != nil {
			r.t.Fatal(err)
		}
	}
	r.sync()
	return contents
}

// Garbage collection must not rely on a partly indexed clone, such as one that a canceled Flush
// might leave.
func TestPartlyIndexedClone(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones)
	first := noise(1, 5000)
	r.clone(r.ingest(first, Pack), first)
	c := r.Clones().NewBatch()
	contents := r.cloneMany(c, 20, 5000)
	maps.Copy(contents, r.cloneMany(c, 3, 600_000))
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, _ = c.Flush(ctx) // either outcome is acceptable
	for f, b := range r.cloneMany(c, 1, 7000) {
		if err := r.Files().Add(context.Background(), cloneNumber(f), f); err != nil {
			t.Fatal(err)
		}
		contents[f] = b
	}
	r.collect(slices.Collect(maps.Keys(contents))...)
	for f, b := range contents {
		r.checkContent(f, b)
	}
	if _, err := c.Flush(context.Background()); err != nil {
		t.Error(err)
	}
}

// The space check applies even if each dropped clone is small.
func TestDropClonesChecksSpace(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, withClones)
	ctx, c := context.Background(), r.Clones().NewBatch()
	contents := r.cloneMany(c, 40, 50_000)
	if _, err := c.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	r.collect(slices.Collect(maps.Keys(contents))...)
	full := errors.New("full")
	n, err := r.Clones().Drop(ctx, func(File) (bool, error) { return false, nil }, func() error { return full })
	if !errors.Is(err, full) || r.diskUsage() > 2*flushBytes {
		t.Errorf("%d were dropped, packs have %d bytes: %v", n, r.diskUsage(), err)
	}
	for f, b := range contents {
		r.checkContent(f, b)
	}
}

// A collection removes a clone only if it is unwanted and no live version shares a chunk with it.
func TestCollectRemovesDeadClones(t *testing.T) {
	r := newTestStore(t, withClones)
	var files []File
	for seed := range 3 {
		content := noise(seed+1, 1<<20)
		files = append(files, r.ingest(content, Pack))
		r.clone(files[seed], content)
	}
	dead, wanted := files[0], files[1]
	edited := changed(noise(3, 1<<20), 9)
	live := r.ingest(edited, Pack)
	r.sync()
	_, err := r.Collect(t.Context(), CollectOptions{
		Mark:      func(ctx context.Context, m *Marker) error { return m.File(ctx, live) },
		KeepClone: func(f File) (bool, error) { return f == wanted, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	r.reopen()
	for i, f := range files {
		if has, err := r.Clones().Has(f); has != (f != dead) || err != nil {
			t.Errorf("clone %d exists: %v, %v", i, has, err)
		}
	}
	r.checkContent(live, edited)
}
