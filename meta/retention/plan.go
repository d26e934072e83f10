package retention

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// History is the input to Policy.Plan.
type History struct {
	// Times holds the commit times of revisions 1 to head, including pruned ones, in Unix
	// nanoseconds.
	Times []int64
	// Saved, if set, holds the times at which those revisions were saved. They assign revisions to
	// periods, so that offline work is not taken for one instant. Ages still count from commits.
	Saved []int64
	// Guests, if set, holds a number for the guest who made each of those revisions, or 0 for a member.
	// A guest's revision never takes the place of anyone else's, among the last ones or in a period.
	Guests []int
	// Known, if set, returns how long the planning node has had a revision, and 0 for one that it lacks.
	// No revision is older than that, whatever the leader's clock said.
	Known func(id.Revision) time.Duration
	// Dropped lists the revisions that are already pruned, in ascending order.
	Dropped []command.RevisionRange
	// Pins lists revisions to retain regardless of the policy, in any order.
	Pins []Pin
}

// Pin is a revision that must be retained, with a reason such as "tag v1".
type Pin struct {
	Revision id.Revision
	Reason   string
}

// Verdict is the decision for one revision.
type Verdict struct {
	Revision id.Revision
	Time     time.Time // commit time
	// Reasons lists what retains the revision, such as "daily=30d" or "tag v1". It is empty if
	// the revision is to be pruned, and valid only during the callback.
	Reasons []string
}

// Plan is the result of applying a policy to a history.
type Plan struct {
	Drop  []command.RevisionRange // revisions to prune, merged and in ascending order
	Drops uint64                  // number of revisions in Drop
	Keeps uint64
}

// epoch predates Lockstep, so any earlier timestamp comes from a clock that was not set.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()

// Plan decides which of the remaining revisions to prune. If each is not nil, it is called with
// every verdict, newest first. An error from each stops planning and is returned.
//
// Timestamps never determine order. One that is in the future or earlier than an older
// revision's is ignored when computing ages, in favor of the next plausible one. A clock jump
// starts a new hour, day, week, month or year.
func (p Policy) Plan(now time.Time, h History, each func(Verdict) error) (Plan, error) {
	var out Plan
	w := newPlanner(p, now.UnixNano(), h)
	for r := id.Revision(len(h.Times)); r > 0; r-- {
		pruned := w.isPruned(r)
		reasons := w.visit(r, pruned)
		if pruned {
			continue
		}
		if len(reasons) == 0 {
			out.drop(r)
		} else {
			out.Keeps++
		}
		if each == nil {
			continue
		}
		if err := each(Verdict{r, time.Unix(0, h.Times[r-1]), reasons}); err != nil {
			return Plan{}, err
		}
	}
	slices.Reverse(out.Drop)
	return out, nil
}

// drop adds r, which must be older than all revisions added so far.
func (p *Plan) drop(r id.Revision) {
	p.Drops++
	if n := len(p.Drop); n > 0 && p.Drop[n-1].First == r+1 {
		p.Drop[n-1].First = r
		return
	}
	p.Drop = append(p.Drop, command.RevisionRange{First: r, Last: r})
}

// planner visits revisions from the head backwards.
type planner struct {
	p       Policy
	names   [numRules]string // rule texts for Verdict.Reasons
	now     int64
	times   []int64
	saved   []int64
	known   func(id.Revision) time.Duration
	inOrder []bool // whether each timestamp is plausible
	dropped []command.RevisionRange
	pins    []Pin // newest first

	supersededAt int64 // latest time at which the current revision can have been superseded
	guests       []int
	members      tally
	byGuest      map[int]*tally
	buf          []string
}

// tally describes the revisions so far of all members, or of one guest.
type tally struct {
	periods   [numRules]period
	remaining int
}

// period is a run of consecutive revisions in the same bucket.
type period struct {
	bucket int64
	chosen bool // a revision has been chosen to represent it
}

func newPlanner(p Policy, now int64, h History) *planner {
	w := &planner{p: p, now: now, times: h.Times, inOrder: make([]bool, len(h.Times)), dropped: h.Dropped, supersededAt: now}
	for r := range numRules {
		w.names[r] = p.rule(r)
	}
	w.known = h.Known
	w.guests = h.Guests
	w.byGuest = make(map[int]*tally)
	w.saved = h.Saved
	if w.saved == nil {
		w.saved = h.Times
	}
	latest := epoch
	for i, t := range h.Times {
		if t >= latest && t <= now {
			w.inOrder[i] = true
			latest = t
		}
	}
	w.pins = slices.Clone(h.Pins)
	slices.SortStableFunc(w.pins, func(a, b Pin) int { return cmp.Compare(b.Revision, a.Revision) })
	return w
}

// isPruned reports whether r is already pruned. Calls must be in descending order.
func (w *planner) isPruned(r id.Revision) bool {
	for len(w.dropped) > 0 && w.dropped[len(w.dropped)-1].First > r {
		w.dropped = w.dropped[:len(w.dropped)-1]
	}
	return len(w.dropped) > 0 && r <= w.dropped[len(w.dropped)-1].Last
}

// visit returns the reasons to retain a revision and advances the planner past it. Pruned revisions are
// visited too, because their times tell when their predecessors were superseded.
func (w *planner) visit(revision id.Revision, pruned bool) []string {
	w.buf = w.buf[:0]
	if int(revision) == len(w.times) {
		w.buf = append(w.buf, "head")
	}
	for ; len(w.pins) > 0 && w.pins[0].Revision >= revision; w.pins = w.pins[1:] {
		if w.pins[0].Revision == revision {
			w.buf = append(w.buf, w.pins[0].Reason)
		}
	}
	committedAt := w.times[revision-1]
	if w.p.Everything() {
		w.buf = append(w.buf, Everything)
	}
	own := w.tallyOf(revision)
	for rule := range numRules {
		isSet := w.p.spans[rule].unit != 0
		if isSet && w.lastInPeriod(own, rule, w.saved[revision-1], pruned) && w.within(rule, revision) {
			w.buf = append(w.buf, w.names[rule])
		}
	}
	// Newer revisions of members count against everyone, but a guest's only against that guest. So a guest
	// cannot push anyone else's out of the last ones.
	newer := w.members.remaining
	if own != &w.members {
		newer += own.remaining
	}
	if newer < w.p.last && !pruned {
		w.buf = append(w.buf, w.p.lastRule())
	}
	if !pruned {
		own.remaining++
	}
	// An implausible time is skipped. The older revision then counts as superseded later, and is kept
	// longer.
	if w.inOrder[revision-1] {
		w.supersededAt = committedAt
	}
	return w.buf
}

// tallyOf returns the tally of the author of r.
func (w *planner) tallyOf(r id.Revision) *tally {
	if w.guests == nil || w.guests[r-1] == 0 {
		return &w.members
	}
	guest := w.guests[r-1]
	if w.byGuest[guest] == nil {
		w.byGuest[guest] = new(tally)
	}
	return w.byGuest[guest]
}

// within reports whether the current revision was the head during the rule's time span.
func (w *planner) within(r Rule, revision id.Revision) bool {
	s := w.p.spans[r]
	if s.unit == forever || w.supersededAt >= w.now-int64(s.duration()) {
		return true
	}
	return w.known != nil && w.known(revision+1) < s.duration()
}

// lastInPeriod reports whether the revision saved at t is the last remaining one in its
// bucket, among those of the members and of its author, whose tally is own.
func (w *planner) lastInPeriod(own *tally, r Rule, t int64, pruned bool) bool {
	if r == All {
		return true
	}
	x, b := &own.periods[r], int64(unknown)
	if epoch <= t && t <= w.now {
		b = bucket(r, t)
	}
	if b != x.bucket || b == unknown {
		*x = period{bucket: b}
	}
	takenByMember := b != unknown && w.members.periods[r] == period{bucket: b, chosen: true}
	if pruned || x.chosen || takenByMember {
		return false
	}
	x.chosen = true
	return true
}

// unknown is the bucket for implausible timestamps. Each such revision forms its own period.
const unknown = -1

// bucket numbers the UTC hour, day, week, month or year that contains t. Weeks start on Monday.
// The result is positive for any year after 1970.
func bucket(r Rule, t int64) int64 {
	const hour = int64(time.Hour)
	switch r {
	case Hourly:
		return t / hour
	case Daily:
		return t / (24 * hour)
	case Weekly:
		return (t/(24*hour) + 3) / 7 // 1970 began on a Thursday
	}
	y, m, _ := time.Unix(0, t).UTC().Date()
	if r == Yearly {
		return int64(y)
	}
	return int64(y)*12 + int64(m)
}
