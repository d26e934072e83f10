package kv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableFiles lists the paths of a store's tables.
func tableFiles(t *testing.T, fs vfs.FS, dir string) (out []string) {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if filepath.Ext(name) == ".sst" {
			out = append(out, fs.PathJoin(dir, name))
		}
	}
	return out
}

func noPace(context.Context, int64) error { return nil }

// Verify detects a change to any byte of a table, even if the table is cached.
func TestVerifyReadsTheDisk(t *testing.T) {
	fs := vfs.NewMem()
	calls := 0
	d := open(t, "db", Options{NoWAL: true, FS: fs, OnCorruption: func(error) { calls++ }})
	defer d.Close()
	set(t, d, false, "ka", "kb", "kc", "kd")
	if err := d.Flush(); err != nil {
		t.Fatal(err)
	}
	keys(t, d, "", "")
	if err := d.Verify(t.Context(), noPace); err != nil || calls != 0 {
		t.Fatalf("intact store: %v, %d callbacks", err, calls)
	}
	tables := tableFiles(t, fs, "db")
	if len(tables) != 1 {
		t.Fatal(tables)
	}
	data, err := readAll(fs, tables[0])
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.OpenReadWrite(tables[0], vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	write := func(at int, b byte) {
		if _, err := f.WriteAt([]byte{b}, int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	for i, b := range data {
		write(i, b^1)
		if err := d.Verify(t.Context(), noPace); !errors.Is(err, ErrCorrupt) || calls != i+1 {
			t.Errorf("byte %d of %d: %v, %d callbacks", i, len(data), err, calls)
		}
		write(i, b)
	}
	if err := d.Verify(t.Context(), noPace); err != nil {
		t.Errorf("after restoring the table: %v", err)
	}
}

// A missing table counts as corruption unless a compaction removed it.
func TestVerifyDuringCompaction(t *testing.T) {
	fs := vfs.NewMem()
	d := open(t, "db", Options{NoWAL: true, FS: fs})
	defer d.Close()
	write := func(keys ...string) {
		set(t, d, false, keys...)
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	write("ka", "kb")
	write("ky", "kz")
	before := tableFiles(t, fs, "db")
	paced := 0
	err := d.Verify(t.Context(), func(ctx context.Context, _ int64) error {
		if paced++; paced > 1 {
			return nil
		}
		write("ka", "kz") // which overlaps both
		err := pebbleDB(d).Compact(ctx, []byte("a"), []byte("zz"), false)
		pebbleDB(d).TestOnlyWaitForCleaning()
		return err
	})
	after := tableFiles(t, fs, "db")
	if err != nil || len(before) != 2 || len(after) != 1 || after[0] == before[1] {
		t.Errorf("%v: tables %q became %q", err, before, after)
	}
	if err := fs.Remove(after[0]); err != nil {
		t.Fatal(err)
	}
	if err := d.Verify(t.Context(), noPace); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a table is gone: %v", err)
	}
}

func TestVerifyReturnsPaceError(t *testing.T) {
	d := open(t, "db", Options{NoWAL: true, InMemory: true})
	defer d.Close()
	b := d.NewBatch()
	for i := range 64 { // more than is read between two calls
		b.Set(fmt.Append(nil, i), random(64<<10))
	}
	if err := errors.Join(b.Commit(false), d.Flush()); err != nil {
		t.Fatal(err)
	}
	end, paced, read := errors.New("enough"), 0, int64(0)
	err := d.Verify(t.Context(), func(_ context.Context, n int64) error {
		if paced, read = paced+1, read+n; paced == 2 {
			return end
		}
		return nil
	})
	if !errors.Is(err, end) || errors.Is(err, ErrCorrupt) || paced != 2 || read > 3*verifyStep {
		t.Errorf("%v, after %d calls and %d bytes", err, paced, read)
	}
}

// random returns n incompressible bytes.
func random(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}
