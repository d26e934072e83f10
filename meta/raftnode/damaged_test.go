package raftnode

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

var quiet = slog.New(slog.DiscardHandler)

// writeTestLog creates a log with entries 31 to 120 of various sizes and returns the file's
// contents.
func writeTestLog(t *testing.T, path string) []byte {
	t.Helper()
	b, err := openBolt(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.SetUint64(keyCurrentTerm, 7); err != nil {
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
func verifyTestLog(b LogBackend) error {
	if term, err := b.GetUint64(keyCurrentTerm); err != nil || term != 7 {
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
	b, err := openBolt(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(verifyTestLog(b), b.Close()); err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	const cases = 60 // each case needs several fsyncs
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
			continue // an empty file is a missing log, which reconcileState detects
		}
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		b, err := openBolt(path, 0, quiet)
		if err != nil {
			if refused++; !errors.Is(err, ErrLogDamaged) {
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
		damaged bool
	}{{1, false}, {readTries, true}} {
		err := walkBolt(retryReader{&failingReads{bytes.NewReader(data), c.fails}, quiet}, int64(len(data)))
		if (err != nil) != c.damaged {
			t.Errorf("with %d failing reads: walkBolt() = %v", c.fails, err)
		}
	}
}

// salvage preserves the entries before the first corrupt one, and quarantines the original
// file.
func TestSalvage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "log")
	data := writeTestLog(t, path)
	payload := bytes.Repeat([]byte{80}, 80*80) // entry 80; free pages may hold copies
	for at := bytes.Index(data, payload); at >= 0; at = bytes.Index(data, payload) {
		data[at+9] ^= 1
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := openBolt(path, 0, quiet); !errors.Is(err, ErrLogDamaged) {
		t.Fatal(err)
	}
	if err := salvage(dir, quiet); err != nil {
		t.Fatal(err)
	}
	b, err := openBolt(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	first, ferr := b.FirstIndex()
	last, lerr := b.LastIndex()
	term, terr := b.GetUint64(keyCurrentTerm)
	if err := errors.Join(ferr, lerr, terr); err != nil || first != 31 || last != 79 || term != 7 {
		t.Errorf("entries %d to %d, term %d, %v; want 31 to 79, 7", first, last, term, err)
	}
	if quarantined, err := filepath.Glob(path + ".damaged-*"); err != nil || len(quarantined) != 1 {
		t.Errorf("found %d quarantined logs, want 1: %v", len(quarantined), err)
	}
}
