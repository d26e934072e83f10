// Package guestgate decides what passes between a guest's disk and a folder that another person owns.
//
// A Policy withholds the incoming entries that could make a program run or read something outside the folder.
// A Gate keeps back the outgoing changes that the owner would refuse, so that they do not hold up the others.
//
// A member has no Policy, but withholds in the same way what a person has stored under a protected name.
package guestgate

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Policy applies to a folder that another person has shared with this machine.
type Policy struct {
	// Trusted lets the owner install symlinks, Git directories, hooks, sidecars and executable files.
	Trusted bool
	// Rights reports whether the guest may save, and how many bytes of its quota remain, or -1 if there
	// is no quota. The engine subtracts what it has queued. It must not block. Call folder.Engine.RightsChanged
	// when the result changes.
	Rights func() (write bool, room int64)
	// AllowsHooks reports whether the owner takes hooks from the guest. It is like Rights, but may be nil.
	AllowsHooks func() bool
	// OfferFiles is called when the engine starts, once the chunk store knows its files and before any is replaced.
	// It returns when the owner has had the chance to get content that it has lost. It may be nil.
	OfferFiles func(context.Context) error
}

// Paths returns the rules for what the guest may send. Hooks also need trust: a guest that withholds
// them cannot keep them in sync, and the owner must not be able to end the withholding.
func (g *Policy) Paths() meta.GuestPaths {
	return meta.GuestPaths{AllowHooks: g.Trusted && g.AllowsHooks != nil && g.AllowsHooks()}
}

// untrusted judges what an owner may install without trust. Nothing that the owner says can relax it.
var untrusted meta.GuestPaths

// isUnsafeName reports whether a guest withholds an entry whatever else the head has. Without trust,
// that is all that a guest could not change itself, except for ignore files.
func (g *Policy) isUnsafeName(p id.Path, kind entry.Kind) bool {
	if g.Trusted {
		return meta.HasReservedName(p)
	}
	if kind == entry.File && p.Base() == ignore.Name {
		return p.Dir() != "" && !untrusted.MayChange(p.Dir(), entry.Dir)
	}
	return !untrusted.MayChange(p, kind)
}

// Withholding returns a policy that leaves out what a guest must not write to its disk from the tree t.
// If g is nil, it leaves out what a member must not: the protected names that people have stored. The result is not safe for concurrent use.
func (g *Policy) Withholding(t *history.Tree) reconcile.Withholding {
	if g == nil {
		return withholdingOfMember(t)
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

func withholdingOfMember(t *history.Tree) reconcile.Withholding {
	if !t.HasMarks() {
		return reconcile.Withholding{}
	}
	return reconcile.Withholding{Name: func(p id.Path, _ entry.Kind) bool { return meta.IsWithheldAt(t, p) }}
}

// innermostDir returns p if it is a directory, and otherwise its parent.
func innermostDir(p id.Path, kind entry.Kind) id.Path {
	if kind == entry.Dir {
		return p
	}
	return p.Dir()
}

// repositoryMarkers are the names that make a directory a Git repository.
var repositoryMarkers = []string{"HEAD", "objects", "refs", "commondir"}

// RecheckRepositories has pulls compare the directories again that may have become or ceased to be bare
// repositories since a revision. It does nothing if g is nil.
func (g *Policy) RecheckRepositories(pulls *schedule.Queue, head *history.Tree, since id.Revision) {
	if g == nil || g.Trusted || since == 0 {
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
				pulls.RecheckAll()
			default:
				pulls.Recheck(v.Parent)
			}
		}
	}
}
