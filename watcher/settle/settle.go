package settle

import (
	"container/heap"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Probe is the result of testing a path for writers.
type Probe uint8

const (
	// Closed means that the path has no writers or is not a regular file.
	Closed Probe = iota
	// Busy means that the file is open for writing or has a shared writable mapping.
	Busy
	// Unknown means that writers cannot be detected.
	Unknown
)

// Observation is the result of checking a path.
type Observation struct {
	Stat  vfs.Stat
	Probe Probe
	// Tracked is true if the file has a version in history.
	Tracked bool
	// Database is true if the file can be read consistently while it is written. It implies Tracked.
	Database bool
	// Blocked, if not empty, explains why the path cannot be synced. Such a path settles
	// immediately.
	Blocked string
}

// Settled describes a path that is ready to be reported.
type Settled struct {
	Path         id.Path
	Stat         vfs.Stat
	Blocked      string
	Seq          uint64    // sequence number assigned when it became dirty
	First        time.Time // when it became dirty
	At           time.Time // when it settled
	MissingSince time.Time // when it was first found missing; zero if it exists
	Tries        int       // how often it was requeued
	Overdue      bool      // see Config.OverdueAfter
	Open         bool      // open for writing at the last check
	Unprobed     bool      // imported without a check for writers
}

// Tracker tracks dirty paths. Clean paths use no memory. It is not safe for concurrent use, and
// the times passed to it must not decrease.
type Tracker struct {
	cfg     Config
	entries map[id.Path]*entry
	queue   queue // waiting entries
	last    uint64
	// These count the entries that keep a batch open, the settled entries and the unreleased
	// holds.
	active, settled, holding int
	firstSettled             time.Time // no later than the oldest settled entry
	holds                    []*hold   // oldest first
	notBefore                time.Time // earliest time for the next batch
	dropped                  dropped
	readUpTo                 time.Time // see ReadUpTo
	burst                    float64
	burstAt                  time.Time
	throttles                map[id.Path]throttle
	busy                     map[id.Path]struct{} // paths that are open for writing
	imports                  imports
}

// throttle limits how often a file that is expensive to hash is reported.
type throttle struct {
	until   time.Time // earliest time to report the file
	expires time.Time // when its full burst allowance is restored
}

type phase uint8

const (
	waiting  phase = iota // for its due time
	checking              // returned by Due
	settled
	imported // settled, and in Machine.imports
)

type entry struct {
	Settled
	phase   phase
	active  bool // keeps the batch open: counted in Machine.active
	touched bool // touched while being checked
	found   bool // found by a scan or put back by Return, with no event since
	awaited bool // dirty when Expedite was called
	tracked bool // as of the last check
	busy    bool // open for writing at the last check, with no event since
	// busyAt is when the file was last found open for writing.
	busyAt time.Time
	// since is the estimated start of the change. It precedes First for paths found by a scan.
	since     time.Time
	seen      bool // Stat is valid
	immutable bool // new and read-only, so assumed not to refer to other files
	event     time.Time
	checked   time.Time // last check or requeue; zero if none
	stableFor time.Duration
	due       time.Time
	index     int // in the queue
}

// New returns an empty machine.
func New(c Config) *Tracker {
	return &Tracker{cfg: c.withDefaults(), entries: make(map[id.Path]*entry), throttles: make(map[id.Path]throttle), busy: make(map[id.Path]struct{})}
}

// Found records that a scan found p changed. It has no effect if p is already dirty, because a
// scan is no evidence of a recent write. The burst delay does not apply, since the scan holds
// the batch open.
func (m *Tracker) Found(p id.Path, now time.Time) {
	if m.entries[p] != nil {
		return
	}
	e := m.newEntry(p, now)
	e.found = true
	e.event = now
	e.since = m.oldestHold(now)
	m.wait(e, now)
}

// Touch records an event for p.
func (m *Tracker) Touch(p id.Path, now time.Time) {
	e := m.entries[p]
	if e == nil {
		e = m.newEntry(p, now)
	}
	m.touch(e, now)
}

func (m *Tracker) newEntry(p id.Path, now time.Time) *entry {
	m.last++
	e := &entry{Settled: Settled{Path: p, Seq: m.last, First: now}, since: now}
	m.add(e, now)
	return e
}

// Requeue marks a path returned by Close as dirty again. The path keeps its age, and its quiet
// period doubles each time.
func (m *Tracker) Requeue(s Settled, now time.Time) {
	e := m.restore(s, now)
	e.checked = now // Restart MaxWait.
	e.Tries = min(max(e.Tries, s.Tries)+1, maxTries)
	m.touch(e, now)
}

// Recheck is like Requeue without the backoff.
func (m *Tracker) Recheck(s Settled, now time.Time) { m.touch(m.restore(s, now), now) }

// Pause is like Recheck but delays the check by d unless the path is touched.
func (m *Tracker) Pause(s Settled, d time.Duration, now time.Time) {
	if e := m.entries[s.Path]; e != nil { // already touched
		e.Seq = min(e.Seq, s.Seq)
		e.First = s.First
		return
	}
	e := m.restore(s, now)
	m.touch(e, now)
	e.checked = now // Exempt it from skipBurstDelay.
	m.schedule(e, later(e.due, now.Add(d)))
}

func (m *Tracker) restore(s Settled, now time.Time) *entry {
	e := m.entries[s.Path]
	if e == nil {
		e = &entry{Settled: Settled{Path: s.Path, Seq: s.Seq, First: s.First, MissingSince: s.MissingSince}, since: s.First}
		m.add(e, now)
	}
	if s.Tries < keepTries {
		e.At = now
	}
	e.Seq = min(e.Seq, s.Seq)
	if s.First.Before(e.First) {
		e.First = s.First
	}
	return e
}

// Return puts back a batch that could not be delivered. Its paths remain settled unless they
// were touched meanwhile.
func (m *Tracker) Return(batch []Settled, now time.Time) {
	for _, s := range batch {
		if e := m.entries[s.Path]; e != nil {
			e.Seq = min(e.Seq, s.Seq)
			e.First = s.First
			continue
		}
		e := &entry{Settled: s, since: s.First, found: true, seen: true, checked: s.At, event: s.At, phase: checking, index: -1}
		m.entries[s.Path] = e
		m.settle(e, now)
		e.At = s.At
	}
}

func (m *Tracker) add(e *entry, now time.Time) {
	e.index = -1
	m.entries[e.Path] = e
	m.burst = min(m.burstLevel(now)+1, burstMax)
	m.burstAt = now
}

func (m *Tracker) touch(e *entry, now time.Time) {
	e.event = now
	e.found = false
	m.setBusy(e, false)
	switch e.phase {
	case checking:
		e.touched = true
		return
	case settled:
		if e.Overdue && e.tracked { // Continuous writes must not keep it out of every batch.
			return
		}
		m.unsettle(e)
	case imported:
		m.imports.count--
	}
	m.wait(e, now)
}

// wait queues e for its quiet time.
func (m *Tracker) wait(e *entry, now time.Time) {
	e.phase = waiting
	quiet := m.quietOf(e, now)
	if e.Tries > 0 {
		quiet = max(quiet, min(quiet<<e.Tries, maxRetry))
	}
	due := e.event.Add(quiet)
	if limit := later(e.First, e.checked).Add(m.cfg.MaxWait); limit.Before(due) {
		due = later(limit, now)
	}
	m.setActive(e, m.isRecent(e, now))
	m.schedule(e, due)
}

// isRecent reports whether e may keep a batch open. Without this limit, copying one large file
// would delay every batch by CloseAfter.
func (m *Tracker) isRecent(e *entry, now time.Time) bool {
	return now.Sub(later(e.First, e.At)) < m.cfg.CloseAfter
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// burstLevel returns the number of paths in the leaky bucket.
func (m *Tracker) burstLevel(now time.Time) float64 {
	return max(0, m.burst-now.Sub(m.burstAt).Seconds()*burstLeak)
}

// quiet returns the quiet period for the current burst level.
func (m *Tracker) quiet(now time.Time) time.Duration {
	over := max(0, m.burstLevel(now)-burstFree)
	return min(m.cfg.Quiet+time.Duration(over*float64(burstStep)), m.cfg.MaxQuiet)
}

// quietOf returns the quiet period for e. A path that has been dirty for CloseAfter is exempt
// from the burst delay, or it might never settle.
func (m *Tracker) quietOf(e *entry, now time.Time) time.Duration {
	if e.found || now.Sub(e.First) >= m.cfg.CloseAfter {
		return m.cfg.Quiet
	}
	return m.quiet(now)
}

func (m *Tracker) setActive(e *entry, on bool) {
	if on != e.active {
		e.active = on
		if on {
			m.active++
		} else {
			m.active--
		}
	}
}

func (m *Tracker) schedule(e *entry, due time.Time) {
	e.due = due
	if e.index >= 0 {
		heap.Fix(&m.queue, e.index)
	} else {
		heap.Push(&m.queue, e)
	}
}

// Due returns up to limit paths to check. The caller must pass each to Observe, Drop or
// Postpone.
func (m *Tracker) Due(now time.Time, limit int) []id.Path {
	var out []id.Path
	for len(m.queue) > 0 && len(out) < limit {
		e := m.queue[0]
		if e.due.After(now) {
			break
		}
		// The quiet period may have grown since the entry was queued. Entries being polled or
		// retried keep their own schedule.
		if !e.seen && e.Tries == 0 && e.First.Add(m.cfg.MaxWait).After(now) {
			if due := e.event.Add(m.quietOf(e, now)); due.After(now) {
				m.schedule(e, due)
				continue
			}
		}
		heap.Pop(&m.queue)
		e.phase = checking
		e.touched = false
		out = append(out, e.Path)
	}
	return out
}

// Observe records the result of checking a path returned by Due.
func (m *Tracker) Observe(path id.Path, obs Observation, now time.Time) {
	dirty := m.entries[path]
	if dirty == nil || dirty.phase != checking {
		return
	}
	statChanged := dirty.seen && !dirty.Stat.Same(obs.Stat)
	previousCheck := dirty.checked
	dirty.Stat = obs.Stat
	dirty.Blocked = obs.Blocked
	dirty.seen = true
	dirty.checked = now
	if obs.Stat.Kind != vfs.Absent || obs.Blocked != "" {
		dirty.MissingSince = time.Time{}
	} else if dirty.MissingSince.IsZero() {
		dirty.MissingSince = now
	}
	dirty.Open = obs.Probe == Busy
	dirty.Unprobed = false
	m.setOverdue(dirty, obs, now)
	dirty.immutable = obs.Stat.Kind == vfs.File && obs.Stat.Mode&0o222 == 0 && !obs.Tracked
	if dirty.touched && m.cfg.MaxWait > now.Sub(dirty.First) {
		// An event came during the check, so the result may be out of date. MaxWait keeps constant events
		// from postponing the path for ever.
		m.wait(dirty, now)
		return
	}
	if m.eventPending(dirty, now) {
		dirty.phase = waiting
		m.schedule(dirty, now.Add(m.cfg.Quiet))
		return
	}
	if statChanged { // Writes through a mapping or from another host generate no event.
		dirty.event = now
	}
	// A database can be read consistently while it is open, so it need not wait for its writer if it is
	// overdue or someone is waiting for it.
	urgent := dirty.Overdue || dirty.awaited
	switch {
	case obs.Probe == Closed, obs.Blocked != "", obs.Database && urgent, m.settlesWhileOpen(dirty, now):
		m.settle(dirty, now)
	case obs.Probe == Busy:
		m.observeBusy(dirty, obs.Tracked, now)
	default:
		// Writers cannot be detected, so only a stat that stays the same can show that they are done.
		m.observeUnknown(dirty, statChanged, previousCheck, now)
	}
}

// eventPending reports whether the file's ctime shows a change whose event has not arrived.
// Events for earlier writes may then be outstanding too.
func (m *Tracker) eventPending(e *entry, now time.Time) bool {
	at := time.Unix(0, e.Stat.CTime)
	return e.Stat.Kind == vfs.File && !e.Overdue && at.After(e.event) && !at.After(now) && now.Sub(at) < maxEventDelay
}

func (m *Tracker) observeBusy(e *entry, tracked bool, now time.Time) {
	m.setBusy(e, true)
	e.busyAt = now
	limit := m.cfg.BusyNew
	if tracked {
		limit = m.cfg.BusyTracked
	}
	quiet := now.Sub(e.event)
	if quiet >= limit {
		m.settle(e, now)
		return
	}
	e.phase = waiting
	m.setActive(e, quiet < busyGrace && m.isRecent(e, now))
	poll := min(max(quiet/pollDivisor, pollMin), pollMax, limit-quiet)
	m.schedule(e, now.Add(poll))
}

func (m *Tracker) observeUnknown(e *entry, changed bool, previous, now time.Time) {
	switch {
	case e.stableFor == 0:
		e.stableFor = m.cfg.StableFor
	case changed:
		e.stableFor = min(2*e.stableFor, m.cfg.MaxStableFor)
	case now.Sub(e.event) >= e.stableFor && now.Sub(previous) >= e.stableFor:
		m.settle(e, now)
		return
	}
	e.phase = waiting
	m.setActive(e, m.isRecent(e, now))
	next := later(e.event, e.checked).Add(e.stableFor)
	if pause := now.Add(busyGrace); e.Overdue && pause.Before(next) {
		next = pause
	}
	m.schedule(e, next)
}

func (m *Tracker) settle(e *entry, now time.Time) {
	m.setActive(e, false)
	if until := m.throttles[e.Path].until; until.After(now) && e.Stat.Kind == vfs.File && e.Blocked == "" {
		// Keep polling, since the last hash may already cover this change.
		e.phase = waiting
		m.schedule(e, until)
		if poll := now.Add(throttlePoll); poll.Before(until) {
			m.schedule(e, poll)
		}
		return
	}
	e.phase = settled
	e.At = now
	m.setBusy(e, false)
	if m.settled == 0 || now.Before(m.firstSettled) {
		m.firstSettled = now
	}
	m.settled++
}

func (m *Tracker) unsettle(e *entry) {
	m.settled--
	e.phase = waiting
}

// Drop forgets a path returned by Due that has nothing to report, unless it was touched
// meanwhile.
func (m *Tracker) Drop(p id.Path, now time.Time) {
	e := m.entries[p]
	if e == nil || e.phase != checking {
		return
	}
	m.burst = max(0, m.burstLevel(now)-1)
	m.burstAt = now
	if e.touched {
		m.wait(e, now)
		return
	}
	m.setActive(e, false)
	m.setBusy(e, false)
	delete(m.entries, p)
	m.dropped.add(e)
}

// Postpone reschedules the check of a path returned by Due. The delay grows with the path's
// age, because many paths are usually postponed together.
func (m *Tracker) Postpone(p id.Path, now time.Time) {
	e := m.entries[p]
	if e == nil || e.phase != checking {
		return
	}
	e.checked = now // Restart MaxWait, which only limits delays caused by events.
	if e.touched {
		m.wait(e, now)
		return
	}
	e.phase = waiting
	m.setActive(e, m.isRecent(e, now))
	m.schedule(e, now.Add(min(max(now.Sub(e.First)/2, postponeMin), postponeMax)))
}

func (m *Tracker) setBusy(e *entry, busy bool) {
	e.busy = busy
	if busy {
		m.busy[e.Path] = struct{}{}
	} else {
		delete(m.busy, e.Path)
	}
}

// Hashed records that hashing size bytes of p finished at the given time. After more than two
// hashes in quick succession, p is throttled for ten times the duration. Deletions are never
// throttled. The duration is capped according to size, so that a stalled disk does not throttle
// small files.
func (m *Tracker) Hashed(p id.Path, size int64, took time.Duration, at time.Time) {
	wait := throttleFactor * min(took, time.Duration(float64(size)/minHashRate*float64(time.Second)))
	if wait <= m.cfg.Quiet {
		delete(m.throttles, p)
		return
	}
	h := throttle{expires: later(m.throttles[p].expires, at).Add(wait)}
	if limit := at.Add((throttleBurst + 1) * wait); h.expires.After(limit) {
		h.expires = limit
	}
	h.until = h.expires.Add(-throttleBurst * wait)
	m.throttles[p] = h
	if e := m.entries[p]; e != nil && e.phase == settled {
		settledAt := e.At
		m.unsettle(e)
		m.settle(e, at)
		e.At = settledAt // Hashing does not refresh the stat.
	}
}

// setOverdue records whether e has been dirty too long to keep waiting for its writers. A new
// file that may be open is never overdue, since it is likely to be incomplete.
func (m *Tracker) setOverdue(e *entry, obs Observation, now time.Time) {
	e.tracked = obs.Tracked
	limit := m.cfg.OverdueAfter
	if obs.Database {
		limit /= databaseDivisor
	}
	mayBeIncomplete := !obs.Tracked && obs.Probe != Closed
	e.Overdue = obs.Stat.Kind == vfs.File && !mayBeIncomplete && now.Sub(e.First) >= limit
}

// settlesWhileOpen reports whether e settles although it may be open for writing. A writer that
// never pauses is usually copying a file, so it is given longer to finish.
func (m *Tracker) settlesWhileOpen(e *entry, now time.Time) bool {
	if !e.Overdue || !e.tracked {
		return false
	}
	return now.Sub(e.event) >= busyGrace || now.Sub(e.First) >= forceFactor*m.cfg.OverdueAfter
}

// queue is a heap of entries by due time.
type queue []*entry

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].due.Before(q[j].due) }
func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index = i
	q[j].index = j
}

// Push implements heap.Interface.
func (q *queue) Push(x any) {
	e := x.(*entry)
	e.index = len(*q)
	*q = append(*q, e)
}

// Pop implements heap.Interface.
func (q *queue) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = nil
	e.index = -1
	*q = old[:len(old)-1]
	return e
}
