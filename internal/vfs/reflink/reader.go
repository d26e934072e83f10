// Package reflink reads new clones of files without waiting for the disk.
package reflink

import "github.com/lockstep-sync/lockstep/internal/vfs"

// Reader reads a new clone by way of its original, for as long as that is unchanged. They
// share their blocks but not their cached pages, so reading the clone always waits for the disk.
type Reader struct {
	Clone    vfs.Handle
	Original vfs.Handle
	Stat     vfs.Stat // of Original, before it was cloned
}

// ReadAt implements io.ReaderAt.
func (r Reader) ReadAt(b []byte, off int64) (int, error) {
	n, err := r.Original.ReadAt(b, off)
	if err == nil && r.isUnchanged() { // This must be checked after the read.
		return n, nil
	}
	return r.Clone.ReadAt(b, off)
}

func (r Reader) isUnchanged() bool {
	now, err := r.Original.Stat()
	return err == nil && now.Same(r.Stat)
}
