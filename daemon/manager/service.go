package manager

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/adopt"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/restoreguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/revert"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// ServiceOptions holds the dependencies that a Service needs besides its Manager.
type ServiceOptions struct {
	NodeName string
	Members  *cluster.Members
	Quorum   *cluster.Quorum
	Raft     *raftnode.Node
	// Detach waits briefly for the folder's keepers, and reports whether enough of them hold all of it.
	Detach func(context.Context, id.Folder) bool
	// WaitError converts an error from waiting for an engine to an API error.
	WaitError func(id.Folder, *folder.Engine, error) error
}

// Service implements the folder commands of the control API.
type Service struct {
	opts     ServiceOptions
	manager  *Manager
	folders  *Registry
	pending  *pendingList
	home     home.Dir
	machine  *meta.StateMachine
	local    *local.DB
	chunks   *chunks.Store
	proposer *propose.Proposer
	log      *slog.Logger

	ignoreMu sync.Mutex // serializes SetIgnoreRules
}

// NewService returns a Service that operates on the folders of m.
func NewService(m *Manager, opts ServiceOptions) *Service {
	return &Service{
		opts: opts, manager: m, folders: m.folders,
		pending: m.pending,
		home:    m.home, machine: m.machine, local: m.local, chunks: m.chunks, proposer: m.proposer, log: m.log,
	}
}

// Folders lists the cluster's folders, sorted by name.
func (s *Service) Folders(ctx context.Context, req api.FoldersRequest) ([]api.Folder, error) {
	s.folders.WaitKnown(ctx)
	pending, err := s.folders.Pending()
	if err != nil {
		return nil, err
	}
	v := s.machine.View()
	defer v.Close()
	recs, err := v.Folders()
	if err != nil {
		return nil, err
	}
	var out []api.Folder
	quorum := s.opts.Raft.Status().HasQuorum
	for _, r := range recs {
		if r.Removed {
			continue
		}
		folder := v.In(r.ID)
		head, err := folder.Head()
		if err != nil {
			return nil, err
		}
		tot, err := folder.Totals()
		if err != nil {
			return nil, err
		}
		f := api.Folder{Name: r.Name, ID: r.ID.String(), HeadRevision: uint64(head.Revision), Files: tot.Files, Bytes: tot.Bytes}
		if e := s.folders.Engine(r.ID); e != nil {
			in, err := e.Inspect().Info()
			if err != nil {
				return nil, err
			}
			f.Path = in.Root
			f.Subscribed = true
			f.State = State(in, quorum)
		}
		f.Title = Title(r, f.Path)
		f.PrivateTo = s.folders.PrivateTo(r)
		f.PersonTitle = s.personTitle(f.PrivateTo)
		set, err := s.settingsOf(r.ID)
		if err != nil {
			return nil, err
		}
		f.Settings = make(map[string]string, len(set.Settings))
		for _, k := range set.Settings {
			f.Settings[k.Key] = k.Value
		}
		out = append(out, f)
	}
	if req.Suggest {
		suggestDirectories(out, recs)
	}
	if req.Pending {
		out = withPending(out, pending)
	}
	slices.SortFunc(out, func(a, b api.Folder) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// FolderRemove stops syncing a folder on this node or on all nodes. It deletes no files.
func (s *Service) FolderRemove(ctx context.Context, r api.FolderRemoveRequest) (api.FolderRemoveResult, error) {
	res := api.FolderRemoveResult{Name: r.Name, Everywhere: r.Everywhere, DryRun: r.DryRun}
	pending, err := s.pending.update(func(p mappings.Pending) bool { return p.Name == r.Name }, func(p *mappings.Pending) (bool, error) {
		res.ID = p.ID.String()
		res.Path = p.Root
		if r.DryRun {
			return false, nil
		}
		return true, abandon(s.home, *p)
	})
	if err != nil {
		return res, err
	}
	rec, err := s.folders.ByName(r.Name)
	alsoInCluster := r.Everywhere && err == nil
	if pending && !alsoInCluster {
		return res, nil
	}
	if err != nil {
		return res, err
	}
	res.ID = rec.ID.String()
	if r.Everywhere {
		res.PrivateTo = s.folders.PrivateTo(rec)
		res.PersonTitle = s.personTitle(res.PrivateTo)
	}
	e := s.folders.Engine(rec.ID)
	if _, restored := s.folders.Removed()[rec.ID]; restored && e == nil && !r.Everywhere && !r.DryRun {
		return res, s.manager.dismissRestored(rec.ID)
	}
	if e == nil && !r.Everywhere {
		return res, api.Failf("remove folder: %q is not on this machine", r.Name).
			WithActions(action.TerminalAdvice("use --everywhere to remove it from all machines"))
	}
	if e != nil {
		res.Path = e.Root()
	}
	shares, err := cluster.ShareNames(s.machine, func(share meta.Share) bool { return share.Folder == rec.ID })
	if err != nil {
		return res, err
	}
	for _, share := range shares {
		res.Guests = append(res.Guests, share.Name)
	}
	if r.DryRun {
		return res, nil
	}
	if r.Everywhere {
		ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
		defer cancel()
		const op = "remove folder"
		if err := s.opts.Quorum.WaitLeader(ctx); err != nil {
			return res, s.opts.Quorum.CommitError(op, err, "")
		}
		out, err := s.proposer.Do(ctx, command.FolderCmd{Op: command.FolderRemove, ID: rec.ID, Name: rec.Name})
		if err != nil {
			return res, s.opts.Quorum.CommitError(op, err, cluster.HintQueued)
		}
		if out.Kind == meta.Refused {
			return res, errors.New(out.Reason)
		}
	}
	if e != nil {
		durable := !r.Everywhere && s.opts.Detach(ctx, rec.ID)
		res.NotPacked, err = s.manager.remove(ctx, rec.ID, r.Everywhere, durable)
		if errors.Is(err, errOnlyHistory) {
			return res, api.Failf("remove folder: %w", err).
				WithHint("free space there, or wait until another machine or a backup has the history").
				WithActions(action.TerminalAdvice("use --everywhere if no machine needs the folder"))
		} else if err != nil {
			return res, fmt.Errorf("remove folder: %w", err)
		}
	}
	res.HistoryDir = s.folders.HistoryLeft(rec.ID)
	return res, nil
}

// localFolder returns a folder that is synced on this node, and its engine.
func (s *Service) localFolder(op, name string) (meta.Folder, *folder.Engine, error) {
	rec, err := s.folders.ByName(name)
	if err != nil {
		return rec, nil, err
	}
	e := s.folders.Engine(rec.ID)
	if e == nil {
		return rec, nil, reason.Errorf(reason.UnknownFolder(), "%s: %q is not on this machine", op, name)
	}
	return rec, e, nil
}

// FolderMove records that the user has moved a folder's root.
func (s *Service) FolderMove(ctx context.Context, r api.FolderMoveRequest) (api.FolderMoveResult, error) {
	const op = "move folder"
	res := api.FolderMoveResult{Name: r.Name}
	rec, e, err := s.localFolder(op, r.Name)
	if err != nil {
		return res, err
	}
	res.ID = rec.ID.String()
	res.Previous = e.Root()
	root, err := filepath.EvalSymlinks(string(r.Path))
	if errors.Is(err, fs.ErrNotExist) {
		return res, api.Failf("%s: %s does not exist", op, r.Path).
			WithHint("choose the directory where the folder is now; this does not move any files")
	}
	if err != nil {
		return res, fmt.Errorf("%s: %w", op, err)
	}
	res.Path = root
	if root == res.Previous {
		return res, fmt.Errorf("%s: %q is already at %s", op, r.Name, root)
	}
	if err := s.manager.move(ctx, rec.ID, root); err != nil {
		if errors.Is(err, errNoMarker) {
			return res, api.Failf("%s: %s is not the directory of folder %q", op, root, r.Name).
				WithHint("choose the directory where the folder is now; if you moved its files here, move its hidden .lockstep directory too").
				WithActions(action.TerminalAdvice("to sync a different directory, use `lockstep folder rm` and `lockstep folder add`"))
		}
		return res, fmt.Errorf("%s: %w", op, err)
	}
	res.PreviousExists = folder.CheckRoot(res.Previous, rec.ID) == nil
	return res, nil
}

// FolderAllow approves the deletions held by the mass-delete guard, or the state of a restored folder.
func (s *Service) FolderAllow(ctx context.Context, r api.FolderAllowRequest) (api.FolderAllowResult, error) {
	const op = "allow deletions"
	res := api.FolderAllowResult{Name: r.Name, DryRun: r.DryRun}
	rec, e, err := s.localFolder(op, r.Name)
	if err != nil {
		return res, err
	}
	res.ID = rec.ID.String()
	by := r.User
	if by == "" {
		by = "the user"
	}
	by += " on " + s.opts.Members.Name(s.opts.Members.Self())
	if e.RestoreGuard().AwaitsChoice() {
		out, err := s.manager.publishRestored(ctx, rec.ID, e, by, r.DryRun)
		res.FromBackup = true
		res.Outdated = out.Outdated.Files
		res.Deletes = out.Missing.Files
		res.Missing = listMissing(out.Missing.Roots)
		return res, heldError(op, r.Name, err)
	}
	out, err := e.Allow(ctx, by, r.DryRun)
	res.Deletes = out.Deletes
	res.Restored = out.Stay
	res.SuspectFiles = out.Sent
	res.Missing = listMissing(out.Missing)
	return res, heldError(op, r.Name, err)
}

func listMissing(paths []id.Path) api.PlanPaths {
	const maxListed = 20
	return planPaths(adopt.Paths{Count: len(paths), First: paths[:min(len(paths), maxListed)]})
}

// revertWait is how long FolderRevert waits for files to come back. It reports the rest as pending.
const revertWait = 15 * time.Second

// FolderRevert undoes held deletions and local-only changes, or lets a restored folder catch up.
func (s *Service) FolderRevert(ctx context.Context, r api.FolderRevertRequest) (api.FolderRevertResult, error) {
	const op = "revert"
	res := api.FolderRevertResult{Name: r.Name, DryRun: r.DryRun}
	rec, e, err := s.localFolder(op, r.Name)
	if err != nil {
		return res, err
	}
	res.ID = rec.ID.String()
	var out revert.Result
	if e.RestoreGuard().AwaitsChoice() {
		var restored restoreguard.Result
		restored, err = s.manager.resumeRestored(ctx, rec.ID, e, (*restoreguard.Guard).CatchUp, r.DryRun)
		res.FromBackup = true
		res.Edited = restored.Edited
		res.Undone = restored.Sent
		out = revert.Result{Restored: restored.Replaced + restored.Missing.Files, SetAside: restored.Outdated.Files, Where: restored.Where}
	} else {
		out, err = e.Revert(ctx, r.DryRun)
		if out.Where != "" {
			e.RecordSetAside(ctx)
		}
	}
	if err == nil && !r.DryRun {
		waitCtx, cancel := context.WithTimeout(ctx, revertWait)
		defer cancel()
		res.Pending = e.AwaitReverted(waitCtx, out)
	}
	res.Restored = out.Restored
	res.Skipped = out.Skipped
	res.Displaced = out.SetAside
	if out.Where != "" {
		res.DisplacedDir = filepath.Join(e.Root(), filepath.FromSlash(out.Where))
	}
	return res, heldError(op, r.Name, err)
}

// heldError adds the action and a reason code to an error from Allow or Revert.
func heldError(op, name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, revert.ErrNothingHeld):
		return api.Failf("%s: nothing is held in folder %q", op, name).WithActions(action.ShowStatus())
	case errors.Is(err, folder.ErrPaused):
		return PausedError(op, name)
	}
	return fmt.Errorf("%s: folder %q: %w", op, name, err)
}

// PausedError returns the error for an action attempted on a paused folder.
func PausedError(op, name string) error {
	return reason.Errorf(reason.FolderPaused(name), "%s: folder %q is paused on this machine", op, name)
}

// forgetTimeout is long because FolderForget first packs the file contents that history needs.
const forgetTimeout = 5 * time.Minute

// FolderForget stops tracking a path without deleting its files.
func (s *Service) FolderForget(ctx context.Context, r api.FolderForgetRequest) (api.FolderForgetResult, error) {
	res := api.FolderForgetResult{DryRun: r.DryRun}
	f, e, p, err := s.folders.Resolve(r.Target)
	switch {
	case err != nil:
		return res, err
	case e == nil:
		return res, fmt.Errorf("folder %q is not on this machine; run this command on a machine that syncs it", f.Name)
	case p == "":
		return res, api.Failf("forget %s: cannot forget the whole folder", f.Name).
			WithActions(action.RemoveFolder(f.Name).If("to stop syncing it here"))
	}
	res.Folder = f.Name
	res.Path, res.PathB64 = api.EncodePath(string(p))
	if res.People, err = s.peopleWith(f.ID); err != nil {
		return res, err
	}
	err = s.forget(ctx, f.ID, e, fmt.Sprint(r.Target), r.DryRun, func(ctx context.Context) error {
		revision, paths, err := e.Forgetter().Forget(ctx, p, r.DryRun)
		res.Revision = uint64(revision)
		res.Paths = paths
		return err
	})
	return res, err
}

// ForgetIgnored untracks all synced paths of a folder that an ignore rule matches.
func (s *Service) ForgetIgnored(ctx context.Context, r api.ForgetIgnoredRequest) (api.ForgetIgnoredResult, error) {
	res := api.ForgetIgnoredResult{DryRun: r.DryRun}
	f, e, err := s.localFolder("forget", r.Folder)
	if err != nil {
		return res, err
	}
	res.Folder = f.Name
	if res.People, err = s.peopleWith(f.ID); err != nil {
		return res, err
	}
	err = s.forget(ctx, f.ID, e, "the ignored paths of "+f.Name, r.DryRun, func(ctx context.Context) error {
		revision, tops, paths, err := e.Forgetter().ForgetIgnored(ctx, r.DryRun)
		res.Revision = uint64(revision)
		res.Paths = paths
		res.Matches = planPaths(adopt.Paths{Count: len(tops), First: tops[:min(len(tops), api.MaxForgetSample)]})
		return err
	})
	return res, err
}

// peopleWith names the people who have a folder, in alphabetical order.
func (s *Service) peopleWith(f id.Folder) (names []string, _ error) {
	shares, err := cluster.Shares(s.machine)
	for _, share := range shares {
		if share.Kind == command.SharePerson && share.Folder == f && !share.Revoked {
			names = append(names, spelling.Shown(share.Name, share.Label))
		}
	}
	slices.Sort(names)
	return names, err
}

// forget calls untrack once the cluster can commit, and explains its error. what names the paths.
func (s *Service) forget(ctx context.Context, f id.Folder, e *folder.Engine, what string, dryRun bool, untrack func(context.Context) error) error {
	const op = "forget"
	if !dryRun {
		lctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
		err := s.opts.Quorum.WaitLeader(lctx)
		cancel()
		if err != nil {
			return s.opts.Quorum.CommitError(op, err, "")
		}
	}
	ctx, cancel := context.WithTimeout(ctx, forgetTimeout)
	defer cancel()
	err := untrack(ctx)
	var refused *folder.NotForgettableError
	var blocked *folder.BlockedError
	var queued *folder.QueuedError
	switch {
	case errors.As(err, &refused):
		return api.Failf("forget %s: %w", what, refused.Why).WithHint("%s", render.Inert(refused.Advice))
	case errors.As(err, &blocked):
		return s.opts.WaitError(f, e, err)
	case errors.As(err, &queued):
		return s.opts.Quorum.CommitError(op, queued.Err, cluster.HintQueued)
	case err != nil:
		return s.opts.Quorum.CommitError(op, err, "nothing was changed")
	}
	return nil
}

// Ignored streams the ignored paths of one or all local folders.
func (s *Service) Ignored(ctx context.Context, r api.IgnoredRequest, emit func(api.Ignored) error) error {
	v := s.machine.View()
	recs, err := v.Folders()
	if err := errors.Join(err, v.Close()); err != nil {
		return err
	}
	found := r.Folder == ""
	for _, f := range recs {
		e := s.folders.Engine(f.ID)
		selected := r.Folder == "" || f.Name == r.Folder
		if e == nil || !selected {
			continue
		}
		found = true
		err := e.Inspect().Ignored(ctx, func(p folder.IgnoredPath) error { return emit(ignoredItem(f.Name, p)) })
		if err != nil {
			return fmt.Errorf("list ignored paths in folder %q: %w", f.Name, err)
		}
	}
	if !found {
		return reason.Errorf(reason.UnknownFolder(), "folder %q is not on this machine", r.Folder)
	}
	return nil
}

func ignoredItem(name string, p folder.IgnoredPath) api.Ignored {
	out := api.Ignored{Folder: name, Kind: p.Kind.String(), RuleLine: p.Line}
	out.Path, out.PathB64 = api.EncodePath(string(p.Path))
	out.RuleFile, out.RuleFileB64 = api.EncodePath(string(p.RuleFile))
	out.RulePattern, out.RulePatternB64 = api.EncodePath(p.Pattern)
	return out
}

// Trace returns the recorded sync steps for a path.
func (s *Service) Trace(ctx context.Context, r api.TraceRequest) ([]api.Step, error) {
	_, e, p, err := s.folders.Resolve(r.Target)
	if err != nil {
		return nil, err
	}
	if e == nil {
		return nil, fmt.Errorf("folder %q is not on this machine", r.Target.Folder)
	}
	var out []api.Step
	for _, st := range e.Inspect().Trace(p) {
		out = append(out, api.Step{Name: st.Name, Time: st.Time})
	}
	return out, nil
}
