package chunks

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// unchangedOpener opens files that implement Unchanged.
type unchangedOpener struct {
	FileOpener
	same bool
}

func (s *unchangedOpener) OpenLocation(n uint64) (LocationFile, error) {
	f, err := s.FileOpener.OpenLocation(n)
	return unchangedFile{f, s}, err
}

type unchangedFile struct {
	LocationFile
	s *unchangedOpener
}

func (f unchangedFile) Unchanged() bool { return f.s.same }

// Verification is skipped only by Reader.Raw, and only for an unchanged file.
func TestRawTrustsUnchangedFile(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	var files *unchangedOpener
	r := newTestStore(t, func(o *Options) { files = &unchangedOpener{FileOpener: o.Files}; o.Files = files })
	b, other := noise(1, 5000), noise(2, 5000)
	r.files.set(9, b)
	f := r.ingest(b, Locate(9))
	r.files.set(9, other) // silent disk corruption
	files.same = true
	rd := r.Reader()
	defer rd.Close()
	if data, _, err := rd.Raw(ctx, f.Content, Chunk, nil); err != nil || !bytes.Equal(data, other) {
		t.Errorf("unchanged: %d bytes, %v", len(data), err)
	}
	files.same = false
	if data, _, err := rd.Raw(ctx, f.Content, Chunk, nil); !errors.Is(err, ErrMissing) {
		t.Errorf("changed: %d bytes, %v", len(data), err)
	}
	r.ingest(b, Locate(9))
	files.same = true
	if data, err := rd.Get(ctx, f.Content, Chunk, nil); !errors.Is(err, ErrMissing) {
		t.Errorf("Get = %d bytes, %v; want ErrMissing", len(data), err)
	}
}

// failingFS makes pack reads fail with EIO.
type failingFS struct {
	packFS
	left *atomic.Int32 // number of reads still to fail
}

type failingFile struct {
	packFile
	left *atomic.Int32
}

func (f failingFS) OpenRead(name string) (packFile, error) {
	p, err := f.packFS.OpenRead(name)
	if err != nil {
		return nil, err
	}
	return failingFile{p, f.left}, nil
}

func (f failingFile) ReadAt(b []byte, off int64) (int, error) {
	if f.left.Add(-1) >= 0 {
		return 0, syscall.EIO
	}
	return f.packFile.ReadAt(b, off)
}

// An I/O error is logged even if the retry succeeds.
func TestReadError(t *testing.T) {
	t.Parallel()
	var left atomic.Int32
	var log bytes.Buffer
	r := newTestStore(t, func(o *Options) {
		o.fs, o.Log = failingFS{osFS{}, &left}, slog.New(slog.NewTextHandler(&log, nil))
	})
	want := noise(1, 1000)
	if err := r.Put(context.Background(), Chunk, id.Sum(want), want); err != nil {
		t.Fatal(err)
	}
	r.sync()
	left.Store(1)
	got, zstd, err := r.Raw(context.Background(), id.Sum(want), Chunk)
	if err != nil || zstd || !bytes.Equal(got, want) {
		t.Errorf("a read that fails once gave %d bytes, %v", len(got), err)
	}
	if !strings.Contains(log.String(), syscall.EIO.Error()) {
		t.Errorf("log does not mention the I/O error: %q", &log)
	}
}
