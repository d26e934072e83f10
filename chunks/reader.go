package chunks

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// maxReaderFiles limits the number of files that a Reader keeps open.
const maxReaderFiles = 16

// Reader is Get for many objects in a row: it keeps the located files open that
// it reads from, until Close. It is short-lived, since open files keep a disk
// from being unmounted. Safe for concurrent use.
type Reader struct {
	s     *Store
	mu    sync.Mutex
	files map[uint64]LocationFile
}

// Reader returns a Reader; the caller closes it.
func (s *Store) Reader() *Reader { return &Reader{s: s, files: make(map[uint64]LocationFile)} }

// Get is like Store.Get.
func (r *Reader) Get(ctx context.Context, d id.Digest, k Kind, buf []byte) ([]byte, error) {
	return r.s.get(ctx, key{k, d}, buf, r.open)
}

// Raw is like Store.Raw but uses buf if it is large enough. It skips verification for files
// that report being Unchanged, so the receiver must verify the data.
func (r *Reader) Raw(ctx context.Context, d id.Digest, k Kind, buf []byte) (data []byte, zstd bool, err error) {
	return r.s.raw(ctx, key{k, d}, buf, r.openServed)
}

// open is an openFunc that caches up to maxReaderFiles files.
func (r *Reader) open(n uint64) (io.ReaderAt, func(), error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f, ok := r.files[n]; ok {
		return f, func() {}, nil
	}
	if len(r.files) >= maxReaderFiles {
		return r.s.openLocation(n)
	}
	f, err := r.s.openFile(n)
	if err != nil {
		return nil, nil, err
	}
	r.files[n] = f
	return f, func() {}, nil
}

// openTrusted is like open but allows unchanged files to be read without verification.
func (r *Reader) openServed(n uint64) (io.ReaderAt, func(), error) {
	f, done, err := r.open(n)
	if u, ok := f.(Unchanged); ok && err == nil {
		return served{u}, done, nil
	}
	return f, done, err
}

// A trustedFile is read without verification for as long as it is unchanged.
type served struct{ Unchanged }

// Close closes the cached files. No other calls may be in progress.
func (r *Reader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	for n, f := range r.files {
		err = errors.Join(err, f.Close())
		delete(r.files, n)
	}
	return err
}
