package settle

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// imports queues the paths of large trees that were complete before they were found. They have no
// order among themselves or with recent writes, so they form batches of their own.
type imports struct {
	// queue also has entries that have been touched since. count does not include those.
	queue []*entry
	count int
	// hasTurn is true if the last batch was an ordinary one.
	hasTurn bool
}

// FoundAtRest is like Found for a new path that needs no check, because the scan saw that it had long
// been unchanged. If isImport is true, it does not wait for other paths, nor they for it, and the scan
// need not have checked it for writers.
func (m *Machine) FoundAtRest(p id.Path, st vfs.Stat, isImport bool, now time.Time) {
	if m.entries[p] != nil {
		return
	}
	m.last++
	e := &entry{
		Settled: Settled{Path: p, Stat: st, Seq: m.last, First: now, At: now}, phase: checking, index: -1,
		found: true, seen: true, since: m.oldestHold(now), event: now, checked: now,
		immutable: st.Kind == vfs.File && st.Mode&0o222 == 0,
	}
	m.entries[p] = e
	if !isImport {
		m.settle(e, now)
		return
	}
	e.phase = imported
	e.Unprobed = st.Kind == vfs.File
	m.imports.queue = append(m.imports.queue, e)
	m.imports.count++
}

// Imports returns the number of imported paths that wait for a batch.
func (m *Machine) Imports() int { return m.imports.count }

// takeImports removes the oldest imported paths.
func (m *Machine) takeImports() (batch []*entry) {
	q := &m.imports
	for ; len(q.queue) > 0 && len(batch) < 2*m.cfg.ImportBatch; q.queue = q.queue[1:] {
		if e := q.queue[0]; e.phase == imported {
			batch = append(batch, e)
		}
		q.queue[0] = nil
	}
	q.count -= len(batch)
	return batch
}

// ImportBatch returns Config.ImportBatch.
func (m *Machine) ImportBatch() int { return m.cfg.ImportBatch }
