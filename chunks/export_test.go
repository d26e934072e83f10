package chunks

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// records returns the concatenated records of x and their number.
func records(t *testing.T, x *Export) (all []byte, n int) {
	t.Helper()
	err := x.Records(t.Context(), func(b []byte) error {
		all = append(all, b...)
		n++
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all, n
}

// appendMissing appends records for the objects of f that x did not emit, and counts them.
func appendMissing(t *testing.T, r *testStore, x *Export, f File, all []byte) ([]byte, int) {
	t.Helper()
	n := 0
	err := x.Missing(t.Context(), f, nil, func(k Kind, d id.Digest, _ int) error {
		data, err := r.Get(t.Context(), d, k, nil)
		all = AppendRecord(all, k, d, data)
		n++
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all, n
}

// An export includes packs deleted after Freeze. It reports located chunks and later writes as
// missing.
func TestExport(t *testing.T) {
	t.Parallel()
	r := newTestStore(t, func(o *Options) { o.PackBytes = 1 << 20 })
	packed, located := noise(1, 3<<20), append(text(2, 3<<20), make([]byte, 1<<20)...)
	fp := r.ingest(packed, Pack)
	r.files.set(7, located)
	fl := r.ingest(located, Locate(7))
	x := r.Export(t.TempDir())
	for range 2 {
		if err := x.Freeze(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	later := r.ingest(noise(3, 100_000), Pack)
	r.sync()
	if err := os.Remove(filepath.Join(r.o.Dir, packName(1))); err != nil {
		t.Fatal(err)
	}
	all, _ := records(t, x)
	all, n := appendMissing(t, r, x, fp, all)
	if n != 0 {
		t.Errorf("%d objects of a packed file reported missing, want 0", n)
	}
	if all, n = appendMissing(t, r, x, fl, all); n == 0 {
		t.Error("located chunks were not reported missing")
	}
	if _, n = appendMissing(t, r, x, later, nil); n == 0 {
		t.Error("objects stored after Freeze were not reported missing")
	}
	to := newTestStore(t)
	if _, err := to.Import(t.Context(), all); err != nil {
		t.Fatal(err)
	}
	to.reopen()
	to.checkContent(fp, packed)
	to.checkContent(fl, located)
}

func TestExportReportsCorruptRecords(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	data := noise(1, 1<<20)
	f := r.ingest(data, Pack)
	r.sync()
	name := filepath.Join(r.o.Dir, packName(1))
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
	x := r.Export(t.TempDir())
	if err := x.Freeze(t.Context()); err != nil {
		t.Fatal(err)
	}
	all, _ := records(t, x)
	var missing []id.Digest
	err = x.Missing(t.Context(), f, nil, func(_ Kind, d id.Digest, _ int) error {
		missing = append(missing, d)
		return nil
	})
	if err != nil || len(missing) != 1 {
		t.Fatalf("%d objects reported missing, want 1: %v", len(missing), err)
	}
	to := newTestStore(t)
	if _, err := to.Import(t.Context(), all); err != nil {
		t.Fatal(err)
	}
	for p, err := range to.Assemble(t.Context(), f, nil) {
		if err != nil || p.Local == (p.ID == missing[0]) {
			t.Errorf("chunk %s: Local = %v, error %v", p.ID.Short(), p.Local, err)
		}
	}
}

func TestImportRejectsInvalidRecords(t *testing.T) {
	t.Parallel()
	good, other := text(1, 5000), noise(2, 5000)
	records := AppendRecord(AppendRecord(nil, Chunk, id.Sum(good), good), Chunk, id.Sum(other), other)
	forged := AppendRecord(nil, Chunk, id.Sum(good), other) // valid checksums but the wrong hash
	flip := bytes.Clone(records)
	flip[len(flip)-1] ^= 1
	for name, b := range map[string][]byte{"wrong hash": forged, "a flipped bit": flip, "truncated": records[:len(records)-1]} {
		r := newTestStore(t)
		if _, err := r.Import(t.Context(), b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := CheckRecords(b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: check: %v", name, err)
		}
		if r.Has([]id.Digest{id.Sum(good)})[0] {
			t.Errorf("%s: a part was stored", name)
		}
	}
	r := newTestStore(t)
	for range 2 { // the second import is fully deduplicated
		if n, err := r.Import(context.Background(), records); n != 2 || err != nil {
			t.Errorf("%d objects, %v", n, err)
		}
	}
}
