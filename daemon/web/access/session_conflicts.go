package access

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/history/conflicts"
	"github.com/lockstep-sync/lockstep/internal/diff3"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxMerged is the size in bytes of the largest merge: each of the two versions may have added a whole file.
const maxMerged = 2 * diff3.MaxSize

// conflictOperations has the handlers by which a device or a person sees and resolves open conflicts.
type conflictOperations struct{ session *Session }

func (s *sight) conflicts() conflicts.Shared {
	return s.access.shares.opts.Conflicts.ForShare(s.view, s.share.Folder, s.access.folder)
}

func (o conflictOperations) list(_ context.Context, r api.ConflictsRequest, emit func(api.Conflict) error) error {
	if r.All {
		return ErrNotOffered
	}
	all, err := o.session.selectFolders(r.Folder)
	if err != nil {
		return err
	}
	for _, a := range all {
		var open []api.Conflict
		err := a.look(func(s *sight) (err error) {
			open, err = s.conflicts().List()
			return err
		})
		if err != nil {
			return err
		}
		for _, conflict := range open {
			if err := emit(conflict); err != nil {
				return callerError{err}
			}
		}
	}
	return nil
}

func (o conflictOperations) show(_ context.Context, r api.ConflictRequest) (d api.ConflictDetail, _ error) {
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return d, err
	}
	err = a.look(func(s *sight) (err error) {
		if d, err = s.conflicts().Show(r.Number); err != nil {
			return err
		}
		authors := []string{d.WinnerNode, d.LoserNode}
		for _, side := range []*api.ConflictSide{d.Current, d.Other} {
			if side != nil {
				authors = append(authors, side.Node)
			}
		}
		d.Titles, err = s.titlesOf(authors...)
		return err
	})
	return d, err
}

// titlesOf returns what pages call the authors with the given names.
func (s *sight) titlesOf(authors ...string) (spelling.Titles, error) {
	names, err := s.view.NodeNames()
	if err != nil {
		return nil, err
	}
	titles := spelling.Titles{}
	for node, name := range names {
		if slices.Contains(authors, name) {
			titles[name] = history.AuthorTitle(s.view, node, name)
		}
	}
	return titles, nil
}

// conflictProblem describes the oldest of a folder's open conflicts, if it has any.
func (s *sight) conflictProblem() ([]Problem, error) {
	open, err := s.view.In(s.share.Folder).OpenConflictRecords()
	if err != nil || len(open) == 0 {
		return nil, err
	}
	d, err := s.conflicts().Show(open[0].Number)
	if err != nil {
		return nil, err
	}
	titles, err := s.titlesOf(d.WinnerNode, d.LoserNode)
	if err != nil {
		return nil, err
	}
	authors := fmt.Sprintf("by both %s and %s", titles.Of(d.WinnerNode), titles.Of(d.LoserNode))
	if d.WinnerNode == d.LoserNode {
		authors = "twice at once by " + titles.Of(d.WinnerNode)
	}
	problem := Problem{
		Message: fmt.Sprintf("“%s” in %s was changed %s. Both versions are kept.",
			api.InertPath(id.Path(d.Path)), cmp.Or(s.access.title, s.access.folder), authors),
		Hint:     "Compare them, and merge them or choose one.",
		Conflict: d.ID,
	}
	if len(open) > 1 {
		problem.Message += fmt.Sprintf(" There are %d such conflicts in this folder.", len(open))
	}
	if !s.share.Write {
		problem.Hint = "Someone who can change this folder has to choose between them."
	}
	return []Problem{problem}, nil
}

// resolve commits a resolution as one save of the share. A repeated request finds the conflict closed, and changes nothing.
func (o conflictOperations) resolve(ctx context.Context, r api.ResolveRequest, with io.Reader) (api.ResolveResult, error) {
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return api.ResolveResult{}, err
	}
	if !a.share.Write {
		return api.ResolveResult{}, pathError(reason.DriveReadOnly, "")
	}
	isMerge := r.Keep == api.KeepWith
	if r.IfUnchangedSince == 0 || isMerge != (r.With != nil) {
		return api.ResolveResult{}, errInvalid
	}
	if err := a.memory.rewinds.Acquire(ctx, 1); err != nil {
		return api.ResolveResult{}, ErrUnavailable
	}
	defer a.memory.rewinds.Release(1)

	keep := r.Keep
	if isMerge { // That is to keep the current version, and to save the merge over it.
		keep = api.KeepCurrent
	}
	var plan conflicts.Plan
	err = a.look(func(s *sight) (err error) {
		plan, err = s.conflicts().Plan(r.Number, keep, r.IfUnchangedSince)
		return err
	})
	if err != nil {
		return api.ResolveResult{}, err
	}
	var revision id.Revision
	if isMerge {
		revision, err = a.saveMerge(ctx, plan, r.With.Size, with)
	} else {
		revision, err = a.restore(ctx, plan.Changes)
	}
	if err != nil {
		return api.ResolveResult{}, a.explainFull(err)
	}
	result := api.ResolveResult{Revision: uint64(revision), OnDisk: true, KeptAs: api.DisplayPath(plan.KeptAs)}
	err = a.look(func(s *sight) (err error) {
		result.Conflict, err = s.conflicts().Outcome(r.Number)
		return err
	})
	return result, err
}

// saveMerge commits a plan together with new content for the current version.
func (a *Access) saveMerge(ctx context.Context, plan conflicts.Plan, size int64, data io.Reader) (id.Revision, error) {
	if !plan.Current.IsLive() || plan.Current.Kind != entry.File {
		return 0, conflicts.ErrImpossible
	}
	if size < 0 || size > maxMerged || data == nil {
		return 0, errInvalid
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(data, text); err != nil {
		return 0, errInvalid
	}
	if id.Sum(text) == plan.Current.Hash { // The drive would commit nothing.
		return a.restore(ctx, plan.Changes)
	}
	save := api.DriveChange{Action: api.DriveSave, Path: api.RawPath(plan.Path), Base: new(drive.EntryOf(plan.Current)), Size: size}
	saved, err := a.commit(ctx, save, bytes.NewReader(text), plan.Changes...)
	return id.Revision(saved.Revision), err
}
