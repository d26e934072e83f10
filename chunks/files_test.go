package chunks

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func (r *testStore) countRows(prefix string) (n int) {
	it, err := r.o.KV.Iter([]byte(prefix), kv.PrefixEnd([]byte(prefix)))
	if err != nil {
		r.t.Fatal(err)
	}
	for it.Next() {
		n++
	}
	if err := it.Close(); err != nil {
		r.t.Fatal(err)
	}
	return n
}

func (r *testStore) unpacked(f File) int64 {
	r.t.Helper()
	n, err := r.Unpacked(context.Background(), f)
	if err != nil {
		r.t.Fatal(err)
	}
	return n
}

func TestLocate(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	for _, n := range []int{1, 50000, 6 << 20} {
		r := newTestStore(t)
		b := noise(n, n)
		r.files.set(9, b)
		f := r.ingest(b, Locate(9))
		if got := r.unpacked(f); got != int64(n) {
			t.Errorf("%d of %d bytes unpacked", got, n)
		}
		r.checkContent(f, b)
		r.sync()
		r.reopen()
		r.checkContent(f, b)

		rd := r.Reader()
		opens := r.files.opens
		for _, row := range r.rows(f) {
			if _, err := rd.Get(ctx, row.ID, Chunk, nil); err != nil {
				t.Error(err)
			}
		}
		if r.files.opens != opens+1 {
			t.Errorf("the reader opened one file %d times", r.files.opens-opens)
		}
		if err := rd.Close(); err != nil {
			t.Error(err)
		}

		if err := r.PackFile(ctx, f, bytes.NewReader(b)); err != nil {
			t.Fatal(err)
		}
		if got := r.unpacked(f); got != 0 {
			t.Errorf("%d bytes unpacked after PackFile", got)
		}
		r.sync()
		r.files.set(9, nil)
		if err := r.Files().Drop(9); err != nil {
			t.Fatal(err)
		}
		if r.countRows(prefixFile)+r.countRows(prefixLocation) != 0 {
			t.Error("Drop left rows in the index")
		}
		r.reopen()
		r.checkContent(f, b)
	}
}

func TestDropFiles(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	b := noise(3, 300<<10)
	var drop []uint64
	for n := uint64(1); n <= 20; n++ {
		r.files.set(n, b)
		if _, err := r.Ingest(t.Context(), bytes.NewReader(b), int64(len(b)), Locate(n)); err != nil {
			t.Fatal(err)
		}
		if n != 7 {
			drop = append(drop, n)
		}
	}
	each := r.countRows(prefixFile) / 20
	if err := r.Files().DropAll(drop); err != nil {
		t.Fatal(err)
	}
	if got := r.countRows(prefixFile); got != each || each == 0 {
		t.Errorf("%d rows of files left, want %d", got, each)
	}
	if got := r.countRows(prefixLocation); got != each {
		t.Errorf("%d locations left, want %d", got, each)
	}
}

func TestChangedLocationIsForgotten(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	b := noise(1, 1<<20)
	r.files.set(1, b)
	f := r.ingest(b, Locate(1))
	rows := r.rows(f)
	before := r.countRows(prefixLocation)

	bad := slices.Clone(b)
	bad[rows[2].Offset+5] ^= 1
	r.files.set(1, bad[:len(bad)-1])
	var me *MissingError
	for _, i := range []int{2, len(rows) - 1} {
		if _, err := r.Get(context.Background(), rows[i].ID, Chunk, nil); !errors.As(err, &me) || me.ID != rows[i].ID {
			t.Errorf("chunk %d of a changed file: %v", i, err)
		}
		if r.Has([]id.Digest{rows[i].ID})[0] {
			t.Errorf("Has still returns true for chunk %d", i)
		}
	}
	if got := r.countRows(prefixLocation); got != before-2 {
		t.Errorf("%d locations, were %d", got, before)
	}
	if _, err := r.Get(context.Background(), rows[0].ID, Chunk, nil); err != nil {
		t.Errorf("a chunk that did not change: %v", err)
	}
	// A read falls back to another file with the same content.
	r.files.set(2, b)
	if err := r.Files().Add(context.Background(), 2, f); err != nil {
		t.Fatal(err)
	}
	r.checkContent(f, b)
	r.files.set(1, nil)
	r.checkContent(f, b)
	if err := r.PackFile(context.Background(), f, bytes.NewReader(bad)); !errors.Is(err, ErrChanged) {
		t.Errorf("pack a changed file: %v", err)
	}
	if got, want := r.unpacked(f), int64(rows[2].Len); got != want {
		t.Errorf("%d bytes left unpacked, want the %d that changed", got, want)
	}
}

func TestPackUnique(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	r := newTestStore(t)
	a, b := noise(1, 3<<20), noise(2, 3<<20)
	r.files.set(1, slices.Concat(a, b))
	f1 := r.ingest(slices.Concat(a, b), Locate(1))
	r.files.set(2, a)
	f2 := r.ingest(a, Locate(2))
	end := func() int64 { return r.writer.appender.active[mainDir].end }
	before := end()
	if err := r.Files().packUnique(ctx, 1, bytes.NewReader(slices.Concat(a, b))); err != nil {
		t.Fatal(err)
	}
	if got := end() - before; got < 3<<20 || got > 4<<20 {
		t.Errorf("packed %d bytes, file 2 holds half of the 6 MiB", got)
	}
	r.sync()
	r.files.set(1, nil)
	if err := r.Files().Drop(1); err != nil {
		t.Fatal(err)
	}
	r.checkContent(f1, slices.Concat(a, b))
	// Remove file 2 as well, after one of its chunks has changed.
	bad := slices.Clone(a)
	bad[1<<20] ^= 1
	r.files.set(2, bad)
	if err := r.Files().packUnique(ctx, 2, bytes.NewReader(bad)); !errors.Is(err, ErrChanged) {
		t.Errorf("pack a changed file: %v", err)
	}
	if err := r.Files().Drop(2); err != nil {
		t.Fatal(err)
	}
	missing := 0
	for p, err := range r.Assemble(ctx, f2, nil) {
		if err != nil {
			t.Fatal(err)
		}
		if !p.Local {
			missing++
		}
	}
	if missing != 1 {
		t.Errorf("%d chunks missing, one was lost", missing)
	}
}

func TestPackModeDoesNotTrustLocations(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	b := noise(1, 300000)
	r.files.set(1, b)
	r.ingest(b, Locate(1))
	f := r.ingest(b, Pack)
	if got := r.unpacked(f); got != 0 {
		t.Errorf("%d bytes are only in a file", got)
	}
}

func TestAddLocationsRejectsInvalidRows(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	for _, row := range []Row{{Len: 0}, {Len: MaxChunk + 1}, {Len: 1, Offset: -1}} {
		if err := r.Files().AddLocations(1, []Row{row}); err == nil {
			t.Errorf("%+v accepted", row)
		}
	}
}

// Files that share chunks can be retired concurrently without losing any.
func TestRetireConcurrent(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	for seed := range testutil.Scale(2, 20) {
		r := newTestStore(t)
		a, b := noise(2*seed+1, 300<<10), noise(2*seed+2, 300<<10)
		contents := make([][]byte, 8)
		files := make([]File, len(contents))
		for i := range contents {
			contents[i] = slices.Concat(a, b)
			if i%2 == 1 {
				contents[i] = slices.Concat(b, a)
			}
			r.files.set(uint64(i+1), contents[i])
			files[i] = r.ingest(contents[i], Locate(uint64(i+1)))
		}
		var g sync.WaitGroup
		for i := range contents {
			g.Go(func() {
				if err := r.Files().Retire(ctx, uint64(i+1), bytes.NewReader(contents[i])); err != nil {
					t.Error(err)
				}
				r.files.set(uint64(i+1), nil)
			})
		}
		g.Wait()
		for i := range contents {
			r.checkContent(files[i], contents[i])
		}
	}
}

// Retire must not rely on a file whose own retirement finishes while it is being read.
func TestRetireIgnoresJustRetiredFile(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	r := newTestStore(t)
	b := noise(1, 300<<10)
	for n := uint64(1); n <= 2; n++ {
		r.files.set(n, b)
	}
	f := r.ingest(b, Locate(1))
	r.ingest(b, Locate(2))
	if err := r.Files().packUnique(ctx, 1, bytes.NewReader(b)); err != nil { // relies on file 2
		t.Fatal(err)
	}
	var once sync.Once
	r.files.opened = func(n uint64) {
		if n == 1 {
			once.Do(func() { // file 1's Retire ends now
				if err := r.Files().Drop(1); err != nil {
					t.Error(err)
				}
			})
		}
	}
	if err := r.Files().Retire(ctx, 2, bytes.NewReader(b)); err != nil {
		t.Fatal(err)
	}
	r.files.opened = nil
	r.files.set(1, nil)
	r.files.set(2, nil)
	r.checkContent(f, b)
}

// Rescue packs the intact chunks of a modified file even if another file has them, since that
// one may be retired first.
func TestRescueReliesOnNoFile(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	r := newTestStore(t)
	a, b := noise(1, 9000), noise(2, 9000) // a chunk each
	both := slices.Concat(a, b)
	r.files.set(1, both)
	r.files.set(2, b)
	if err := r.Files().AddLocations(1, []Row{{ID: id.Sum(a), Len: len(a)}, {ID: id.Sum(b), Offset: int64(len(a)), Len: len(b)}}); err != nil {
		t.Fatal(err)
	}
	f := r.ingest(b, Locate(2))
	changed := slices.Clone(both)
	changed[0] ^= 1
	r.files.set(1, changed)
	if err := r.Files().Rescue(ctx, 1, bytes.NewReader(changed)); !errors.Is(err, ErrChanged) {
		t.Fatalf("Rescue of a changed file: %v", err)
	}
	if err := r.Files().Retire(ctx, 2, bytes.NewReader(b)); err != nil {
		t.Fatal(err)
	}
	r.files.set(2, nil)
	if err := r.Files().DropAll([]uint64{1}); err != nil {
		t.Fatal(err)
	}
	r.files.set(1, nil)
	r.checkContent(f, b)
}

// hookReader calls once on reads after the start of the file.
type hookReader struct {
	io.ReaderAt
	once func()
}

func (g hookReader) ReadAt(b []byte, off int64) (int, error) {
	if off > 0 {
		g.once()
	}
	return g.ReaderAt.ReadAt(b, off)
}

// Retiring a file does not lose the chunks that it shares with a running Ingest.
func TestRetireDuringIngest(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	b := noise(1, testutil.Scale(3<<20, 6<<20))
	for name, m := range map[string]Mode{"packed": Pack, "located": Locate(2)} {
		r := newTestStore(t)
		r.files.set(1, b)
		r.files.set(2, b)
		r.ingest(b, Locate(1))
		f, err := r.Ingest(ctx, hookReader{bytes.NewReader(b), sync.OnceFunc(func() {
			if err := errors.Join(r.Files().Retire(ctx, 1, bytes.NewReader(b)), r.Files().Drop(1)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			r.files.set(1, nil)
		})}, int64(len(b)), m)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		r.checkContent(f, b)
		if m == Pack {
			r.files.set(2, nil)
			r.checkContent(f, b)
		}
	}
}

// Retire packs all intact chunks of a file that is still being written. Another file may rely
// on them when it is retired next.
func TestRetireModifiedFile(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	a, b := noise(1, 9000), noise(2, 9000)
	both := slices.Concat(a, b)
	r.files.set(1, both)
	r.files.set(2, b)
	err := r.Files().AddLocations(1, []Row{{ID: id.Sum(a), Len: len(a)}, {ID: id.Sum(b), Offset: int64(len(a)), Len: len(b)}})
	if err := errors.Join(err, r.Files().AddLocations(2, []Row{{ID: id.Sum(b), Len: len(b)}})); err != nil {
		t.Fatal(err)
	}
	both[0] ^= 1
	r.files.set(1, slices.Clone(both))
	if err := r.Files().Retire(t.Context(), 1, bytes.NewReader(both)); !errors.Is(err, ErrChanged) {
		t.Fatal(err)
	}
	if err := r.Files().Retire(t.Context(), 2, bytes.NewReader(b)); err != nil {
		t.Fatal(err)
	}
	r.files.set(2, nil)
	both[9000] ^= 1 // a further write
	r.files.set(1, both)
	if _, err := r.Get(t.Context(), id.Sum(b), Chunk, nil); err != nil {
		t.Error(err)
	}
}
