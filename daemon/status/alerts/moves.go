package alerts

import (
	"slices"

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
	view      *meta.View
	folder    meta.Folder
	tree      *history.Tree
	isPrivate func(meta.Folder) bool
	// last is the commit that was read last, and destinations has nil for each folder that is out of reach.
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
		added := j.commit(before.Revision).Move
		return added.ID == move.ID && added.Step == command.MoveArrive && !j.tree.At(file, before.Revision-1).Exists()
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

func (j *moveJudge) commit(r id.Revision) meta.Commit {
	c, _, err := j.view.In(j.folder.ID).Commit(r)
	j.tree.Fail(err)
	return c
}

// destination returns the history of another folder, or nil if that is out of reach.
func (j *moveJudge) destination(f id.Folder) *history.Tree {
	tree, isKnown := j.destinations[f]
	if isKnown {
		return tree
	}
	isInReach, err := j.isInReach(f)
	j.tree.Fail(err)
	if isInReach {
		tree = j.view.In(f).Entries()
	}
	j.destinations[f] = tree
	return tree
}

// isInReach reports whether those who hear of the folder's alerts can open the other one. For a person's own folder,
// that is the person. For any other it is this machine's user, who cannot open the private folder of a person.
func (j *moveJudge) isInReach(f id.Folder) (bool, error) {
	other, exists, err := j.view.Folder(f)
	if err != nil || !exists || other.Removed {
		return false, err
	}
	if j.folder.Person() == "" {
		return !j.isPrivate(other), nil
	}
	shares, err := j.view.Shares().All()
	if err != nil {
		return false, err
	}
	own := slices.IndexFunc(shares, func(s meta.Share) bool { return s.IsPerson() && s.Folder == j.folder.ID && !s.Revoked })
	if own < 0 {
		return !j.isPrivate(other), nil
	}
	folders, err := j.view.Shares().FoldersOf(shares[own].Person)
	return slices.ContainsFunc(folders, func(s meta.Share) bool { return s.Folder == f }), err
}
