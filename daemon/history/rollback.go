package history

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Rollback commits a new revision that returns the target to an earlier state. With r.DryRun it
// emits the changes instead.
func (s *Service) Rollback(ctx context.Context, r control.RollbackRequest, emit func(control.RollbackChange) error) (control.RollbackResult, error) {
	var res control.RollbackResult
	f, e, p, err := s.folders.Resolve(r.Target)
	if err != nil {
		return res, err
	}
	res.Folder, res.DryRun = f.Name, r.DryRun
	res.Path, res.PathB64 = control.EncodePath(string(p))
	if e != nil && !r.DryRun {
		if err := s.prepareRollback(ctx, e, r); err != nil {
			return res, err
		}
	}
	v := s.machine.View()
	defer v.Close()
	c, err := s.resolve(v, f, p, r.Rev)
	if err != nil {
		return res, err
	}
	head, err := v.Head(f.ID)
	if err != nil {
		return res, err
	}
	res.Target, res.Previous, res.Notice = uint64(c.Revision), uint64(head.Revision), c.notice
	if err := checkKnown(v, f, p); err != nil {
		return res, err
	}
	if err := checkSeen(v, f, p, id.Revision(r.Seen), head.Revision); err != nil {
		return res, err
	}
	source, err := rollbackSource(v, f, p, c.Revision, head.Revision)
	if err != nil {
		return res, err
	}
	if err := s.checker.CheckRestorable(ctx, v, f, source, c.Revision, head.Revision); err != nil {
		return res, err
	}
	if r.DryRun {
		return res, rollbackChanges(ctx, v, f.ID, p, source, &res, emit)
	}
	cmd := meta.RollbackCmd{Folder: f.ID, Path: p, Target: c.Revision, TargetHash: c.Hash.Prefix(), Message: r.Message}
	if e == nil {
		return res, control.Errorf(control.CodeFailed, "folder %q is not on this node; roll it back on a node that syncs it", f.Name)
	}
	commit, err := s.submitRollback(ctx, e, "roll back", r.Target, cmd)
	if err != nil || commit.Revision == 0 {
		return res, err
	}
	// Other revisions may have been committed since head was read. An undo must keep them.
	res.Previous, res.Revision = uint64(commit.Revision-1), uint64(commit.Revision)
	after := s.machine.View()
	defer after.Close()
	// Count paths, as the dry run does, rather than entries.
	err = after.Compare(f.ID, "", commit.Revision-1, commit.Revision, func(_, _ meta.Version) error { res.Changes++; return nil })
	if err != nil {
		return res, err
	}
	x, err := lastChange(after, f.ID, p, head.Revision, commit.Revision-1)
	if x.Revision != 0 {
		res.Notice = fmt.Sprintf("%s changed in revision %d, just before the rollback, and was also rolled back to revision %d", displayPath(x.Path), x.Revision, res.Target)
	}
	res.OnDisk = folders.WaitApplied(ctx, e, commit.Revision)
	return res, err
}

// prepareRollback commits local changes, so that history preserves what the rollback replaces. If
// r.Seen is set, it also catches up with the leader, so that checkSeen has the current head.
func (s *Service) prepareRollback(ctx context.Context, e *folder.Engine, r control.RollbackRequest) (err error) {
	if err := flush(ctx, e); err != nil {
		return s.quorum.CommitError("commit local changes before the rollback", err, "nothing was rolled back")
	}
	if r.Seen != 0 {
		_, err = s.quorum.Freshness(ctx, true)
	}
	return err
}

// rollbackSource returns the path whose state at target a rollback gives to p. That is p, unless p did
// not exist then and a file has been renamed to it. It refuses a directory that was renamed.
func rollbackSource(v *meta.View, f meta.Folder, p id.Path, target, head id.Revision) (id.Path, error) {
	if p == "" {
		return p, nil
	}
	then, _, err1 := v.At(f.ID, p, target)
	now, _, err2 := v.At(f.ID, p, head)
	old, err3 := v.PathAt(f.ID, p, target, head)
	if err := errors.Join(err1, err2, err3); err != nil || old == "" || then.Entry.Kind != meta.Absent {
		return p, err
	}
	if now.Entry.Kind == meta.Dir {
		return p, control.Errorf(control.CodeFailed, "the directory %s was named %s at revision %d", displayPath(p), displayPath(old), target).
			WithHint("roll back %s:%s@%d to restore it under that name", f.Name, displayPath(old), target)
	}
	return old, nil
}

// checkSeen returns an error if seen is not 0 and a path within p has changed since.
func checkSeen(v *meta.View, f meta.Folder, p id.Path, seen, head id.Revision) error {
	const hint = "nothing was rolled back; preview the rollback again"
	if seen == 0 {
		return nil
	}
	if seen > head {
		return control.Errorf(control.CodeFailed, "folder %q has no revision %d", f.Name, seen).WithHint(hint)
	}
	x, err := lastChange(v, f.ID, p, seen, head)
	if err != nil || x.Revision == 0 {
		return err
	}
	return control.Errorf(control.CodeFailed, "%s changed in revision %d, after your preview at revision %d", displayPath(x.Path), x.Revision, seen).WithHint(hint)
}

// lastChange returns a newest version within p from the revisions in (after, last], or the zero
// Version if there is none.
func lastChange(v *meta.View, f id.Folder, p id.Path, after, last id.Revision) (found meta.Version, err error) {
	err = v.Versions(f, p, last, after+1, func(x meta.Version) error {
		found = x
		return errStop
	})
	return found, ignoreStop(err)
}

// flush commits the folder's local changes.
func flush(ctx context.Context, e *folder.Engine) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	return e.Flush(ctx)
}

// submitRollback commits cmd and returns the new commit, which is zero if nothing changed. op and t
// describe the request in errors.
func (s *Service) submitRollback(ctx context.Context, e *folder.Engine, op string, t control.Target, cmd meta.RollbackCmd) (meta.Commit, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := s.quorum.WaitLeader(ctx); err != nil {
		return meta.Commit{}, s.quorum.CommitError(op, err, "")
	}
	out, err := e.Submit(ctx, cmd)
	if err != nil {
		return meta.Commit{}, s.quorum.CommitError(op, err, cluster.HintQueued)
	}
	if out.Kind == meta.Refused {
		return meta.Commit{}, control.Errorf(control.CodeFailed, "%s %s: %s", op, t, out.Reason)
	}
	v := s.machine.View()
	defer v.Close()
	commit, _, err := v.Commit(cmd.Folder, out.Revision)
	return commit, err
}

// rollbackChanges emits and counts the changes that a rollback of p would make.
func rollbackChanges(ctx context.Context, v *meta.View, f id.Folder, p, source id.Path, res *control.RollbackResult, emit func(control.RollbackChange) error) error {
	head, target := id.Revision(res.Previous), id.Revision(res.Target)
	res.Counts = map[string]uint64{"create": 0, "modify": 0, "attributes": 0, "delete": 0}
	report := func(path id.Path, prev, cur meta.Entry) error {
		res.Changes++
		c := control.RollbackChange{Action: action(prev, cur, ""), Kind: cur.Kind.String(), Size: cur.Size}
		if cur.Kind == meta.Absent {
			c.Kind, c.Size = prev.Kind.String(), prev.Size
		}
		res.Counts[c.Action]++
		c.Path, c.PathB64 = control.EncodePath(string(path))
		if err := ctx.Err(); err != nil {
			return err
		}
		return emit(c)
	}
	if source != p {
		then, _, err1 := v.At(f, source, target)
		now, _, err2 := v.At(f, p, head)
		if err := errors.Join(err1, err2); err != nil || now.Entry.Equivalent(then.Entry) {
			return err
		}
		return report(p, now.Entry, then.Entry)
	}
	if err := rollbackParents(v, f, p, head, target, report); err != nil {
		return err
	}
	return v.Compare(f, p, target, head, func(then, now meta.Version) error { return report(then.Path, now.Entry, then.Entry) })
}

// rollbackParents reports the parent directories that a rollback of p would recreate.
func rollbackParents(v *meta.View, f id.Folder, p id.Path, head, target id.Revision, report func(id.Path, meta.Entry, meta.Entry) error) error {
	if p == "" {
		return nil
	}
	if then, _, err := v.At(f, p, target); err != nil || then.Entry.Kind == meta.Absent {
		return err
	}
	for i, c := range []byte(p) {
		if c != '/' {
			continue
		}
		now, _, err := v.At(f, p[:i], head)
		if err != nil {
			return err
		}
		switch now.Entry.Kind {
		case meta.Dir:
		case meta.Absent:
			if err := report(p[:i], meta.Entry{}, meta.Entry{Kind: meta.Dir}); err != nil {
				return err
			}
		default:
			return control.Errorf(control.CodeFailed, "roll back %s: %s is now a %s", displayPath(p), displayPath(p[:i]), now.Entry.Kind).
				WithHint("roll back %s instead", displayPath(p[:i]))
		}
	}
	return nil
}
