package rewind

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// commitStep takes back changes in one folder, in as many commits as that needs, and adds to the lists. It returns the
// entries whose changes remain. A dry run returns those that would.
//
// It plans again after each commit, so the result says what history has, and not what was hoped for.
func (m *moveUndo) commitStep(
	ctx context.Context, in moveFolder, move command.Move, changes []pastChange,
) (remaining map[entry.ID]bool, _ error) {
	first, isRepeat, err := in.seeingAll().keyedOutcome(api.Target{Folder: in.folder.Name})
	if err != nil {
		return nil, err
	}
	changed := first.changes
	m.noteRevision(in, first.revision)
	if isRepeat && in.folder.ID == m.named.Folder {
		m.res.Previous = first.previous
	}
	isRepeat = isRepeat || m.isRepeat
	onlyPlans := m.request.DryRun || isRepeat
	for previous := math.MaxInt; remaining == nil; {
		err := m.read(in, func(u undoSelector) error {
			if move.Step == command.MoveWithdraw {
				changes = atPresentPlaces(u.tree, changes)
			}
			plan := in.planStep(u, changes)
			if move.Step == command.MoveWithdraw {
				plan.deleteAgain(u.folderView, move, changes)
			}
			if previous == math.MaxInt && !isRepeat {
				changed = plan.describe()
				m.res.Warning = cmp.Or(m.res.Warning, plan.warning())
			}
			makesProgress := len(plan.steps) > 0 && len(plan.steps) < previous
			if makesProgress && !onlyPlans {
				previous = len(plan.steps)
				return m.commitPart(ctx, in, u, move, plan)
			}
			for _, step := range plan.steps {
				switch {
				case isRepeat: // The first request has taken this step, and someone has reversed it since.
					plan.left[step.id] = true
				case !m.request.DryRun:
					plan.skip(step, api.SkipChanged)
				}
			}
			remaining = plan.left
			m.report(in, changed, plan.skipped)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return remaining, nil
}

// planStep plans to take back those of changes that still have an effect.
func (f moveFolder) planStep(u undoSelector, changes []pastChange) *undoPlan {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c pastChange) bool {
		return u.tree.Head(c.after.ID).IsLive() != c.after.IsLive()
	})
	plan := planUndo(u.tree, changes)
	if limits := f.guestLimits(u.view, f.folder.ID, f.engine); limits != nil {
		limits.limitUndo(plan)
	}
	return plan
}

// atPresentPlaces returns arrivals as if each entry had arrived where it is now. Otherwise a private file would stay in a
// shared folder merely because someone has tidied it away.
func atPresentPlaces(tree *history.Tree, arrivals []pastChange) []pastChange {
	arrivals = slices.Clone(arrivals)
	for i, c := range arrivals {
		if head := tree.Head(c.after.ID); head.IsLive() && c.after.IsLive() && !c.before.IsLive() {
			arrivals[i].after.Location = head.Location
		}
	}
	return arrivals
}

// deleteAgain adds a deletion for each arrival that is deleted already, because only that takes it out of the deleted
// files that shares see. It leaves alone what may be the last copy of its content.
func (p *undoPlan) deleteAgain(folder *meta.FolderView, withdraw command.Move, arrivals []pastChange) {
	for _, c := range arrivals {
		head := p.tree.At(c.after.ID, ^id.Revision(0))
		isDeletedAsItArrived := c.after.IsLive() && head.State == entry.Deleted && head.SameContent(c.after.Entry)
		if !isDeletedAsItArrived || c.stays != "" || p.steps[head.ID] != nil {
			continue
		}
		deletion, _, err := folder.Commit(head.Revision)
		p.tree.Fail(err)
		if deletion.Move != withdraw { // Otherwise the state machine has already withdrawn it, or has declined to.
			p.steps[head.ID] = &undoStep{id: head.ID, now: head.Entry, source: c}
		}
	}
}

// report adds the paths of one folder to the lists. A path that was to change, and then had to stay, counts as skipped.
func (m *moveUndo) report(in moveFolder, changed, skipped []api.RollbackChange) {
	isSkipped := map[string]bool{}
	slices.SortFunc(skipped, byPath)
	for _, c := range skipped {
		c.Folder = in.folder.Name
		isSkipped[c.Path] = true
		m.skipped = append(m.skipped, c)
	}
	for _, c := range changed {
		c.Folder = in.folder.Name
		if !isSkipped[c.Path] {
			m.changed = append(m.changed, c)
		}
	}
}

// noteRevision gives the result a revision whose undo reverses it. It prefers one of the folder that the request names.
func (m *moveUndo) noteRevision(in moveFolder, revision uint64) {
	isPreferred := m.res.Revision == 0 || in.folder.ID == m.named.Folder || in.folder.Name == m.res.Folder
	if revision != 0 && isPreferred {
		m.res.Folder = in.folder.Name
		m.res.Revision = revision
	}
}

// commitPart commits as much of a plan as fits into one commit. The last part has the request's key.
func (m *moveUndo) commitPart(ctx context.Context, in moveFolder, u undoSelector, move command.Move, plan *undoPlan) error {
	if err := m.checkContent(ctx, in, u, plan); err != nil {
		return err
	}
	swapped, err := undoStandIns(u.view, in.folder.ID, plan)
	if err != nil {
		return err
	}
	suspended, err := in.suspendSharesOf(ctx, u.view, in.folder, swapped, m.offline)
	if err != nil {
		return err
	}
	for _, share := range suspended {
		if !slices.Contains(m.res.Suspended, share) {
			m.res.Suspended = append(m.res.Suspended, share)
		}
	}
	cmd := command.CommitCmd{Folder: in.folder.ID, Move: move, Changes: plan.firstPart(entry.TimeOf(time.Now()))}
	if len(cmd.Changes) == len(plan.steps) {
		cmd.Key = in.key
	}
	if err := plan.tree.Err(); err != nil {
		return err
	}
	var revision uint64
	switch {
	case in.delegate != nil:
		revision, err = in.delegate.save(ctx, cmd.Key, move, plan.tree, cmd.Changes)
	case m.offline:
		if err := in.authors.AppendCommit(cmd); err != nil {
			return err
		}
		revision, err = in.queuedHead(in.folder.ID)
	default:
		for _, step := range plan.steps {
			cmd.Undoes = max(cmd.Undoes, step.source.revision)
		}
		revision, err = m.transact(ctx, in, cmd)
	}
	m.noteRevision(in, revision)
	return err
}

// checkContent fails unless the content that a plan brings back is certain to be there when it is committed.
func (m *moveUndo) checkContent(ctx context.Context, in moveFolder, u undoSelector, plan *undoPlan) error {
	if !m.offline {
		return in.checkUndoContent(ctx, u, plan)
	}
	for _, step := range plan.steps {
		// The content from before a committed revision could be pruned while the undo waits.
		isCommitted := revisions.CommittedUpTo(u.folderView, step.source.revision) == step.source.revision
		if step.value.Kind == entry.File && isCommitted {
			return in.quorum.CommitError("undo a move between folders", cluster.ErrNoQuorum, "")
		}
	}
	return nil
}

// transact commits cmd exactly. It returns 0 if an entry has just changed, which the next plan then reports.
func (m *moveUndo) transact(ctx context.Context, in moveFolder, cmd command.CommitCmd) (uint64, error) {
	by, err := in.authorOf(in.folder, in.engine)
	if err != nil {
		return 0, err
	}
	cmd.Origin = command.OriginTransaction
	out, err := in.submit(ctx, by, "undo", cmd)
	switch {
	case err != nil, out.Reason == meta.ReasonStale:
		return 0, err
	case out.Kind == meta.Refused:
		return 0, fmt.Errorf("undo the move in folder %q: %s", in.folder.Name, out.Reason)
	}
	m.res.OnDisk = by.WaitOnDisk(ctx, out.Revision) && m.res.OnDisk
	return uint64(out.Revision), nil
}

// firstPart returns as many of the plan's changes as fit into one commit, and leave a valid tree: deletions from the
// bottom up, and then the rest from the top down.
func (p *undoPlan) firstPart(saved entry.Time) []entry.Change {
	var deletions, others []entry.Change
	paths := map[entry.ID]id.Path{}
	for _, c := range p.changes(saved) {
		if c.New.Exists() {
			paths[c.ID] = p.pathAfter(c.ID)
			others = append(others, c)
		} else {
			paths[c.ID] = p.tree.Path(c.ID)
			deletions = append(deletions, c)
		}
	}
	slices.SortFunc(deletions, func(a, b entry.Change) int { return cmp.Compare(paths[b.ID], paths[a.ID]) })
	slices.SortFunc(others, func(a, b entry.Change) int { return cmp.Compare(paths[a.ID], paths[b.ID]) })
	all := slices.Concat(deletions, others)
	return all[:command.Fitting(all)]
}
