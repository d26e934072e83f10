package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return data
}

// tailedLog is a log that uses its tail, and the entries that it should have.
type tailedLog struct {
	*Disk
	t        *testing.T
	database string
	want     []*raft.Log
	term     uint64
}

// newTailedLog returns a log with entry 1 in the database, and entry 2 in the first block of the tail.
func newTailedLog(t *testing.T) *tailedLog {
	l := &tailedLog{t: t, database: filepath.Join(t.TempDir(), "log")}
	must(t, l.open())
	t.Cleanup(func() { _ = l.Close() })
	must(t, l.add(10))
	must(t, l.add(10))
	return l
}

func (l *tailedLog) open() error {
	d, err := Open(l.database, 0, quiet)
	if err == nil {
		l.Disk = d
	}
	return err
}

// add appends entries of the given sizes at once.
func (l *tailedLog) add(sizes ...int) error {
	l.term++
	old := len(l.want)
	for _, size := range sizes {
		index := uint64(len(l.want) + 1)
		data := bytes.Repeat([]byte{byte(l.term)}, size)
		l.want = append(l.want, &raft.Log{Index: index, Term: l.term, Type: raft.LogType(size % 3), Data: data})
	}
	return l.StoreLogs(l.want[old:])
}

func (l *tailedLog) verify() {
	l.t.Helper()
	first, last, err := Bounds(l)
	if err != nil || first != min(1, last) || last != uint64(len(l.want)) {
		l.t.Fatalf("the log has entries %d to %d (%v), want %d", first, last, err, len(l.want))
	}
	var got raft.Log
	for _, want := range slices.Backward(l.want) {
		must(l.t, l.GetLog(want.Index, &got))
		if got.Term != want.Term || got.Type != want.Type || !bytes.Equal(got.Data, want.Data) {
			l.t.Fatalf("entry %d has changed", want.Index)
		}
	}
}

func (l *tailedLog) restart() {
	l.t.Helper()
	must(l.t, l.Close())
	must(l.t, l.open())
	l.verify()
}

// hookedDatabase calls before ahead of each transaction, which an error prevents.
type hookedDatabase struct {
	Backend
	before func() error
}

func (h hookedDatabase) StoreLogs(entries []*raft.Log) error {
	if err := h.before(); err != nil {
		return err
	}
	return h.Backend.StoreLogs(entries)
}

func (h hookedDatabase) SetUint64(key []byte, value uint64) error {
	if err := h.before(); err != nil {
		return err
	}
	return h.Backend.SetUint64(key, value)
}

type countedFile struct {
	vfs.File
	flushes int
}

func (f *countedFile) SyncData() error {
	f.flushes++
	return f.File.SyncData()
}

func TestAppendTakesOneFlush(t *testing.T) {
	t.Parallel()
	l := newTailedLog(t)
	transactions := 0
	l.Backend = hookedDatabase{l.Backend, func() error { transactions++; return nil }}
	file := &countedFile{File: l.file}
	l.file = file
	for range 100 {
		must(t, l.add(400))
	}
	if file.flushes != 99 || transactions != 2 { // One append finds the tail full.
		t.Errorf("100 appends took %d flushes of the tail and %d transactions", file.flushes, transactions)
	}
	l.restart()
}

func TestRandomChangesSurviveRestarts(t *testing.T) {
	t.Parallel()
	l := newTailedLog(t)
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		switch r.IntN(12) {
		case 0, 1:
			l.restart()
		case 2:
			keep := max(0, len(l.want)-r.IntN(20))
			must(t, l.DeleteRange(uint64(keep+1), uint64(len(l.want))))
			l.want = l.want[:keep]
		case 3:
			must(t, l.add(r.IntN(tailSize), 0))
		case 4: // The last entry is overwritten.
			l.want = l.want[:max(0, len(l.want)-1)]
			must(t, l.add(7))
		default:
			must(t, l.add(blockData-r.IntN(12)))
		}
		l.verify()
	}
}

// Any subset of a record's sectors can have reached the disk, also twice in a row.
func TestPowerLossDuringAppend(t *testing.T) {
	t.Parallel()
	l := newTailedLog(t)
	r := rand.New(rand.NewPCG(3, 4))
	for i := range 32 {
		must(t, l.add(100))
		must(t, l.add(100))
		before, start := readFile(t, l.path), l.used
		must(t, l.add(3000, 3000))
		torn := readFile(t, l.path)
		for sector := range 16 {
			alsoLost := i >= 16 && r.IntN(2) == 0
			if at := start + sector*sectorSize; sector == i%16 || alsoLost {
				copy(torn[at:at+sectorSize], before[at:])
			}
		}
		must(t, os.WriteFile(l.path, torn, 0o600))
		l.want = l.want[:len(l.want)-2]
		l.restart()
	}
}

func TestPowerLossWhileTailIsEmptied(t *testing.T) {
	t.Parallel()
	for completed := range 2 {
		l := newTailedLog(t)
		left := completed
		l.Backend = hookedDatabase{l.Backend, func() error {
			if left--; left < 0 {
				return syscall.EIO
			}
			return nil
		}}
		if l.add(tailSize) == nil {
			t.Fatal("the append succeeded")
		}
		l.want = l.want[:2+completed]
		l.restart()
		must(t, l.DeleteRange(2, 3))
		l.want = l.want[:1]
		l.restart()
	}
}

// Damage must not pass for a power loss, not even in the last record.
func TestCorruptTail(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		damage   func([]byte) []byte
		salvaged int
	}{
		"flipped":   {func(b []byte) []byte { b[2*blockSize+20] ^= 1; return b }, 3},
		"zeroed":    {func(b []byte) []byte { clear(b[2*blockSize : 3*blockSize]); return b }, 3},
		"misplaced": {func(b []byte) []byte { copy(b[2*blockSize:], b[3*blockSize:4*blockSize]); return b }, 3},
		"truncated": {func(b []byte) []byte { return b[:2*blockSize] }, 3},
		"gap":       {func(b []byte) []byte { copy(b[blockSize:], emptyTail()[blockSize:2*blockSize]); return b }, 2},
		"newer":     {func(b []byte) []byte { copy(b, encodeRecord(2, 0, []byte{0})); return b }, 1},
		"deleted":   {nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTailedLog(t)
			must(t, errors.Join(l.add(100), l.add(100), l.Close()))
			if c.damage == nil {
				must(t, os.Remove(l.path))
			} else {
				must(t, os.WriteFile(l.path, c.damage(readFile(t, l.path)), 0o600))
			}
			if err := l.open(); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("Open() = %v", err)
			}
			must(t, Salvage(l.database, quiet))
			l.want = l.want[:c.salvaged]
			l.restart()
		})
	}
}

// spoil overwrites a part of the tail as a failing disk might.
func (l *tailedLog) spoil(offset, length int) {
	l.t.Helper()
	file := readFile(l.t, l.path)
	copy(file[offset:], bytes.Repeat([]byte{0xff}, length))
	must(l.t, os.WriteFile(l.path, file, 0o600))
}

// Damage to a part of the tail that holds no entry costs nothing, and the next round does not inherit it.
func TestDamageToUnusedPartOfTail(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ offset, length int }{
		"last sector":                  {tailSize - sectorSize, sectorSize},
		"sector after the records":     {2 * blockSize, sectorSize},
		"padding of a record":          {sectorSize, sectorSize},
		"padding of the last record":   {2*blockSize - sectorSize, sectorSize},
		"block that a later round has": {3 * blockSize, blockSize},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTailedLog(t)
			must(t, l.add(100))
			l.spoil(c.offset, c.length)
			l.restart()
			for range 4 { // The first starts a round, and the others fill three blocks.
				must(t, l.add(100))
			}
			l.restart()
		})
	}
}

// A power loss can spoil the very sector that is being written. That record was never acknowledged.
func TestDamageToRecordThatWasCutOff(t *testing.T) {
	t.Parallel()
	l := newTailedLog(t)
	must(t, l.add(3000, 3000))
	file := readFile(t, l.path)
	copy(file[2*blockSize:], emptyTail()[2*blockSize:])
	must(t, os.WriteFile(l.path, file, 0o600))
	l.spoil(blockSize, sectorSize)
	l.want = l.want[:2]
	l.restart()
}

// Whichever sector or block is bad, the tail has all of its entries or is reported as corrupt.
func TestDamageNeverHidesEntries(t *testing.T) {
	t.Parallel()
	const round = 2
	small := encodeEntries([]*raft.Log{{Index: 1, Data: make([]byte, 100)}})
	large := encodeEntries([]*raft.Log{{Index: 2, Data: make([]byte, blockData+100)}})
	intact := emptyTail()
	copy(intact, encodeRecord(round, 0, small))
	copy(intact[blockSize:], encodeRecord(round, blockSize, large))
	for _, length := range []int{sectorSize, blockSize} {
		for offset := 0; offset < tailSize; offset += length {
			file := bytes.Clone(intact)
			clear(file[offset : offset+length])
			hitsData := offset == 0 || blockSize <= offset && offset <= 2*blockSize
			mayBeRecord := offset == 3*blockSize && length == blockSize
			entries, err := parseTail(file).entries(round)
			if hitsData || mayBeRecord {
				if !errors.Is(err, ErrCorrupt) {
					t.Errorf("%d bad bytes at %d: error %v, want ErrCorrupt", length, offset, err)
				}
			} else if err != nil || len(entries) != 2 {
				t.Errorf("%d bad bytes at %d: %d entries, error %v", length, offset, len(entries), err)
			}
		}
	}
}

// badBlock fails every read that touches one block.
type badBlock struct {
	io.ReaderAt
	offset int64
}

func (b badBlock) ReadAt(p []byte, at int64) (int, error) {
	if at < b.offset+blockSize && b.offset < at+int64(len(p)) {
		return 0, syscall.EIO
	}
	return b.ReaderAt.ReadAt(p, at)
}

func TestUnreadableBlockOfTail(t *testing.T) {
	t.Parallel()
	l := newTailedLog(t)
	file := bytes.NewReader(readFile(t, l.path))
	read := func(badOffset int64) ([]*raft.Log, error) {
		sectors, err := readSectors(badBlock{file, badOffset})
		must(t, err)
		return sectors.entries(l.round)
	}
	if entries, err := read(5 * blockSize); err != nil || len(entries) != 1 {
		t.Errorf("with an unused block unreadable: %d entries, error %v", len(entries), err)
	}
	if _, err := read(0); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with a record unreadable: error %v, want ErrCorrupt", err)
	}
}

func TestNewLogIgnoresFormerTail(t *testing.T) {
	t.Parallel()
	l := newTailedLog(t)
	must(t, errors.Join(l.add(100), l.Close(), os.Remove(l.database)))
	l.want = nil
	l.restart()
	must(t, errors.Join(l.add(10), l.add(10)))
	l.restart()
}

func TestTailFormatIsStable(t *testing.T) {
	t.Parallel()
	record := encodeRecord(3, blockSize, encodeEntries([]*raft.Log{{Index: 300, Term: 7, Type: 1, Data: []byte("hi")}}))
	got := fmt.Sprintf("%x %08x", record[:23], crc32.ChecksumIEEE(record))
	if want := "03000000000000000010000007000000ac020701026869 fa4eb698"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
