package rewind

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func (s *Service) undo(ctx context.Context, r api.UndoRequest) (api.UndoResult, []api.RollbackChange, error) {
	res := api.UndoResult{DryRun: r.DryRun, Counts: map[string]uint64{}}
	f, e, p, err := s.resolveTarget(r.Target)
	if err != nil {
		return res, nil, err
	}
	res.Folder = f.Name
	res.Path, res.PathB64 = api.EncodePath(string(p))
	by, err := s.authorOf(f, e)
	if err != nil {
		return res, nil, err
	}
	inQueue, err := s.undoesInQueue(ctx, f, r)
	if err != nil {
		return res, nil, err
	}
	offline := inQueue
	if !r.DryRun && !inQueue {
		if offline, err = s.prepareUndo(ctx, f, by, e); err != nil {
			return res, nil, err
		}
	} else if r.DryRun && r.SaveFirst {
		if _, err := s.prepareUndo(ctx, f, by, e); err != nil {
			return res, nil, err
		}
	}
	var rev api.Rev
	if r.Rev != nil {
		rev = *r.Rev
	}
	v, err := s.planningView(f.ID, rev, r.DryRun, offline)
	if err != nil {
		return res, nil, err
	}
	defer v.Close()
	folder := v.In(f.ID)
	head, err := folder.Head()
	if err != nil {
		return res, nil, err
	}
	res.Previous = revisions.PublicNumber(folder, head.Revision)
	selector := undoSelector{view: v, folderView: folder, tree: folder.Entries(), folder: f, head: head.Revision}
	selector.oneCommit = s.delegate != nil
	// A login has no log, so it names a change that it has just made in a browser.
	selector.exact = s.delegate != nil && s.delegate.share.Kind == command.ShareLogin
	undone, changes, move, err := s.selectUndoOrMove(selector, e, p, r)
	if err != nil {
		return res, nil, err
	}
	res.Undone = revisions.PublicNumber(folder, undone.Revision)
	res.Node = s.resolver.NodeName(undone.Node)
	if move != nil {
		move.within = p
		move.selected = changes
		return move.run(ctx, r, offline, res)
	}
	if first := changes[len(changes)-1].revision; first != undone.Revision {
		res.FirstUndone = revisions.PublicNumber(folder, first)
	}
	if r.Rev == nil { // A rollback would also take back what came after a named revision.
		if res.Arrival, err = selector.arrival(p, changes); err != nil {
			return res, nil, err
		}
	}

	plan := planUndo(selector.tree, changes)
	if limits := s.guestLimits(v, f.ID, e); limits != nil {
		limits.limitUndo(plan)
	}
	list := plan.describe()
	res.Warning = plan.warning()
	res.Tally = plan.tally()
	if err := plan.tree.Err(); err != nil {
		return res, nil, err
	}
	res.Changes = uint64(len(list))
	res.Skipped = uint64(len(plan.skipped))
	for _, c := range list {
		res.Counts[c.Action]++
	}
	list = slices.Concat(plan.skipped, list)
	if res.Changes == 0 {
		return res, list, erasedError(f, plan.skipped, res.Undone)
	}
	swapped, err := undoStandIns(v, f.ID, plan)
	if err != nil {
		return res, nil, err
	}
	if offline {
		res.Suspended, err = s.suspendSharesOf(ctx, v, f, swapped, offline)
		if err != nil {
			return res, nil, err
		}
		if inQueue {
			err = s.appendUndo(f, plan, &res)
		} else {
			err = s.undoLocally(ctx, v, e, f, plan, &res)
		}
		return res, list, err
	}
	if err := s.checkUndoContent(ctx, selector, plan); err != nil {
		return res, nil, err
	}
	cmd := command.CommitCmd{
		Folder: f.ID, Origin: command.OriginTransaction, Undoes: undone.Revision, Key: s.key,
		Changes: plan.changes(entry.TimeOf(time.Now())),
	}
	if err := plan.tree.Err(); err != nil {
		return res, nil, err
	}
	if !fitsOneCommit(cmd.Changes) {
		return res, nil, errUndoTooLarge(selector.name(p), changes[len(changes)-1].base)
	}
	if r.DryRun {
		return res, list, nil
	}
	res.Suspended, err = s.suspendSharesOf(ctx, v, f, swapped, offline)
	if err != nil {
		return res, nil, err
	}
	if s.delegate != nil {
		res.Revision, err = s.delegate.save(ctx, s.key, command.Move{}, plan.tree, cmd.Changes)
		res.OnDisk = true // A share sees history itself.
	} else {
		err = s.commitUndo(ctx, by, cmd, &res)
	}
	return res, list, err
}

// prepareUndo checks that this node can change the folder, and calls saveChanges.
func (s *Service) prepareUndo(
	ctx context.Context, f meta.Folder, by author.Author, e *folder.Engine,
) (offline bool, err error) {
	if e != nil && !e.Editor().SendsEdits() { // The last change on its disk need not be the last one in history.
		return false, fmt.Errorf("this machine only receives folder %q; undo the change on a machine that sends changes", f.Name)
	}
	offline, err = s.saveChanges(ctx, by, e)
	if err != nil {
		err = s.quorum.CommitError("save local changes before the undo", err, "nothing was undone")
		return false, author.NamePausedFolder(err, f.Name)
	}
	return offline, nil
}

// selectUndoOrMove returns the revision that r asks to take back. It also returns the move that this is part of, if the
// caller may take all of that back, and otherwise the changes.
func (s *Service) selectUndoOrMove(
	u undoSelector, e *folder.Engine, p id.Path, r api.UndoRequest,
) (undone meta.Commit, changes []pastChange, move *moveUndo, err error) {
	if p == "" && r.Rev != nil { // A share sees no changes in a revision that is withdrawn.
		if undone, err = s.resolver.Lookup(u.view, u.folder, *r.Rev); err != nil {
			return undone, nil, nil, err
		}
		if move, err = s.wholeMove(u, e, undone); err != nil {
			return undone, nil, nil, err
		}
		if move != nil {
			return undone, nil, move, checkSeen(u.view, u.folder, p, r.IfUnchangedSince, u.head)
		}
	}
	if changes, err = s.selectUndo(u, e, p, r); err != nil {
		return undone, nil, nil, err
	}
	if undone, _, err = u.folderView.Commit(changes[0].after.Revision); err != nil {
		return undone, nil, nil, err
	}
	move, err = s.wholeMove(u, e, undone)
	return undone, changes, move, err
}

// selectUndo returns the changes that r asks to take back. e may be nil.
func (s *Service) selectUndo(u undoSelector, e *folder.Engine, p id.Path, r api.UndoRequest) ([]pastChange, error) {
	if err := revisions.CheckKnown(u.folderView, u.folder, p); err != nil {
		return nil, err
	}
	if err := checkSeen(u.view, u.folder, p, r.IfUnchangedSince, u.head); err != nil {
		return nil, err
	}
	if r.Rev != nil {
		commit, err := s.resolver.Lookup(u.view, u.folder, *r.Rev)
		if err != nil {
			return nil, err
		}
		if commit.Revision == 0 {
			return nil, reason.Errorf(reason.NotInHistory(), "folder %q had no revision at that time", u.folder.Name).
				WithActions(action.ShowLog(u.folder.Name))
		}
		return u.revision(p, commit.Revision)
	}
	if e != nil {
		if err := checkNoPendingDeletion(u, e, p); err != nil {
			return nil, err
		}
	}
	return u.last(p)
}

// checkNoPendingDeletion fails if the last change to p may be a deletion that is not in history, because
// the undo would then take back the change before it.
func checkNoPendingDeletion(u undoSelector, e *folder.Engine, p id.Path) error {
	now, _, err := u.folderView.At(p, u.head)
	if err != nil {
		return err
	}
	name := u.name(p)
	isDir := p == "" || now.Entry.Kind == entry.Dir
	if isDir && e.Inspect().HeldDeletes() > 0 {
		return api.Failf("folder %q has held deletions, which are not in its history yet", u.folder.Name).
			WithActions(
				action.Shell("lockstep why %s", name).If("to find out why").OnlyInTerminal(),
				action.Revert(u.folder.Name).If("to undo held or local-only deletions"),
			)
	}
	rel := filepath.FromSlash(string(p))
	belongsOnDisk := now.Entry.Exists() && filepath.IsLocal(rel) &&
		e.Editor().Includes(folder.Edit{Path: p, Old: now.Entry})
	if !belongsOnDisk {
		return nil
	}
	if _, err := os.Lstat(filepath.Join(e.Root(), rel)); errors.Is(err, fs.ErrNotExist) {
		return api.Failf("%s is missing on this machine, but its history has no deletion", name).
			WithActions(
				action.Shell("lockstep why %s", name).If("to find out why").OnlyInTerminal(),
				action.Revert(u.folder.Name).If("to undo held or local-only deletions"),
			)
	}
	return nil
}

// erasedError returns an error if a path was skipped because history no longer has its earlier version.
func erasedError(f meta.Folder, skipped []api.RollbackChange, undone uint64) error {
	revision := api.FormatRevision(undone)
	for _, c := range skipped {
		switch c.Why {
		case api.SkipPurged:
			return reason.Errorf(reason.ContentPurged(f.Name),
				"nothing was undone: the content that %s had before revision %s was purged", c.Path, revision)
		case api.SkipPruned:
			return reason.Errorf(reason.NotInHistory(),
				"nothing was undone: the version of %s before revision %s was pruned by the retention policy", c.Path, revision).
				WithActions(action.ShowLog(f.Name + ":" + c.Path))
		}
	}
	return nil
}

// checkUndoContent fails if no member has some content that the plan brings back.
func (s *Service) checkUndoContent(ctx context.Context, u undoSelector, plan *undoPlan) error {
	for _, step := range plan.steps {
		if step.value.Kind != entry.File || step.value.SameContent(step.now) {
			continue
		}
		base := step.source.base
		path := cmp.Or(step.source.keptAt, u.tree.PathOf(step.source.before.Location, base))
		if err := s.checker.CheckRestorable(ctx, u.view, u.folder, path, base, u.head); err != nil {
			return err
		}
	}
	return nil
}

func fitsOneCommit(changes []entry.Change) bool { return command.Fitting(changes) == len(changes) }

func (s *Service) undoLocally(
	ctx context.Context, v *meta.View, e *folder.Engine, f meta.Folder, plan *undoPlan, res *api.UndoResult,
) error {
	edits, replaced := plan.edits()
	if err := plan.tree.Err(); err != nil {
		return err
	}
	for _, x := range edits {
		if !e.Editor().Includes(x) {
			return fmt.Errorf("nothing was undone: %s is not synced to this machine; try again when the other machines are reachable", api.InertPath(x.Path))
		}
	}
	const offline = true
	suspended, err := s.suspendSharesOf(ctx, v, f, replaced, offline)
	if err != nil {
		return err
	}
	for _, share := range suspended {
		if !slices.Contains(res.Suspended, share) {
			res.Suspended = append(res.Suspended, share)
		}
	}
	revision, err := s.editLocally(ctx, e, f.ID, edits)
	if err != nil {
		return err
	}
	res.Revision = revision
	res.Local = true
	res.OnDisk = true
	if e.Inspect().HeldDeletes() > 0 {
		res.Notice = deletionsHeld
		res.Actions = approval(f)
	}
	return nil
}

func (s *Service) commitUndo(ctx context.Context, by author.Author, cmd command.CommitCmd, res *api.UndoResult) error {
	out, err := s.submit(ctx, by, "undo", cmd)
	switch {
	case err != nil:
		return err
	case out.Reason == meta.ReasonStale:
		return reason.Errorf(reason.NotInHistory(), "nothing was undone, because the same files have just changed again").
			WithActions(action.ShowLog(res.Folder))
	case out.Kind == meta.Refused:
		return fmt.Errorf("undo revision %d: %s", res.Undone, out.Reason)
	}
	res.Revision = uint64(out.Revision)
	res.OnDisk = by.WaitOnDisk(ctx, out.Revision)
	return nil
}
