package rewind

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A copy from another folder is the half of a move that is in the destination. Its undo withdraws the copies.

// mayWithdrawCopy reports whether the caller is a machine, or has made all of a copy. Anyone else gets an ordinary undo,
// because they could otherwise bring back what is withdrawn from them by undoing the withdrawal.
func (s *Service) mayWithdrawCopy(u undoSelector, copyID command.MoveID) (bool, error) {
	if s.delegate == nil {
		return true, nil
	}
	caller, _, err := u.view.Shares().OfAuthor(s.delegate.share.Guest)
	if err != nil {
		return false, err
	}
	commits, err := u.folderView.MoveCommits(copyID)
	if err != nil {
		return false, err
	}
	hasArrived := false
	for _, c := range commits {
		if c.Move.Step != command.MoveArrive {
			continue
		}
		copier, isShare, err := u.view.Shares().OfAuthor(c.Node)
		if err != nil {
			return false, err
		}
		isSamePerson := isShare && copier.Kind.IsCredential() && caller.Kind.IsCredential() && copier.Person == caller.Person
		if c.Node != s.delegate.share.Guest && !isSamePerson {
			return false, nil
		}
		hasArrived = true
	}
	return hasArrived, nil
}

// runForCopy is the rest of run for a copy, or for the undo of one.
func (m *moveUndo) runForCopy(ctx context.Context) (api.UndoResult, []api.RollbackChange, error) {
	do := m.withdrawCopies
	if m.named.Move.Step.IsUndo() {
		do = m.copyAgain
	}
	if err := do(ctx, m.named.Move.ID); err != nil {
		return m.res, nil, err
	}
	m.res.Skipped = uint64(len(m.skipped))
	m.res.Changes = uint64(len(m.changed))
	for _, c := range m.changed {
		m.res.Counts[c.Action]++
		m.res.Tally.Add(c.Action, c.Kind == entry.Dir.String())
	}
	return m.res, slices.Concat(m.skipped, m.changed), nil
}

func (m *moveUndo) withdrawCopies(ctx context.Context, copyID command.MoveID) error {
	m.res.Withdraws = true
	arrivals, err := m.changesOf(m.destination, copyID, command.MoveArrive)
	if err != nil {
		return err
	}
	if arrivals, err = m.onlyRequested(arrivals); err != nil {
		return err
	}
	if _, err := m.commitStep(ctx, m.destination, m.step(copyID, command.MoveWithdraw), arrivals); err != nil {
		return err
	}
	return m.sayWhoHasCopies(copyID, arrivals, nil)
}

// copyAgain brings back as new entries what the named revision has withdrawn. It leaves out other revisions, which may
// have withdrawn files that are to stay private.
func (m *moveUndo) copyAgain(ctx context.Context, copyID command.MoveID) error {
	withdrawals, err := m.changesOf(m.destination.seeingAll(), copyID, command.MoveWithdraw)
	if err != nil {
		return err
	}
	again := copyID.Again()
	successors := map[entry.ID]entry.ID{}
	for _, c := range withdrawals {
		if c.deletes() {
			successors[c.after.ID] = again.ArrivalOf(c.after.ID)
		}
	}
	withdrawals = slices.DeleteFunc(withdrawals, func(c pastChange) bool { return c.revision != m.named.Revision })
	if withdrawals, err = m.onlyRequested(withdrawals); err != nil {
		return err
	}
	_, err = m.commitStep(ctx, m.destination, m.step(again, command.MoveArrive), withIDs(withdrawals, successors))
	return err
}

// onlyRequested leaves out the changes that are outside the path which the request names.
func (m *moveUndo) onlyRequested(changes []pastChange) ([]pastChange, error) {
	if m.within == "" {
		return changes, nil
	}
	isSelected := map[entry.ID]bool{}
	for _, c := range m.selected {
		isSelected[c.after.ID] = true
	}
	err := m.read(m.destination, func(u undoSelector) error {
		changes = slices.DeleteFunc(changes, func(c pastChange) bool {
			isInside := u.tree.Head(c.after.ID).IsLive() && u.tree.Path(c.after.ID).Within(m.within)
			return !isInside && !isSelected[c.after.ID]
		})
		return nil
	})
	return changes, err
}
