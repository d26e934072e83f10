package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/test/lossydisk"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

var quiet = slog.New(slog.DiscardHandler)

// keyVoteFor is the library's key for the vote in the stable store.
var keyVoteFor = []byte("LastVoteCand")

// writeTestLog creates a log with entries 31 to 120 of various sizes and returns the file's
// contents.
func writeTestLog(t *testing.T, path string) []byte {
	t.Helper()
	b, err := Open(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.SetUint64(KeyCurrentTerm, 7); err != nil {
		t.Fatal(err)
	}
	if err := b.Set(keyVoteFor, []byte("somebody")); err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= 120; i++ {
		l := &raft.Log{Index: i, Term: 7, Data: bytes.Repeat([]byte{byte(i)}, int(i*i%9000))}
		if err := b.StoreLogs([]*raft.Log{l}); err != nil {
			t.Fatal(err)
		}
		if l.Extensions != nil {
			t.Fatal("StoreLogs modified its argument")
		}
	}
	if err := b.DeleteRange(1, 30); err != nil {
		t.Fatal(err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// verifyTestLog returns an error unless b holds what writeTestLog wrote.
func verifyTestLog(b Backend) error {
	if term, err := b.GetUint64(KeyCurrentTerm); err != nil || term != 7 {
		return errors.Join(errors.New("wrong term"), err)
	}
	if v, err := b.Get(keyVoteFor); err != nil || string(v) != "somebody" {
		return errors.Join(errors.New("wrong vote"), err)
	}
	for i := uint64(31); i <= 120; i++ {
		var l raft.Log
		if err := b.GetLog(i, &l); err != nil {
			return err
		}
		if l.Index != i || l.Term != 7 || !bytes.Equal(l.Data, bytes.Repeat([]byte{byte(i)}, int(i*i%9000))) || l.Extensions != nil {
			return errors.New("wrong entry")
		}
	}
	return nil
}

// A truncated or bit-flipped log must be rejected or read back unchanged. It must never panic
// bbolt.
func TestCorruptLog(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "log")
	intact := writeTestLog(t, path)
	b, err := Open(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(verifyTestLog(b), b.Close()); err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	cases := testutil.Scale(30, 60) // each case needs several fsyncs
	refused := 0
	for i := range cases {
		bad := bytes.Clone(intact)
		switch {
		case i%10 == 0:
			bad = bad[:r.IntN(len(bad))]
		case i%10 < 5: // target the page headers
			bad[r.IntN(len(bad)/4096)*4096+r.IntN(64)] ^= 1 << r.IntN(8)
		default:
			bad[r.IntN(len(bad))] ^= 1 << r.IntN(8)
		}
		if len(bad) == 0 {
			continue // an empty file is a missing log, which the node detects
		}
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		b, err := Open(path, 0, quiet)
		if err != nil {
			if refused++; !errors.Is(err, ErrCorrupt) {
				t.Errorf("case %d: %v", i, err)
			}
			continue
		}
		if err := errors.Join(verifyTestLog(b), b.Close()); err != nil {
			t.Errorf("case %d: corruption was not detected: %v", i, err)
		}
	}
	if refused < cases/6 {
		t.Errorf("only %d of %d corrupted logs were rejected", refused, cases)
	}
}

// failingReads fails its first reads with EIO.
type failingReads struct {
	io.ReaderAt
	fails int // remaining failures
}

func (f *failingReads) ReadAt(p []byte, at int64) (int, error) {
	if f.fails > 0 {
		f.fails--
		return 0, syscall.EIO
	}
	return f.ReaderAt.ReadAt(p, at)
}

// A transient read error is retried. A persistent one counts as corruption.
func TestLogReadRetries(t *testing.T) {
	t.Parallel()
	data := writeTestLog(t, filepath.Join(t.TempDir(), "log"))
	for _, c := range []struct {
		fails   int
		corrupt bool
	}{{1, false}, {readTries, true}} {
		_, err := walkBolt(retryReader{&failingReads{bytes.NewReader(data), c.fails}, quiet}, int64(len(data)))
		if (err != nil) != c.corrupt {
			t.Errorf("with %d failing reads: walkBolt() = %v", c.fails, err)
		}
	}
}

// Salvage preserves the entries before the first corrupt one, and quarantines the original
// file.
func TestSalvage(t *testing.T) {
	t.Parallel()
	t.Run("corrupt payload", func(t *testing.T) {
		testSalvage(t, flipNear(string(bytes.Repeat([]byte{80}, 80*80)), 9))
	})
	t.Run("shortened element", func(t *testing.T) { testSalvage(t, shortenEntry(80)) })
}

// shortenEntry returns a corruption that lowers the length in an entry's leaf element by one.
func shortenEntry(index uint64) func([]byte) {
	key := binary.BigEndian.AppendUint64(nil, index)
	return func(data []byte) {
		for at := 0; at < len(data); at += os.Getpagesize() {
			page := data[at:]
			if order.Uint16(page[8:]) != boltLeaf {
				continue
			}
			for i := range int(order.Uint16(page[10:])) {
				e := page[boltHeader+i*boltElement:]
				if bytes.HasPrefix(e[order.Uint32(e[4:]):], key) {
					order.PutUint32(e[12:], order.Uint32(e[12:])-1)
				}
			}
		}
	}
}

// testSalvage checks that entries 31 to 79 survive a corruption of entry 80.
func testSalvage(t *testing.T, corrupt func([]byte)) {
	dir := t.TempDir()
	path := filepath.Join(dir, "log")
	data := writeTestLog(t, path)
	corrupt(data)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path, 0, quiet); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
	if err := Salvage(path, quiet); err != nil {
		t.Fatal(err)
	}
	b, err := Open(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	first, ferr := b.FirstIndex()
	last, lerr := b.LastIndex()
	term, terr := b.GetUint64(KeyCurrentTerm)
	if err := errors.Join(ferr, lerr, terr); err != nil || first != 31 || last != 79 || term != 7 {
		t.Errorf("entries %d to %d, term %d, %v; want 31 to 79, 7", first, last, term, err)
	}
	if quarantined, err := filepath.Glob(path + ".damaged-*Z"); err != nil || len(quarantined) != 1 {
		t.Errorf("found %d quarantined logs, want 1: %v", len(quarantined), err)
	}
}

// An entry that exists only in the page cache must not be treated as durable.
func TestOpenBypassesPageCache(t *testing.T) {
	d := lossydisk.New(t)
	path, data := filepath.Join(d.Dir, "log"), bytes.Repeat([]byte("an entry that the disk has lost "), 100)
	b, err := Open(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	err = b.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Data: data}})
	if err := errors.Join(err, b.Close()); err != nil {
		t.Fatal(err)
	}
	d.Lose(data)
	if b, err = Open(path, 0, quiet); err == nil {
		t.Error("Open accepted a log with an entry that never reached the disk")
		_ = b.Close()
	} else if !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

// FuzzWalkBolt overwrites part of a valid log file and checks that walkBolt does not panic. It
// repairs the meta page checksums so that the walk gets past them.
func FuzzWalkBolt(f *testing.F) {
	path := filepath.Join(f.TempDir(), "log")
	l, err := Open(path, 0, quiet)
	if err != nil {
		f.Fatal(err)
	}
	for i := uint64(1); i <= 40 && err == nil; i++ {
		err = l.StoreLogs([]*raft.Log{{Index: i, Term: 7, Data: bytes.Repeat([]byte{byte(i)}, 300)}})
	}
	if err := errors.Join(err, l.Close()); err != nil {
		f.Fatal(err)
	}
	intact, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	if _, err := walkBolt(bytes.NewReader(intact), int64(len(intact))); err != nil {
		f.Fatal(err)
	}
	pageSize := int(order.Uint32(intact[boltHeader+8:]))
	f.Add(uint32(0), []byte{})
	f.Add(uint32(boltHeader+16), []byte{3}) // root page number
	for page := range uint32(len(intact) / pageSize) {
		f.Add(page*uint32(pageSize)+8, []byte{boltBranch, 0, 1, 0}) // page flags and element count
	}
	f.Fuzz(func(t *testing.T, at uint32, b []byte) {
		bad := bytes.Clone(intact)
		copy(bad[int(at)%len(bad):], b)
		for i := range 2 {
			m := bad[i*pageSize+boltHeader:][:boltMeta]
			sum := fnv.New64a()
			_, _ = sum.Write(m[:boltMeta-8])
			order.PutUint64(m[boltMeta-8:], sum.Sum64())
		}
		_, _ = walkBolt(bytes.NewReader(bad), int64(len(bad)))
	})
}

// bbolt panics if a page has keys outside the range that its parent assigns to it.
func TestKeyOutsideParentRange(t *testing.T) {
	t.Parallel()
	data := writeTestLog(t, filepath.Join(t.TempDir(), "log"))
	for page := range slices.Chunk(data, os.Getpagesize()) {
		if order.Uint16(page[8:]) == boltBranch {
			last := page[boltHeader+(int(order.Uint16(page[10:]))-1)*boltElement:]
			last[order.Uint32(last)] = 0xff // the first byte of its key
		}
	}
	if _, err := walkBolt(bytes.NewReader(data), int64(len(data))); err == nil {
		t.Error("the corruption was not detected")
	}
}

// lowerCounts returns a corruption that changes the element count of every page of one kind.
func lowerCounts(kind uint16, to func(count uint16) uint16) func([]byte) {
	return func(data []byte) {
		for page := range slices.Chunk(data, os.Getpagesize()) {
			if order.Uint16(page[8:]) == kind {
				order.PutUint16(page[10:], to(order.Uint16(page[10:])))
			}
		}
	}
}

// flipNear returns a corruption that flips the lowest bit of the byte at the given distance from
// every occurrence of text. Free pages may hold copies.
func flipNear(text string, distance int) func([]byte) {
	return func(data []byte) {
		intact := bytes.Clone(data)
		for at := range intact {
			if bytes.HasPrefix(intact[at:], []byte(text)) {
				data[at+distance] ^= 1
			}
		}
	}
}

// Some corruption leaves a well-formed file that merely holds less. A node that accepted it would
// forget entries that it acknowledged, or vote twice.
func TestCorruptionThatHidesData(t *testing.T) {
	t.Parallel()
	intact := writeTestLog(t, filepath.Join(t.TempDir(), "log"))
	for name, corrupt := range map[string]func([]byte){
		"last child of a branch": lowerCounts(boltBranch, func(count uint16) uint16 { return count - 1 }),
		"all elements of leaves": lowerCounts(boltLeaf, func(uint16) uint16 { return 0 }),
		"name of the log bucket": flipNear("logs", 3),
		"kind of a bucket":       flipNear("conf", -2*boltElement),
		"key of the term":        flipNear(string(KeyCurrentTerm), 10),
		"magic of the vote":      flipNear("somebody"+stableMagic, len("somebody")),
	} {
		t.Run(name, func(t *testing.T) {
			bad := bytes.Clone(intact)
			corrupt(bad)
			path := filepath.Join(t.TempDir(), "log")
			if err := os.WriteFile(path, bad, 0o600); err != nil {
				t.Fatal(err)
			}
			b, err := Open(path, 0, quiet)
			if err == nil {
				_ = b.Close()
			}
			if !errors.Is(err, ErrCorrupt) {
				t.Errorf("Open() = %v, want ErrCorrupt", err)
			}
		})
	}
}

// A log that is wrongly rejected costs the node its identity. These are the shapes that a log takes
// as it grows and is truncated at either end.
func TestIntactLogsAreAccepted(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "log")
	b, err := Open(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	r := rand.New(rand.NewPCG(3, 4))
	first, next := uint64(1), uint64(1)
	for step := range testutil.Scale(60, 300) {
		if _, err := checkBolt(path, quiet); err != nil {
			t.Fatalf("step %d, with entries %d to %d: %v", step, first, next-1, err)
		}
		cut := first + r.Uint64N(next-first+1)
		switch r.IntN(8) {
		case 0:
			err = b.DeleteRange(first, cut-1)
			first = cut
		case 1:
			err = b.DeleteRange(cut, next)
			next = cut
		case 2:
			err = b.DeleteRange(first, next)
			first = next
		case 3:
			err = b.SetUint64(KeyCurrentTerm, uint64(step))
		default:
			batch := make([]*raft.Log, 1+r.IntN(1<<r.IntN(10)))
			for i := range batch {
				batch[i] = &raft.Log{Index: next, Term: 1, Data: make([]byte, r.IntN(1<<r.IntN(15)))}
				next++
			}
			err = b.StoreLogs(batch)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
