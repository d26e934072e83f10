package rewind

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// undoSelector finds the changes that an undo takes back. Its methods return at least one, newest first.
type undoSelector struct {
	view       *meta.View
	folderView *meta.FolderView
	tree       *history.Tree
	folder     meta.Folder
	head       id.Revision
	// oneCommit is set if no more changes are of use than fit into one commit.
	oneCommit bool
	// exact is set if a named revision is not joined with what look like other steps of the same save.
	exact bool
}

// name formats p as an argument of a command.
func (u undoSelector) name(p id.Path) string {
	if p == "" {
		return u.folder.Name
	}
	return u.folder.Name + ":" + api.DisplayPath(p)
}

// revision returns what r changed within p.
func (u undoSelector) revision(p id.Path, r id.Revision) ([]pastChange, error) {
	retained, _, _, err := u.folderView.Retained(r)
	if err != nil {
		return nil, err
	}
	if !retained {
		return nil, reason.Errorf(reason.NotInHistory(),
			"revision %d of folder %q cannot be undone, because its retention policy has pruned it", r, u.folder.Name).
			WithActions(action.ShowLog(u.name(p)))
	}
	if save := saves.NewFinder(u.view, u.folder.ID, u.tree).ListedAs(r, p); save != nil && !u.exact {
		r = save.Revision // The last step need not have changed anything within p.
	}
	changes, err := u.setAside(p, r)
	if err != nil || len(changes) > 0 {
		return changes, err
	}
	changes, err = u.changesIn(p, r)
	if err != nil {
		return nil, err
	}
	if discarded, err := u.discarded(p, r, len(changes) > 0); err != nil || len(discarded) > 0 {
		return discarded, err
	}
	if len(changes) == 0 {
		return nil, reason.Errorf(reason.NotInHistory(), "revision %s changed no files in %s",
			revisions.Label(u.folderView, r), u.name(p)).
			WithActions(action.ShowLog(u.name(p)))
	}
	if u.exact {
		return changes, nil
	}
	if others := withoutScratch(p, changes); len(others) > 0 {
		changes = others
	}
	return u.wholeSave(p, changes)
}

// last returns the last change within p, apart from scratch files. Moving with a parent directory is not a
// change of p.
func (u undoSelector) last(p id.Path) ([]pastChange, error) {
	asked := p
	setAside, err := revisions.LastSetAside(u.folderView, p)
	if err != nil {
		return nil, err
	}
	for newest := u.head; newest > 0; {
		x, err := revisions.LastChange(u.folderView, p, 0, newest)
		if err != nil {
			return nil, err
		}
		if x.SetAside {
			return u.setAside(p, x.Revision)
		}
		if setAside > x.Revision {
			return u.setAside(asked, setAside)
		}
		if x.Revision == 0 {
			break
		}
		changes, err := u.changesIn(p, x.Revision)
		if err != nil {
			return nil, err
		}
		if changes = withoutScratch(p, changes); len(changes) > 0 {
			if changes, err = u.wholeSave(p, changes); err != nil {
				return nil, err
			}
			return u.wholeDeletion(p, changes)
		}
		then, _, err := u.folderView.At(p, x.Revision)
		if err != nil {
			return nil, err
		}
		if then.To != "" {
			return nil, fmt.Errorf("%s:%s moved to %s with its directory in revision %s; undo that revision, or use the new name",
				u.folder.Name, api.InertPath(p), api.InertPath(then.To), revisions.Label(u.folderView, x.Revision))
		}
		newest = x.Revision - 1
		if x.Path == p && x.From != "" {
			p = x.From
		}
	}
	return nil, reason.Errorf(reason.NotInHistory(), "the history of %s has no change to undo", u.name(asked)).
		WithActions(action.ShowLog(u.name(asked)))
}

// wholeDeletion returns changes and, if they delete directories, the same author's deletions in those
// that led up to that, back to a pause or another kind of change. A recursive delete can span many revisions.
func (u undoSelector) wholeDeletion(p id.Path, changes []pastChange) ([]pastChange, error) {
	dirs := map[id.Path]bool{}
	for _, c := range changes {
		if c.deletes() && c.before.Kind == entry.Dir {
			dirs[c.oldPath] = true
		}
	}
	if len(dirs) == 0 {
		return changes, nil
	}
	elsewhere := func(c pastChange) bool { return !withinAny(c.oldPath, dirs) && !withinAny(c.newPath, dirs) }
	first, _, err := u.folderView.Commit(changes[0].after.Revision) // of the run, so far
	if err != nil {
		return nil, err
	}
	for r := first.Revision - 1; r > 0; r-- {
		commit, _, err := u.folderView.Commit(r)
		if err != nil {
			return nil, err
		}
		if first.SavedAt().Sub(commit.SavedAt()) > deleteWindow {
			break
		}
		earlier, err := u.changesIn(p, r)
		if err != nil {
			return nil, err
		}
		earlier = slices.DeleteFunc(withoutScratch(p, earlier), elsewhere)
		if slices.ContainsFunc(earlier, func(c pastChange) bool { return !c.deletes() }) {
			break
		}
		if len(earlier) > 0 && commit.Node == first.Node {
			changes = append(changes, earlier...)
			first = commit
		}
		if u.oneCommit && len(changes) > command.MaxChanges {
			return nil, errTooManyForShare()
		}
	}
	return changes, nil
}

// arrival returns nil unless changes, the last ones within p, add to a directory p that the same author
// had created and been changing without a pause. A recursive copy can span many revisions. History
// cannot tell it from separate pieces of work, so an undo only points that out, and deletes no more.
func (u undoSelector) arrival(p id.Path, changes []pastChange) (*api.DirectoryArrival, error) {
	addsToDirectory := func(c pastChange) bool { return !c.before.IsLive() && c.newPath != p && c.newPath.Within(p) }
	if p == "" || !slices.ContainsFunc(changes, addsToDirectory) {
		return nil, nil
	}
	first, err := u.creationLeadingUpTo(p, changes[0].revision)
	if err != nil {
		return nil, err
	}
	if first == 0 || first == changes[0].revision {
		return nil, nil
	}
	before, err := revisions.RetainedBefore(u.folderView, first)
	if err != nil {
		return nil, err
	}
	moved, err := u.holdsEntryFrom(p, before)
	if err != nil {
		return nil, err
	}
	if moved {
		return nil, nil // Removing the directory would delete what was there before it.
	}
	return &api.DirectoryArrival{
		First:  revisions.PublicNumber(u.folderView, first),
		Before: revisions.PublicNumber(u.folderView, before),
	}, nil
}

// holdsEntryFrom reports whether p is or contains an entry that had another path at the retained
// revision r. Nothing may have been at p then.
func (u undoSelector) holdsEntryFrom(p id.Path, r id.Revision) (bool, error) {
	oldName, err := u.folderView.PathAt(p, r, u.head)
	if err != nil {
		return false, err
	}
	if oldName != "" {
		return true, nil
	}
	for position := range u.tree.Between(r+1, u.head) {
		then := u.tree.At(position.ID, r)
		if !then.IsLive() {
			continue
		}
		now := u.tree.At(position.ID, u.head)
		if now.IsLive() && u.tree.PathOf(now.Location, u.head).Within(p) {
			return true, u.tree.Err()
		}
	}
	return false, u.tree.Err()
}

// creationLeadingUpTo follows the changes within p back from last, and returns the revision in which p
// appeared. It returns 0 if it meets a pause or another author first.
func (u undoSelector) creationLeadingUpTo(p id.Path, last id.Revision) (id.Revision, error) {
	first, _, err := u.folderView.Commit(last) // of the run, so far
	if err != nil {
		return 0, err
	}
	for {
		was, err := revisions.PreviousVersion(u.folderView, p, first.Revision)
		if err != nil {
			return 0, err
		}
		if !was.Entry.Exists() {
			return first.Revision, nil
		}
		x, err := revisions.LastChange(u.folderView, p, 0, first.Revision-1)
		if err != nil {
			return 0, err
		}
		commit, _, err := u.folderView.Commit(x.Revision)
		if err != nil {
			return 0, err
		}
		if commit.Node != first.Node || first.SavedAt().Sub(commit.SavedAt()) > deleteWindow {
			return 0, nil
		}
		first = commit
	}
}

func withinAny(p id.Path, dirs map[id.Path]bool) bool {
	for ; p != ""; p = p.Dir() {
		if dirs[p] {
			return true
		}
	}
	return false
}

// changesIn returns the changes of revision r that begin or end within p, apart from the times of
// directories. If a file was moved over p, that includes its deletion under the old name.
func (u undoSelector) changesIn(p id.Path, r id.Revision) ([]pastChange, error) {
	base, err := revisions.RetainedBefore(u.folderView, r)
	if err != nil {
		return nil, err
	}
	var changes, deletedElsewhere []pastChange
	var written entry.Entry // what replaced the content of p
	for position := range u.tree.Between(r, r) {
		c := pastChange{before: u.tree.At(position.ID, r-1), after: u.tree.Get(position), revision: r, base: base}
		before := liveValue(c.before.Version)
		after := liveValue(c.after.Version)
		if before == after && !c.lostPrevious() {
			continue
		}
		if entry.OnlyDirTime(before, after) {
			continue
		}
		if before.Exists() {
			c.oldPath = u.tree.PathOf(before.Location, r-1)
		}
		if after.Exists() {
			c.newPath = u.tree.PathOf(after.Location, r)
		}
		if c.oldPath.Within(p) || c.newPath.Within(p) {
			changes = append(changes, c)
		} else if c.deletes() && before.Size > 0 && len(deletedElsewhere) < command.MaxChanges {
			deletedElsewhere = append(deletedElsewhere, c)
		}
		if c.newPath == p && !before.SameContent(after) {
			written = after
		}
		if len(changes) > command.MaxChanges {
			return nil, errUndoTooLarge(u.name(p), base)
		}
	}
	for _, c := range deletedElsewhere {
		if c.before.SameContent(written) {
			changes = append(changes, c)
		}
	}
	return changes, u.tree.Err()
}

func errUndoTooLarge(name string, base id.Revision) error {
	rollBack := action.Shell("lockstep rollback %s", name+"@"+api.FormatRevision(uint64(base)))
	return reason.Errorf(reason.UndoTooLarge(), "the change is too large to undo in one step").
		WithActions(rollBack.If("to take back later changes too").OnlyInTerminal())
}
