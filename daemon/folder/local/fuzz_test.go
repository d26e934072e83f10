package local

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

// FuzzNotes checks that any folder record that can be decoded survives a round trip.
func FuzzNotes(f *testing.F) {
	for _, s := range []string{
		`{"id":"f0010000000000000000000000000000","root":"/a","seen":12,"behind":true,"previous_only":["*.o"]}`, `{"mode":"receive","on_disk":12}`,
		`{"since":"2026-11-25T13:00:00.000000005Z","deletes":8}`, `{"boot":"b"}`, string(make([]byte, 65)),
	} {
		f.Add([]byte(s))
	}
	d, err := Open("local", Options{InMemory: true})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = d.Close() })
	f.Fuzz(func(t *testing.T, v []byte) {
		b := d.NewBatch()
		for _, k := range []byte{keyFolder, keySettings, keyHeld, keyDisk, keyFilesystem, keyGeneration} {
			b.kv.Set(folderKey(k, goldenFolder), v)
		}
		b.kv.Set(corruptKey(goldenFolder, entry.ID{1}), v)
		commit(t, b)
		all, err := d.Folders()
		if _, _, one := d.Folder(goldenFolder); (err == nil) != (one == nil) || err == nil && len(all) != 1 {
			t.Fatalf("all folders are %v, %v; the one: %v", all, err, one)
		}
		readAgain(t, d, func() (x Folder, err error) {
			x, _, err = d.Folder(goldenFolder)
			x.ID = goldenFolder
			return x, err
		}, (*Batch).SetFolder)
		readAgain(t, d, func() (Settings, error) { return d.Settings(goldenFolder) }, func(b *Batch, x Settings) { b.SetSettings(goldenFolder, x) })
		readAgain(t, d, func() (Generation, error) { return d.Generation(goldenFolder) }, func(b *Batch, g Generation) { b.SetGeneration(goldenFolder, g) })
		if c, err := d.Capabilities(goldenFolder); err == nil {
			b := d.NewBatch()
			b.SetCapabilities(goldenFolder, c)
			commit(t, b)
			if again, err := d.Capabilities(goldenFolder); err != nil || again != c {
				t.Fatalf("round trip of %+v gave %+v, %v", c, again, err)
			}
		}
		readAgain(t, d, func() (x Held, err error) {
			x, _, err = d.Held(goldenFolder)
			return x, err
		}, func(b *Batch, x Held) { b.SetHeld(goldenFolder, x) })
		readAgain(t, d, func() (x DiskState, err error) {
			x, _, err = d.DiskState(goldenFolder)
			return x, err
		}, func(b *Batch, x DiskState) { b.SetDiskState(goldenFolder, x) })
		readAgain(t, d, func() (CorruptFile, error) {
			all, err := d.CorruptFiles(goldenFolder)
			return all[entry.ID{1}], err
		}, func(_ *Batch, x CorruptFile) { check(t, d.SetCorruptFile(goldenFolder, x)) })
	})
}

// FuzzOpened checks that only the canonical form of the count is accepted.
func FuzzOpened(f *testing.F) {
	f.Add([]byte(formatOpened(7)))
	f.Fuzz(func(t *testing.T, v []byte) {
		fs := vfs.NewMem()
		file, err := fs.Create(openedName, vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.Write(bytes.Clone(v))
		n, rerr := readOpened(fs, openedName)
		if err = errors.Join(err, rerr, file.Close()); err != nil || n != 0 && formatOpened(n) != string(v) {
			t.Fatalf("%q is %d, %v", v, n, err)
		}
	})
}

func readAgain[T any](t *testing.T, d *DB, read func() (T, error), write func(*Batch, T)) {
	t.Helper()
	x, err := read()
	if err != nil {
		return
	}
	was, err := json.Marshal(x)
	if err != nil {
		t.Fatalf("%+v can be read and not written: %v", x, err)
	}
	b := d.NewBatch()
	write(b, x)
	commit(t, b)
	y, err := read()
	if err != nil {
		t.Fatalf("written as %s, and then not read: %v", was, err)
	}
	if is, err := json.Marshal(y); err != nil || string(is) != string(was) {
		t.Fatalf("written as %s, read as %s, %v", was, is, err)
	}
}
