package schedule

import (
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxItems is the number of items beyond which ordinary entries go to the backlog.
const maxItems = 3 * jobEntries

// backlog holds entries that differ from the head but have no item yet, oldest first. Each takes 24
// bytes, about a tenth of an item. They are compared with the head again when they leave, so it does
// no harm if one is listed twice or has been installed meanwhile.
type backlog struct {
	groups []group
	// count and bytes are the totals of all groups.
	count int
	bytes int64
}

// group is a part of the backlog. See item for the meaning of since and bytes.
type group struct {
	since   id.Revision
	entries []deferred
}

type deferred struct {
	id    entry.ID
	bytes int64
}

// groupEntries is the size of a full group.
const groupEntries = 512

func (b *backlog) push(since id.Revision, d deferred) {
	if n := len(b.groups); n == 0 || b.groups[n-1].since != since || len(b.groups[n-1].entries) == groupEntries {
		b.groups = append(b.groups, group{since: since})
	}
	last := &b.groups[len(b.groups)-1]
	last.entries = append(last.entries, d)
	b.count++
	b.bytes += d.bytes
}

func (b *backlog) pop() group {
	g := b.groups[0]
	b.groups[0] = group{} // Its entries can be freed.
	b.groups = b.groups[1:]
	for _, d := range g.entries {
		b.count--
		b.bytes -= d.bytes
	}
	return g
}

// oldest returns the lowest revision that the backlog keeps from being complete on disk, if there is one.
func (b *backlog) oldest() (since id.Revision, ok bool) {
	if len(b.groups) == 0 {
		return 0, false
	}
	return b.groups[0].since, true
}

// Backlog returns the entries that Within omits. Some may be listed twice or be installed already.
func (q *Queue) Backlog() []entry.ID {
	ids := make([]entry.ID, 0, q.backlog.count)
	for _, g := range q.backlog.groups {
		for _, d := range g.entries {
			ids = append(ids, d.id)
		}
	}
	return ids
}

// isFull reports whether further entries belong in the backlog.
func (q *Queue) isFull() bool { return q.backlog.count > 0 || len(q.items) >= maxItems }

// needsRefill reports whether the backlog should supply items. Those that cannot proceed must not hold
// it up, so it also does when nothing else is left to run.
func (q *Queue) needsRefill() bool {
	if q.backlog.count == 0 {
		return false
	}
	idle := len(q.jobs[Normal]) == 0 && len(q.lanes[Normal]) < jobEntries
	return len(q.items) < maxItems || idle
}

// refill gives items to the oldest entries of the backlog.
func (q *Queue) refill(s reconcile.State) {
	for q.needsRefill() {
		g := q.backlog.pop()
		c := newComparer(q, s)
		c.since = g.since
		for _, d := range g.entries {
			have, want := c.Synced.Get(d.id), c.head(d.id)
			if q.items[d.id] != nil || c.differs(have, want) {
				c.add(have, want)
			}
		}
		q.lanes[Normal] = append(q.lanes[Normal], c.added...)
	}
}
