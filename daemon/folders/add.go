package folders

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// FolderAdd implements control.Service.
func (s *Service) FolderAdd(ctx context.Context, r control.FolderAddRequest) (control.FolderAddResult, error) {
	res := control.FolderAddResult{DryRun: r.DryRun}
	switch r.Prefer {
	case "", "cluster", "mine", "both":
	default:
		return res, control.Errorf(control.CodeUsage, "add folder: --prefer %q is none of cluster, mine, both", r.Prefer)
	}
	only, err := onlyOf(r.Only)
	if err != nil {
		return res, err
	}
	root, err := filepath.EvalSymlinks(string(r.Path))
	if err != nil {
		return res, control.Errorf(control.CodeFailed, "add folder: %w", err).WithHint("make the directory first, or let `lockstep up PATH` make it; --name says which of the cluster's folders it is to hold")
	}
	name := r.Name
	if name == "" {
		name = id.MakeName(filepath.Base(root), "folder")
	}
	if err := id.CheckName(name); err != nil {
		return res, control.Errorf(control.CodeUsage, "add folder: %w", err)
	}
	release, err := s.manager.claim(ctx, root)
	if err != nil {
		return res, control.Errorf(control.CodeFailed, "add folder: %w", err)
	}
	defer release()
	f, joined, err := s.findOrCreateSoon(ctx, name, root, r.DryRun)
	if err != nil {
		return res, err
	}
	if e := s.manager.Engine(f); e != nil {
		return res, addedAlready(name, e.Root())
	}
	res.Name, res.Path, res.Joined = name, root, joined
	if !f.IsZero() {
		res.ID = f.String()
	}
	if joined {
		return s.joinFolder(ctx, f, res, r.Prefer, only)
	}
	if !r.DryRun {
		err = s.manager.add(f, name, root, only)
	}
	return res, err
}

// onlyOf checks the patterns of what is to be kept, "" for everything.
func onlyOf(patterns string) (string, error) {
	v, err := mendOnly(patterns)
	if v == "*" {
		v = ""
	}
	return v, err
}

// findOrCreateSoon is findOrCreate within the time of a commit.
func (s *Service) findOrCreateSoon(ctx context.Context, name, root string, dryRun bool) (id.Folder, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	return s.findOrCreate(ctx, name, root, dryRun)
}

func addedAlready(name, root string) error {
	return control.Errorf(control.CodeFailed, "add folder: %q is on this node already, at %s", name, root).
		WithHint("see `lockstep folder ls`; choose another name with --name")
}

// findOrCreate returns the cluster's folder of a name, made if there is none. The
// leader is asked first, so that two nodes that add one name share one folder.
// A root that is marked as another folder makes none, nor does a dry run.
func (s *Service) findOrCreate(ctx context.Context, name, root string, dryRun bool) (f id.Folder, joined bool, err error) {
	find := func() (id.Folder, bool, error) {
		v := s.machine.View()
		defer v.Close()
		rec, ok, err := v.FolderByName(name)
		return rec.ID, ok, err
	}
	const what = "add folder"
	if err := s.opts.Quorum.WaitLeader(ctx); err != nil {
		return f, false, s.opts.Quorum.CommitError(what, err, "")
	}
	if err := s.opts.Quorum.Barrier(ctx); err != nil {
		return f, false, s.opts.Quorum.CommitError(what, err, "nothing was done: run it again later")
	}
	f, joined, err = find()
	if err != nil {
		return f, false, err
	}
	if err := checkMark(root, f); err != nil {
		return f, false, control.Errorf(control.CodeFailed, "add folder: %w", err)
	}
	if joined || dryRun {
		return f, joined, nil
	}
	if f, err = s.manager.create(ctx, name); err == nil {
		return f, false, nil
	}
	if g, ok, ferr := find(); ferr == nil && ok {
		return g, true, nil // another node was first
	}
	return f, false, s.opts.Quorum.CommitError(what, err, fmt.Sprintf("this node does not keep the folder; the cluster may still make %q, empty, and running this again then joins it", name))
}

// planLimit is how many differing paths a first join takes without asking: more
// is likely a wrong directory, and would litter it with conflict copies.
const PlanLimit = 100

// joinFolder makes this node keep a folder of the cluster at a directory that may
// have content. What history holds is taken as known; what it does not hold is kept
// as prefer says, and where that is much and nothing is said nothing is done.
func (s *Service) joinFolder(ctx context.Context, f id.Folder, res control.FolderAddResult, prefer, only string) (_ control.FolderAddResult, err error) {
	release, err := s.manager.claimID(f, res.Name)
	if err != nil {
		return res, err
	}
	defer release()
	kept, err := ignore.ParseOnly(only)
	if err != nil {
		return res, err
	}
	defer s.chunks.Hold()() // until records and commits name what is read
	o := folder.SurveyOptions{ID: f, Root: res.Path, Machine: s.machine, Local: s.local, Self: s.opts.Members.Self(), Only: kept}
	if !res.DryRun {
		o.Chunks = s.chunks
	}
	sv, err := folder.NewSurvey(o)
	if err != nil {
		return res, control.Errorf(control.CodeFailed, "add folder: compare %s with the folder: %w", res.Path, err)
	}
	defer func() {
		if err != nil && !res.DryRun && !s.manager.mapped(f) {
			err = withCleanup(err, sv.Undo())
		}
		err = withCleanup(err, sv.Close())
	}()
	// Comparing reads files: it is bounded by the caller, not by the time of a commit.
	plan, err := sv.Run(ctx)
	if err != nil {
		return res, control.Errorf(control.CodeFailed, "add folder: compare %s with the folder: %w", res.Path, err)
	}
	v := s.machine.View()
	dropped, err := v.Dropped(f)
	if err = errors.Join(err, v.Close()); err != nil {
		return res, err
	}
	res.Plan = planOf(plan, prefer, len(dropped) > 0)
	if res.DryRun {
		return res, nil
	}
	if res.Plan.Stops {
		return res, stopped(res)
	}
	if res.Plan.Different.Count > 0 {
		if res.Kept, err = s.prefer(ctx, f, sv, prefer); err != nil {
			return res, err
		}
	}
	if err := s.chunks.Sync(ctx); err != nil {
		return res, err
	}
	return res, s.manager.add(f, res.Name, res.Path, only)
}

// withCleanup keeps an error as it is, with its class, where cleaning up worked.
func withCleanup(err, cleanup error) error {
	if cleanup == nil {
		return err
	}
	return errors.Join(err, cleanup)
}

// prefer settles what is neither equal nor in history, before the folder runs.
func (s *Service) prefer(ctx context.Context, f id.Folder, sv *folder.Survey, prefer string) (*control.KeptMine, error) {
	switch prefer {
	case "mine":
		return nil, sv.PreferMine()
	case "cluster":
		kept, err := s.keepMine(ctx, f, sv)
		if err != nil {
			return nil, err
		}
		return kept, sv.PreferCluster()
	}
	return nil, nil // the folder's engine makes conflicts of them
}

// keepMine gives what differs to history: commits that put it below a new directory,
// and one right behind them that deletes it, so that it is restorable and on nobody's
// disk.
func (s *Service) keepMine(ctx context.Context, f id.Folder, sv *folder.Survey) (*control.KeptMine, error) {
	dir := id.Path(fmt.Sprintf("replaced-on-%s-%s", s.opts.NodeName, time.Now().UTC().Format("20060102-150405")))
	changes, err := sv.Mine(ctx, dir)
	if err != nil || len(changes) == 0 {
		return nil, err
	}
	parts := split(changes)
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	outs, err := s.proposer.Series(ctx, f, len(parts)+1, func(i int, before id.Sequence) meta.Command {
		cmd := meta.CommitCmd{Folder: f, Origin: meta.OriginEdit, Message: "kept before the folder was joined with --prefer cluster"}
		if i < len(parts) {
			cmd.Changes = parts[i]
		} else {
			cmd.Changes = []meta.Change{{Op: meta.OpDelete, Path: dir, Base: meta.Base{Own: before}}}
		}
		return cmd
	})
	if err != nil {
		return nil, s.opts.Quorum.CommitError("add folder", err, "nothing here was changed: run it again later")
	}
	for _, o := range outs {
		if o.Kind == meta.Refused {
			return nil, control.Errorf(control.CodeFailed, "add folder: keep in history what differs: the cluster refused it: %s", o.Reason)
		}
	}
	last := outs[len(parts)-1]
	return &control.KeptMine{Path: string(dir), Revision: uint64(last.Revision), Files: len(changes)}, nil
}

// split cuts changes into commits that a leader takes.
func split(all []meta.Change) (out [][]meta.Change) {
	weight, from := 0, 0
	for i, c := range all {
		if weight += c.Weight(); weight > meta.MaxWeight && i > from {
			out, from, weight = append(out, all[from:i]), i, c.Weight()
		}
	}
	return append(out, all[from:])
}

// planOf puts a survey's plan into the control API's words. dropped: some of the folder's revisions were.
func planOf(p folder.Plan, prefer string, dropped bool) *control.FolderPlan {
	by := func(st reconcile.Standing) control.PlanPaths { return planPaths(p.By[st], p.First[st]) }
	out := &control.FolderPlan{
		Equal: by(reconcile.Equal), Older: by(reconcile.Older), DeletedThere: by(reconcile.Gone),
		OnlyThere: planPaths(p.OnlyThere, p.FirstOnlyThere), OnlyHere: by(reconcile.Fresh),
		Different: by(reconcile.Different), Unread: planPaths(p.Unread, p.FirstUnread),
		Limit: PlanLimit, Prefer: prefer,
	}
	out.MayBeOld = dropped && out.Different.Count+out.OnlyHere.Count > 0
	out.Stops = prefer == "" && (out.Different.Count > PlanLimit || out.MayBeOld)
	return out
}

func planPaths(n int, first []id.Path) control.PlanPaths {
	out := control.PlanPaths{Count: n, First: []control.PlanPath{}}
	for _, p := range first {
		text, b64 := control.EncodePath(string(p))
		out.First = append(out.First, control.PlanPath{Path: text, PathB64: b64})
	}
	return out
}

// stopped is why a join was not carried out.
func stopped(res control.FolderAddResult) error {
	p := res.Plan
	var paths []control.BlockedPath
	add := func(of control.PlanPaths, what string) {
		for _, f := range of.First {
			paths = append(paths, control.BlockedPath{Path: f.Path, PathB64: f.PathB64, Reason: what})
		}
	}
	add(p.Different, "differs from every version of it in the folder")
	add(p.OnlyHere, "only here")
	add(p.OnlyThere, "only in the folder")
	add(p.DeletedThere, "deleted in the folder since")
	add(p.Older, "an older version")
	if p.MayBeOld && p.Different.Count <= PlanLimit {
		return control.Errorf(control.CodeFailed,
			"add folder: %d paths in %s are not in the history of folder %q, of which its retention policy has dropped some: they may be old versions, or files that were deleted since; nothing was changed",
			p.Different.Count+p.OnlyHere.Count, res.Path, res.Name).
			WithHint("move away what is old. With --prefer what is only here is sent, and of what differs stays: cluster (theirs; yours in history), mine (yours) or both (a conflict each)").
			WithPaths(paths)
	}
	return control.Errorf(control.CodeFailed,
		"add folder: %d paths in %s differ from folder %q (%d equal, %d older, %d deleted there, %d only there, %d only here); nothing was changed",
		p.Different.Count, res.Path, res.Name, p.Equal.Count, p.Older.Count, p.DeletedThere.Count, p.OnlyThere.Count, p.OnlyHere.Count).
		WithHint("is this the right directory? then --prefer cluster (theirs; yours stay in history), mine (yours; theirs stay in history) or both (a conflict each)").
		WithPaths(paths)
}
