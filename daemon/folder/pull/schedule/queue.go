// Package schedule tracks the entries that differ from the head, and decides which to plan next.
//
// Recent edits have lanes of their own, as do large files, so neither a first sync nor a
// long download delays an edit. An entry that cannot proceed waits for another entry or for a retry.
// Only the next few jobs are tracked in detail. The rest of a large change waits in a compact backlog.
package schedule

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
	"unique"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sysmem"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// A job has about this many entries or bytes at most.
	jobEntries, jobBytes = 2000, 128 << 20
	// jobPathBytes limits the total length of its paths, which are copied several times.
	jobPathBytes = 512 << 10
)

// Job is a list of operations that are staged and committed together.
type Job struct {
	Lane Lane
	Ops  []reconcile.Op
	// Bytes is the size of the content that it needs.
	Bytes int64
}

type phase uint8

const (
	queued  phase = iota
	running       // it is in a job
	waiting       // the planner said so; see item.wait
	failed        // its operation failed; see item.failure
)

// item is an entry that may differ from the head.
type item struct {
	id    entry.ID
	dir   unique.Handle[id.Path] // shared, so that the memory of an item does not depend on its depth
	name  string
	bytes int64 // still to download
	isNew bool  // it is not on disk
	phase phase
	lane  Lane
	stage stage
	// since is the oldest revision that may not be on disk yet because of this entry. changedSince is its
	// successor if the entry changed while it was running.
	since, changedSince id.Revision

	wait reconcile.Wait
	// failure and cause describe the last failed attempt. They stay during a retry, so that the status
	// does not flicker.
	failure      materialize.State
	cause        *reason.Reason
	stuckAt      time.Time
	retryAt      time.Time
	retryBackoff time.Duration
}

func (it *item) path() id.Path { return it.dir.Value().Join(it.name) }

func (it *item) setPath(p id.Path) {
	it.dir = unique.Make(p.Dir())
	it.name = strings.Clone(p.Base())
}

func (it *item) clearFailure() {
	it.failure = 0
	it.cause = nil
}

// Queue holds the work of one folder. It is not safe for concurrent use.
type Queue struct {
	items map[entry.ID]*item
	// stuck has the items that wait or have failed. active counts the queued and running ones by
	// item.since, and bytes is the sum of item.bytes.
	stuck  map[entry.ID]*item
	active map[id.Revision]int
	bytes  int64
	// sizable counts the items above sizableBytes.
	sizable map[series]int

	backlog    backlog
	lanes      [Bulk + 1][]*item
	jobs       [Bulk + 1][]int64 // the Job.Bytes of those that are running
	sizer      jobSizer
	dependents map[entry.ID]map[*item]bool
	stages     map[stage]map[*item]bool
	retryAt    time.Time
	// heldRepositories is the argument of HoldRepositories.
	heldRepositories map[id.Path]*reason.Reason

	// head is the newest revision whose entries have been added.
	head       id.Revision
	recheck    []entry.ID
	recheckAll bool
	// ahead has the arguments of RecheckAhead.
	ahead []entry.ID
	// leavesOut is described at Status.
	leavesOut bool
}

// New returns a queue that starts by comparing all entries.
func New() *Queue {
	return &Queue{
		items: map[entry.ID]*item{}, stuck: map[entry.ID]*item{}, active: map[id.Revision]int{}, sizable: map[series]int{},
		dependents: map[entry.ID]map[*item]bool{}, stages: map[stage]map[*item]bool{}, recheckAll: true,
	}
}

// index and unindex must enclose every change to an item.
func (q *Queue) index(it *item) {
	q.items[it.id] = it
	q.bytes += it.bytes
	q.countSizable(it, 1)
	if it.phase <= running {
		q.active[it.since]++
	}
	if it.phase > running || it.cause != nil {
		q.stuck[it.id] = it
		it.stuckAt = cmp.Or(it.stuckAt, time.Now())
	}
	link(q.dependents, it.wait.On, it)
	link(q.stages, it.stage, it)
}

func (q *Queue) unindex(it *item) {
	q.bytes -= it.bytes
	q.countSizable(it, -1)
	if it.phase <= running {
		q.active[it.since]--
		if q.active[it.since] == 0 {
			delete(q.active, it.since)
		}
	}
	delete(q.stuck, it.id)
	unlink(q.dependents, it.wait.On, it)
	unlink(q.stages, it.stage, it)
}

func link[K comparable](sets map[K]map[*item]bool, key K, it *item) {
	if key == *new(K) {
		return
	}
	if sets[key] == nil {
		sets[key] = map[*item]bool{}
	}
	sets[key][it] = true
}

func unlink[K comparable](sets map[K]map[*item]bool, key K, it *item) {
	delete(sets[key], it)
	if len(sets[key]) == 0 {
		delete(sets, key)
	}
}

func (q *Queue) setPhase(it *item, p phase, wait reconcile.Wait) {
	q.unindex(it)
	it.phase = p
	it.wait = wait
	if p == waiting {
		it.clearFailure()
	}
	q.index(it)
	if p == queued {
		q.lanes[it.lane] = append(q.lanes[it.lane], it)
	}
}

// resume queues an item that waits or has failed, and reports whether it did.
func (q *Queue) resume(it *item) bool {
	if it == nil || it.phase <= running {
		return false
	}
	q.setPhase(it, queued, reconcile.Wait{})
	return true
}

// wake resumes an entry and all that wait for it, even indirectly. It keeps each subtree together, so
// that one job can install it with one rename.
func (q *Queue) wake(e entry.ID) {
	q.resume(q.items[e])
	if len(q.dependents[e]) == 0 {
		return
	}
	byID := func(a, b *item) int { return bytes.Compare(a.id[:], b.id[:]) }
	for _, it := range slices.SortedFunc(maps.Keys(q.dependents[e]), byID) {
		if q.resume(it) {
			q.wake(it.id)
		}
	}
}

func (q *Queue) remove(e entry.ID) {
	if it := q.items[e]; it != nil {
		q.unindex(it)
		delete(q.items, e)
	}
	q.wake(e)
}

// Next plans the next entries of a lane that has room, and reports whether there were any. The caller
// must record the plan, and run and finish the jobs.
func (q *Queue) Next(s reconcile.State) (plan reconcile.RemotePlan, jobs []Job, ok bool) {
	q.refill(s)
	q.orderRecent()
	for lane := range Bulk + 1 {
		if !q.hasRoom(lane) {
			continue
		}
		if ids := q.take(lane); len(ids) > 0 {
			s.Limit = 2 * jobEntries
			plan = reconcile.PlanRemote(s, ids, q.isBusy)
			return plan, q.apply(newComparer(q, s), lane, ids, plan), true
		}
	}
	// If all that was taken from the backlog has to wait, the next call takes more.
	return plan, nil, q.needsRefill()
}

// isBusy reports whether the planner must leave an entry alone.
func (q *Queue) isBusy(e entry.ID) bool {
	it := q.items[e]
	if it == nil {
		return false
	}
	return it.phase == running || it.phase == failed || q.awaitsRepair(it)
}

func (q *Queue) take(lane Lane) (ids []entry.ID) {
	var size int64
	most := sysmem.Scale(jobEntries) // A running job needs several kilobytes for each.
	for pathBytes := 0; len(q.lanes[lane]) > 0 && len(ids) < most && pathBytes < jobPathBytes; {
		it := q.lanes[lane][0]
		if it.bytes < bulkBytes || lane != Normal {
			size += it.bytes
			if len(ids) > 0 && it.bytes > 0 && q.isComplete(lane, size) {
				break
			}
		}
		q.lanes[lane][0] = nil // The item can be freed.
		q.lanes[lane] = q.lanes[lane][1:]
		if q.items[it.id] != it || it.phase != queued {
			continue
		}
		if first := q.anyBefore(it.stage); first != nil {
			q.setPhase(it, waiting, reconcile.Wait{Reason: reconcile.Dependency, On: first.id})
		} else if q.awaitsRepair(it) {
			q.setPhase(it, waiting, reconcile.Wait{Reason: reconcile.Undecided})
		} else {
			ids = append(ids, it.id)
			pathBytes += len(it.dir.Value()) + len(it.name)
		}
	}
	return ids
}

// anyBefore returns an item of a stage before s, or nil.
func (q *Queue) anyBefore(s stage) *item {
	for rank := range s.rank {
		for it := range q.stages[stage{s.scope, rank}] {
			return it
		}
	}
	return nil
}

// apply moves the items of a plan to their next phases.
func (q *Queue) apply(c *comparer, lane Lane, ids []entry.ID, plan reconcile.RemotePlan) (jobs []Job) {
	mentioned := make(map[entry.ID]bool, len(ids))
	get := func(e entry.ID) *item {
		mentioned[e] = true
		if q.items[e] == nil {
			c.add(c.Synced.Get(e), c.head(e))
		}
		return q.items[e]
	}
	for _, w := range plan.Waiting {
		if w.Reason == reconcile.PlanFull {
			q.setPhase(get(w.ID), queued, reconcile.Wait{})
		} else {
			q.setPhase(get(w.ID), waiting, w)
		}
	}
	for _, ops := range [][]reconcile.Op{plan.Moves, plan.Ops} {
		job := Job{Lane: lane, Ops: ops[:0]}
		for _, op := range ops {
			it := get(op.ID())
			if other := q.downloadLane(it, lane); op.Kind == reconcile.Install && other != lane {
				it.lane = other
				q.setPhase(it, queued, reconcile.Wait{})
			} else {
				q.unindex(it)
				it.setPath(op.Path)
				q.index(it)
				job.Ops = append(job.Ops, op)
				job.Bytes += it.bytes
				q.setPhase(it, running, reconcile.Wait{})
			}
		}
		if len(job.Ops) > 0 {
			jobs = append(jobs, job)
			q.jobs[lane] = append(q.jobs[lane], job.Bytes)
		}
	}
	for _, r := range plan.Rebinds {
		if c.head(r.From).IsLive() { // It has lost its file to a conflict copy, and must be installed anew.
			q.setPhase(get(r.From), queued, reconcile.Wait{})
			q.wake(r.From)
			q.Recheck(r.From)
		} else {
			q.remove(r.From)
		}
		q.Recheck(r.To)
	}
	for _, e := range ids {
		if !mentioned[e] {
			q.remove(e)
		}
	}
	return jobs
}

// backoffs gives the first and the longest pause before a retry. Known causes end a pause early.
var backoffs = map[materialize.State][2]time.Duration{
	materialize.Raced:   {50 * time.Millisecond, 10 * time.Second},
	materialize.Busy:    {50 * time.Millisecond, time.Second},
	materialize.Missing: {250 * time.Millisecond, 5 * time.Second},
	materialize.Blocked: {time.Second, 30 * time.Second},
	materialize.NoSpace: {2 * time.Second, 30 * time.Second},
}

// nextBackoff doubles a pause up to its limit. The limit for missing content grows with the number
// of entries, so that a node stays nearly idle if the author of a large import goes offline.
func (q *Queue) nextBackoff(state materialize.State, last time.Duration) time.Duration {
	first, limit := backoffs[state][0], backoffs[state][1]
	if state == materialize.Missing {
		limit = max(limit, min(time.Duration(len(q.stuck))*10*time.Millisecond, 10*time.Minute))
	}
	return min(max(2*last, first), limit)
}

// Finish takes the results of a job, which are parallel to its operations.
func (q *Queue) Finish(job Job, results []materialize.Result) {
	at := slices.Index(q.jobs[job.Lane], job.Bytes)
	q.jobs[job.Lane] = slices.Delete(q.jobs[job.Lane], at, at+1)
	for i, op := range job.Ops {
		it, result := q.items[op.ID()], results[i]
		changed := it.changedSince != 0
		q.unindex(it)
		if result.State == materialize.Done && !op.Partial {
			it.since = cmp.Or(it.changedSince, it.since)
		}
		it.changedSince = 0
		it.clearFailure()
		if result.State != materialize.Done && result.State != materialize.Stale {
			it.failure = result.State
			it.cause = cmp.Or(result.Reason, reason.AwaitingPull())
		}
		q.index(it)
		switch {
		case result.State == materialize.Done && !op.Partial && !changed:
			q.remove(it.id)
		case result.State == materialize.Stale && !op.New.Exists() && !changed:
			// Comparing a directory again would cut short the pause of a child that has failed.
			q.setPhase(it, queued, reconcile.Wait{})
		case it.cause == nil || changed:
			q.setPhase(it, queued, reconcile.Wait{})
			q.Recheck(it.id)
		default:
			if it.cause.Is(reason.GitLocked) {
				result.State = materialize.Busy // No event reports the end of a lock, and the user's next command needs the file.
			}
			it.retryBackoff = q.nextBackoff(result.State, it.retryBackoff)
			it.retryAt = time.Now().Add(it.retryBackoff)
			q.retryBy(it.retryAt)
			q.setPhase(it, failed, reconcile.Wait{})
		}
	}
}

func (q *Queue) retryBy(t time.Time) {
	if q.retryAt.IsZero() || t.Before(q.retryAt) {
		q.retryAt = t
	}
}

// Deadline returns when Update and Retry are due, or zero.
func (q *Queue) Deadline() time.Time {
	if len(q.recheck) > 0 {
		return time.Now()
	}
	return q.retryAt
}

// Retry resumes the failed entries that are due, and those that failed in one of the given ways.
func (q *Queue) Retry(states ...materialize.State) {
	if q.retryAt.IsZero() && q.isIdle() {
		return
	}
	now := time.Now()
	q.retryAt = time.Time{}
	for _, it := range q.stuck {
		switch {
		case it.phase == running && slices.Contains(states, it.failure):
			it.retryBackoff = 0 // This attempt may have failed already.
		case it.phase != failed:
		case !now.Before(it.retryAt) || slices.Contains(states, it.failure):
			q.resume(it)
		default:
			q.retryBy(it.retryAt)
		}
	}
}
