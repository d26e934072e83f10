package snapshots

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Download copies an archive of size bytes from r to a temporary file, and returns a reader for that.
// Closing the reader deletes the file. The archive is neither verified nor added to the store.
func (s *Store) Download(r io.Reader, size int64) (_ io.ReadCloser, err error) {
	path := s.fs.PathJoin(s.dir, tempPrefix+"download-"+rand.Text())
	defer func() {
		if err != nil {
			_ = s.fs.Remove(path) // Open removes what is left
		}
	}()
	out, err := s.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	copied, err := io.CopyN(out, r, size)
	if err := errors.Join(err, out.Close()); err != nil {
		return nil, fmt.Errorf("after %d of %d bytes: %w", copied, size, err)
	}
	in, err := s.fs.Open(path)
	if err != nil {
		return nil, err
	}
	return download{ReadCloser: in, fs: s.fs, path: path}, nil
}

// download is a file that is deleted when it is closed.
type download struct {
	io.ReadCloser
	fs   vfs.FS
	path string
}

// Close implements io.Closer.
func (d download) Close() error { return errors.Join(d.ReadCloser.Close(), d.fs.Remove(d.path)) }
