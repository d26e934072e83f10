package rewind

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// The last commit of a request carries its key, and a folder accepts each key once. A repeat therefore finds the
// revision of the first request, and is answered from that.

// Undo takes back one change as a new revision, and keeps all later ones. It then emits the paths that
// it left alone, followed by those that it changed. Without a quorum, it edits the local files or queues a save.
//
// Local edits are saved first. The revision is a transaction, so it cannot replace a concurrent change.
func (s *Service) Undo(
	ctx context.Context, r api.UndoRequest, emit func(api.RollbackChange) error,
) (api.UndoResult, error) {
	type answer struct {
		result api.UndoResult
		list   []api.RollbackChange
	}
	do := func(s *Service) (a answer, _ effect, err error) {
		if r.Target, err = s.locateUndone(r); err == nil {
			a.result, a.list, err = s.undo(ctx, r)
		}
		return a, effect{a.result.Revision, a.result.Local}, err
	}
	again := func(first outcome) (a answer) {
		a.result, a.list = s.repeatUndo(ctx, r, first)
		return a
	}
	a, err := once(s.withKey(api.OpUndo.Name, r.Key, r.DryRun), r.Target, do, again)
	if err != nil {
		return a.result, revisions.PointToCheckpoints(err, s.hasCheckpoints)
	}
	for _, c := range a.list {
		if err := emit(c); err != nil {
			return a.result, err
		}
	}
	return a.result, nil
}

// repeatUndo describes an undo that has been made. History does not say what that left alone, but a dry run still does.
func (s *Service) repeatUndo(ctx context.Context, r api.UndoRequest, first outcome) (api.UndoResult, []api.RollbackChange) {
	var preview api.UndoResult
	var remaining, list []api.RollbackChange
	if r.Rev != nil { // Otherwise it would preview taking back the undo itself.
		target, _ := s.locateUndone(r)
		preview, remaining, _ = s.undo(ctx, api.UndoRequest{Target: target, Rev: r.Rev, DryRun: true})
	}
	res := api.UndoResult{
		Folder: first.folder, Path: preview.Path, PathB64: preview.PathB64, Undone: max(preview.Undone, first.target),
		Node: preview.Node, FirstUndone: preview.FirstUndone, Previous: first.previous, Revision: first.revision,
		Changes: uint64(len(first.changes)), Counts: map[string]uint64{}, Tally: first.tally, OnDisk: true,
	}
	changed := map[string]bool{}
	for _, c := range first.changes {
		res.Counts[c.Action]++
		changed[c.Path] = true
	}
	for _, c := range remaining {
		if c.Action == api.ActionSkip && !changed[c.Path] {
			res.Skipped++
			list = append(list, c)
		}
	}
	return res, append(list, first.changes...)
}

// Rollback commits a new revision that returns the target to an earlier state. With r.DryRun it
// emits the changes instead. Without a quorum, it edits the local files.
func (s *Service) Rollback(
	ctx context.Context, r api.RollbackRequest, emit func(api.RollbackChange) error,
) (api.RollbackResult, error) {
	do := func(s *Service) (api.RollbackResult, effect, error) {
		res, err := s.rollback(ctx, r, emit)
		return res, effect{res.Revision, res.Local}, err
	}
	again := func(first outcome) api.RollbackResult {
		left, _ := s.rollback(ctx, api.RollbackRequest{Target: r.Target, Rev: r.Rev, DryRun: true}, discard)
		return api.RollbackResult{
			Folder: first.folder, Path: left.Path, PathB64: left.PathB64, Target: left.Target,
			Previous: first.previous, Revision: first.revision, Changes: uint64(len(first.changes)), Tally: first.tally,
			OnDisk: true, Purged: left.Purged, Skipped: left.Skipped, Notice: left.Notice, Actions: left.Actions,
		}
	}
	res, err := once(s.withKey(api.OpRollback.Name, r.Key, r.DryRun), r.Target, do, again)
	return res, revisions.PointToCheckpoints(err, s.hasCheckpoints)
}

// Undelete recovers the last retained version of the deleted paths at or below the target. With
// r.DryRun it emits them instead, parents first. Each returns to its directory, wherever that is now.
//
// It skips paths that exist on this node's disk, and the state machine skips those that exist when
// the command is applied. It may create several revisions, which remain if a later one fails.
func (s *Service) Undelete(
	ctx context.Context, r api.UndeleteRequest, emit func(api.RollbackChange) error,
) (api.UndeleteResult, error) {
	do := func(s *Service) (api.UndeleteResult, effect, error) {
		res, err := s.undelete(ctx, r, emit)
		return res, effect{res.Revision, res.Local}, err
	}
	again := func(first outcome) api.UndeleteResult {
		preview := api.UndeleteRequest{Target: r.Target, All: r.All, Since: r.Since, DryRun: true}
		res, _ := s.undelete(ctx, preview, discard) // It counts what is left alone.
		res.DryRun = false
		res.OnDisk = true
		res.Previous = first.previous
		res.Revision = first.revision
		res.Changes = uint64(len(first.changes))
		res.Tally = first.tally
		return res
	}
	return once(s.withKey(api.OpUndelete.Name, r.Key, r.DryRun), r.Target, do, again)
}

func discard(api.RollbackChange) error { return nil }

// withKey returns the Service for one request. The operation is part of the key, so that a client which gives an undo
// the key of the change itself is not told that it has been made.
func (s *Service) withKey(operation, text string, isDryRun bool) *Service {
	if text == "" || isDryRun {
		return s
	}
	keyed := *s
	text = operation + "\x00" + text
	if s.delegate != nil {
		keyed.key = command.KeyOf(s.delegate.share.Guest, text)
	} else {
		keyed.key = s.authors.Key(text)
	}
	return &keyed
}

// effect is the revision that a request has made, or 0, and whether that was by editing the local files.
type effect struct {
	revision uint64
	isLocal  bool
}

// once calls do, unless a request with the key of s has taken effect. It then returns what again makes of that.
func once[Result any](
	s *Service, t api.Target, do func(*Service) (Result, effect, error), again func(outcome) Result,
) (res Result, err error) {
	if s.key.IsZero() {
		res, _, err = do(s)
		return res, err
	}
	request := s.requests.begin(s.key)
	defer request.mu.Unlock()
	if remembered, ok := request.result.(Result); ok {
		return remembered, nil
	}
	first, isRepeat, err := s.firstOutcome(t)
	if err != nil {
		return res, err
	}
	if isRepeat {
		return again(first), nil
	}
	res, made, err := do(s)
	if err == nil && made.isLocal {
		request.result = res
	}
	if err == nil && made.revision != 0 {
		return res, nil
	}
	// A request whose client had hung up may have been committed meanwhile, and have made this one fail or do nothing.
	if first, isRepeat, _ := s.firstOutcome(t); isRepeat && first.revision != 0 {
		return again(first), nil
	}
	return res, err
}

// outcome is what the commit of a request has done. Revisions are as clients know them.
type outcome struct {
	folder                     string
	previous, revision, target uint64
	changes                    []api.RollbackChange
	tally                      api.Tally
	isPartOfMove               bool
}

// firstOutcome is like keyedOutcome, but leaves the repeat of the undo of a move to moveUndo. The key in one folder
// does not show that the other is finished.
func (s *Service) firstOutcome(t api.Target) (first outcome, isRepeat bool, err error) {
	first, isRepeat, err = s.keyedOutcome(t)
	return first, isRepeat && !first.isPartOfMove, err
}

// keyedOutcome reports whether history or the queue has a commit with the key of s, and describes it.
func (s *Service) keyedOutcome(t api.Target) (first outcome, isRepeat bool, _ error) {
	if s.key.IsZero() {
		return first, false, nil
	}
	f, v, err := s.currentView(t)
	if err != nil {
		return first, false, err
	}
	defer v.Close()
	commitID := s.key.CommitID()
	if s.delegate != nil {
		commitID = s.delegate.share.CommitID(s.key)
	}
	folder := v.In(f.ID)
	commit, isRepeat, err := folder.FindCommit(commitID)
	if err != nil || !isRepeat {
		return first, false, err
	}
	if commit.Revision == 0 {
		return first, true, reason.Because(reason.AlreadyDone(), reason.AlreadyDone())
	}
	first = outcome{
		folder: f.Name, target: uint64(commit.Target), isPartOfMove: !commit.Move.IsZero(),
		previous: revisions.PublicNumber(folder, commit.Revision-1), revision: revisions.PublicNumber(folder, commit.Revision),
	}
	return first, true, first.count(folder, commit.Revision)
}

func (o *outcome) count(folder *meta.FolderView, r id.Revision) error {
	var counter revisions.Counter
	err := folder.Compare("", r-1, r, func(was, now meta.Version) error {
		counter.Add(was, now)
		return nil
	})
	o.tally = counter.Tally()
	for x := range counter.Entries() {
		c := api.RollbackChange{Action: x.Action, Kind: x.Kind.String(), Size: x.Size, Edited: x.Edited}
		c.Path, c.PathB64 = api.EncodePath(string(x.Path))
		c.From, c.FromB64 = api.EncodePath(string(x.From))
		o.changes = append(o.changes, c)
	}
	return err
}

// requestLifetime is how long a request's key is remembered.
const requestLifetime = time.Hour

// requests makes the requests with one key take turns. It also remembers the result of one that has edited the local
// files for lack of a quorum, since no commit has its key. It is safe for concurrent use.
type requests struct {
	byKey sync.Map // command.Key -> *request
}

type request struct {
	mu     sync.Mutex
	result any
}

// begin returns the record of a key, which is locked. l is nil for a share, whose requests take turns anyway.
func (l *requests) begin(key command.Key) *request {
	r := new(request)
	if l != nil {
		known, isKnown := l.byKey.LoadOrStore(key, r)
		if !isKnown {
			time.AfterFunc(requestLifetime, func() { l.byKey.Delete(key) })
		}
		r = known.(*request)
	}
	r.mu.Lock()
	return r
}
