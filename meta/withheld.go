package meta

import (
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// A person may use protected names in their own folder. The state machine marks each entry to which they give one,
// and machines withhold a marked entry from their disks for as long as it has such a name.
//
// The mark belongs to the entry, and not to the folder. Otherwise the repositories that machines sync in an own folder
// would stop syncing, and a person's hooks would be installed once the folder is given to someone else.
//
// What a withheld directory contains has no mark of its own. So nothing that a machine does may take content out of a
// withheld entry and into an installed one: either the receiver gets the mark, or the content stays where it is.

// IsWithheld reports whether machines keep v, and all that it contains, off their disks.
func IsWithheld(t *history.Tree, v entry.Version) bool {
	return !(GuestPaths{}).mayName(v.Name, v.Kind) && t.IsMarked(v.ID)
}

// IsWithheldAt reports whether t has a withheld entry at p or above it.
func IsWithheldAt(t *history.Tree, p id.Path) bool {
	if !HasProtectedName(p, entry.File) && !HasProtectedName(p, entry.Dir) { // This spares nearly all paths the reads.
		return false
	}
	dir := entry.Root
	for name := range strings.SplitSeq(string(p), "/") {
		child, ok := t.Child(entry.Location{Parent: dir, Name: name})
		if !ok {
			return false
		}
		if IsWithheld(t, t.Head(child)) {
			return true
		}
		dir = child
	}
	return false
}

// MayStandIn reports whether the entry standIn can take what original had under the same name. A machine's .git
// cannot stand in for a person's, because the person's hooks would be installed in it.
func MayStandIn(t *history.Tree, standIn, original entry.Version) bool {
	return !IsWithheld(t, original) || IsWithheld(t, standIn)
}

// IsDisplaced reports whether what was at p in revision r cannot come back, because a directory above it has been
// replaced with one that fails MayStandIn.
func IsDisplaced(t *history.Tree, p id.Path, r id.Revision) bool {
	if p.Dir() == "" || !HasProtectedName(p.Dir(), entry.Dir) {
		return false
	}
	then, now := entry.Root, entry.Root
	for name := range strings.SplitSeq(string(p.Dir()), "/") {
		var existed, exists bool
		then, existed = t.ChildAt(entry.Location{Parent: then, Name: name}, r)
		now, exists = t.Child(entry.Location{Parent: now, Name: name})
		if !existed || !exists {
			return false
		}
		if !MayStandIn(t, t.Head(now), t.At(then, r).Version) {
			return true
		}
	}
	return false
}

// HasProtectedName reports whether an entry at p, or a directory above it, has a name that guests may not use.
func HasProtectedName(p id.Path, kind entry.Kind) bool {
	return (GuestPaths{}).checkNames(p, kind).Refuses()
}

// HarmlessName returns name, with underscores added if it is protected.
func HarmlessName(name string, kind entry.Kind) string {
	// Some names are protected for their end, and others for their start.
	for _, variant := range []string{name, name + "_", "_" + name} {
		if (GuestPaths{}).MayChange(id.Path(variant), kind) {
			return variant
		}
	}
	return "_" + name + "_"
}

// Withholds reports whether machines will withhold what the share saves at p, if it may save there at all.
func (g GuestPaths) Withholds(p id.Path, kind entry.Kind) bool {
	return g.own && g.checkNames(p, kind).Refuses()
}

// mayWithhold reports whether the entry i of t can have a protected name, at the price of a mark. A machine's
// entry with such a name cannot, because it is on the machines' disks.
func (g GuestPaths) mayWithhold(t *history.Tree, i entry.ID) bool {
	if !g.own {
		return false
	}
	head := t.Head(i)
	return !head.Exists() || g.mayName(head.Name, head.Kind) || t.IsMarked(i)
}

func (c *commit) mark(i entry.ID) { c.t.set(history.MarkKey(c.header.Folder, i), []byte{}) }

// passMark marks the entry to if from is marked. Call it when to gets the value of from.
func (c *commit) passMark(from, to entry.ID) {
	if c.base.IsMarked(from) {
		c.mark(to)
	}
}

// markAbsorbed marks the entries of a commit that repeats one of another history. The conflict rules may have put
// a person's content into other entries than they did there, so every protected name that a share has written counts.
func (c *commit) markAbsorbed(other *history.Tree, byShare bool) {
	if !other.HasMarks() {
		return
	}
	for _, x := range c.records {
		hasValue := isReadable(x) && !setsOnlyDirTime(c.base.Head(x.ID), x.Version)
		isProtected := !(GuestPaths{}).mayName(x.Name, x.Kind)
		isWrittenByShare := byShare && hasValue && isProtected
		if !isWrittenByShare && !other.IsMarked(x.ID) {
			continue
		}
		c.mark(x.ID)
		if x.State == entry.Redirected { // The directory's contents go there.
			c.mark(x.Redirect)
		}
	}
}
