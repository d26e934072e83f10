package sqlite

import (
	"maps"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Known remembers where databases have been seen in use, so that other files need no extra I/O. It is
// safe for concurrent use, and its zero value is empty.
type Known struct {
	mu    sync.RWMutex
	paths map[id.Path]bool
	// pruneAt is the size at which missing databases are forgotten.
	pruneAt int
}

// Owner is like the function Owner, and remembers the database.
func (k *Known) Owner(f vfs.FS, p id.Path) id.Path {
	db := Owner(f, p)
	if db != "" {
		k.Add(f, db)
	}
	return db
}

// Add remembers a database.
func (k *Known) Add(f vfs.FS, p id.Path) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.paths == nil {
		k.paths = map[id.Path]bool{}
	}
	if len(k.paths) >= k.pruneAt {
		maps.DeleteFunc(k.paths, func(p id.Path, _ bool) bool { return stat(f, p).Kind == vfs.Absent && Sidecars(f, p) == nil })
		k.pruneAt = 2*len(k.paths) + 1000
	}
	k.paths[p] = true
}

// Has reports whether p was added.
func (k *Known) Has(p id.Path) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.paths[p]
}

// Within lists the remembered paths at or below root, in no order.
func (k *Known) Within(root id.Path) (paths []id.Path) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	for p := range k.paths {
		if p.Within(root) {
			paths = append(paths, p)
		}
	}
	return paths
}
