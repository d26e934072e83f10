package workspace

import (
	"sync"
	"time"
)

const (
	// An import is under way while the folder grows by growthStep bytes at least every growthPause, once that
	// adds up to 1/importShare of the disk.
	growthStep  = 8 << 20
	growthPause = 30 * time.Second
	importShare = 50
)

// ImportUnderway reports whether an import is still being committed. Its size is not known yet, so a copy of
// its first files might take the room of its last ones.
func (w *Workspace) ImportUnderway() bool {
	if !w.isHousehold() || w.CanReflink() {
		return false
	}
	v := w.Machine.View()
	defer v.Close()
	totals, err := v.In(w.ID).Totals()
	if err != nil {
		return false
	}
	grown := w.growth.observe(int64(totals.Bytes), w.Chunks.Imports().Arriving(), time.Now())
	if grown == 0 {
		return false
	}
	diskSize := w.Chunks.Capacity().Total
	return diskSize > 0 && grown > diskSize/importShare
}

// growth follows the size of a folder's current files, in bytes.
type growth struct {
	mu         sync.Mutex
	started    bool
	base, last int64     // at the last pause, and at the last step
	stepped    time.Time // when last was reached
}

// observe returns by how much the folder has grown without a pause. The size that it has at first counts
// only if its files are still arriving.
func (g *growth) observe(size int64, arriving bool, now time.Time) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.started && !arriving {
		g.last = size
	}
	g.started = true
	g.last = min(g.last, size)
	if now.Sub(g.stepped) > growthPause {
		g.base = g.last
	}
	if size >= g.last+growthStep {
		g.last = size
		g.stepped = now
	}
	return max(0, g.last-g.base)
}
