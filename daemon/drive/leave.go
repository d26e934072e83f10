package drive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// The second half of a move between folders does not trust the plan of the first. It deletes an original only if
// committed history shows that this very version has arrived, and the copy is still there. That one rule covers an edit
// in between, an entry that the principal cannot see, an arrival that was refused or undone, and a crash.

// arrivalTimeout limits how long a request waits for this machine's queue. Run then finishes the move.
const arrivalTimeout = 10 * time.Second

// errCopyGone stops the deletion of originals. Those that are left stay.
var errCopyGone = errors.New("a copy has been removed since it was checked")

// unfinishedMove is a move between folders whose originals have yet to leave.
type unfinishedMove struct {
	From, To Identity
	// Items and Caches are as in a selection.
	Items, Caches []entry.ID
}

// awaitArrival gives this machine's queue the time to be committed, if it can be.
func (a *Arranger) awaitArrival(ctx context.Context, to Identity) {
	if to.isShare() || !a.hasLeader() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, arrivalTimeout)
	defer cancel()
	_ = a.writer.opts.Proposer.WaitAppended(ctx, to.Folder) // leave finds out whether it was.
}

// leave finishes the move of rec, and updates rec. It only sets rec.Answer.Waiting while the arrival is not committed.
// After a failure that will not pass, the originals stay for good.
func (a *Arranger) leave(ctx context.Context, rec *record, from, to Principal) error {
	var hasArrived bool
	err := a.writer.readCommitted(func(v *meta.View) (err error) {
		hasArrived, err = v.In(rec.Move.To.Folder).HasCommit(rec.Move.To.commitID(rec.Key))
		return err
	})
	rec.Answer.Waiting = !hasArrived
	if err != nil || !hasArrived {
		return err
	}
	stayed, err := a.deleteOriginals(ctx, *rec, from, to)
	if err != nil && mayPass(ctx, err) {
		return err
	}
	if err != nil {
		stayed = rec.Answer.Done
	}
	rec.Answer.Stayed = stayed
	rec.Move = nil
	return errors.Join(err, a.update(*rec))
}

// mayPass reports whether another attempt could succeed without anyone's help.
func mayPass(ctx context.Context, err error) bool {
	var temporary interface{ Temporary() bool }
	if errors.As(err, &temporary) && temporary.Temporary() {
		return true
	}
	return ctx.Err() != nil || errors.Is(err, cluster.ErrNoQuorum)
}

// deleteOriginals returns the number of those that have stayed.
func (a *Arranger) deleteOriginals(ctx context.Context, rec record, from, to Principal) (stayed int, _ error) {
	m := rec.Move
	maker := newChangeMaker(rec.Key)
	last := Batch{
		Key:  derive("leave", rec.Key[:]),
		Move: command.Move{ID: maker.move, Step: command.MoveLeave, Other: m.To.Folder},
	}
	var originals subtree
	err := from.Look(func(s Scope) error {
		hasLeft, err := s.View.In(m.From.Folder).HasCommit(m.From.commitID(last.Key))
		if !hasLeft {
			originals = m.remaining(s)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	isMissing, err := a.findMissing(maker, to, maker.deletions(originals))
	if err != nil {
		return 0, err
	}
	// A commit can wait for a long time. If an undo has withdrawn the copies meanwhile, the files would be in neither folder.
	checkAgain := func(_ context.Context, deletions []entry.Change) (release func(), _ error) {
		isMissingNow, err := a.findMissing(maker, to, deletions)
		for i := range isMissingNow {
			if !isMissing[i] { // A cache never had a copy.
				return nil, errCopyGone
			}
		}
		return func() {}, err
	}
	_, err = commitInParts(ctx, from, maker.deletions(m.leaving(originals, isMissing)), last, checkAgain)
	if err != nil && !errors.Is(err, errCopyGone) {
		return 0, err
	}
	err = from.Look(func(s Scope) error {
		stayed = countLeaves(m.remaining(s))
		return nil
	})
	return stayed, err
}

// findMissing returns the originals among deletions that lack a copy in the destination.
func (a *Arranger) findMissing(maker changeMaker, to Principal, deletions []entry.Change) (map[entry.ID]bool, error) {
	isMissing := make(map[entry.ID]bool)
	findIn := func(tree *history.Tree) {
		for _, c := range deletions {
			if !maker.hasCopy(tree, entry.Version{ID: c.ID, Version: c.Base}) {
				isMissing[c.ID] = true
			}
		}
	}
	committed := route{folder: to.Identity().Folder, read: a.writer.readCommitted}
	if err := committed.readTree(func(_ *meta.View, tree *history.Tree) error { findIn(tree); return nil }); err != nil {
		return nil, err
	}
	// The destination may have been removed, and this machine's queue may have an undo.
	if err := to.Look(func(s Scope) error { findIn(s.Tree); return nil }); err != nil {
		return nil, err
	}
	return isMissing, nil
}

// remaining returns the items that the source still has, with all that is in them now.
func (m *unfinishedMove) remaining(source Scope) (all subtree) {
	isListed := make(map[entry.ID]bool) // One item may have been moved into another.
	for _, i := range m.Items {
		top, _, ok := source.find(i)
		if !ok {
			continue
		}
		for _, x := range source.subtree(top) {
			if !isListed[x.ID] {
				isListed[x.ID] = true
				all = append(all, x)
			}
		}
	}
	return all
}

// hasCopy reports whether the destination has received this version of x, and still has the entry that it went to.
func (m changeMaker) hasCopy(destination *history.Tree, x entry.Version) bool {
	arrival := entry.Version{ID: m.move.ArrivalOf(x.ID), Version: m.copyVersion(x)}
	for version := range destination.Versions(arrival.ID) {
		if version.Version == arrival.Version {
			return heirOf(destination, arrival).IsLive()
		}
	}
	return false
}

// leaving returns the originals to delete. Those that lack a copy stay, with the directories above them. A cache
// needs none if its directory has one.
func (m *unfinishedMove) leaving(originals subtree, isMissing map[entry.ID]bool) subtree {
	isCache := make(map[entry.ID]bool)
	for _, i := range m.Caches {
		isCache[i] = true
	}
	stays := make(map[entry.ID]bool)
	for _, x := range originals {
		goesWithDirectory := isCache[x.ID] && !stays[x.Parent]
		isSafe := !isMissing[x.ID] || goesWithDirectory
		stays[x.ID] = !x.isSeen || !isSafe
	}
	for _, x := range slices.Backward(originals) {
		if stays[x.ID] {
			stays[x.Parent] = true
		}
	}
	return slices.DeleteFunc(originals, func(x member) bool { return stays[x.ID] })
}

// countLeaves counts the entries that the principal sees, apart from the directories that only lead to others.
func countLeaves(entries subtree) (count int) {
	isParent := make(map[entry.ID]bool)
	for _, x := range slices.Backward(entries) {
		if !x.isSeen {
			continue
		}
		isParent[x.Parent] = true
		if !isParent[x.ID] {
			count++
		}
	}
	return count
}
