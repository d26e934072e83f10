package access

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/history/rewind"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// maxItems limits the items of one log or revision. It is above any page of the files API.
	maxItems = 10 * api.MaxListLimit
	// undoWindow is how long a login can take back a change. After that, what it has replaced is history.
	undoWindow = time.Hour
)

// historyOperations has a session's handlers that read or bring back the past. Only undoOwn is for logins.
type historyOperations struct{ session *Session }

// resolve returns the access for a target, and the target to use in its place.
func (s *Session) resolve(t api.Target) (*Access, api.Target, error) {
	if t.Local != "" || t.Checkpoint != "" {
		return nil, api.Target{}, ErrNotOffered
	}
	a, err := s.Access(t.Folder)
	if err != nil {
		return nil, api.Target{}, err
	}
	return a, api.Target{Folder: a.folder, Rel: t.Rel, Entry: t.Entry}, checkPath(id.Path(t.Rel))
}

// library returns the history that shows the moves between the session's folders.
func (s *Session) library() (*history.Library, error) {
	v := s.shares.opts.Machine.View()
	defer v.Close()
	grants, err := s.grants(v)
	if err != nil {
		return nil, err
	}
	var folders []id.Folder
	for _, g := range grants {
		folders = append(folders, g.share.Folder)
	}
	return s.shares.opts.History.ShowingMovesBetween(folders), nil
}

func (o historyOperations) list(ctx context.Context, r api.ListRequest) (api.ListPage, error) {
	a, target, err := o.session.resolve(r.Target)
	if err != nil {
		return api.ListPage{}, err
	}
	page, err := a.shares.opts.History.List(ctx, api.ListRequest{
		Target: target, Rev: r.Rev, Deleted: r.Deleted, Recursive: r.Recursive, Prefix: r.Prefix, Search: r.Search,
		After: r.After, Cursor: r.Cursor, Limit: r.Limit,
	})
	if ended := a.newGuard().check(); ended != nil { // See guarded.
		return api.ListPage{}, ended
	}
	return page, err
}

func (o historyOperations) log(
	ctx context.Context, r api.LogRequest, emit func(api.LogEntry) error,
) (api.Freshness, error) {
	a, target, err := o.session.resolve(r.Target)
	if err != nil {
		return api.Freshness{}, err
	}
	if len(r.Match) > 0 {
		return api.Freshness{}, ErrNotOffered
	}
	library, err := o.session.library()
	if err != nil {
		return api.Freshness{}, err
	}
	_, err = library.Log(ctx, api.LogRequest{
		Target: target, Limit: limitTo(r.Limit, maxItems), Since: r.Since, Until: r.Until,
		Before: r.Before, Through: r.Through, Sample: r.Sample, Steps: r.Steps,
	}, guarded(a, emit))
	return api.Freshness{}, err
}

func (o historyOperations) show(ctx context.Context, r api.ShowRequest, emit func(api.ShowItem) error) error {
	a, target, err := o.session.resolve(r.Target)
	if err != nil {
		return err
	}
	request := api.ShowRequest{Target: target, Rev: r.Rev, Limit: limitTo(r.Limit, maxItems)}
	library, err := o.session.library()
	if err != nil {
		return err
	}
	return library.Show(ctx, request, guarded(a, emit))
}

func (o historyOperations) undo(
	ctx context.Context, r api.UndoRequest, emit func(api.RollbackChange) error,
) (api.UndoResult, error) {
	a, target, err := o.session.resolve(r.Target)
	if err != nil {
		return api.UndoResult{}, err
	}
	request := api.UndoRequest{Key: r.Key, Target: target, Rev: r.Rev, DryRun: r.DryRun, IfUnchangedSince: r.IfUnchangedSince}
	all, err := o.session.accesses()
	if err != nil {
		return api.UndoResult{}, err
	}
	return rewindAs(ctx, a, func(s *rewind.Service) (api.UndoResult, error) {
		for _, other := range all {
			if other.share.Write && !other.share.UploadOnly && other.share.Root == entry.Root {
				s.AlsoThrough(other.rewinder())
			}
		}
		return s.Undo(ctx, request, guarded(a, emit))
	})
}

func (o historyOperations) undelete(
	ctx context.Context, r api.UndeleteRequest, emit func(api.RollbackChange) error,
) (api.UndeleteResult, error) {
	a, target, err := o.session.resolve(r.Target)
	if err != nil {
		return api.UndeleteResult{}, err
	}
	request := api.UndeleteRequest{Key: r.Key, Target: target, All: r.All, Since: r.Since, DryRun: r.DryRun}
	return rewindAs(ctx, a, func(s *rewind.Service) (api.UndeleteResult, error) {
		return s.Undelete(ctx, request, guarded(a, emit))
	})
}

func (o historyOperations) rollback(
	ctx context.Context, r api.RollbackRequest, emit func(api.RollbackChange) error,
) (api.RollbackResult, error) {
	a, target, err := o.session.resolve(r.Target)
	if err != nil {
		return api.RollbackResult{}, err
	}
	request := api.RollbackRequest{
		Key: r.Key, Target: target, Rev: r.Rev, DryRun: r.DryRun, IfUnchangedSince: r.IfUnchangedSince,
	}
	return rewindAs(ctx, a, func(s *rewind.Service) (api.RollbackResult, error) {
		return s.Rollback(ctx, request, guarded(a, emit))
	})
}

// undoOwn takes back the whole of one recent revision by a login. It emits no paths, because those of history
// start at the top of the folder.
func (o historyOperations) undoOwn(
	ctx context.Context, r api.UndoRequest, _ func(api.RollbackChange) error,
) (api.UndoResult, error) {
	a, _, err := o.session.resolve(r.Target)
	if err != nil {
		return api.UndoResult{}, err
	}
	if r.Target.Entry != "" {
		return api.UndoResult{}, ErrNotOffered
	}
	if r.Rev == nil || r.Rev.Kind != api.RevNumber {
		return api.UndoResult{}, errNotUndoable
	}
	request := api.UndoRequest{
		Target: api.Target{Folder: a.folder}, Rev: &api.Rev{Kind: api.RevNumber, Number: r.Rev.Number},
		DryRun: r.DryRun, Key: r.Key,
	}
	result, err := rewindAs(ctx, a, func(s *rewind.Service) (api.UndoResult, error) {
		if err := a.look(func(s *sight) error { return s.checkUndoable(id.Revision(r.Rev.Number)) }); err != nil {
			return api.UndoResult{}, err
		}
		return s.Undo(ctx, request, func(api.RollbackChange) error { return nil })
	})
	if err != nil {
		return api.UndoResult{}, err
	}
	return api.UndoResult{
		Folder: a.folder, Node: a.share.Name, Undone: result.Undone, Revision: result.Revision, DryRun: result.DryRun,
		Changes: result.Changes, Counts: result.Counts, Tally: result.Tally, Skipped: result.Skipped, OnDisk: result.OnDisk,
	}, nil
}

// checkUndoable refuses a revision unless the login has made it recently, and all that it has changed is still
// within reach. Otherwise the outcome would show what has become of a file that was moved out.
func (s *sight) checkUndoable(r id.Revision) error {
	commit, ok, err := s.view.In(s.share.Folder).Commit(r)
	if err != nil {
		return err
	}
	isRecent := s.access.shares.opts.Now().Sub(commit.Time) < undoWindow
	if !ok || commit.Node != s.share.Guest || !isRecent {
		return errNotUndoable
	}
	for position := range s.tree.Between(r, r) {
		before := s.tree.At(position.ID, r-1)
		returnsOutside := before.Exists() && !s.share.Contains(before.Parent, s.tree.Head)
		if returnsOutside || !s.contains(position.ID) {
			return errNotUndoable
		}
	}
	return nil
}

// rewindAs calls fn with a service that acts for a's share. Calls take turns, because each plan can be large.
func rewindAs[Result any](ctx context.Context, a *Access, fn func(*rewind.Service) (Result, error)) (Result, error) {
	var none Result
	if !a.share.Write {
		return none, pathError(reason.DriveReadOnly, "")
	}
	if a.share.UploadOnly {
		return none, errOnlyAdds
	}
	if err := a.memory.rewinds.Acquire(ctx, 1); err != nil {
		return none, ErrUnavailable
	}
	defer a.memory.rewinds.Release(1)
	if err := a.newGuard().check(); err != nil {
		return none, err
	}
	result, err := fn(a.rewinder())
	return result, a.explainFull(err)
}

// rewinder returns a service that acts for a's share.
func (a *Access) rewinder() *rewind.Service {
	paths := a.share.PathsAt(a.shares.opts.Receiver.Level())
	return a.shares.opts.Rewind.OnBehalfOf(a.share, paths, a.restoreWithKey)
}

// restore commits changes whose content, if they have any, comes from history.
func (a *Access) restore(ctx context.Context, changes []entry.Change) (id.Revision, error) {
	return a.restoreWithKey(ctx, command.Key{}, command.Move{}, changes)
}

// restoreWithKey is like restore for a request, whose key and move may be zero.
func (a *Access) restoreWithKey(
	ctx context.Context, key command.Key, move command.Move, changes []entry.Change,
) (id.Revision, error) {
	returning := make(map[chunks.File]bool)
	for _, c := range changes {
		if c.New.Size > 0 && !c.New.SameContent(c.Old) {
			returning[workspace.FileOf(c.New.Content)] = true
		}
	}
	return a.commitPlanned(ctx, key, move, changes, func(save *transfer.StoredSave) (func(), error) {
		release, err := save.Keep(ctx, returning)
		return release, keepFailure(err)
	})
}
