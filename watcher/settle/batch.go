package settle

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Hold keeps batches open, for at most CloseAfter, while a scan searches for related changes.
// release may be called more than once.
func (m *Tracker) Hold(now time.Time) (release func()) {
	m.oldestHold(now) // Discard finished holds.
	h := &hold{from: now}
	m.holding++
	m.holds = append(m.holds, h)
	return func() {
		if !h.ended {
			m.holding--
		}
		h.ended = true
	}
}

// Close returns the next batch, sorted by path, if one is ready. Its paths are no longer dirty.
//
// To preserve write order, Close waits briefly for earlier changes that have not settled. After
// that it omits the changes that followed them. Batches of imported paths take turns with the others.
func (m *Tracker) Close(now time.Time) []Settled {
	var batch []*entry
	if !m.imports.hasTurn || m.imports.count == 0 {
		batch = m.takeSettled(now)
	}
	m.imports.hasTurn = len(batch) > 0
	if slices.ContainsFunc(batch, (*entry).isEdit) {
		m.imports.lastEdit = now
	}
	if len(batch) == 0 {
		batch = m.takeImports(now)
	}
	if len(batch) == 0 {
		return nil
	}
	slices.SortFunc(batch, func(a, b *entry) int { return strings.Compare(string(a.Path), string(b.Path)) })
	out := make([]Settled, len(batch))
	for i, e := range batch {
		out[i] = e.Settled
		delete(m.entries, e.Path)
	}
	m.expireThrottles(now)
	return out
}

// takeSettled returns the entries of the next ordinary batch, if it is due.
func (m *Tracker) takeSettled(now time.Time) []*entry {
	if due, scheduled := m.settledDue(); !scheduled || due.After(now) {
		return nil
	}
	since := m.unsettledSince(now)
	if since.After(m.dropped.until) {
		m.dropped = dropped{}
	}
	var blockedUpTo time.Time // latest change that has to wait
	ready := make([]*entry, 0, m.settled)
	for _, e := range m.entries {
		switch changed := m.dropped.changed(e); {
		case e.phase != settled, m.afterBarrier(e):
		case changed.After(since) && !e.immutable && !e.Overdue && now.Sub(e.event) < orderMaxIdle && now.Sub(e.First) < orderMaxAge:
			blockedUpTo = later(blockedUpTo, changed)
		default:
			ready = append(ready, e)
		}
	}
	if !blockedUpTo.IsZero() {
		m.notBefore = now.Add(m.cfg.Quiet + time.Duration(len(m.entries))*time.Microsecond) // Allow for the cost of visiting every entry.
		m.skipBurstDelay(blockedUpTo)
		if m.settled < m.cfg.MaxBatch && now.Before(m.firstSettled.Add(m.cfg.CloseAfter+m.cfg.MaxQuiet)) {
			return nil
		}
		m.firstSettled = now
	}
	if len(ready) > m.cfg.MaxBatch {
		slices.SortFunc(ready, func(a, b *entry) int { return a.sortTime().Compare(b.sortTime()) })
		ready = ready[:m.cfg.MaxBatch]
	}
	m.settled -= len(ready)
	return ready
}

// sortTime orders entries when they do not all fit in a batch. A requeued deletion keeps its
// original position so that new files cannot starve it.
func (e *entry) sortTime() time.Time {
	if e.Tries > 0 && e.Stat.Kind == vfs.Absent {
		return e.First
	}
	return e.event
}

func (m *Tracker) expireThrottles(now time.Time) {
	for p, h := range m.throttles {
		if !h.expires.After(now) {
			delete(m.throttles, p)
		}
	}
}

// closeAt returns when the next batch should close, or false if nothing has settled.
func (m *Tracker) closeAt() (time.Time, bool) {
	if m.imports.count > 0 {
		return time.Time{}, true
	}
	return m.settledDue()
}

// settledDue is like closeAt for an ordinary batch.
func (m *Tracker) settledDue() (time.Time, bool) {
	switch {
	case m.settled == 0:
		return time.Time{}, false
	case m.active == 0 && m.holding == 0, m.settled >= m.cfg.MaxBatch:
		return m.notBefore, true
	}
	return later(m.firstSettled.Add(m.cfg.CloseAfter), m.notBefore), true
}

// Next returns when the next check is due, if any. If closing is true, it also considers when
// the next batch is due.
func (m *Tracker) Next(closing bool) (at time.Time, scheduled bool) {
	if len(m.queue) > 0 {
		at, scheduled = m.queue[0].due, true
	}
	if !closing {
		return at, scheduled
	}
	closeAt, closes := m.closeAt()
	if !closes {
		return at, scheduled
	}
	if !scheduled || closeAt.Before(at) {
		return closeAt, true
	}
	return at, true
}

// Each calls f for every dirty path that is not open for writing. s.Stat is current only if
// isSettled is true.
func (m *Tracker) Each(f func(s Settled, isSettled bool)) {
	for _, e := range m.entries {
		if !e.busy {
			f(e.Settled, e.phase == settled || e.phase == imported)
		}
	}
}

// Has reports whether p is dirty.
func (m *Tracker) Has(p id.Path) bool { return m.entries[p] != nil }

// Len is the number of dirty paths.
func (m *Tracker) Len() int { return len(m.entries) }

// Idle reports whether nothing keeps a batch open and nothing is settled.
func (m *Tracker) Idle() bool {
	return m.active == 0 && m.holding == 0 && m.settled == 0 && m.imports.count == 0
}

// Busy returns the paths that are open for writing, in byte order.
func (m *Tracker) Busy() []id.Path {
	return slices.Sorted(maps.Keys(m.busy))
}

// Ready reports whether it is time to call Close.
func (m *Tracker) Ready(now time.Time) bool {
	due, scheduled := m.closeAt()
	return scheduled && !due.After(now)
}

// Expedite cancels all throttling and makes throttled and busy files due immediately. Open
// databases settle at their next check.
func (m *Tracker) Expedite(now time.Time) {
	clear(m.throttles)
	for _, e := range m.entries {
		e.awaited = true
		m.expedite(e, now)
	}
}

// ExpeditePath cancels the throttling of p, and makes it due if it is throttled or busy.
func (m *Tracker) ExpeditePath(p id.Path, now time.Time) {
	delete(m.throttles, p)
	if e := m.entries[p]; e != nil {
		m.expedite(e, now)
	}
}

func (m *Tracker) expedite(e *entry, now time.Time) {
	if e.phase == waiting && e.seen && !e.active {
		m.schedule(e, now)
	}
}

// Mark returns the latest sequence number.
func (m *Tracker) Mark() uint64 { return m.last }

// NextSeq allocates a sequence number that separates past changes from future ones.
func (m *Tracker) NextSeq() uint64 {
	m.last++
	return m.last
}

// DirtyUpTo returns the dirty paths with a sequence number up to mark, in byte order.
func (m *Tracker) DirtyUpTo(mark uint64) (paths []id.Path) {
	for p, e := range m.entries {
		if e.Seq <= mark {
			paths = append(paths, p)
		}
	}
	slices.Sort(paths)
	return paths
}

// Unfinished reports whether any path with a sequence number up to mark is still dirty. It
// excludes files found open for writing at or after since, unless they have settled.
func (m *Tracker) Unfinished(mark uint64, since time.Time) bool {
	for _, e := range m.entries {
		isAwaited := e.busyAt.Before(since) || e.phase == settled
		if e.Seq <= mark && isAwaited {
			return true
		}
	}
	return false
}
