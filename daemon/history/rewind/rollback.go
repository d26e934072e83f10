package rewind

import (
	"context"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func (s *Service) rollback(
	ctx context.Context, r api.RollbackRequest, emit func(api.RollbackChange) error,
) (api.RollbackResult, error) {
	var res api.RollbackResult
	f, engine, p, err := s.resolve(r.Target)
	if err != nil {
		return res, err
	}
	res.Folder = f.Name
	res.DryRun = r.DryRun
	res.Path, res.PathB64 = api.EncodePath(string(p))
	by, err := s.authorOf(f, engine)
	if err != nil {
		return res, err
	}
	// Local changes are saved before planning, so that history has what the rollback replaces.
	offline := false
	if !r.DryRun {
		if offline, err = s.prepareRollback(ctx, by, engine, r); err != nil {
			return res, author.NamePausedFolder(err, f.Name)
		}
	}
	v, err := s.planningView(f.ID, r.Rev, r.DryRun, offline)
	if err != nil {
		return res, err
	}
	defer v.Close()
	folderView := v.In(f.ID)
	head, err := folderView.Head()
	if err != nil {
		return res, err
	}
	p, named, err := locate(folderView, r.Target, p, head.Revision)
	if err != nil {
		return res, err
	}
	target, err := s.resolver.Resolve(v, f, p, r.Rev)
	if err != nil {
		return res, err
	}
	res.Target = revisions.PublicNumber(folderView, target.Revision)
	res.Previous = revisions.PublicNumber(folderView, head.Revision)
	res.Notice = target.Notice
	if err := revisions.CheckKnown(folderView, f, p); err != nil {
		return res, err
	}
	if err := checkSeen(v, f, p, r.IfUnchangedSince, head.Revision); err != nil {
		return res, err
	}
	// The old state may be under another path: the file was renamed since, or the save became a conflict copy.
	source, err := rollbackSource(v, f, target.Path, target.Revision, head.Revision)
	if err != nil {
		return res, err
	}
	diverted := target.Path != p
	from, to, err := restoredFile(folderView, named, target.Revision)
	if err != nil {
		return res, err
	}
	follows := false // whether the path alone would lead to another result
	if from != "" && !diverted {
		follows = from != source || to != p
		source = from
		p = to
	}
	if named.State == entry.Deleted && named.Kind == entry.Dir {
		// A rollback goes by paths, and would make the old directory again.
		if revisions.PlaceNow(folderView.Entries(), named.ID, named.Revision-1) != p {
			return res, api.ErrEntryGone()
		}
	}
	res.Path, res.PathB64 = api.EncodePath(string(p))
	purged, err := countPurged(folderView, f, source, target.Revision, head.Revision)
	if err != nil {
		return res, err
	}
	res.Purged = purged
	res.Notice, res.Actions = revisions.NotePurged(res.Notice, purged, s.hasCheckpoints)
	changes := func(fn func(folder.Edit) error) error {
		return rollbackEdits(folderView, p, source, target.Revision, head.Revision, fn)
	}
	if limits := s.guestLimits(v, f.ID, engine); limits != nil {
		if changes, err = limits.limitRollback(changes, target.Revision); err != nil {
			return res, err
		}
		skipped, notice := limits.report()
		res.Skipped = skipped
		res.Notice = revisions.JoinNotices(res.Notice, notice)
	}
	// A save that ended up at another path has to be copied to p. No command does that, so it takes a
	// local edit, which only a machine that sends its edits can make.
	copiesLocally := diverted && engine != nil && engine.Editor().SendsEdits() && !r.DryRun
	suspendShares := func(byPath bool) error {
		entries, err := rollbackStandIns(v, f.ID, p, source, target.Revision, head.Revision, changes, byPath)
		if err != nil {
			return err
		}
		res.Suspended, err = s.suspendSharesOf(ctx, v, f, entries, offline)
		return err
	}
	if offline || copiesLocally {
		if err := suspendShares(true); err != nil {
			return res, err
		}
		changes = includedBy(engine, changes)
		if err := tallyRollback(folderView, changes, target.Revision, head.Revision, &res); err != nil {
			return res, err
		}
		err := s.rollBackLocally(ctx, engine, f, changes, &res)
		return res, err
	}
	if diverted && !r.DryRun {
		return res, reason.Errorf(reason.RollbackNotSent(), "%s", target.Notice)
	}
	// No machine could sync a head whose content is lost.
	if err := s.checker.CheckRestorable(ctx, v, f, source, target.Revision, head.Revision); err != nil {
		return res, err
	}
	if r.DryRun {
		err := previewRollback(ctx, folderView, changes, target.Revision, head.Revision, &res, emit)
		return res, err
	}
	if err := suspendShares(s.delegate != nil); err != nil {
		return res, err
	}
	if s.delegate != nil {
		if err := tallyRollback(folderView, changes, target.Revision, head.Revision, &res); err != nil {
			return res, err
		}
		res.Revision, err = s.delegate.saveEdits(ctx, s.key, folderView, target.Revision, changes)
		res.OnDisk = true // A share sees history itself.
		return res, err
	}
	// The command names the target, not the changes, which the state machine computes when it applies it.
	cmd := command.RollbackCmd{
		Folder: f.ID, Path: p, Target: target.Revision, TargetHash: target.Hash.Prefix(), Message: r.Message,
		Reopen: true, Follow: follows, Key: s.key,
	}
	if follows && !named.IsLive() {
		cmd.Undelete = []id.Path{source}
	}
	commit, err := s.submitRollback(ctx, by, "roll back", r.Target, cmd)
	if err != nil {
		return res, err
	}
	if commit.Revision == 0 {
		return res, nil // There was nothing to change.
	}
	// Other revisions may have been committed since head was read. An undo must keep them.
	res.Previous = uint64(commit.Revision - 1)
	res.Revision = uint64(commit.Revision)
	after := s.views.Committed()
	defer after.Close()
	var counter revisions.Counter
	err = after.In(f.ID).Compare("", commit.Revision-1, commit.Revision, func(was, now meta.Version) error {
		counter.Add(was, now)
		warnIfRulesChange(&res.Warning, was.Path, was.Entry, now.Entry)
		return nil
	})
	if err != nil {
		return res, err
	}
	setTotals(&res, &counter)
	// A change that was committed after planning has been rolled back too, which the user may not expect.
	unplanned, err := revisions.LastChange(after.In(f.ID), p, head.Revision, commit.Revision-1)
	if unplanned.Revision != 0 {
		const text = "%s changed in revision %d, just before the rollback, and was also rolled back to revision %d"
		res.Notice = fmt.Sprintf(text, api.InertPath(unplanned.Path), unplanned.Revision, res.Target)
	}
	res.OnDisk = by.WaitOnDisk(ctx, commit.Revision)
	return res, err
}

// prepareRollback calls saveChanges. If r.Seen is set, it also catches up with the leader, so that
// checkSeen has the current head.
func (s *Service) prepareRollback(
	ctx context.Context, by author.Author, e *folder.Engine, r api.RollbackRequest,
) (offline bool, err error) {
	if offline, err = s.saveChanges(ctx, by, e); err != nil {
		return false, s.quorum.CommitError("commit local changes before the rollback", err, "nothing was rolled back")
	}
	if r.IfUnchangedSince != 0 && !offline {
		_, err = s.quorum.Freshness(ctx, true)
	}
	return offline, err
}

// editList calls fn for each change of a rollback, parents first.
type editList func(fn func(folder.Edit) error) error

func listOf(edits []folder.Edit) editList {
	return func(fn func(folder.Edit) error) error {
		for _, x := range edits {
			if err := fn(x); err != nil {
				return err
			}
		}
		return nil
	}
}

// includedBy leaves out the edits of paths that this node does not sync.
func includedBy(e *folder.Engine, edits editList) editList {
	return func(fn func(folder.Edit) error) error {
		return edits(func(x folder.Edit) error {
			if !e.Editor().Includes(x) {
				return nil
			}
			return fn(x)
		})
	}
}

func (s *Service) rollBackLocally(
	ctx context.Context, e *folder.Engine, f meta.Folder, changes editList, res *api.RollbackResult,
) error {
	var edits []folder.Edit
	err := changes(func(x folder.Edit) error {
		edits = append(edits, x)
		warnIfRulesChange(&res.Warning, x.Path, x.Old, x.New)
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	if len(edits) == 0 {
		return nil
	}
	res.Local = true
	res.OnDisk = true
	res.Revision, err = s.editLocally(ctx, e, f.ID, edits)
	if e.Inspect().HeldDeletes() > 0 {
		res.Notice = revisions.JoinNotices(res.Notice, deletionsHeld)
		res.Actions = append(res.Actions, approval(f)...)
	}
	return err
}

// rollbackSource returns the path whose state at target a rollback gives to p. That is p, unless p did
// not exist then and a file has been renamed to it. It refuses a directory that was renamed.
func rollbackSource(v *meta.View, f meta.Folder, p id.Path, target, head id.Revision) (id.Path, error) {
	if p == "" {
		return p, nil
	}
	folder := v.In(f.ID)
	then, _, err := folder.At(p, target)
	if err != nil {
		return p, err
	}
	now, _, err := folder.At(p, head)
	if err != nil {
		return p, err
	}
	old, err := folder.PathAt(p, target, head)
	if err != nil {
		return p, err
	}
	if old == "" || then.Entry.Kind != entry.Absent {
		return p, nil
	}
	if now.Entry.Kind == entry.Dir {
		return p, reason.Errorf(reason.RollbackRenamed(fmt.Sprintf("%s:%s@%s", f.Name, api.DisplayPath(old), revisions.Label(folder, target))), "the directory %s was named %s at revision %s",
			api.DisplayPath(p), api.DisplayPath(old), revisions.Label(folder, target))
	}
	return old, nil
}

// checkSeen returns an error if number is not 0 and a path within p has changed since.
func checkSeen(v *meta.View, f meta.Folder, p id.Path, number uint64, head id.Revision) error {
	seen := id.Revision(number)
	if seen == 0 {
		return nil
	}
	folder := v.In(f.ID)
	if api.IsQueued(number) {
		i := slices.IndexFunc(folder.Queued(), func(c meta.Commit) bool { return revisions.SaveID(c) == number })
		if i < 0 { // Other nodes' changes may now precede it.
			return reason.Errorf(reason.RollbackPreviewStale(), "queued saves have been committed since your preview")
		}
		seen = folder.Queued()[i].Revision
	} else if seen > revisions.CommittedUpTo(folder, head) {
		return reason.Errorf(reason.RollbackPreviewStale(), "folder %q has no revision %d", f.Name, seen)
	}
	x, err := revisions.LastChange(folder, p, seen, head)
	if err != nil {
		return err
	}
	if x.Revision == 0 {
		return nil
	}
	return reason.Errorf(reason.RollbackPreviewStale(), "%s changed in revision %s, after your preview at revision %s",
		api.DisplayPath(x.Path), revisions.Label(folder, x.Revision), revisions.Label(folder, seen))
}

// submitRollback commits cmd and returns the new commit, which is zero if nothing changed. op and t
// describe the request in errors.
func (s *Service) submitRollback(
	ctx context.Context, by author.Author, op string, t api.Target, cmd command.RollbackCmd,
) (meta.Commit, error) {
	out, err := s.submit(ctx, by, op, cmd)
	if err != nil {
		return meta.Commit{}, err
	}
	if out.Kind == meta.Refused {
		return meta.Commit{}, fmt.Errorf("%s %s: %s", op, t, out.Reason)
	}
	v := s.views.Committed()
	defer v.Close()
	commit, _, err := v.In(cmd.Folder).Commit(out.Revision)
	return commit, err
}

// previewRollback counts the changes that a rollback would make. It emits what it has counted, so that a move is one item.
func previewRollback(
	ctx context.Context, v *meta.FolderView, changes editList, target, head id.Revision,
	res *api.RollbackResult, emit func(api.RollbackChange) error,
) error {
	res.Counts = map[string]uint64{"create": 0, "modify": 0, "attributes": 0, "rename": 0, "delete": 0}
	noted := func(fn func(folder.Edit) error) error {
		return changes(func(x folder.Edit) error {
			warnIfRulesChange(&res.Warning, x.Path, x.Old, x.New)
			if err := ctx.Err(); err != nil {
				return err
			}
			return fn(x)
		})
	}
	counter, err := countRollback(v, noted, target, head)
	if err != nil {
		return err
	}
	setTotals(res, counter)
	for x := range counter.Entries() {
		res.Counts[x.Action]++
		c := api.RollbackChange{Action: x.Action, Kind: x.Kind.String(), Size: x.Size, Edited: x.Edited}
		c.Path, c.PathB64 = api.EncodePath(string(x.Path))
		c.From, c.FromB64 = api.EncodePath(string(x.From))
		if err := emit(c); err != nil {
			return err
		}
	}
	return nil
}

// rollbackEdits lists the changes that give p the state that source had at target.
func rollbackEdits(
	v *meta.FolderView, p, source id.Path, target, head id.Revision, fn func(folder.Edit) error,
) error {
	report := func(path id.Path, prev, cur entry.Entry) error {
		return fn(folder.Edit{Path: path, Old: prev, New: cur})
	}
	if source != p {
		then, _, err := v.At(source, target)
		if err != nil {
			return err
		}
		now, _, err := v.At(p, head)
		if err != nil {
			return err
		}
		then.Entry = revisions.EntryAt(then, target)
		if now.Entry.Equivalent(then.Entry) {
			return nil
		}
		if err := missingParents(v, p, head, report); err != nil {
			return err
		}
		return report(p, now.Entry, then.Entry)
	}
	if err := rollbackParents(v, p, head, target, report); err != nil {
		return err
	}
	entries := v.Entries()
	return v.Compare(p, target, head, func(then, now meta.Version) error {
		// A file stays if it existed at the target, but history does not have it.
		old := entries.At(now.ID, target)
		if err := entries.Err(); err != nil {
			return err
		}
		forgotten := then.Entry.Kind == entry.Absent && old.State == entry.Forgotten
		if then.Purged || forgotten {
			return nil
		}
		return report(then.Path, now.Entry, then.Entry)
	})
}

// rollbackParents reports the parent directories that a rollback of p would recreate.
func rollbackParents(
	folder *meta.FolderView, p id.Path, head, target id.Revision,
	report func(id.Path, entry.Entry, entry.Entry) error,
) error {
	if p == "" {
		return nil
	}
	self, _, err := folder.At(p, target)
	if err != nil {
		return err
	}
	if self.Entry.Kind == entry.Absent {
		return nil
	}
	for i, c := range []byte(p) {
		if c != '/' {
			continue
		}
		now, _, err := folder.At(p[:i], head)
		if err != nil {
			return err
		}
		then, _, err := folder.At(p[:i], target)
		if err != nil {
			return err
		}
		switch now.Entry.Kind {
		case entry.Dir:
		case entry.Absent:
			if err := report(p[:i], entry.Entry{}, then.Entry); err != nil {
				return err
			}
		default:
			obstructed := reason.PathObstructed().WithHint("roll back " + shell.Quote(api.DisplayPath(p[:i])) + " instead")
			return reason.Errorf(obstructed, "roll back %s: %s is now a %s",
				api.DisplayPath(p), api.DisplayPath(p[:i]), now.Entry.Kind)
		}
	}
	return nil
}

// countPurged counts the purged files that a rollback of p skips. It fails if p itself is one.
func countPurged(folder *meta.FolderView, f meta.Folder, p id.Path, target, head id.Revision) (files int, err error) {
	if f.Purges == 0 {
		return 0, nil
	}
	err = folder.Compare(p, target, head, func(then, _ meta.Version) error {
		if !then.Purged {
			return nil
		}
		files++
		if then.Path == p {
			return revisions.PurgedError(f.Name, then)
		}
		return nil
	})
	return files, err
}

// deletionsHeld is the notice of a local rollback or undo that has deleted much. approval returns its actions.
const deletionsHeld = "deletions are held for approval"

func approval(f meta.Folder) []action.Action {
	return []action.Action{action.Approve(f.Name).If("to sync them")}
}
