// Package vacate removes files from a folder's directory once other machines hold them.
//
// It takes three steps. [NewPlan] finds the files whose content is held elsewhere. [Plan.Untrack]
// drops their records while the folder is stopped. [Plan.Remove] deletes those that have not changed,
// after the folder has restarted with an "only" setting that excludes them.
package vacate

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Cause says why a path stays on disk.
type Cause struct {
	// Code is for programs, and Text is for people.
	Code, Text string
}

// The causes, apart from I/O errors.
var (
	NotSynced   = Cause{"not_synced", "it is ignored or has not been synced"}
	Changed     = Cause{"changed", "it has changes that no other machine holds"}
	Conflict    = Cause{"conflict", "it is part of an open conflict"}
	InUse       = Cause{"in_use", "a program is using it"}
	IgnoreRules = Cause{"ignore_rules", "its rules apply to the files that stay"}
)

func failure(err error) Cause {
	if errors.Is(err, vfs.ErrBusy) {
		return InUse
	}
	// The path is reported beside the cause. Inside it, a stranger's file name could pose as a suggested command.
	var pathErr *fs.PathError
	for errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	return Cause{"failed", err.Error()}
}

// Stayed is a path that is not removed. A directory stands for all that is in it.
type Stayed struct {
	Path  id.Path
	Cause Cause
}

// Report measures the files and symlinks that are removed, and lists the paths that are not.
type Report struct {
	Files  int
	Bytes  int64
	Stayed []Stayed
}

// Options says what to remove.
type Options struct {
	// Path is a file or directory, or "" for the whole folder.
	Path id.Path
	// Only is the selection that excludes Path. What it includes is left alone.
	Only *ignore.Only
	// Unignored leaves out what this node's own ignore rules match. That stays, whatever the head has.
	Unignored *ignore.Only
	// Held has the hashes of the contents that other machines hold.
	Held map[id.Digest]bool
}

// Plan lists what is safe to remove. It is not safe for concurrent use.
type Plan struct {
	// Report is the expected outcome.
	Report Report
	ws     *workspace.Workspace
	items  []item // children first
}

// item is a path on disk, and the stat that it had when its content was known.
type item struct {
	path id.Path
	stat vfs.Stat
	hash id.Digest
}

// planner walks the disk.
type planner struct {
	Options
	plan       *Plan
	fs         vfs.FS
	folder     *meta.FolderView
	head       id.Revision
	conflicted map[id.Path]bool
}

// NewPlan examines the disk without changing it. It reads the files that have no current record.
func NewPlan(ctx context.Context, ws *workspace.Workspace, o Options) (*Plan, error) {
	f, err := ws.Open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	view := ws.Machine.View()
	defer view.Close()
	folder := view.In(ws.ID)
	head, err := folder.Head()
	if err != nil {
		return nil, err
	}
	p := planner{
		Options: o, plan: &Plan{ws: ws}, fs: f, folder: folder, head: head.Revision, conflicted: map[id.Path]bool{},
	}
	err = folder.Conflicts(func(c meta.Conflict) error {
		if c.State == meta.ConflictOpen {
			p.conflicted[c.Path] = true
			p.conflicted[c.CopyPath] = true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return p.plan, p.visitChildren(ctx, "")
}

func (p *planner) stay(path id.Path, why Cause) {
	p.plan.Report.Stayed = append(p.plan.Report.Stayed, Stayed{path, why})
}

// visitChildren follows only names that a directory lists. On a filesystem that ignores case, any
// other name could lead to files that still sync.
func (p *planner) visitChildren(ctx context.Context, dir id.Path) error {
	names, err := p.fs.ReadDir(dir)
	if err != nil {
		p.stay(dir, failure(err))
		return nil
	}
	if i := slices.Index(names, ignore.Name); i >= 0 { // It goes only if nothing else stays.
		names = append(slices.Delete(names, i, i+1), ignore.Name)
	}
	stayedBefore := len(p.plan.Report.Stayed)
	for _, name := range names {
		path := dir.Join(name)
		isRelevant := path.Within(p.Path) || p.Path.Within(path)
		if !isRelevant || id.IsReserved(string(path)) {
			continue
		}
		othersStay := len(p.plan.Report.Stayed) > stayedBefore
		if name == ignore.Name && othersStay && !p.Only.Includes(path, false) {
			p.stay(path, IgnoreRules)
			continue
		}
		if err := p.visit(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

func (p *planner) visit(ctx context.Context, path id.Path) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	st, err := p.fs.Lstat(path)
	if err != nil {
		p.stay(path, failure(err))
		return nil
	}
	stillSyncs := p.Only.Includes(path, st.Kind == vfs.Dir)
	switch {
	case st.Kind == vfs.Dir && stillSyncs:
		return p.visitChildren(ctx, path)
	case st.Kind == vfs.Absent || stillSyncs:
		return nil
	}
	committed, _, err := p.folder.At(path, p.head)
	if err != nil {
		return err
	}
	isUnsynced := committed.Entry.Kind == entry.Absent || !p.Unignored.Includes(path, st.Kind == vfs.Dir)
	switch {
	case isUnsynced && st.Kind == vfs.File && p.goesWithDirectory(path):
	case isUnsynced && st.Kind == vfs.Dir && p.goesWithDirectory(path):
		return p.visitChildren(ctx, path) // Anything in it that is not a cache keeps the directory.
	case isUnsynced:
		p.stay(path, NotSynced)
	case p.conflicted[path]:
		p.stay(path, Conflict)
	case st.Kind == vfs.Dir && committed.Entry.Kind == entry.Dir:
		return p.visitDirectory(ctx, item{path: path, stat: st})
	case st.Kind == vfs.File && committed.Entry.Kind == entry.File:
		return p.visitFile(ctx, item{path: path, stat: st}, committed.Entry)
	case st.Kind == vfs.Symlink && p.pointsTo(path, committed.Entry.Target):
		p.add(item{path: path, stat: st})
	default:
		p.stay(path, Changed)
	}
	return nil
}

// goesWithDirectory reports whether a path is the cache of a file manager or a NAS in a directory that is being freed.
func (p *planner) goesWithDirectory(file id.Path) bool {
	dir := file.Dir()
	return ignore.IsCache(file) && dir.Within(p.Path) && !p.Only.Includes(dir, true)
}

func (p *planner) pointsTo(link id.Path, want string) bool {
	target, err := p.fs.Readlink(link)
	return err == nil && target == want
}

func (p *planner) add(it item) {
	p.plan.items = append(p.plan.items, it)
	p.plan.Report.count(it)
}

func (r *Report) count(it item) {
	if it.stat.Kind != vfs.Dir {
		r.Files++
	}
	if it.stat.Kind == vfs.File {
		r.Bytes += it.stat.Size
	}
}

func (p *planner) visitDirectory(ctx context.Context, it item) error {
	stayedBefore := len(p.plan.Report.Stayed)
	if err := p.visitChildren(ctx, it.path); err != nil {
		return err
	}
	if len(p.plan.Report.Stayed) == stayedBefore && it.path.Within(p.Path) {
		p.add(it)
	}
	return nil
}

// visitFile accepts a file that has the content of its record or of the head, if that is held elsewhere.
func (p *planner) visitFile(ctx context.Context, it item, head entry.Entry) error {
	ws := p.plan.ws
	if sqlite.HasLog(p.fs, it.path, it.stat) {
		p.stay(it.path, InUse)
		return nil
	}
	row, _, err := ws.Local.Get(ws.ID, it.path)
	if err != nil {
		return err
	}
	it.hash = row.Hash
	if !row.Stat.Same(it.stat) || row.HasOverlay() || ws.IsRacy(it.stat) {
		it.hash, err = p.hash(ctx, it)
		if err != nil {
			p.stay(it.path, failure(err))
			return nil
		}
	}
	isUnedited := it.hash == row.Hash || it.hash == head.Hash
	isHeld := p.Held[it.hash] || it.stat.Size == 0
	if isUnedited && isHeld {
		p.add(it)
	} else {
		p.stay(it.path, Changed)
	}
	return nil
}

// hash reads a file. If that changes meanwhile, Remove notices it by the stat.
func (p *planner) hash(ctx context.Context, it item) (sum id.Digest, err error) {
	h, err := p.fs.Open(it.path)
	if err != nil {
		return sum, err
	}
	defer h.Close()
	p.plan.ws.AwaitTimestamp(it.stat)
	hasher := blake3.New()
	_, err = io.Copy(hasher, io.NewSectionReader(workspace.Every(h, ctx.Err), 0, it.stat.Size))
	hasher.Sum(sum[:0])
	return sum, err
}

// Untrack durably drops the records of the plan's files, so that excluding them does not first copy
// them into the packs. The folder must be stopped, and its new selection must be durable.
func (p *Plan) Untrack() error {
	var paths []id.Path
	for _, it := range p.items {
		row, _, err := p.ws.Local.Get(p.ws.ID, it.path)
		if err != nil {
			return err
		}
		if row.Kind == entry.File && row.Hash == it.hash {
			paths = append(paths, it.path)
		}
	}
	return p.ws.Untrack(paths)
}
