package store

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

func emptyDB(t testing.TB) *kv.DB {
	t.Helper()
	s, err := Open("store", Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	db, release := s.Acquire()
	t.Cleanup(func() {
		release()
		_ = s.Close()
	})
	return db
}

func streamOf(t testing.TB, db *kv.DB) []byte {
	t.Helper()
	var stream bytes.Buffer
	if err := WriteRows(&stream, db); err != nil {
		t.Fatal(err)
	}
	return stream.Bytes()
}

// sampleRows returns a stream with more rows than fit in one batch, some of them empty.
func sampleRows(t testing.TB, count int) []byte {
	t.Helper()
	db := emptyDB(t)
	b := db.NewBatch()
	for i := range count {
		b.Set(fmt.Append(nil, "key", i), bytes.Repeat([]byte{byte(i)}, i%3*50_000))
	}
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
	return streamOf(t, db)
}

func TestRowsRoundTrip(t *testing.T) {
	t.Parallel()
	stream := sampleRows(t, 200)
	copied := emptyDB(t)
	if err := ReadRows(bytes.NewReader(stream), copied); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(streamOf(t, copied), stream) {
		t.Error("the copy has other rows")
	}
	for _, length := range []int{0, len(stream) / 2} {
		if err := ReadRows(bytes.NewReader(stream[:length]), emptyDB(t)); err == nil {
			t.Errorf("a stream that ends after %d of %d bytes was accepted", length, len(stream))
		}
	}
}

func FuzzReadRows(f *testing.F) {
	f.Add(sampleRows(f, 3))
	f.Fuzz(func(t *testing.T, stream []byte) { _ = ReadRows(bytes.NewReader(stream), emptyDB(t)) })
}
