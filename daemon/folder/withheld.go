package folder

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Withheld describes the entries of the head that a guest does not install, because they could make a
// program run or read something outside the folder.
type Withheld struct {
	// Count counts the topmost paths, and Sample has the first of them.
	Count  int
	Sample []id.Path
}

const maxWithheldSample = 20

// untrusted judges what an owner may install without trust. Nothing that the owner says can relax it.
var untrusted meta.GuestPaths

// isUnsafeName reports whether a guest withholds an entry whatever else the head has. Without trust,
// that is all that a guest could not change itself, except for ignore files.
func (g *GuestPolicy) isUnsafeName(p id.Path, kind entry.Kind) bool {
	if g.Trusted {
		return meta.HasReservedName(p)
	}
	if kind == entry.File && p.Base() == ignore.Name {
		return p.Dir() != "" && !untrusted.MayChange(p.Dir(), entry.Dir)
	}
	return !untrusted.MayChange(p, kind)
}

// Withholding returns a policy that leaves out what a guest must not write to its disk from the tree t.
// It leaves out nothing if g is nil. The result is not safe for concurrent use.
func (g *GuestPolicy) Withholding(t *history.Tree) reconcile.Withholding {
	if g == nil {
		return reconcile.Withholding{}
	}
	w := reconcile.Withholding{Name: g.isUnsafeName}
	if g.Trusted {
		return w
	}
	inRepository := map[id.Path]bool{}
	w.Place = func(p id.Path, kind entry.Kind) bool {
		dir := innermostDir(p, kind)
		answer, known := inRepository[dir]
		if !known {
			answer = !untrusted.MayChangeIn(t, dir.Join("x"), entry.File)
			inRepository[dir] = answer
		}
		return answer
	}
	return w
}

// withholds reports whether this node must not install an entry at p.
func (e *Engine) withholds(p id.Path, kind entry.Kind) bool {
	if e.opts.Guest == nil {
		return false
	}
	v := e.ws.Machine.View()
	defer v.Close()
	return e.opts.Guest.Withholding(v.Entries(e.ws.ID)).Covers(p, kind)
}

// repositoryMarkers are the names that make a directory a Git repository.
var repositoryMarkers = []string{"HEAD", "objects", "refs", "commondir"}

// recheckRepositories compares the directories again that may have become or ceased to be bare
// repositories since a revision.
func (l *loop) recheckRepositories(head *history.Tree, since id.Revision) {
	if l.opts.Guest == nil || l.opts.Guest.Trusted || since == 0 {
		return
	}
	for _, e := range head.ChangedSince(since) {
		before, now := head.At(e, since).Version, head.Head(e)
		if before.State == now.State && before.Location == now.Location {
			continue
		}
		for _, v := range []entry.Version{before, now} {
			switch {
			case !slices.Contains(repositoryMarkers, v.Name):
			case v.Parent == entry.Root:
				l.pulls.RecheckAll()
			default:
				l.pulls.Recheck(v.Parent)
			}
		}
	}
}

// countWithheld keeps Info.Withheld current.
func (e *Engine) countWithheld(ctx context.Context) {
	before := e.board.get()
	if e.opts.Guest == nil || !before.pulls.LeavesOut {
		return
	}
	view := e.ws.Machine.View()
	defer view.Close()
	head := view.Entries(e.ws.ID)
	withholding := e.opts.Guest.Withholding(head)
	var found Withheld
	var search func(id.Path, entry.ID)
	search = func(dir id.Path, parent entry.ID) {
		for child := range head.Children(parent) {
			v := head.Head(child)
			switch p := dir.Join(v.Name); {
			case ctx.Err() != nil || !e.includes(p, v.Kind == entry.Dir):
			case withholding.Covers(p, v.Kind):
				found.Count++
				if len(found.Sample) < maxWithheldSample {
					found.Sample = append(found.Sample, p)
				}
			case v.Kind == entry.Dir && len(p) < id.MaxPath:
				search(p, child)
			}
		}
	}
	search("", entry.Root)
	if err := head.Err(); err != nil {
		e.ws.Log.Debug("failed to count the paths that are withheld", "error", err)
		return
	}
	if found.Count != before.withheld.Count || !slices.Equal(found.Sample, before.withheld.Sample) {
		e.board.update(func(s *snapshot) { s.withheld = found })
	}
}
