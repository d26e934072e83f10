package chunks

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func unpaced(context.Context, int64) error { return nil }

// verifyAll verifies every pack and then the index.
func (r *testStore) verifyAll() (all []PackCheck, lost int) {
	r.t.Helper()
	ctx := context.Background()
	indexed := make(map[uint32]int)
	for at := uint32(0); ; {
		c, ok, err := r.Verifier().VerifyPack(ctx, at, unpaced)
		if err != nil {
			r.t.Fatal(err)
		}
		if !ok {
			break
		}
		at, indexed[c.Pack] = c.Pack, c.Indexed
		all = append(all, c)
		lost += c.Lost
	}
	n, err := r.Verifier().VerifyIndex(ctx, indexed)
	if err != nil {
		r.t.Fatal(err)
	}
	return all, lost + n
}

// A bit flip in any byte of a pack is detected and loses only the object that contains it. The
// quick tier samples the bytes.
func TestVerifyEveryByte(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	// The last file has two chunks and a manifest, and compresses very well.
	data := [][]byte{noise(1, 300), text(2, 900), {7}, bytes.Repeat([]byte("the same line again\n"), 15_000)}
	var files []File
	for _, b := range data {
		files = append(files, r.ingest(b, Pack))
	}
	if files[3].Manifest.IsZero() {
		t.Fatal("no file has a manifest")
	}
	if all, lost := r.verifyAll(); len(all) != 1 || all[0] != (PackCheck{Pack: 1, Objects: 6, Indexed: 6}) || lost != 0 {
		t.Fatalf("intact store: %+v, %d lost", all, lost)
	}
	name := filepath.Join(r.o.Dir, packName(1))
	intact, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	put := func(b []byte, at int) {
		if _, err := f.WriteAt(b, int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	for i := 0; i < len(intact); i += testutil.Scale(13, 1) {
		put([]byte{intact[i] ^ 1<<(i%8)}, i)
		all, lost := r.verifyAll()
		if head := i < pack.HeaderLen; all[0].Header != head || (all[0].Damaged != 0) == head || (lost != 1) != head || len(r.lost()) != lost {
			t.Fatalf("byte %d flipped: %+v, %d lost", i, all, lost)
		}
		if i < pack.HeaderLen {
			if err := r.Verifier().RepairHeader(1); err != nil {
				t.Fatal(err)
			}
		}
		put(intact, 0)
		// The record is intact again but no longer indexed.
		found, err := r.Verifier().Reindex(context.Background(), func(_ Kind, d id.Digest) bool { _, ok := r.lost()[d]; return ok }, unpaced)
		if err != nil || found != lost || len(r.lost()) != 0 {
			t.Fatalf("byte %d restored: reindexed %d of %d objects: %v", i, found, lost, err)
		}
	}
	for i, f := range files {
		r.checkContent(f, data[i])
	}
}

func TestVerifyUnsyncedRecords(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	r.ingest(noise(1, 300), Pack)
	r.sync()
	b := noise(2, 300)
	r.ingest(b, Pack)
	name := filepath.Join(r.o.Dir, packName(1))
	all, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(all, b)
	if at < 0 {
		t.Fatal("chunk not found in the pack")
	}
	all[at] ^= 1
	if err := os.WriteFile(name, all, 0o600); err != nil {
		t.Fatal(err)
	}
	if all, lost := r.verifyAll(); lost != 1 {
		t.Errorf("%+v, %d lost", all, lost)
	}
}

// An index row without a record is reported as lost. MarkLost ignores packed objects.
func TestVerifyIndex(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	f := r.ingest(noise(1, 3000), Pack)
	k := key{Chunk, id.Digest{1}}
	b := r.o.KV.NewBatch()
	b.Set(packKey(k), packEntry{pack: 1, off: pack.HeaderLen, stored: 3000, raw: 3000}.encode())
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
	_, lost := r.verifyAll()
	if _, ok := r.lost()[k.id]; lost != 1 || !ok {
		t.Errorf("%d lost", lost)
	}
	if err := r.Verifier().MarkLost([]Lost{{Kind: Chunk, ID: id.Digest{2}, Len: 5}, {Kind: Chunk, ID: f.Content, Len: 3000}}); err != nil {
		t.Fatal(err)
	}
	if all := r.lost(); len(all) != 2 || all[id.Digest{2}].Len != 5 {
		t.Errorf("missing: %v", all)
	}
	ended := errors.New("enough")
	if _, _, err := r.Verifier().VerifyPack(context.Background(), 0, func(context.Context, int64) error { return ended }); !errors.Is(err, ended) {
		t.Error(err)
	}
}

// Deleting a pack that is still open loses its objects but does not affect later writes.
func TestVerifyRemovedPack(t *testing.T) {
	t.Parallel()
	testutil.SkipOnWindows(t, "a way to delete the pack that is being written")
	r := newTestStore(t)
	data := noise(1, 3000)
	f := r.ingest(data, Pack)
	r.sync()
	r.checkContent(f, data)
	if err := os.Remove(filepath.Join(r.o.Dir, packName(1))); err != nil {
		t.Fatal(err)
	}
	if _, lost := r.verifyAll(); lost != 1 {
		t.Errorf("%d lost", lost)
	}
	f = r.ingest(data, Pack)
	r.sync()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	r.open()
	r.checkContent(f, data)
}

// A LostOnly collection forgets unreferenced lost objects and frees nothing.
func TestCollectLostOnly(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	needed, dropped := r.ingest(noise(1, 3000), Pack), r.ingest(noise(2, 3000), Pack)
	r.writer.appender.sealIfActive(1) // The sync then closes the pack, so that Windows can remove it.
	r.sync()
	if err := os.Remove(filepath.Join(r.o.Dir, packName(1))); err != nil {
		t.Fatal(err)
	}
	if _, lost := r.verifyAll(); lost != 2 {
		t.Fatalf("%d lost", lost)
	}
	data := noise(3, 3000)
	garbage := r.ingest(data, Pack)
	_, err := r.Collect(context.Background(), CollectOptions{LostOnly: true, Mark: func(ctx context.Context, l *Marker) error { return l.File(ctx, needed) }})
	if err != nil {
		t.Fatal(err)
	}
	all := r.lost()
	if _, ok := all[needed.Content]; !ok || len(all) != 1 {
		t.Errorf("lost = %v, want %s and not %s", all, needed.Content.Short(), dropped.Content.Short())
	}
	r.checkContent(garbage, data)
}

// corruptions lists ways to damage the pack with the given name and content.
var corruptions = map[string]func(name string, b []byte) error{
	"flipped": func(name string, b []byte) error {
		for i := len(b) / 3; i < len(b); i += len(b) / 5 {
			b[i] ^= 0x20
		}
		return os.WriteFile(name, b, 0o600)
	},
	"header flipped": func(name string, b []byte) error {
		b[3] ^= 0x20
		b[pack.HeaderLen+7] ^= 0x20 // the first record's header
		b[len(b)-1] ^= 0x20         // the last record's payload
		return os.WriteFile(name, b, 0o600)
	},
	"zeros": func(name string, b []byte) error {
		clear(b[len(b)/4 : len(b)/2])
		return os.WriteFile(name, b, 0o600)
	},
	"truncated": func(name string, b []byte) error { return os.Truncate(name, int64(len(b)/2)) },
	"gone":      func(name string, _ []byte) error { return os.Remove(name) },
}

// Exactly the destroyed objects are reported as lost, and Restore or Put repairs them.
func TestDamagedPack(t *testing.T) {
	t.Parallel()
	for name, corrupt := range corruptions {
		for _, found := range []string{"start", "read", "scan"} {
			t.Run(name+" found by a "+found, func(t *testing.T) {
				t.Parallel()
				damagePack(t, corrupt, found)
			})
		}
	}
}

func damagePack(t *testing.T, corrupt func(string, []byte) error, found string) {
	ctx := context.Background()
	r := newTestStore(t)
	const n = 20
	var data [n][]byte
	var files [n]File
	for i := range n {
		data[i] = noise(i, 9000+i)
		files[i] = r.ingest(data[i], Pack)
		if i%2 == 0 { // also in a working file
			r.files.set(uint64(i+1), data[i])
			if err := r.Files().Add(ctx, uint64(i+1), files[i]); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(r.o.Dir, packName(1))
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := corrupt(name, b); err != nil {
		t.Fatal(err)
	}
	r.open()
	switch found {
	case "read":
		for _, f := range files[1:] {
			_, _ = r.read(f)
		}
	case "scan":
		if _, _, err := r.Verifier().VerifyPack(ctx, 0, unpaced); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Verifier().Check(ctx); err != nil {
		t.Fatal(err)
	}
	lost := r.lost()
	if found == "start" && len(lost) == 0 { // Open detects only missing and truncated packs
		return
	}
	if len(lost) == 0 {
		t.Fatal("no lost objects were reported")
	}
	r.reopen() // the list is persistent
	if again := r.lost(); len(again) != len(lost) {
		t.Errorf("%d lost objects before reopening, %d after", len(lost), len(again))
	}
	for i, f := range files {
		_, gone := lost[f.Content]
		_, err := r.read(f)
		if odd := i%2 == 1; gone && odd != errors.Is(err, ErrMissing) || !gone && err != nil {
			t.Errorf("file %d, lost %v: %v", i, gone, err)
		}
	}
	for i, f := range files {
		l, gone := lost[f.Content]
		if !gone {
			continue
		}
		ok, err := r.Verifier().Restore(ctx, l)
		if err != nil || ok != (i%2 == 0) {
			t.Errorf("Restore of file %d = %v, %v", i, ok, err)
		}
		if !ok {
			if err := r.Put(ctx, l.Kind, l.ID, data[i]); err != nil {
				t.Fatal(err)
			}
		}
		r.files.set(uint64(i+1), nil)
	}
	r.sync()
	if err := r.Verifier().Check(ctx); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if left := r.lost(); len(left) > 0 {
			t.Errorf("%d of %d objects are still lost", len(left), len(lost))
		}
		for i, f := range files {
			r.checkContent(f, data[i])
		}
		r.reopen()
		if err := r.RebuildIndex(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

func (r *testStore) lost() map[[32]byte]Lost {
	r.t.Helper()
	out := make(map[[32]byte]Lost)
	if err := r.Verifier().Lost(func(l Lost) error { out[l.ID] = l; return nil }); err != nil {
		r.t.Fatal(err)
	}
	return out
}

// A new pack must not reuse the number, and with it the watermark, of a missing one.
func TestMissingPackNumberIsNotReused(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	r.ingest(noise(1, 90000), Pack)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(r.o.Dir, packName(1))); err != nil {
		t.Fatal(err)
	}
	r.open()
	b := noise(2, 9000)
	f := r.ingest(b, Pack)
	r.kill() // before the index is written
	r.open()
	r.checkContent(f, b)
}
