package watcher

import (
	"io"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Databases identifies files that the consumer can read while they are being written, and their
// sidecars. A sidecar is reported only if it is indexed. Its events count as writes to its database, so
// the index must return a different stat for a database whose sidecars have changed. The methods must
// be safe for concurrent use.
type Databases interface {
	// Owner returns the database that p is a sidecar of, or "". A scan calls it for all names in a
	// directory before it reads the index.
	Owner(f vfs.FS, p id.Path) id.Path
	// Recognize reports whether a file that may be open for writing is a database.
	Recognize(size int64, content io.ReaderAt) bool
}

func (w *Watcher) owner(f vfs.FS, p id.Path) id.Path {
	if w.opts.Databases == nil {
		return ""
	}
	return w.opts.Databases.Owner(f, p)
}

// eventOwner is like owner, but examines a sidecar once per set of events.
func (l *loop) eventOwner(f vfs.FS, p id.Path) id.Path {
	db := l.owners[p]
	if db == "" {
		if db = l.w.owner(f, p); db != "" {
			l.owners[p] = db
		}
	}
	return db
}
