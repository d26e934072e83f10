package settle

import (
	"slices"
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
	// lastEdit is when a batch last had an edit.
	lastEdit time.Time
}

// FoundAtRest is like Found for a new path that needs no check, because the scan saw that it had long
// been unchanged. If isImport is true, it does not wait for other paths, nor they for it, and the scan
// need not have checked it for writers.
func (m *Tracker) FoundAtRest(p id.Path, st vfs.Stat, isImport bool, now time.Time) {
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
func (m *Tracker) Imports() int { return m.imports.count }

// takeImports removes the oldest imported paths.
func (m *Tracker) takeImports(now time.Time) []*entry {
	q := &m.imports
	if len(q.queue) > q.count {
		q.queue = slices.DeleteFunc(q.queue, func(e *entry) bool { return e.phase != imported })
	}
	n := batchEnd(q.queue, m.importLimit(now))
	batch := slices.Clone(q.queue[:n])
	clear(q.queue[:n]) // The entries can be freed.
	q.queue = q.queue[n:]
	q.count -= n
	return batch
}

// importLimit returns the most paths that a batch of imports may have. Large batches need fewer flushes,
// but an edit waits for the one ahead of it at every step up to the receiver's disk.
func (m *Tracker) importLimit(now time.Time) int {
	limit := 2 * m.cfg.ImportBatch
	if now.Sub(m.imports.lastEdit) < editingPeriod {
		return min(limit, editingImportBatch)
	}
	return limit
}

// batchEnd returns how many entries of queue to take, up to limit. A directory follows its files. If
// possible, the batch ends with one, so that receivers can install it with one rename.
func batchEnd(queue []*entry, limit int) int {
	if len(queue) <= limit {
		return len(queue)
	}
	for n := limit; n > limit/2; n-- {
		if queue[n-1].Stat.Kind == vfs.Dir {
			return n
		}
	}
	return limit
}

// isEdit reports whether an event announced the change. Directories do not count, because an import
// begins with one.
func (e *entry) isEdit() bool { return !e.found && e.Stat.Kind != vfs.Dir }

// ImportBatch returns Config.ImportBatch.
func (m *Tracker) ImportBatch() int { return m.cfg.ImportBatch }
