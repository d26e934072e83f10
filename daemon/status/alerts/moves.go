package alerts

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// moveJudge tells the deletions of one folder that harm nobody, because the file has only gone to another folder. It does
// not take a commit's word for that, since a machine that is attacked could call any deletion a move. It records errors
// in tree.
type moveJudge struct {
	view   *meta.View
	folder meta.Folder
	tree   *history.Tree
	// last is the commit that was read last, and destinations has nil for each folder that is removed.
	last         meta.Commit
	destinations map[id.Folder]*history.Tree
}

// hasMoved reports whether the deletion of a file in revision r is harmless.
func (j *moveJudge) hasMoved(file entry.ID, r id.Revision) bool {
	if j.last.Revision != r {
		j.last = j.commit(r)
	}
	move := j.last.Move
	if move.IsZero() {
		return false
	}
	before := j.tree.At(file, r-1)
	if move.Step == command.MoveWithdraw { // The folder is then as it was before the move.
		first := before
		for older := before; older.Exists(); older = j.tree.At(file, older.Revision-1) {
			if !older.SameContent(before.Entry) {
				return false
			}
			first = older
		}
		added := j.commit(first.Revision).Move
		return added.ID == move.ID && added.Step == command.MoveArrive
	}
	destination := j.destination(move.Other)
	if move.Step != command.MoveLeave || destination == nil {
		return false
	}
	for arrival := range destination.Versions(move.ID.ArrivalOf(file)) {
		if arrival.SameContent(before.Entry) {
			return true
		}
	}
	j.tree.Fail(destination.Err())
	return false
}

// hasArrived reports whether revision r has brought files that leave another folder.
func (j *moveJudge) hasArrived(r id.Revision) bool {
	move := j.commit(r).Move
	return move.Step == command.MoveArrive && !move.IsCopy()
}

func (j *moveJudge) commit(r id.Revision) meta.Commit {
	c, _, err := j.view.In(j.folder.ID).Commit(r)
	j.tree.Fail(err)
	return c
}

// destination returns the history of another folder, or nil if that is removed.
func (j *moveJudge) destination(f id.Folder) *history.Tree {
	tree, isKnown := j.destinations[f]
	if isKnown {
		return tree
	}
	other, exists, err := j.view.Folder(f)
	j.tree.Fail(err)
	if exists && !other.Removed {
		tree = j.view.In(f).Entries()
	}
	j.destinations[f] = tree
	return tree
}
