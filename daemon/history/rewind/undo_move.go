package rewind

import (
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// The undo of a move between folders has two steps, like the move: first the files appear in one folder, and then those
// that have really appeared leave the other. Each step is planned from what history has at that moment, so an undo that
// has stopped halfway is finished by the next.

// moveFolder is one folder of a move, with the Service through which the caller changes it.
type moveFolder struct {
	*Service
	folder meta.Folder
	engine *folder.Engine // may be nil
}

// moveUndo takes back one move between folders, or the undo of one.
type moveUndo struct {
	request api.UndoRequest
	// named is the revision that the request names.
	named               meta.Commit
	source, destination moveFolder
	// within is the path that the request names, and selected is what the named revision has done to it. They limit the
	// undo of a copy, which has no source.
	within   id.Path
	selected []pastChange
	// offline is true if the steps can only be queued.
	offline bool
	// isRepeat is true if an earlier request with the same key has finished the last step.
	isRepeat bool

	res              api.UndoResult
	skipped, changed []api.RollbackChange
}

// wholeMove returns nil unless c is part of a move whose other folder the caller may change too, or of a copy that the
// caller may withdraw. u reads the folder of c, whose engine e may be nil.
func (s *Service) wholeMove(u undoSelector, e *folder.Engine, c meta.Commit) (*moveUndo, error) {
	if c.Move.IsZero() {
		return nil, nil
	}
	if c.Move.IsCopy() {
		if ok, err := s.mayWithdrawCopy(u, c.Move.ID); err != nil || !ok {
			return nil, err
		}
		return &moveUndo{named: c, destination: moveFolder{s, u.folder, e}}, nil
	}
	other, ok, err := s.otherFolder(u.view, c)
	if err != nil || !ok {
		return nil, err
	}
	m := &moveUndo{named: c, source: moveFolder{s, u.folder, e}, destination: other}
	if c.Move.Step.IsInDestination() {
		m.source, m.destination = m.destination, m.source
	}
	return m, nil
}

func (s *Service) otherFolder(v *meta.View, c meta.Commit) (other moveFolder, ok bool, _ error) {
	if s.delegate != nil {
		acting, ok := s.delegate.others[c.Move.Other]
		if !ok {
			return other, false, nil
		}
		keyed := *acting
		keyed.key = s.key
		f, exists, err := v.Folder(c.Move.Other)
		return moveFolder{Service: &keyed, folder: f}, exists && !f.Removed, err
	}
	f, ok, err := revisions.OtherFolder(v, c, s.isPrivate)
	if err != nil || !ok {
		return other, false, err
	}
	resolved, e, _, err := s.resolveTarget(api.Target{Folder: f.Name})
	return moveFolder{s, f, e}, resolved.ID == f.ID, err
}

// run completes res, which describes the request so far.
func (m *moveUndo) run(
	ctx context.Context, r api.UndoRequest, offline bool, res api.UndoResult,
) (_ api.UndoResult, _ []api.RollbackChange, err error) {
	m.request = r
	m.offline = offline
	m.res = res
	m.res.OnDisk = !r.DryRun && !offline
	if m.named.Move.IsCopy() {
		return m.runForCopy(ctx)
	}
	from, to, do := m.destination, m.source, m.takeBack
	if m.named.Move.Step.IsUndo() {
		from, to, do = m.source, m.destination, m.repeat
	}
	if err := m.prepare(ctx); err != nil {
		return res, nil, err
	}
	if _, m.isRepeat, err = from.seeingAll().keyedOutcome(api.Target{Folder: from.folder.Name}); err != nil {
		return res, nil, err
	}
	move, err := m.latest()
	if err != nil {
		return res, nil, err
	}
	m.res.Move = &api.FolderMove{
		ID: move.String(), From: from.folder.Name, To: to.folder.Name, Back: !m.named.Move.Step.IsUndo(),
	}
	if err := do(ctx, move); err != nil {
		if m.res.Revision != 0 {
			err = fmt.Errorf("some files are now in both folders; undo the change again to finish: %w", err)
		}
		return res, nil, err
	}
	m.count()
	return m.res, slices.Concat(m.skipped, m.changed), nil
}

// prepare saves the local edits of the folder that the request does not name. Those of the other are saved already.
func (m *moveUndo) prepare(ctx context.Context) error {
	other := m.destination
	if m.named.Move.Step.IsInDestination() {
		other = m.source
	}
	onlyLooks := m.request.DryRun && !m.request.SaveFirst
	if m.offline || onlyLooks {
		return nil
	}
	by, err := other.authorOf(other.folder, other.engine)
	if err != nil {
		return err
	}
	m.offline, err = other.prepareUndo(ctx, other.folder, by, other.engine)
	return err
}

// latest returns the move to work on. That is a later one if the named move has been undone and made again.
func (m *moveUndo) latest() (command.MoveID, error) {
	move := m.named.Move.ID
	wanted := command.MoveArrive
	if m.named.Move.Step.IsUndo() {
		wanted = command.MoveWithdraw
	}
	err := m.read(m.destination, func(u undoSelector) error {
		for {
			commits, err := u.folderView.MoveCommits(move.Again())
			if err != nil || !slices.ContainsFunc(commits, func(c meta.Commit) bool { return c.Move.Step == wanted }) {
				return err
			}
			move = move.Again()
		}
	})
	return move, err
}

// takeBack returns the originals, and withdraws the arrivals of those that are back.
func (m *moveUndo) takeBack(ctx context.Context, move command.MoveID) error {
	departures, err := m.changesOf(m.source, move, command.MoveLeave)
	if err != nil {
		return err
	}
	isMissing, err := m.commitStep(ctx, m.source, m.step(move, command.MoveReturn), departures)
	if err != nil {
		return err
	}
	arrivals, err := m.changesOf(m.destination, move, command.MoveArrive)
	if err != nil {
		return err
	}
	var originals map[entry.ID]entry.ID
	err = m.read(m.source, func(u undoSelector) error {
		originals = findOriginals(u.tree, move, slices.DeleteFunc(slices.Clone(arrivals), pastChange.deletes), departures)
		return nil
	})
	if err != nil {
		return err
	}
	var withdrawals []pastChange
	for _, c := range arrivals {
		original, hasOriginal := originals[c.after.ID]
		if hasOriginal && isMissing[original] {
			continue // The first step has reported why.
		}
		isReplaced := c.deletes() // by one of the arrivals
		if !hasOriginal && !isReplaced && c.after.Kind != entry.Dir {
			c.stays = api.SkipOnlyCopy
		}
		withdrawals = append(withdrawals, c)
	}
	if _, err := m.commitStep(ctx, m.destination, m.step(move, command.MoveWithdraw), withdrawals); err != nil {
		return err
	}
	if err := m.returnLate(ctx, move, departures); err != nil {
		return err
	}
	return m.sayWhoHasCopies(move, arrivals, departures)
}

// returnLate returns the originals that have left since the departures were read, because the move was still under way.
// Their arrivals may just have been withdrawn, so they would otherwise be in neither folder.
func (m *moveUndo) returnLate(ctx context.Context, move command.MoveID, departures []pastChange) error {
	isKnown := map[entry.ID]bool{}
	for _, c := range departures {
		isKnown[c.after.ID] = true
	}
	late, err := m.changesOf(m.source, move, command.MoveLeave)
	late = slices.DeleteFunc(late, func(c pastChange) bool { return isKnown[c.after.ID] })
	if err != nil || len(late) == 0 {
		return err
	}
	withoutKey := *m.source.Service // The first step may have used up the key.
	withoutKey.key = command.Key{}
	source := m.source
	source.Service = &withoutKey
	_, err = m.commitStep(ctx, source, m.step(move, command.MoveReturn), late)
	return err
}

// repeat takes back the undo of a move by making the move again. It does so under another ID, and so with new entries,
// because a share cannot bring back those that were withdrawn.
func (m *moveUndo) repeat(ctx context.Context, move command.MoveID) error {
	withdrawals, err := m.changesOf(m.destination.seeingAll(), move, command.MoveWithdraw)
	if err != nil {
		return err
	}
	withdrawals = slices.DeleteFunc(withdrawals, func(c pastChange) bool { return !c.deletes() })
	returns, err := m.changesOf(m.source, move, command.MoveReturn)
	if err != nil {
		return err
	}
	again := move.Again()
	var departures []pastChange
	successors := map[entry.ID]entry.ID{} // of the withdrawn entries
	err = m.read(m.source, func(u undoSelector) error {
		originals := findOriginals(u.tree, move, withdrawals, returns)
		for _, c := range withdrawals {
			original, ok := originals[c.after.ID]
			if !ok || !u.tree.Head(original).IsLive() {
				continue
			}
			// Taking back this creation deletes the original.
			departure := pastChange{after: history.Record{Version: u.tree.Head(original)}}
			if len(returns) > 0 {
				departure.revision = returns[0].revision
			}
			if departure.after.SameContent(c.before.Entry) {
				successors[c.after.ID] = again.ArrivalOf(original)
			} else { // The destination has never stored this content.
				departure.stays = api.SkipChanged
			}
			departures = append(departures, departure)
		}
		return nil
	})
	if err != nil {
		return err
	}
	isMissing, err := m.commitStep(ctx, m.destination, m.step(again, command.MoveArrive), withIDs(withdrawals, successors))
	if err != nil {
		return err
	}
	departures = slices.DeleteFunc(departures, func(c pastChange) bool { return isMissing[again.ArrivalOf(c.after.ID)] })
	_, err = m.commitStep(ctx, m.source, m.step(again, command.MoveLeave), departures)
	return err
}

// withIDs returns the deletions whose entries have a successor, as if the successors had been deleted.
func withIDs(deletions []pastChange, successors map[entry.ID]entry.ID) (out []pastChange) {
	for _, c := range deletions {
		successor, ok := successors[c.after.ID]
		if !ok {
			continue
		}
		c.before.ID = successor
		c.after.ID = successor
		if parent, ok := successors[c.before.Parent]; ok {
			c.before.Parent = parent
		}
		c.keptAt = c.oldPath
		out = append(out, c)
	}
	return out
}

// seeingAll returns f for reading what is withdrawn too.
func (f moveFolder) seeingAll() moveFolder {
	if f.delegate != nil {
		all := *f.Service
		all.views = f.delegate.machineViews
		f.Service = &all
	}
	return f
}

func (m *moveUndo) step(move command.MoveID, step command.MoveStep) command.Move {
	if step.IsInDestination() {
		return command.Move{ID: move, Step: step, Other: m.source.folder.ID}
	}
	return command.Move{ID: move, Step: step, Other: m.destination.folder.ID}
}

// read calls fn with the present state of a folder.
func (m *moveUndo) read(in moveFolder, fn func(undoSelector) error) error {
	var rev api.Rev
	if m.request.Rev != nil {
		rev = *m.request.Rev
	}
	v, err := in.planningView(in.folder.ID, rev, m.request.DryRun, m.offline)
	if err != nil {
		return err
	}
	defer v.Close()
	folderView := v.In(in.folder.ID)
	head, err := folderView.Head()
	if err != nil {
		return err
	}
	u := undoSelector{view: v, folderView: folderView, tree: folderView.Entries(), folder: in.folder, head: head.Revision}
	if err := fn(u); err != nil {
		return err
	}
	return u.tree.Err()
}

// changesOf returns what all revisions of one step have done, newest first, with at most one change for each entry.
func (m *moveUndo) changesOf(in moveFolder, move command.MoveID, step command.MoveStep) (all []pastChange, err error) {
	err = m.read(in, func(u undoSelector) error {
		commits, err := u.folderView.MoveCommits(move)
		if err != nil {
			return err
		}
		seen := map[entry.ID]bool{}
		for _, commit := range slices.Backward(commits) {
			if commit.Move != m.step(move, step) {
				continue
			}
			changes, err := u.changesIn("", commit.Revision)
			if err != nil {
				return err
			}
			for _, c := range changes {
				if !seen[c.after.ID] {
					seen[c.after.ID] = true
					all = append(all, c)
				}
			}
		}
		return nil
	})
	return all, err
}

// findOriginals maps the entries of arrivals to their originals in source: the entries of known, or else live ones.
func findOriginals(source *history.Tree, move command.MoveID, arrivals, known []pastChange) map[entry.ID]entry.ID {
	unmatched := map[entry.ID]bool{}
	for _, c := range arrivals {
		unmatched[c.after.ID] = true
	}
	originals := map[entry.ID]entry.ID{}
	match := func(original entry.ID) {
		if arrival := move.ArrivalOf(original); unmatched[arrival] {
			originals[arrival] = original
			delete(unmatched, arrival)
		}
	}
	for _, c := range known {
		match(c.after.ID)
	}
	// No revision names an original that has never left, and its ID cannot be computed from that of its arrival.
	for dirs := []entry.ID{entry.Root}; len(dirs) > 0 && len(unmatched) > 0; dirs = dirs[1:] {
		for _, child := range slices.Collect(source.Children(dirs[0])) {
			match(child)
			if source.Head(child).Kind == entry.Dir {
				dirs = append(dirs, child)
			}
		}
	}
	return originals
}

// sayWhoHasCopies warns of what a withdrawal cannot take back. It names no share, so any caller may hear it.
func (m *moveUndo) sayWhoHasCopies(move command.MoveID, arrivals, departures []pastChange) error {
	f := m.destination.folder
	if f.Person() != "" {
		return nil
	}
	title := api.InertPath(id.Path(revisions.FolderTitle(f)))
	if err := m.sayWhatStays(title, arrivals); err != nil || len(m.changed) == 0 {
		return err
	}
	if m.res.Notice != "" {
		m.res.Notice += "; "
	}
	m.res.Notice += "the machines, guests and sync apps that sync " + title +
		" may already have a copy, and so may anyone who has downloaded one"
	if m.request.DryRun || m.offline {
		return nil
	}
	asShare := *m.destination.Service
	asShare.views = asShare.views.ForShares()
	shared := moveFolder{Service: &asShare, folder: f}
	// If the first version of an arrival is pruned, only its departure names it, and no step has deleted or reported it.
	isPlanned := map[entry.ID]bool{}
	for _, c := range departures {
		isPlanned[move.ArrivalOf(c.after.ID)] = false
	}
	for _, c := range arrivals {
		if c.after.IsLive() {
			isPlanned[c.after.ID] = true
		}
	}
	return m.read(shared, func(u undoSelector) error {
		inHistory := 0
		for i, planned := range isPlanned {
			head := u.tree.Head(i)
			isReported := planned && head.IsLive()
			if head.Kind == entry.File && !isReported {
				inHistory++
			}
		}
		if inHistory > 0 {
			m.res.Notice += "; " + english.Plural(inHistory, "file is", "files are") + " still in the history of " + title +
				", for all who have that folder to see"
		}
		return nil
	})
}

// sayWhatStays warns of the files that have arrived in the shared folder with the given title, and are still there.
func (m *moveUndo) sayWhatStays(title string, arrivals []pastChange) error {
	isLeaving := map[string]bool{} // A dry run has not deleted them.
	for _, c := range m.changed {
		if c.Folder == m.destination.folder.Name && c.Action == "delete" {
			path, _ := api.DecodePath(c.Path, c.PathB64) // EncodePath has made them.
			isLeaving[path] = true
		}
	}
	var paths []id.Path
	err := m.read(m.destination, func(u undoSelector) error {
		for _, c := range arrivals {
			if head := u.tree.Head(c.after.ID); c.after.IsLive() && head.IsLive() && head.Kind != entry.Dir {
				paths = append(paths, u.tree.Path(head.ID))
			}
		}
		return nil
	})
	paths = slices.DeleteFunc(paths, func(p id.Path) bool { return isLeaving[string(p)] })
	if err != nil || len(paths) == 0 {
		return err
	}
	m.res.Notice = english.Plural(len(paths), "file is", "files are") + " still in " + title + ", where others can see " +
		english.PluralWord(len(paths), "it", "them")
	if d := m.destination.delegate; d != nil && d.share.Root != entry.Root {
		return nil // The paths may be outside what the caller sees.
	}
	m.res.Notice += ": " + api.InertPath(slices.Min(paths))
	if len(paths) > 1 {
		m.res.Notice += fmt.Sprintf(" and %d more", len(paths)-1)
	}
	return nil
}

// count adds up the lists. A file that leaves one folder for the other counts once in the tally.
func (m *moveUndo) count() {
	m.res.Skipped = uint64(len(m.skipped))
	m.res.Changes = uint64(len(m.changed))
	var inSource, inDestination api.Tally
	for _, c := range m.changed {
		m.res.Counts[c.Action]++
		tally := &inDestination
		if c.Folder == m.source.folder.Name {
			tally = &inSource
		}
		tally.Add("rename", c.Kind == entry.Dir.String())
	}
	m.res.Tally = inDestination
	if inSource.Files+inSource.Directories > inDestination.Files+inDestination.Directories {
		m.res.Tally = inSource
	}
}
