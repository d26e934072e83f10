package alerts

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// harm says whether a mass rewrite still affects any file. The rewrite is undone once every file that it changed or
// deleted has been put back as it was. Changing or deleting such a file again does not put it back.
//
// Once a file is back, later changes to it count as ordinary work. The exception is a rollback or an undo that returns
// the file to its harmed state.
type harm struct {
	Undone bool `json:"undone,omitempty"`
	// Example is a file that was still harmed at the last search. As long as this file stays harmed, the rewrite is not
	// undone, and the rest of the folder need not be searched again.
	Example entry.ID `json:"example,omitzero"`
}

// harmAt returns what remains of a mass rewrite at head. Once the revision before the rewrite has been pruned, there
// is nothing to compare with, and the last result stands.
func (a alert) harmAt(folder *meta.FolderView, head id.Revision) (harm, error) {
	hasBase, _, _, err := folder.Retained(a.base())
	if err != nil || !hasBase {
		return a.Harm, err
	}
	pruned, err := folder.PrunedRanges()
	if err != nil {
		return a.Harm, err
	}
	search := harmSearch{alert: a, folder: folder, tree: folder.Entries(), head: head, isTraceable: a.LastRevision != 0}
	for _, run := range pruned {
		if run.First <= a.LastRevision && run.Last > a.base() {
			search.isTraceable = false
		}
	}
	found := search.run()
	return found, search.tree.Err()
}

// harmSearch looks for a file that a mass rewrite has harmed, and that has not been put back. Its methods return no
// errors, but record them in tree, so the caller must check tree.Err.
type harmSearch struct {
	alert  alert
	folder *meta.FolderView
	tree   *history.Tree
	head   id.Revision
	// isTraceable is false if the rewrite's revisions are unknown or pruned. Its changes cannot then be told from other
	// changes, so every change is assumed to be part of the rewrite.
	isTraceable bool
}

func (s harmSearch) run() harm {
	last := s.alert.Harm
	hasExample := last.Example != entry.ID{}
	if hasExample && s.isHarmed(last.Example) {
		return last
	}
	for _, file := range s.tree.ChangedSince(s.alert.base()) {
		if s.isHarmed(file) {
			return harm{Example: file}
		}
	}
	return harm{Undone: true}
}

// isHarmed reports whether the rewrite has changed or deleted a file that has not been put back since. It replays the
// file's versions from the revision before the rewrite up to the head.
func (s harmSearch) isHarmed(file entry.ID) bool {
	original := versionOf(s.tree.At(file, s.alert.base()))
	if !original.isFile {
		return false
	}
	harmed := false
	lastGood := original // Another machine may have edited the file before the rewrite reached it.
	var bad []version
	for _, x := range s.versionsSinceBase(file) {
		isSame := func(other version) bool { return fateOf(other, x) == intact }
		switch {
		case isSame(original), isSame(lastGood):
			harmed = false
		case harmed, s.isByRewrite(x):
			harmed = true
			bad = append(bad, x)
		case s.commitOf(x).Origin.Restores() && slices.ContainsFunc(bad, isSame):
			harmed = true
		default:
			lastGood = x
		}
	}
	return harmed && !s.hasStandIn(file)
}

// hasStandIn reports whether another entry now has the place and the content that a file had before the rewrite. That is
// how a person's rollback takes back a rename.
func (s harmSearch) hasStandIn(file entry.ID) bool {
	original := s.tree.At(file, s.alert.base())
	occupant, isOccupied := s.tree.ChildAt(original.Location, s.head)
	return isOccupied && fateOf(versionOf(original), versionOf(s.tree.At(occupant, s.head))) == intact
}

// versionsSinceBase returns a file's versions after the revision before the rewrite, oldest first.
func (s harmSearch) versionsSinceBase(file entry.ID) []version {
	var versions []version
	x := versionOf(s.tree.At(file, s.head))
	for x.revision > s.alert.base() {
		versions = append(versions, x)
		x = versionOf(s.tree.At(file, x.revision-1))
	}
	slices.Reverse(versions)
	return versions
}

func (s harmSearch) isByRewrite(x version) bool {
	if !s.isTraceable {
		return true
	}
	return x.revision <= s.alert.LastRevision && s.commitOf(x).Node == s.alert.Author
}

func (s harmSearch) commitOf(x version) meta.Commit {
	commit, _, err := s.folder.Commit(x.revision)
	s.tree.Fail(err)
	return commit
}
