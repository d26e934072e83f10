package settle

import "time"

// dropped spans the lifetimes of paths that disappeared without being reported. A file written
// in that span may refer to their data, which may since have moved to another file, as when Git
// packs loose objects.
type dropped struct{ since, until time.Time }

func (d *dropped) add(e *entry) {
	if d.until.IsZero() || e.since.Before(d.since) {
		d.since = e.since
	}
	d.until = later(d.until, e.event)
}

// changed returns the time of e's last change for ordering purposes.
func (d *dropped) changed(e *entry) time.Time {
	if e.event.After(d.since) {
		return later(e.event, d.until)
	}
	return e.event
}

// unsettledSince returns the start of the oldest change or hold that keeps the batch open, or
// now if there is none.
func (m *Tracker) unsettledSince(now time.Time) time.Time {
	since := m.oldestHold(now)
	if m.active > 0 || !m.readUpTo.IsZero() {
		for _, e := range m.entries {
			keepsOpen := e.active || m.afterBarrier(e)
			if keepsOpen && e.since.Before(since) {
				since = e.since
			}
		}
	}
	return since
}

// skipBurstDelay resets the quiet period to its minimum for paths that were dirty by upTo.
func (m *Tracker) skipBurstDelay(upTo time.Time) {
	for _, e := range m.entries {
		if e.active && e.phase == waiting && e.event.After(e.checked) && e.Tries == 0 && !e.since.After(upTo) {
			e.found = true
			m.schedule(e, e.event.Add(m.cfg.Quiet))
		}
	}
}

// hold records a call to Hold.
type hold struct {
	from  time.Time
	ended bool
}

// oldestHold returns the start of the oldest active hold, or now if there is none. It discards
// holds older than CloseAfter, because in a busy folder some scan is always running.
func (m *Tracker) oldestHold(now time.Time) time.Time {
	for len(m.holds) > 0 {
		if h := m.holds[0]; !h.ended && now.Sub(h.from) < m.cfg.CloseAfter {
			return h.from
		}
		m.holds = m.holds[1:]
	}
	return now
}

// ReadUpTo records that all events before t have been read. Close leaves paths that settled
// after t for a later batch. A zero t removes the restriction.
func (m *Tracker) ReadUpTo(t time.Time) { m.readUpTo = t }

// afterBarrier reports whether e settled after the time given to ReadUpTo.
func (m *Tracker) afterBarrier(e *entry) bool {
	return e.phase == settled && !m.readUpTo.IsZero() && e.At.After(m.readUpTo)
}
