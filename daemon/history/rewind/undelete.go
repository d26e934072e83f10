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
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

const (
	// deleteWindow is how long before its directory a path may have been deleted and still be
	// recovered with it. A recursive delete can span several revisions.
	deleteWindow = time.Minute
	// maxUndeleteBytes limits the total length of the paths in one command, and maxUndeletePaths
	// their number.
	maxUndeleteBytes = 1 << 20
	maxUndeletePaths = 10_000
)

func (s *Service) undelete(
	ctx context.Context, r api.UndeleteRequest, emit func(api.RollbackChange) error,
) (api.UndeleteResult, error) {
	f, e, p, err := s.resolve(r.Target)
	if err != nil {
		return api.UndeleteResult{}, err
	}
	plan := undeletePlan{req: r, target: p, emit: emit, dirs: map[id.Path]*plannedDir{"": {exists: true}}}
	plan.res = api.UndeleteResult{Folder: f.Name, DryRun: r.DryRun}
	plan.res.Path, plan.res.PathB64 = api.EncodePath(string(p))
	by, err := s.authorOf(f, e)
	if err != nil {
		return plan.res, err
	}
	offline := false
	if !r.DryRun {
		if offline, err = s.saveChanges(ctx, by, e); err != nil {
			err = s.quorum.CommitError("commit local changes before undeleting", err, "nothing was undeleted")
			return plan.res, author.NamePausedFolder(err, f.Name)
		}
	}
	if e != nil {
		plan.root = e.Root()
		plan.res.Held = uint64(e.Inspect().HeldDeletes())
	}
	v, err := s.planningView(f.ID, api.Rev{}, r.DryRun, offline)
	if err != nil {
		return plan.res, err
	}
	defer v.Close()
	folderView := v.In(f.ID)
	head, err := folderView.Head()
	if err != nil {
		return plan.res, err
	}
	plan.needsEdits = offline || s.delegate != nil
	plan.folder = folderView
	plan.tree = folderView.Entries()
	plan.saves = saves.NewFinder(v, f.ID, plan.tree)
	plan.limits = s.guestLimits(v, f.ID, e)
	plan.head = head.Revision
	plan.res.Previous = revisions.PublicNumber(folderView, head.Revision)
	plan.follows = s.followsMoves()
	self, listed, err := plan.findTarget()
	if err != nil {
		return plan.res, err
	}
	p = plan.target
	if p != "" && self.Revision == 0 {
		return plan.res, s.resolver.NotExistError(v, f, p, head.Revision)
	}
	if err := plan.add(self); err != nil {
		return plan.res, err
	}
	err = folderView.List(meta.ListRange{Dir: p, Recursive: true}, listed, func(x meta.Version) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if s.delegate != nil && plan.size() > command.MaxChanges {
			return errTooManyForShare()
		}
		return plan.add(x)
	})
	if err != nil {
		return plan.res, err
	}
	if plan.limits != nil {
		plan.res.Skipped, plan.res.Notice = plan.limits.report()
	}
	if self.To != "" && len(plan.paths) == 0 {
		return plan.res, s.resolver.NotExistError(v, f, p, head.Revision)
	}
	if err := plan.checkTarget(self); err != nil {
		return plan.res, err
	}
	suspendShares := func() error {
		entries, err := undeleteStandIns(v, f.ID, head.Revision, plan.paths)
		if err != nil {
			return err
		}
		plan.res.Suspended, err = s.suspendSharesOf(ctx, v, f, entries, offline)
		return err
	}
	if offline {
		if err := suspendShares(); err != nil {
			return plan.res, err
		}
		edits := slices.DeleteFunc(plan.edits, func(x folder.Edit) bool { return !e.Editor().Includes(x) })
		plan.res.Changes = uint64(len(edits))
		plan.res.Tally = api.Tally{}
		for _, x := range edits {
			plan.res.Tally.Add("create", x.New.Kind == entry.Dir)
		}
		if len(edits) > 0 {
			plan.res.Local = true
			plan.res.OnDisk = true
			plan.res.Revision, err = s.editLocally(ctx, e, f.ID, edits)
		}
		return plan.res, err
	}
	for _, d := range plan.paths {
		if d.Last.Entry.Kind != entry.File {
			continue
		}
		if err := s.checker.CheckRestorable(ctx, v, f, d.Last.Path, d.Until, head.Revision); err != nil {
			return plan.res, err
		}
	}
	if r.DryRun || len(plan.paths) == 0 {
		return plan.res, nil
	}
	if err := suspendShares(); err != nil {
		return plan.res, err
	}
	if s.delegate != nil {
		plan.res.Revision, err = s.delegate.saveEdits(ctx, s.key, folderView, head.Revision, listOf(plan.edits))
		plan.res.OnDisk = true // A share sees history itself.
		return plan.res, err
	}
	return s.commitUndelete(ctx, by, &plan)
}

func (s *Service) commitUndelete(
	ctx context.Context, by author.Author, plan *undeletePlan,
) (api.UndeleteResult, error) {
	const op = "undelete"
	res := plan.res
	res.Changes = 0
	cmds := undeleteCommands(plan.paths)
	cmds[len(cmds)-1].Key = s.key // A repeat finishes a request that was interrupted before that.
	for _, cmd := range cmds {
		target, _, err := plan.folder.Commit(cmd.Target)
		if err != nil {
			return res, err
		}
		cmd.Folder = plan.folder.ID()
		cmd.TargetHash = target.Hash.Prefix()
		cmd.Message = "(undelete)"
		cmd.Reopen = true
		cmd.Follow = plan.follows
		c, err := s.submitRollback(ctx, by, op, plan.req.Target, cmd)
		if err != nil {
			return res, err
		}
		res.Revision = max(res.Revision, uint64(c.Revision))
		res.Changes = res.Changes + c.Changes
	}
	res.OnDisk = res.Revision != 0 && by.WaitOnDisk(ctx, id.Revision(res.Revision))
	return res, nil
}

// undeleteCommands sorts paths and groups them into few commands, of which it sets only Target and
// Undelete. Each version is visible in an interval of revisions, so this is greedy interval stabbing.
func undeleteCommands(paths []revisions.Deletion) (cmds []command.RollbackCmd) {
	slices.SortStableFunc(paths, func(a, b revisions.Deletion) int { return cmp.Compare(a.Until, b.Until) })
	var cmd *command.RollbackCmd
	size := 0
	for _, d := range paths {
		fits := cmd != nil && size < maxUndeleteBytes && len(cmd.Undelete) < maxUndeletePaths
		if !fits || d.Last.Revision > cmd.Target {
			cmds = append(cmds, command.RollbackCmd{Target: d.Until})
			cmd, size = &cmds[len(cmds)-1], 0
		}
		cmd.Undelete = append(cmd.Undelete, d.Last.Path)
		size += len(d.Last.Path)
	}
	return cmds
}

// undeletePlan selects the paths that an undelete recovers.
type undeletePlan struct {
	req    api.UndeleteRequest
	saves  *saves.Finder
	folder *meta.FolderView
	tree   *history.Tree // at the head
	head   id.Revision
	target id.Path
	root   string // the folder's directory, or "" if this node does not sync it
	emit   func(api.RollbackChange) error
	limits *guestLimits // nil except on a guest, or for a share

	dirs  map[id.Path]*plannedDir
	paths []revisions.Deletion
	res   api.UndeleteResult

	// follows is set if paths come back in their directories, wherever those are now.
	follows bool

	needsEdits bool
	edits      []folder.Edit // collected only if needsEdits

	targetDiscarded bool // the user asked for a discarded conflict version by name
}

// findTarget locates the target, and returns its newest version and the revision in which to look for deletions below
// it. That is the head, unless the request names a deleted entry whose path another has had since.
func (u *undeletePlan) findTarget() (self meta.Version, listed id.Revision, err error) {
	p, named, err := locate(u.folder, u.req.Target, u.target, u.head)
	if err != nil {
		return self, 0, err
	}
	u.target = p
	u.res.Path, u.res.PathB64 = api.EncodePath(string(p))
	self, _, err = u.folder.At(p, u.head)
	if err != nil || named.State != entry.Deleted || self.ID == named.ID {
		return self, u.head, err
	}
	self, _, err = u.folder.At(p, named.Revision)
	return self, named.Revision, err
}

// size returns roughly how many paths a plan with limits holds in memory.
func (u *undeletePlan) size() int { return max(len(u.dirs)-1, len(u.limits.left)) }

// plannedDir describes a path as the parent of deleted paths.
type plannedDir struct {
	exists   bool      // it is a directory at the head, or the plan creates it
	occupied bool      // it or a parent is, or will be, something other than a directory
	since    time.Time // by default, children deleted before this are omitted
}

// add considers the newest version of a path. Parents must be added before their children.
func (u *undeletePlan) add(newest meta.Version) error {
	deletion, ok, err := revisions.DeletionOf(u.folder, newest)
	if err != nil {
		return err
	}
	if !ok {
		return nil
	}
	if u.follows && u.tree.Head(deletion.Last.ID).IsLive() { // It has come back at another path.
		return nil
	}
	// What a program created and deleted while saving is not something that the user has lost.
	isAskedFor := newest.Path == u.target || u.req.All
	isTemporary := !isAskedFor && u.saves.WasTemporary(deletion.Last, newest.Revision)
	if err := u.saves.Err(); err != nil {
		return err
	}
	if isTemporary {
		return nil
	}
	if deletion.Last.Purged {
		u.res.Purged++
		if newest.Path == u.target {
			return revisions.PurgedError(u.res.Folder, deletion.Last)
		}
		return nil
	}
	// A version that lost in a resolution was deleted on purpose. It comes back only if the user names it or the
	// discarded directory that it was in, or asks for everything.
	if newest.Path == u.target {
		u.targetDiscarded = deletion.Discarded
	}
	if deletion.Discarded && !u.targetDiscarded && !u.req.All {
		return nil
	}
	parent, err := u.dir(newest.Path.Dir())
	if err != nil {
		return err
	}
	// By default, a deleted directory comes back with what was deleted along with it, not with all it ever had.
	since := u.req.Since
	if since.IsZero() && !u.req.All {
		since = parent.since
	}
	if deletion.Commit.SavedAt().Before(since) {
		u.res.Older++
		return nil
	}
	return u.place(deletion)
}

// place plans to recover a path, unless it is forbidden or something is in the way.
func (u *undeletePlan) place(deletion revisions.Deletion) error {
	from, value := deletion.Last.Path, deletion.Last.Entry
	to := from
	if u.follows {
		to = revisions.PlaceNow(u.tree, deletion.Last.ID, deletion.Until)
	}
	if place, hasMoved := movedTarget(u.target, from, to); hasMoved {
		u.res.Path, u.res.PathB64 = api.EncodePath(string(place))
	}
	if u.limits != nil {
		if u.limits.forbidsRestoring(from, value, deletion.Until) || u.limits.forbids(to, value) {
			u.limits.left[to] = true
			return nil
		}
	}
	parent, err := u.dir(to.Dir())
	if err != nil {
		return err
	}
	occupant, _, err := u.folder.At(to, u.head)
	if err != nil {
		return err
	}
	// The disk may have something that history does not know, such as an ignored file. It is never replaced,
	// but a directory that is already there can take the recovered children.
	isDir := deletion.Last.Entry.Kind == entry.Dir
	var onDisk fs.FileInfo
	if !parent.occupied {
		if onDisk, err = u.stat(to); err != nil {
			return err
		}
	}
	reusesDir := isDir && onDisk != nil && onDisk.IsDir()
	inTheWay := onDisk != nil && !reusesDir
	if planned := u.dirs[to]; planned != nil && !parent.occupied { // Entries of several old paths can lead here.
		fillsDir := planned.exists && !isDir
		inTheWay = inTheWay || planned.occupied || fillsDir
	}
	if occupant.Entry.Exists() {
		inTheWay = inTheWay || !isDir || occupant.Entry.Kind != entry.Dir
	}
	if parent.occupied || inTheWay || meta.IsDisplaced(u.tree, from, deletion.Until) {
		u.res.Occupied++
		return nil
	}
	u.paths = append(u.paths, deletion)
	if isDir {
		return u.createDir(to, from, deletion.Until)
	}
	u.dirs[to] = &plannedDir{occupied: true} // it may once have been a directory
	return u.create(to, from, value, deletion.Until)
}

// movedTarget returns where target is now, if that explains why the path from, which is within it, returns to another path.
func movedTarget(target, from, to id.Path) (place id.Path, hasMoved bool) {
	if target == "" || from == to {
		return "", false
	}
	prefix, hasMoved := strings.CutSuffix(string(to), string(from[len(target):]))
	return id.Path(prefix), hasMoved
}

// dir returns the state of p as a parent.
func (u *undeletePlan) dir(p id.Path) (*plannedDir, error) {
	if d := u.dirs[p]; d != nil {
		return d, nil
	}
	parent, err := u.dir(p.Dir())
	if err != nil {
		return parent, err
	}
	if parent.occupied {
		return parent, nil
	}
	x, _, err := u.folder.At(p, u.head)
	if err != nil {
		return nil, err
	}
	local, err := u.stat(p)
	if err != nil {
		return nil, err
	}
	d := &plannedDir{exists: x.Entry.Kind == entry.Dir, since: parent.since}
	fileInHead := !d.exists && x.Entry.Kind != entry.Absent
	fileOnDisk := local != nil && !local.IsDir()
	d.occupied = fileInHead || fileOnDisk
	renamedTarget := p == u.target && x.To != ""
	if x.Entry.Kind == entry.Absent && p.Within(u.target) && !renamedTarget {
		c, _, err := u.folder.Commit(x.Revision)
		if err != nil {
			return nil, err
		}
		if !c.SavedAt().Before(parent.since) {
			d.since = c.SavedAt().Add(-deleteWindow)
		}
	}
	u.dirs[p] = d
	return d, nil
}

// createDir is create for a directory, unless that exists.
func (u *undeletePlan) createDir(p, from id.Path, at id.Revision) error {
	d, err := u.dir(p)
	if err != nil {
		return err
	}
	if d.exists {
		return nil
	}
	d.exists = true
	then, _, err := u.folder.At(from, at)
	if err != nil {
		return err
	}
	return u.create(p, from, then.Entry, at)
}

// create reports that p and its missing parents will be created as from and its parents were at a revision.
func (u *undeletePlan) create(p, from id.Path, e entry.Entry, at id.Revision) error {
	if err := u.createDir(p.Dir(), from.Dir(), at); err != nil {
		return err
	}
	u.res.Changes++
	u.res.Tally.Add("create", e.Kind == entry.Dir)
	if u.needsEdits {
		u.edits = append(u.edits, folder.Edit{Path: p, New: e})
	}
	if !u.req.DryRun {
		return nil
	}
	c := api.RollbackChange{Action: "create", Kind: e.Kind.String(), Size: e.Size}
	c.Path, c.PathB64 = api.EncodePath(string(p))
	return u.emit(c)
}

// stat returns what is at p on this node's disk, or nil if there is nothing.
func (u *undeletePlan) stat(p id.Path) (info fs.FileInfo, err error) {
	rel := filepath.FromSlash(string(p))
	insideRoot := p == "" || filepath.IsLocal(rel) // A name can contain ..\ on Windows.
	if u.root != "" && insideRoot {
		info, err = os.Lstat(filepath.Join(u.root, rel))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("check whether %q exists: %w", string(p), err)
	}
	return info, nil
}

// checkTarget returns an error if the plan cannot recover the path that the user named, whose newest
// version is x. An existing directory with nothing to recover is not an error.
func (u *undeletePlan) checkTarget(x meta.Version) error {
	name := u.res.Folder + ":" + api.DisplayPath(u.target)
	if x.Entry.Kind != entry.Absent {
		local, err := u.stat(u.target)
		switch {
		case err != nil:
			return err
		case local == nil && u.root != "":
			return api.Failf("%s is missing on this machine, but no deletion has been committed", name).
				WithActions(
					action.Shell("lockstep why %s", name).If("to find out why").OnlyInTerminal(),
					action.Revert(u.res.Folder).If("to undo held or local-only deletions"),
				)
		case x.Entry.Kind != entry.Dir:
			return reason.Errorf(reason.NotDeleted(), "%s is not deleted", name).
				WithActions(
					action.Shell("lockstep undo %s", name).If("to take back its last change").OnlyInTerminal(),
					action.ShowLog(name).If("for an earlier version"),
				)
		}
		return nil
	}
	switch {
	case u.target == "" || len(u.paths) > 0:
		return nil
	case u.res.Occupied > 0:
		obstructed := reason.PathObstructed().WithHint("move that file away").
			WithActions(action.TerminalAdvice("or get a copy with `lockstep restore`"))
		return reason.Errorf(obstructed,
			"undelete %s: another file is in its place or in that of a parent directory", name)
	case u.res.Older > 0, u.res.Skipped > 0:
		return nil
	}
	return reason.Errorf(reason.NotInHistory(), "undelete %s: it was forgotten, or its last version was pruned", name).
		WithActions(action.ShowLog(name))
}
