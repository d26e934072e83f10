package meta

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// PathRule is one of the rules of GuestPaths. It is never stored.
type PathRule uint8

// The rules that a change can break.
const (
	RuleDepth       PathRule = iota + 1 // The path has more than MaxGuestDepth components.
	RuleLength                          // It is longer than MaxGuestPath.
	RuleSymlink                         // It is a symlink, or one would get another meaning.
	RuleReserved                        // It is id.ReservedName.
	RuleIgnoreFile                      // It is an ignore file.
	RuleGit                             // It is a Git repository, or could complete one.
	RuleSidecar                         // It is named like the sidecar of a database.
	RuleSidecarPair                     // It would form a database and its sidecar with a neighbor.
	RuleHook                            // It is one of the hookNames.
	RuleMoveSize                        // The moved directory has too many entries to check.
)

// PathRefusal says why GuestPaths refuses a change. The zero value means that it does not.
type PathRefusal struct {
	Rule PathRule
	// Path is the topmost path that breaks the rule. It may be above or below the one that is changed, and
	// is empty if it is the root or is too long.
	Path id.Path
	// InMoved is true if Path only moves along with a directory. It is then the path from before the move.
	InMoved bool
}

// Refuses reports whether r is a refusal.
func (r PathRefusal) Refuses() bool { return r.Rule != 0 }

// saveCheck judges the old and the new places of the versions of one save.
type saveCheck struct {
	paths         GuestPaths
	base          *history.Tree
	before, after layout
	// asContents is like before, for the entries that go because their directory does.
	asContents layout
	moves      moveCheck
	// taken has the places of the save's entries.
	taken map[entry.Location]bool
}

func newSaveCheck(paths GuestPaths, base *history.Tree, versions []entry.Version) *saveCheck {
	after := headsAfter(base, versions)
	root := place{length: -1, role: paths.gitRoleOf(base, entry.Root)}
	c := &saveCheck{
		paths: paths, base: base,
		before: newLayout(paths, base, root, base.Head), after: newLayout(paths, base, root, after),
		asContents: newLayout(paths.forContents(), base, root, base.Head),
		moves:      moveCheck{paths: paths.forContents(), tree: base, after: after, left: maxMoveCheck},
		taken:      make(map[entry.Location]bool, len(versions)),
	}
	for _, v := range versions {
		if v.IsLive() {
			c.taken[v.Location] = true
		}
	}
	return c
}

// judge returns why v is refused, if it is, and the path of v that the refusal concerns.
func (c *saveCheck) judge(v entry.Version) (PathRefusal, id.Path) {
	old := c.base.Head(v.ID)
	if c.isClosed(old) {
		if c.goesWithDirectory(old, v) {
			return PathRefusal{}, ""
		}
		return c.before.refusal(v.ID), c.before.path(v.ID)
	}
	to := c.after.place(v.ID)
	takesEntriesAlong := v.Kind == entry.Dir && old.IsLive() && old.Location != v.Location
	var refusal PathRefusal
	switch {
	case to.isClosed():
		refusal = c.after.refusal(v.ID)
	case c.makesSidecar(old, v):
		refusal = PathRefusal{Rule: RuleSidecarPair, Path: c.after.path(v.ID)}
	case takesEntriesAlong:
		refusal = c.moves.check(v.ID, to, old.Parent == v.Parent)
	}
	if !refusal.Refuses() {
		return PathRefusal{}, ""
	}
	return refusal, c.after.path(v.ID)
}

// isClosed reports whether an entry has a place before the save, and that is closed.
func (c *saveCheck) isClosed(old entry.Version) bool {
	return old.Exists() && c.before.place(old.ID).isClosed()
}

// goesWithDirectory reports whether v deletes settings that a person may not change, together with the
// directory that contains them. Deleting only a part of the settings could change what the rest does.
func (c *saveCheck) goesWithDirectory(old, v entry.Version) bool {
	isDeletion := v.State == entry.Deleted && v.Location == old.Location
	if !c.paths.person || !isDeletion || c.asContents.place(v.ID).isClosed() {
		return false
	}
	settings := c.base.Head(c.before.place(v.ID).closedAt)
	return c.after.version(settings.Parent).State == entry.Deleted
}

// makesSidecar reports whether v brings an entry to a place that MakesSidecar refuses, or moves a file next to
// a sidecar from the same save. In an own folder that is harmless, because the person's sidecars are withheld.
func (c *saveCheck) makesSidecar(old, v entry.Version) bool {
	stays := old.IsLive() && old.Location == v.Location
	if c.paths.beforeNameChecks || c.paths.own || stays || !v.IsLive() {
		return false
	}
	movesFile := old.IsLive() && v.Kind != entry.Dir
	if movesFile && hasSidecar(v.Location, func(l entry.Location) bool { return c.taken[l] }) {
		return true
	}
	return MakesSidecar(c.base, v.Location, v.Kind)
}
