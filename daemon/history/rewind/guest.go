package rewind

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// guestLimits keeps a guest's rollback, undo or undelete away from what only the owner can change. Such
// an edit would never sync, and the loss of an ignore file would send the files that it covers.
type guestLimits struct {
	view   *meta.View
	folder id.Folder
	head   *history.Tree
	paths  meta.GuestPaths
	root   string // the folder's directory, or "" if it is not running
	// left has the paths that a rollback or an undelete leaves alone.
	left map[id.Path]bool
	// oneCommit is set if the result is committed as it is, and not made by editing files.
	oneCommit bool
}

// guestLimits returns nil unless the folder is an accepted share, or the Service acts for a share. e may be nil.
func (s *Service) guestLimits(v *meta.View, f id.Folder, e *folder.Engine) *guestLimits {
	if s.guest == nil && s.delegate == nil {
		return nil
	}
	g := &guestLimits{view: v, folder: f, head: v.In(f).Entries(), left: map[id.Path]bool{}}
	if s.delegate != nil {
		g.paths = s.delegate.paths
		g.oneCommit = true
		return g
	}
	g.paths = s.guest.Paths()
	if e != nil {
		g.root = e.Root()
	}
	return g
}

// forbids reports whether only the owner can change, create or delete e at p.
func (g *guestLimits) forbids(p id.Path, e entry.Entry) bool {
	return e.Exists() && !g.paths.MayChangeIn(g.head, p, e.Kind)
}

// ignores reports whether going from now to next sets only attributes that the save of a share cannot carry.
func (g *guestLimits) ignores(now, next entry.Entry) bool {
	staysAsItIs := now.Exists() && now.SameContent(next) && now.Location == next.Location
	return g.oneCommit && staysAsItIs && now.Diff(next.Attributes)&^entry.ModTime != 0
}

// forbidsRestoring is like forbids, but also knows the repositories of the revision that e comes from.
func (g *guestLimits) forbidsRestoring(p id.Path, e entry.Entry, from id.Revision) bool {
	if !e.Exists() {
		return false
	}
	then := history.Open(g.view.Rows(), g.folder, from)
	defer then.Close()
	return g.forbids(p, e) || !g.paths.MayChangeIn(then, p, e.Kind)
}

// hasForbiddenOnDisk reports whether the directory dir contains something that a guest cannot change,
// which history need not know.
func (g *guestLimits) hasForbiddenOnDisk(dir id.Path) (found bool) {
	rel := filepath.FromSlash(string(dir))
	if g.root == "" || !filepath.IsLocal(rel) {
		return false
	}
	top := filepath.Join(g.root, rel)
	_ = filepath.WalkDir(top, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // The edit reports what is wrong with the directory.
		}
		kind := entry.File
		if d.IsDir() {
			kind = entry.Dir
		}
		p := dir + id.Path(filepath.ToSlash(strings.TrimPrefix(name, top)))
		found = d.Type()&fs.ModeSymlink != 0 || !g.paths.MayChange(p, kind)
		if found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// limitRollback returns the changes of a rollback to target that a guest may make, and notes the others.
func (g *guestLimits) limitRollback(changes editList, target id.Revision) (editList, error) {
	var edits []folder.Edit
	forbidden := map[id.Path]bool{}
	needed := map[id.Path]bool{} // directories with contents that stay
	err := changes(func(x folder.Edit) error {
		edits = append(edits, x)
		if g.oneCommit && len(edits) > command.MaxChanges {
			return errTooManyForShare()
		}
		if !g.forbids(x.Path, x.Old) && !g.forbidsRestoring(x.Path, x.New, target) && !g.ignores(x.Old, x.New) {
			return nil
		}
		forbidden[x.Path] = true
		for dir := x.Path.Dir(); dir != "" && x.Old.Exists(); dir = dir.Dir() {
			needed[dir] = true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var allowed []folder.Edit
	missing := map[id.Path]bool{} // paths that do not become directories after all
	for _, x := range edits {
		stays := forbidden[x.Path] || missing[x.Path.Dir()]
		if !stays && x.Old.Kind == entry.Dir && x.New.Kind != entry.Dir {
			stays = needed[x.Path] || g.hasForbiddenOnDisk(x.Path)
		}
		if !stays {
			allowed = append(allowed, x)
			continue
		}
		g.left[x.Path] = true
		missing[x.Path] = x.Old.Kind != entry.Dir
	}
	return listOf(allowed), g.head.Err()
}

// limitUndo skips the steps of p that a guest may not take.
func (g *guestLimits) limitUndo(p *undoPlan) {
	var forbidden []*undoStep
	for _, s := range p.steps {
		if g.forbidsStep(p, s) {
			forbidden = append(forbidden, s)
		}
	}
	for _, s := range forbidden {
		p.skip(s, api.SkipOwnerOnly)
	}
	for p.skipMisfits() {
	}
	slices.SortFunc(p.skipped, byPath)
}

func (g *guestLimits) forbidsStep(p *undoPlan, s *undoStep) bool {
	from := p.tree.Path(s.id)
	if g.forbids(from, s.now) || g.ignores(s.now, s.value) {
		return true
	}
	if s.value.Exists() && g.forbids(p.pathAfter(s.id), s.value) {
		return true
	}
	if s.source.before.IsLive() && g.forbidsRestoring(s.source.oldPath, s.value, s.source.base) {
		return true
	}
	if s.now.Kind != entry.Dir || !s.relocates() {
		return false
	}
	if g.oneCommit && s.value.Exists() { // It is a real move, which takes the contents along untouched.
		return !g.paths.MayMove(g.head, s.id, p.pathAfter(s.id))
	}
	return g.hasForbiddenInHead(s.id, from) || g.hasForbiddenOnDisk(from)
}

// hasForbiddenInHead reports whether a guest cannot change some entry below the directory dir at p.
func (g *guestLimits) hasForbiddenInHead(dir entry.ID, p id.Path) bool {
	for _, child := range slices.Collect(g.head.Children(dir)) {
		v := g.head.Head(child)
		path := p.Join(v.Name)
		if g.forbids(path, v.Entry) {
			return true
		}
		if v.Kind == entry.Dir && g.hasForbiddenInHead(child, path) {
			return true
		}
	}
	return false
}

// maxNamedPaths limits the paths in a notice.
const maxNamedPaths = 10

// report counts the topmost paths that are left alone, and returns a notice that names them.
func (g *guestLimits) report() (count uint64, notice string) {
	var names []string
	for p := range g.left {
		if !g.left[p.Dir()] {
			names = append(names, api.InertPath(p))
		}
	}
	if len(names) == 0 {
		return 0, ""
	}
	slices.Sort(names)
	list := strings.Join(names[:min(len(names), maxNamedPaths)], ", ")
	if len(names) > maxNamedPaths {
		list += ", ..."
	}
	notice = english.Plural(len(names), "path is", "paths are") + " left alone, because only the owner's computers can change " +
		"symlinks, ignore files, Git folders, hooks or database journals, or remove a folder that has one: " + render.Inert(list)
	return uint64(len(names)), notice
}
