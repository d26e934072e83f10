package deleteguard

import (
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// The first deletions of an accident are sent before anything can tell them from ordinary ones. They are found
// afterwards, in the history and the queue, so neither a restart nor the lack of a quorum hides them: they are
// the deletions from this machine's disk that lead up to the rest without a pause.
const (
	// timePerFile is how long each deletion of a step may have taken. A program that is slower is not stopped.
	timePerFile = 100 * time.Millisecond
	// maxPause covers the longest time for which a step waits for a scan or for the guard's count.
	maxPause = time.Minute
)

// pauseBefore returns the longest pause within an accident that can precede a step of n deletions.
func pauseBefore(n int) time.Duration { return min(window+time.Duration(n)*timePerFile, maxPause) }

// step is a commit of this machine, which may be queued.
type step struct {
	saved time.Time
	// deleted has the records that the commit wrote for the entries that it deleted.
	deleted []history.Record
	// deliberate is true if the deletions were approved, are part of a move, or were made through a mount or a browser.
	deliberate bool
}

// errDone ends a walk through history.
var errDone = errors.New("done")

// ownSteps calls fn, newest first, for the steps that were saved from first to last, until fn returns false.
func ownSteps(ws *workspace.Workspace, view *meta.View, first, last time.Time, fn func(step) bool) error {
	folder := view.In(ws.ID)
	head, err := folder.Head()
	if err != nil {
		return err
	}
	tree := folder.Entries()
	err = folder.Commits(head.Revision, 1, func(c meta.Commit) error {
		isOwn, err := view.Members().SameNode(ws.Self, c.Node)
		if err != nil {
			return err
		}
		if !isOwn || c.Origin != command.OriginEdit || c.Saved.IsZero() {
			return nil
		}
		if c.Saved.Before(first) {
			return errDone
		}
		// A guest's history has the times at which the owner received its saves, which can be much later.
		if c.Saved.After(last) && !ws.Guest {
			return nil
		}
		s := step{saved: c.Saved, deleted: deletedBy(tree, c.Revision), deliberate: c.Message != "" || !c.Move.IsZero()}
		if !fn(s) {
			return errDone
		}
		return nil
	})
	if err != nil && !errors.Is(err, errDone) {
		return err
	}
	return tree.Err()
}

func deletedBy(tree *history.Tree, revision id.Revision) (deleted []history.Record) {
	for at := range tree.Between(revision, revision) {
		if r := tree.Get(at); r.State == entry.Deleted {
			deleted = append(deleted, r)
		}
	}
	return deleted
}

// ending describes the last step of an accident, which has not been sent.
type ending struct {
	// noticed is when the engine saw the step. onDisk is when it happened according to the disk, or zero.
	// That is much earlier if the daemon was stopped meanwhile.
	noticed, onDisk time.Time
	// pause is the longest that can precede the step.
	pause time.Duration
}

// findStart returns when the first deletion of an accident was saved, or zero if none has been sent.
func findStart(ws *workspace.Workspace, view *meta.View, end ending) (start time.Time, err error) {
	tree := view.In(ws.ID).Entries()
	earliest := end.noticed.Add(-end.pause) // at which the next older step still belongs to the accident
	err = ownSteps(ws, view, time.Time{}, end.noticed, func(s step) bool {
		wasInterrupted := start.IsZero() && s.saved.Sub(end.onDisk).Abs() <= end.pause
		isTooEarly := s.saved.Before(earliest) && !wasInterrupted
		if len(s.deleted) == 0 {
			mayReachInterruption := start.IsZero() && !end.onDisk.IsZero() && s.saved.After(end.onDisk)
			return !isTooEarly || mayReachInterruption
		}
		if s.deliberate || isTooEarly {
			return false
		}
		start = s.saved
		before := s.saved.Add(-pauseBefore(len(s.deleted)))
		// Otherwise a program that keeps deleting its temporary files would join the accident to all that came before.
		isLasting := func(r history.Record) bool {
			return s.saved.Sub(tree.At(r.ID, r.Revision-1).Saved.Time()) > window
		}
		leadsBack := wasInterrupted || slices.ContainsFunc(s.deleted, isLasting)
		if leadsBack && before.Before(earliest) {
			earliest = before
		}
		return true
	})
	return start, errors.Join(err, tree.Err())
}

// sentDeletions returns the entries that an accident has deleted from start to end, and that nobody has changed
// since. The newest come first. A zero start means that there are none.
func sentDeletions(ws *workspace.Workspace, view *meta.View, start, end time.Time) (sent []history.Record, err error) {
	if start.IsZero() {
		return nil, nil
	}
	tree := view.In(ws.ID).Entries()
	err = ownSteps(ws, view, start, end, func(s step) bool {
		for _, r := range s.deleted {
			if !s.deliberate && tree.Revision(r.ID) == r.Revision {
				sent = append(sent, r)
			}
		}
		return true
	})
	return sent, errors.Join(err, tree.Err())
}
