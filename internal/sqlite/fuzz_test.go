package sqlite

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
)

func words(values ...uint32) (b []byte) {
	for _, v := range values {
		b = binary.BigEndian.AppendUint32(b, v)
	}
	return b
}

// withChecksums corrects the checksums of a WAL, which a fuzzer cannot guess.
func withChecksums(wal []byte) []byte {
	if len(wal) < walHeaderSize {
		return wal
	}
	wal = slices.Clone(wal)
	h := walHeader(wal)
	sum, size := h.extend(0, h[:24]), frameHeaderSize+h.pageSize()
	binary.BigEndian.PutUint64(wal[24:], sum)
	for b := wal[walHeaderSize:]; int64(len(b)) >= size; b = b[size:] {
		sum = h.extend(h.extend(sum, b[:8]), b[frameHeaderSize:size])
		binary.BigEndian.PutUint64(b[16:], sum)
	}
	return wal
}

// No sidecar causes an error or unbounded growth, and only one with SQLite's header changes the database.
func FuzzSidecars(f *testing.F) {
	page := make([]byte, minPageSize)
	f.Add(slices.Concat(words(0x377f0682, formatVersion, minPageSize, 0, 1, 2, 0, 0), words(2, 3, 1, 2, 0, 0), page))
	f.Add(slices.Concat(words(0xd9d505f9, 0x20a163d7, 1, 7, 2, 32, minPageSize, 0), words(2), page, words(7)))
	f.Add([]byte("notes"))
	f.Fuzz(func(t *testing.T, data []byte) {
		checkSidecar(t, "db-journal", data)
		checkSidecar(t, "db-wal", data)
		checkSidecar(t, "db-wal", withChecksums(data))
	})
}

func checkSidecar(t *testing.T, name id.Path, data []byte) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	disk, before := memfs.New(memfs.Options{}), bytes.Repeat([]byte(magic), 128)
	for p, b := range map[id.Path][]byte{"db": before, name: data} {
		h, err := disk.Create(p, 0o600)
		must(err)
		_, err = h.Write(b)
		must(err, h.Close())
	}
	db, err := disk.Reopen("db")
	must(err)
	defer db.Close()
	must(applySidecars(disk, "db", db))
	size := stat(disk, "db").Size
	if size > int64(len(before)+len(data)+maxPageSize) {
		t.Fatalf("%s has %d bytes and made the database grow to %d", name, len(data), size)
	}
	if c, _ := classifyFile(disk, name); c != signed && !bytes.Equal(prefix(db, int(size)), before) {
		t.Errorf("%s has no header but changed the database", name)
	}
}
