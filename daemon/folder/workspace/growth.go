package workspace

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// An import is under way while the folder grows by growthStep bytes at least every growthPause. After maxGrowthTime
	// it is taken for a folder that never stops growing.
	growthStep    = 8 << 20
	growthPause   = 30 * time.Second
	maxGrowthTime = 6 * time.Hour
	// Ample room is at least ampleFactor times what is known of an import.
	ampleFactor = 4
)

// AwaitsImport reports whether an import is still being committed, and room for it is in doubt. Its size is not
// known yet, so a copy of its first files might take the room of its last ones.
func (w *Workspace) AwaitsImport() bool {
	if w.CanReflink() {
		return false
	}
	v := w.Machine.View()
	totals, err := v.In(w.ID).Totals()
	if errors.Join(err, v.Close()) != nil {
		return false
	}
	arriving := w.isRoomInDoubt(w.Chunks.Imports().Incoming())
	grown := w.growth.observe(int64(totals.Bytes), arriving, time.Now())
	return w.isRoomInDoubt(grown)
}

// isRoomInDoubt reports whether new files of the given size are an import that may turn out too large.
func (w *Workspace) isRoomInDoubt(bytes int64) bool {
	if bytes == 0 {
		return false
	}
	room, diskSize := w.Chunks.Imports().Room()
	if !chunks.IsImport(bytes, diskSize) {
		return false
	}
	v := w.Machine.View()
	defer v.Close()
	r, err := v.Keepers(w.ID).Replication()
	return err != nil || !isAmple(room, bytes, r, w.Self)
}

// isAmple reports whether self can store an import without knowing more than its first bytes. Every import starts
// small, so that also takes a machine that is meant for it: a server, or one whose room exceeds the others' disks.
func isAmple(room, bytes int64, r meta.Replication, self id.Node) bool {
	if room/ampleFactor < bytes {
		return false
	}
	mayHaveMore := func(k command.Keeper) bool { return k.ID != self && k.DiskBytes > room }
	return r.IsServer(self) || !slices.ContainsFunc(r.Keepers, mayHaveMore)
}

// growth follows the size of a folder's current files, in bytes.
type growth struct {
	mu         sync.Mutex
	started    bool
	base, last int64     // at the last pause, and at the last step
	paused     time.Time // when base was set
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
		g.paused = now
	}
	if size >= g.last+growthStep {
		g.last = size
		g.stepped = now
	}
	if now.Sub(g.paused) > maxGrowthTime {
		return 0
	}
	return max(0, g.last-g.base)
}
