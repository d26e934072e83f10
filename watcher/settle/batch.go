package settle

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Hold keeps batches open until release is called, once, but not longer than CloseAfter: more
// that belongs to the same change is being looked for.
func (m *Machine) Hold(now time.Time) (release func()) {
	m.soughtSince(now) // forgets those that have ended
	h := &hold{from: now}
	m.holding++
	m.holds = append(m.holds, h)
	return func() {
		m.holding--
		h.ended = true
	}
}

// Close returns a batch if there is one to be closed, in byte order of the paths.
// Its paths are no longer dirty.
//
// Programs write data first, then what names it, and remove last what nothing names any more. So
// where others are still dirty, no change is in a batch that came after theirs: the batch waits a
// little for them, and then goes without it.
func (m *Machine) Close(now time.Time) []Settled {
	if !m.Ready(now) {
		return nil
	}
	since := m.unsettledSince(now)
	if since.After(m.dropped.until) {
		m.dropped = dropped{}
	}
	var early time.Time // the newest change that has to wait
	ready := make([]*entry, 0, m.settled)
	for _, e := range m.entries {
		switch changed := m.dropped.changed(e); {
		case e.phase != settled, m.unread(e):
		case changed.After(since) && !e.data && !e.Overdue && now.Sub(e.event) < leftFor && now.Sub(e.First) < orderFor:
			early = later(early, changed)
		default:
			ready = append(ready, e)
		}
	}
	if !early.IsZero() {
		m.notBefore = now.Add(m.c.Quiet + time.Duration(len(m.entries))*time.Microsecond) // to look through them takes time
		m.hasten(early)
		if m.settled < m.c.MaxBatch && now.Before(m.firstSettled.Add(m.c.CloseAfter+m.c.MaxQuiet)) {
			return nil
		}
		m.firstSettled = now
	}
	if len(ready) > m.c.MaxBatch {
		slices.SortFunc(ready, func(a, b *entry) int { return a.turn().Compare(b.turn()) })
		ready = ready[:m.c.MaxBatch]
	}
	out := make([]Settled, len(ready))
	for i, e := range ready {
		out[i] = e.Settled
		delete(m.entries, e.Path)
	}
	slices.SortFunc(out, func(a, b Settled) int { return strings.Compare(string(a.Path), string(b.Path)) })
	m.settled -= len(out)
	m.forgetHot(now)
	return out
}

// turn orders what does not fit into one batch. What is gone, and has been in a batch before, goes
// first, or it would wait for all that was made since: what came before it was in that batch too.
// What was put off goes by when that was.
func (e *entry) turn() time.Time {
	if e.PutOff || e.Tries > 0 && e.Stat.Kind == vfs.Absent {
		return e.First
	}
	return e.event
}

// forgetHot drops the back-offs that have passed.
func (m *Machine) forgetHot(now time.Time) {
	for p, h := range m.hot {
		if !h.paid.After(now) {
			delete(m.hot, p)
		}
	}
}

// closeAt says when the batch is to be closed, if there is anything settled.
func (m *Machine) closeAt() (time.Time, bool) {
	switch {
	case m.settled == 0:
		return time.Time{}, false
	case m.active == 0 && m.holding == 0, m.settled >= m.c.MaxBatch:
		return m.notBefore, true
	}
	return later(m.firstSettled.Add(m.c.CloseAfter), m.notBefore), true
}

// Next returns when something is due, if anything is: a look, or, if closing, a batch.
func (m *Machine) Next(closing bool) (at time.Time, any bool) {
	if len(m.queue) > 0 {
		at, any = m.queue[0].due, true
	}
	if closing {
		if c, ok := m.closeAt(); ok && (!any || c.Before(at)) {
			at, any = c, true
		}
	}
	return at, any
}

// Each calls f for every dirty path but those open for writing, which may stay so for long.
// Of one that is settled s.Stat is what is there.
func (m *Machine) Each(f func(s Settled, isSettled bool)) {
	for _, e := range m.entries {
		if !e.held {
			f(e.Settled, e.phase == settled)
		}
	}
}

// Len is the number of dirty paths.
func (m *Machine) Len() int { return len(m.entries) }

// Idle reports whether nothing keeps a batch open and nothing is settled.
func (m *Machine) Idle() bool { return m.active == 0 && m.holding == 0 && m.settled == 0 }

// Held returns the paths that are open for writing, in byte order.
func (m *Machine) Held() []id.Path {
	return slices.Sorted(maps.Keys(m.held))
}

// Ready reports whether Close has a batch.
func (m *Machine) Ready(now time.Time) bool {
	due, any := m.closeAt()
	return any && !due.After(now)
}

// Hurry makes due what waits for its writer or because hashing it is dear: the
// user asked for everything now.
func (m *Machine) Hurry(now time.Time) {
	clear(m.hot)
	for _, e := range m.entries {
		m.hurry(e, now)
	}
}

// HurryPath is Hurry for one path, for a file that was hashed since: to go through all
// of them for each would take the square of their number.
func (m *Machine) HurryPath(p id.Path, now time.Time) {
	delete(m.hot, p)
	if e := m.entries[p]; e != nil {
		m.hurry(e, now)
	}
}

func (m *Machine) hurry(e *entry, now time.Time) {
	if e.phase == waiting && e.seen && !e.active {
		m.at(e, now)
	}
}

// Mark returns the number of the newest path that became dirty.
func (m *Machine) Mark() uint64 { return m.last }

// Turn returns a number between those of what became dirty before and of what does from now on.
func (m *Machine) Turn() uint64 {
	m.last++
	return m.last
}

// Unfinished reports whether a path that became dirty before the mark was taken
// is still dirty. Those that a look since then found open for writing are left out.
func (m *Machine) Unfinished(mark uint64, since time.Time) bool {
	for _, e := range m.entries {
		if e.Number <= mark && e.heldAt.Before(since) {
			return true
		}
	}
	return false
}
