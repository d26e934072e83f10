package schedule

import (
	"cmp"
	"iter"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Class says what an entry needs before it can match the head.
type Class uint8

// Classes. A revision does not count as applied while it has entries of the first four.
const (
	InProgress Class = iota // only time
	Undecided               // the commit of a local change
	Missing                 // a peer that has the content
	NoSpace                 // disk space
	Blocked                 // action from the user
	LocalOnly               // the end of a local change that is not proposed
	Skipped                 // nothing, because the node is send-only
)

// Pending describes an entry that differs from the head.
type Pending struct {
	Path   id.Path
	Class  Class
	Reason *reason.Reason
	Since  time.Time // zero unless it has had to wait
}

// Status summarizes a Queue.
type Status struct {
	// Applied is the newest revision that is on disk, apart from the last three classes. Up to the
	// revision Attempted, all entries have been tried. Both can decrease, and are -1 for none.
	Applied, Attempted int64
	// Working is true while entries are being compared, planned or installed.
	Working bool
	// Counts is the number of entries by Class, and Bytes is what remains to be downloaded.
	Counts [Skipped + 1]int
	Bytes  int64
	// Blocked has the entries that need the user. Waiting has a sample of those that wait for others.
	Blocked, Waiting []Pending
	// FirstSkipped is the path that sorts first in the class Skipped, or "".
	FirstSkipped id.Path
	// AwaitedRules has the paths of the ignore files whose content at the head is not on disk yet.
	AwaitedRules map[id.Path]bool
	// LeavesOut is true once the head has had an entry at a path that the node does not sync.
	LeavesOut bool
}

// Obstacle returns the class and cause if a path has a local change that will not be proposed.
type Obstacle func(id.Path) (Class, *reason.Reason)

const maxWaiting = 100

// Status returns the current state. Its cost depends on the number of entries that are stuck.
func (q *Queue) Status(obstacle Obstacle) Status {
	s := Status{Attempted: int64(q.head), Bytes: q.bytes + q.backlog.bytes, AwaitedRules: map[id.Path]bool{}}
	s.LeavesOut = q.leavesOut
	s.Working = q.recheckAll || len(q.recheck)+len(q.ahead)+len(q.active)+q.backlog.count > 0
	if q.recheckAll || len(q.recheck) > 0 {
		s.Attempted--
	}
	for since := range q.active {
		s.Attempted = min(s.Attempted, int64(since)-1)
	}
	if since, ok := q.backlog.oldest(); ok {
		s.Attempted = min(s.Attempted, int64(since)-1)
	}
	s.Applied = s.Attempted
	s.Counts[InProgress] = len(q.items) - len(q.stuck) + q.backlog.count + len(q.ahead)
	for _, it := range q.stuck {
		p := q.explain(it, obstacle)
		s.Counts[p.Class]++
		isFirst := s.FirstSkipped == "" || p.Path < s.FirstSkipped
		if p.Class == Skipped && isFirst {
			s.FirstSkipped = p.Path
		}
		if p.Class <= NoSpace {
			s.Applied = min(s.Applied, int64(it.since)-1)
		} else {
			s.Bytes -= it.bytes
		}
		// Local changes wait for a missing ignore file, so the user has to know about it.
		isMissingIgnoreFile := p.Class == Missing && it.stage == ignoreFiles
		if p.Class == NoSpace || p.Class == Blocked || isMissingIgnoreFile {
			s.Blocked = append(s.Blocked, p)
		} else if p.Class < NoSpace && len(s.Waiting) < maxWaiting {
			s.Waiting = append(s.Waiting, p)
		}
	}
	for it := range q.stages[ignoreFiles] {
		if it.bytes > 0 && it.wait.Reason != reconcile.SendOnly { // In send-only mode it will never arrive.
			s.AwaitedRules[it.path()] = true
		}
	}
	return s
}

// Within yields the pending entries at or below dir, except for those in the backlog.
func (q *Queue) Within(dir id.Path, obstacle Obstacle) iter.Seq[Pending] {
	return func(yield func(Pending) bool) {
		for _, it := range q.items {
			if it.path().Within(dir) && !yield(q.explain(it, obstacle)) {
				return
			}
		}
	}
}

// Affecting returns a pending entry whose old or new path is at, below or above p. It does not
// search the backlog, so the caller must check HasCompared first.
func (q *Queue) Affecting(p id.Path, synced reconcile.Synced, obstacle Obstacle) (Pending, bool) {
	subtree, paths := reconcile.Subtrees{p}, reconcile.SyncedPaths(synced)
	for _, it := range q.items {
		if subtree.Overlaps(it.path()) {
			return q.explain(it, obstacle), true
		}
		if r := synced.Get(it.id); r.Exists() && subtree.Overlaps(paths.Of(r.Location)) {
			return q.explain(it, obstacle), true
		}
	}
	return Pending{}, false
}

// InTransaction is why a path waits for the end of a transaction.
var InTransaction = reason.Saying("it is part of an open transaction")

var (
	awaitingPull   = reason.AwaitingPull()
	awaitingCommit = reason.Saying("a change to it is waiting to be committed")
	sendOnly       = reason.Saying("the incoming change is not applied because this machine is send-only")
	failureClasses = map[materialize.State]Class{materialize.Missing: Missing, materialize.NoSpace: NoSpace, materialize.Blocked: Blocked}
)

// maxChain limits how far explain follows dependencies, which can briefly form a cycle.
const maxChain = 256

// explain describes an item by the entry that it ultimately waits for.
func (q *Queue) explain(it *item, obstacle Obstacle) Pending {
	root := it
	for i := 0; i < maxChain && q.items[root.wait.On] != nil; i++ {
		root = q.items[root.wait.On]
	}
	p := Pending{Path: it.path(), Since: it.stuckAt, Reason: cmp.Or(root.cause, awaitingPull)}
	switch {
	case root.wait.Reason == reconcile.SendOnly:
		p.Class = Skipped
		p.Reason = sendOnly
	case root.wait.Reason == reconcile.Undecided:
		p.Class = Undecided
		p.Reason = cmp.Or(q.heldRepositories[root.stage.scope], awaitingCommit)
	case root.wait.Reason == reconcile.Reserved:
		p.Class = Undecided
		p.Reason = InTransaction
	case root.cause != nil:
		p.Class = failureClasses[root.failure]
		if p.Class == InProgress {
			class, cause := obstacle(root.path())
			p.Class = class
			p.Reason = cmp.Or(cause, p.Reason)
		}
	}
	because := func(code reason.Code) *reason.Reason {
		return &reason.Reason{Code: code, Path: string(root.path()), Cause: p.Reason}
	}
	awaitsLocalRule := p.Class == LocalOnly && it.stage == forgottenEntries
	needsUser := p.Class == Blocked || awaitsLocalRule
	switch {
	case root == it || !needsUser:
	case it.stage == forgottenEntries:
		p.Class = Blocked
		p.Reason = because(reason.IgnoreFileBlocked.Code())
	case it.path().Below(root.path()):
		p.Reason = because(reason.ParentBlocked.Code())
	case root.path().Below(it.path()):
		p.Reason = because(reason.ChildBlocked.Code())
	}
	return p
}
