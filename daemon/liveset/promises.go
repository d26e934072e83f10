package liveset

import (
	"maps"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Promises prevents a node from promising to store a folder's old versions while it is evicting
// them. Otherwise two nodes could each evict a chunk on the strength of the other's promise.
// The zero value is ready to use and safe for concurrent use.
type Promises struct {
	mu       sync.RWMutex
	evicting map[id.Folder]int // number of running collections per folder
}

// Suspend blocks new promises for the given folders until resume is called. It waits for
// running calls to Give to finish.
func (p *Promises) Suspend(folders Exemptions) (resume func()) {
	folders = maps.Clone(folders)
	add := func(n int) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.evicting == nil {
			p.evicting = make(map[id.Folder]int)
		}
		for f := range folders {
			if p.evicting[f] += n; p.evicting[f] == 0 {
				delete(p.evicting, f)
			}
		}
	}
	add(1)
	return sync.OnceFunc(func() { add(-1) })
}

// Give calls give and returns its result, or returns false if promises for f are suspended. No
// eviction can start while give runs.
func (p *Promises) Give(f id.Folder, give func() bool) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.evicting[f] == 0 && give()
}
