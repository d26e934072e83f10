package kv

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"
)

func open(t *testing.T, dir string, o Options) *DB {
	t.Helper()
	d, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func set(t *testing.T, d *DB, sync bool, keys ...string) {
	t.Helper()
	b := d.NewBatch()
	for _, k := range keys {
		b.Set([]byte(k), []byte("v"+k))
	}
	if err := b.Commit(sync); err != nil {
		t.Fatal(err)
	}
}

func keys(t *testing.T, r Reader, lo, hi string) (out []string) {
	t.Helper()
	var end []byte
	if hi != "" {
		end = []byte(hi)
	}
	it, err := r.Iter([]byte(lo), end)
	if err != nil {
		t.Fatal(err)
	}
	for it.Next() {
		if string(it.Value()) != "v"+string(it.Key()) {
			t.Errorf("%s = %q", it.Key(), it.Value())
		}
		out = append(out, string(it.Key()))
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestReadWrite(t *testing.T) {
	d := open(t, "db", Options{InMemory: true})
	defer d.Close()
	set(t, d, true, "a", "b", "c", "d")
	snap := d.Snapshot()
	defer snap.Close()
	b := d.NewReadBatch()
	b.Delete([]byte("b"))
	b.DeleteRange([]byte("c"), []byte("d"))
	b.Set([]byte("e"), []byte("ve"))
	if got, want := keys(t, b, "", ""), []string{"a", "d", "e"}; !reflect.DeepEqual(got, want) {
		t.Errorf("the batch sees %v, want %v", got, want)
	}
	if got, want := keys(t, d, "", ""), []string{"a", "b", "c", "d"}; !reflect.DeepEqual(got, want) {
		t.Errorf("before the commit the store has %v, want %v", got, want)
	}
	if err := b.Commit(true); err != nil {
		t.Fatal(err)
	}
	if got, want := keys(t, d, "b", "e"), []string{"d"}; !reflect.DeepEqual(got, want) {
		t.Errorf("the store has %v in [b, e), want %v", got, want)
	}
	if got, want := keys(t, snap, "", ""), []string{"a", "b", "c", "d"}; !reflect.DeepEqual(got, want) {
		t.Errorf("the snapshot has %v, want %v", got, want)
	}
	if v, ok, err := d.Get([]byte("b")); v != nil || ok || err != nil {
		t.Errorf("a deleted key gives %q, %v, %v", v, ok, err)
	}
}

func TestSeek(t *testing.T) {
	d := open(t, "db", Options{InMemory: true})
	defer d.Close()
	set(t, d, true, "a", "c", "e")
	it, err := d.Iter(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	var got []string
	it.Seek([]byte("b"))
	for it.Next() {
		got = append(got, string(it.Key()))
	}
	it.Seek([]byte("a"))
	if it.Next() {
		got = append(got, string(it.Key()))
	}
	if want := []string{"c", "e", "a"}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// crash returns a copy of fs without its unsynced data.
func crash(fs *vfs.MemFS) vfs.FS { return fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 0}) }

// A synced batch makes all earlier batches durable, even if it is empty.
func TestSyncIsDurable(t *testing.T) {
	for _, empty := range []bool{false, true} {
		fs := vfs.NewCrashableMem()
		d := open(t, "db", Options{FS: fs})
		for i := range 10 {
			set(t, d, false, fmt.Sprint(i))
		}
		want := 10
		if empty {
			set(t, d, true)
		} else {
			set(t, d, true, "last")
			want++
		}
		set(t, d, false, "unsynced")
		e := open(t, "db", Options{FS: crash(fs)})
		if got := keys(t, e, "", ""); len(got) != want {
			t.Errorf("sync by an empty batch %v: %d keys survive, want %d: %v", empty, len(got), want, got)
		}
		e.Close()
		d.Close()
	}
}

// Without a WAL, only flushed batches survive a crash.
func TestNoWALSurvivesFlush(t *testing.T) {
	fs := vfs.NewCrashableMem()
	d := open(t, "db", Options{FS: fs, NoWAL: true})
	defer d.Close()
	set(t, d, true, "a")
	if err := d.Flush(); err != nil {
		t.Fatal(err)
	}
	set(t, d, true, "b")
	e := open(t, "db", Options{FS: crash(fs), NoWAL: true})
	defer e.Close()
	if got, want := keys(t, e, "", ""), []string{"a"}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCheckpointHasEverything(t *testing.T) {
	for _, noWAL := range []bool{false, true} {
		dir := t.TempDir()
		d := open(t, filepath.Join(dir, "db"), Options{NoWAL: noWAL})
		set(t, d, false, "a", "b")
		if err := d.Checkpoint(filepath.Join(dir, "copy")); err != nil {
			t.Fatal(err)
		}
		set(t, d, false, "c")
		e := open(t, filepath.Join(dir, "copy"), Options{NoWAL: noWAL})
		if got, want := keys(t, e, "", ""), []string{"a", "b"}; !reflect.DeepEqual(got, want) {
			t.Errorf("without WAL %v: got %v, want %v", noWAL, got, want)
		}
		e.Close()
		d.Close()
	}
}

func TestPrefixEnd(t *testing.T) {
	for _, c := range []struct{ in, want string }{{"a", "b"}, {"a\xff", "b"}, {"a\x00", "a\x01"}} {
		if got := PrefixEnd([]byte(c.in)); string(got) != c.want {
			t.Errorf("PrefixEnd(%q) = %q, want %q", c.in, got, c.want)
		}
	}
	if got := PrefixEnd([]byte("\xff\xff")); got != nil {
		t.Errorf("PrefixEnd of the last prefix = %q, want nil", got)
	}
}

// corruptStore returns a store with the keys a to z in a corrupt table.
func corruptStore(t *testing.T) *DB {
	t.Helper()
	fs := vfs.NewMem()
	d := open(t, "db", Options{NoWAL: true, FS: fs})
	for c := 'a'; c <= 'z'; c++ {
		set(t, d, false, string(c))
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("db")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if filepath.Ext(name) != ".sst" {
			continue
		}
		f, err := fs.OpenReadWrite(fs.PathJoin("db", name), vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte("damage"), 3); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	d = open(t, "db", Options{NoWAL: true, FS: fs})
	t.Cleanup(func() { _ = d.Close() })
	return d
}

// Corruption is returned to the reader, and a seek does not clear an iterator's error.
func TestCorruptionIsAnError(t *testing.T) {
	d := corruptStore(t)
	if _, ok, err := d.Get([]byte("b")); ok || !errors.Is(err, ErrCorrupt) {
		t.Errorf("Get: %v, %v", ok, err)
	}
	it, err := d.Iter([]byte("a"), []byte("zz"))
	if err != nil {
		t.Fatal(err)
	}
	if it.Seek([]byte("b")); it.Next() || !errors.Is(it.Err(), ErrCorrupt) {
		t.Errorf("after a seek: %v", it.Err())
	}
	if it.Seek([]byte("zz")); it.Next() || !errors.Is(it.Err(), ErrCorrupt) {
		t.Errorf("after a second seek: %v", it.Err())
	}
	if err := it.Close(); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Close: %v", err)
	}
}

// ReleaseMemory empties the cache, preserves all data and reopens the store only when it is
// unused.
func TestReleaseMemory(t *testing.T) {
	for _, o := range []Options{{}, {NoWAL: true}, {InMemory: true}} {
		d := open(t, t.TempDir(), o)
		set(t, d, false, "a", "b")
		snap := d.Snapshot()
		before := pebbleDB(d)
		for _, reopened := range []bool{false, true} {
			if err := d.ReleaseMemory(); err != nil {
				t.Fatal(err)
			}
			if n := engineOf(d).cache.Size(); n != 0 {
				t.Errorf("%d bytes are cached", n)
			}
			if (pebbleDB(d) != before) != reopened {
				t.Errorf("reopened = %v, want %v", !reopened, reopened)
			}
			if reopened {
				break
			}
			set(t, d, false, "c")
			if got, want := keys(t, snap, "", ""), []string{"a", "b"}; !reflect.DeepEqual(got, want) {
				t.Errorf("the snapshot holds %v, want %v", got, want)
			}
			if err := snap.Close(); err != nil {
				t.Fatal(err)
			}
		}
		set(t, d, false, "d")
		if got, want := keys(t, d, "", ""), []string{"a", "b", "c", "d"}; !reflect.DeepEqual(got, want) {
			t.Errorf("it holds %v, want %v", got, want)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Concurrent commits must survive reopening, even without a WAL.
func TestReleaseMemoryWithConcurrentCommits(t *testing.T) {
	for _, noWAL := range []bool{false, true} {
		d := open(t, t.TempDir(), Options{NoWAL: noWAL})
		var want []string
		for i := range 10 {
			done := make(chan error, 1)
			go func() { done <- d.ReleaseMemory() }()
			for more := true; more; {
				k := fmt.Sprintf("%03d/%06d", i, len(want))
				set(t, d, false, k)
				want = append(want, k)
				select {
				case err := <-done:
					if err != nil {
						t.Fatal(err)
					}
					more = false
				default:
				}
			}
		}
		if got := keys(t, d, "", ""); !reflect.DeepEqual(got, want) {
			t.Errorf("without WAL %v: %d keys are there, %d were committed", noWAL, len(got), len(want))
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// With any file missing or truncated, Open must either succeed or return ErrCorrupt.
func TestOpenCorruptStore(t *testing.T) {
	make := func() (*vfs.MemFS, []string) {
		fs := vfs.NewMem()
		for range 2 { // Reopening flushes the WAL to a table.
			d := open(t, "db", Options{FS: fs})
			set(t, d, true, "a", "b", "c")
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
		}
		names, err := fs.List("db")
		if err != nil {
			t.Fatal(err)
		}
		return fs, names
	}
	_, names := make()
	for i, name := range names {
		for _, truncate := range []bool{false, true} {
			fs, names := make()
			path := fs.PathJoin("db", names[i])
			data, err := readAll(fs, path)
			if err != nil {
				t.Fatal(err)
			}
			if err := fs.Remove(path); err != nil {
				t.Fatal(err)
			}
			if truncate {
				f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := f.Write(data[:len(data)/2]); err != nil {
					t.Fatal(err)
				}
				if err := f.Close(); err != nil {
					t.Fatal(err)
				}
			}
			d, err := Open("db", Options{FS: fs})
			switch {
			case err == nil:
				if err := d.Close(); err != nil {
					t.Errorf("%s, truncated %v: close: %v", name, truncate, err)
				}
			case errors.Is(err, ErrCorrupt):
			default:
				t.Errorf("%s, truncated %v: %v", name, truncate, err)
			}
		}
	}
	for _, kind := range []string{".sst", "MANIFEST-"} { // essential files
		fs, names := make()
		for _, name := range names {
			if strings.HasPrefix(name, kind) || strings.HasSuffix(name, kind) { // Keep the manifest's marker file.
				if err := fs.Remove(fs.PathJoin("db", name)); err != nil {
					t.Fatal(err)
				}
			}
		}
		if _, err := Open("db", Options{FS: fs}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("without any %s: %v", kind, err)
		}
	}
}

func readAll(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// TestSeekFindsTheNextKey moves an iterator about and compares it with a sorted list.
func TestSeekFindsTheNextKey(t *testing.T) {
	key := rapid.StringMatching(`[a-c]{1,3}`)
	rapid.Check(t, func(t *rapid.T) {
		d, err := Open("kv", Options{InMemory: true})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		keys := rapid.SliceOfDistinct(key, rapid.ID[string]).Draw(t, "keys")
		slices.Sort(keys)
		b := d.NewBatch()
		for _, k := range keys {
			b.Set([]byte(k), nil)
		}
		if err := b.Commit(false); err != nil {
			t.Fatal(err)
		}
		it, err := d.Iter(nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer it.Close()
		at, ended := 0, false // at indexes the key that Next should return.
		for range rapid.IntRange(0, 40).Draw(t, "steps") {
			if ended || rapid.Bool().Draw(t, "seek") { // Next is undefined after the end.
				ended = false
				k := key.Draw(t, "key")
				it.Seek([]byte(k))
				at, _ = slices.BinarySearch(keys, k)
				continue
			}
			more := it.Next()
			if more != (at < len(keys)) || more && string(it.Key()) != keys[at] {
				t.Fatalf("Next of %d of %v: %v", at, keys, more)
			}
			ended = !more
			at++
		}
	})
}
