package access

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// maxArrangements is how many selections of one share are removed, moved or copied at a time. Each holds its list of
// entries in memory.
const maxArrangements = 4

var errUpgradeUnfinished = forbidden("Moving between folders will work once whoever runs your server has finished upgrading it.")

// Arranger removes, moves and copies selections. It is implemented by *drive.Arranger.
type Arranger interface {
	ArrangeAs(context.Context, drive.Arrangement) (api.ArrangeResult, error)
}

func (o driveOperations) arrange(ctx context.Context, r api.ArrangeRequest) (api.ArrangeResult, error) {
	if r.To.Local != "" || r.To.Checkpoint != "" {
		return api.ArrangeResult{}, ErrNotOffered
	}
	from, err := o.session.Access(r.Folder)
	if err != nil {
		return api.ArrangeResult{}, err
	}
	to, err := o.session.Access(cmp.Or(r.To.Folder, r.Folder))
	if err != nil {
		return api.ArrangeResult{}, err
	}
	request := api.ArrangeRequest{
		Key: r.Key, Action: r.Action, IfTaken: r.IfTaken, To: api.Target{Folder: r.To.Folder, Entry: r.To.Entry, Rel: r.To.Rel},
	}
	for _, item := range r.Items {
		request.Items = append(request.Items, api.ArrangeItem{ID: item.ID, Path: item.Path, Name: item.Name})
	}
	return from.arrange(ctx, to, drive.Arrangement{ArrangeRequest: request})
}

// transfer carries out a DriveCopy or DriveRename between two folders.
func (n *Namespace) transfer(ctx context.Context, c api.DriveChange, from, to place) error {
	if to.path.Check() != nil {
		return invalidPath(to.path)
	}
	r := drive.Arrangement{Replace: !c.Exclusive, ArrangeRequest: api.ArrangeRequest{
		Action: api.ArrangeCopy,
		Items:  []api.ArrangeItem{{Path: api.RawPath(from.path), Name: api.RawPath(to.path.Base())}},
		To:     api.Target{Folder: to.access.folder, Rel: api.RawPath(to.path.Dir())},
	}}
	if c.Action == api.DriveRename {
		r.Action = api.ArrangeMove
	}
	result, err := from.access.arrange(ctx, to.access, r)
	switch {
	case err != nil:
		return err
	case result.Vanished > 0:
		return pathError(reason.DriveNotFound, from.path)
	case len(result.Taken) > 0:
		return pathError(reason.DriveExists, to.path)
	}
	return nil
}

// arrange carries out r, whose items are in the folder of a.
func (a *Access) arrange(ctx context.Context, to *Access, r drive.Arrangement) (none api.ArrangeResult, _ error) {
	if a.share.UploadOnly && r.Action != api.ArrangeMove {
		return none, errOnlyAdds
	}
	if err := a.memory.arrangements.Acquire(ctx, 1); err != nil {
		return none, ErrUnavailable
	}
	defer a.memory.arrangements.Release(1)
	r.Source = principal{a}
	r.Destination = principal{to}
	result, err := a.shares.opts.Arranger.ArrangeAs(ctx, r)
	if errors.Is(err, drive.ErrUpgradeUnfinished) {
		return none, errUpgradeUnfinished
	}
	if codeOf(err) == reason.DriveIgnored.Code() {
		return none, to.look(func(s *sight) error { return nameIgnored(err, s.tree.Path(s.root.ID)) })
	}
	return result, to.explainFull(err)
}

// Principal implements drive.Shares.
func (s *Shares) Principal(i drive.Identity) (drive.Principal, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	share, _, err := v.Shares().AsUsedBy(i.Share, i.Author)
	if err != nil {
		return nil, err
	}
	// The record is zero if the share is gone.
	share.ID = i.Share
	share.Guest = i.Author
	share.Folder = i.Folder
	return principal{&Access{shares: s, share: share, memory: s.memoryOf(share)}}, nil
}

// Temporary tells the drive whether to try again.
func (e *publicError) Temporary() bool { return e.status == http.StatusServiceUnavailable }

// principal is an Access as a drive.Principal.
type principal struct{ access *Access }

// Identity implements drive.Principal.
func (p principal) Identity() drive.Identity {
	share := p.access.share
	return drive.Identity{Folder: share.Folder, Share: share.ID, Author: share.Guest}
}

// Look implements drive.Principal.
func (p principal) Look(fn func(drive.Scope) error) error {
	return p.access.look(func(s *sight) error {
		return fn(drive.Scope{Rights: rights{s}, View: s.view, Tree: s.tree, Root: s.root.ID, Paths: s.paths()})
	})
}

// Commit implements drive.Principal.
func (p principal) Commit(ctx context.Context, b drive.Batch) (uint64, error) {
	prepare := func(*transfer.StoredSave) (func(), error) { return b.Prepare(ctx) }
	revision, err := p.access.commitPlanned(ctx, b.Key, b.Move, b.Changes, prepare)
	return uint64(revision), err
}

// commitPlanned commits changes whose content, if they have any, is in history. prepare is as in a drive.Batch.
func (a *Access) commitPlanned(
	ctx context.Context, key command.Key, move command.Move, changes []entry.Change,
	prepare func(*transfer.StoredSave) (release func(), err error),
) (id.Revision, error) {
	to := &committer{access: a, share: a.share, room: -1, key: key}
	if err := a.look(func(s *sight) error { return s.checkPlan(changes) }); err != nil {
		return 0, err
	}
	if err := to.begin(ctx); err != nil {
		return 0, err
	}
	to.save.Move = move
	release, err := prepare(to.save)
	if err != nil {
		return 0, err
	}
	wait, err := to.propose(ctx, changes)
	release()
	if err == nil {
		err = wait(ctx)
	}
	if err != nil {
		to.save.Abandon(0, to.proposed)
		return 0, fromRefusal(err)
	}
	return to.save.Revision(), nil
}

// rights is a sight as drive.Rights.
type rights struct{ sight *sight }

// Sees implements drive.Rights.
func (r rights) Sees(x history.Record) bool { return r.sight.sees(x) }

// Allow implements drive.Rights. The changes may take several commits, so it also checks the limit of the folder,
// which the state machine would enforce only halfway.
func (r rights) Allow(changes []entry.Change) error {
	s := r.sight
	if err := s.checkPlan(changes); err != nil {
		return err
	}
	var growth int64
	for _, c := range changes {
		growth += c.New.Size - c.Old.Size
		if !s.share.UploadOnly {
			continue
		}
		to := s.tree.PathOf(c.New.Location, ^id.Revision(0)).Rebase(s.tree.Path(s.root.ID), "")
		if _, err := s.checkUpload(api.DriveChange{Action: api.DriveRename, Path: api.RawPath(to)}); err != nil {
			return err
		}
	}
	room, isLimited, err := s.view.Shares().RoomInFolder(s.share)
	if err != nil {
		return err
	}
	if isLimited && growth > max(room, 0) {
		return errFolderFull
	}
	return s.checkNewPairs(changes)
}

// checkNewPairs refuses a new directory that is named like the sidecar of a new file beside it.
func (s *sight) checkNewPairs(changes []entry.Change) error {
	if s.share.IsPerson() {
		return nil
	}
	isNewFile := make(map[entry.Location]bool)
	for _, c := range changes {
		if !c.Old.Exists() && c.New.Kind == entry.File {
			isNewFile[c.New.Location] = true
		}
	}
	for _, c := range changes {
		name := id.Path(c.New.Name)
		if !c.Old.Exists() && isNewFile[entry.Location{Parent: c.New.Parent, Name: string(sqlite.DatabaseOf(name))}] {
			return protectedError(refusalText(meta.PathRefusal{Rule: meta.RuleSidecarPair, Path: name}))
		}
	}
	return nil
}
