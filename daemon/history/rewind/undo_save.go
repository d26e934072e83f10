package rewind

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// wholeSave returns what to take back for the changes of one revision within p. If that is a step of a
// save, the state before it is of no use, and the whole save is taken back as if it had been one edit.
func (u undoSelector) wholeSave(p id.Path, changes []pastChange) ([]pastChange, error) {
	finder := saves.NewFinder(u.view, u.folder.ID, u.tree)
	save := finder.Of(changes[0].revision)
	if save == nil || !save.Path.Within(p) {
		return changes, u.tree.Err()
	}
	base, err := revisions.RetainedBefore(u.folderView, save.Ended.Revision)
	if err != nil {
		return nil, err
	}
	listed := finder.Last(save)
	edit := u.changeOf(save.Change, listed, base)
	edit.after.Gap = save.Ended.Gap
	if heir, ok := u.tree.Child(save.After.Location); ok && !u.tree.Head(save.After.ID).IsLive() {
		edit.after.ID = heir // A later save has replaced the entry again.
	}
	changes = []pastChange{edit}
	if save.Backup.After.IsLive() && save.Backup.After.ID != edit.after.ID {
		changes = append(changes, u.changeOf(save.Backup, listed, base))
	}
	return changes, u.tree.Err()
}

// changeOf returns c as if the revision r had made it.
func (u undoSelector) changeOf(c saves.Change, r, base id.Revision) pastChange {
	change := pastChange{before: c.Before, after: c.After, revision: r, base: base}
	change.after.Revision = r
	change.newPath = u.tree.PathOf(c.After.Location, r)
	if c.Before.IsLive() {
		change.oldPath = change.newPath
	}
	return change
}

// withoutScratch leaves out the changes to scratch files other than p. Those in a directory that is created
// with them stay, since the directory could not be removed otherwise.
func withoutScratch(p id.Path, changes []pastChange) []pastChange {
	newDirs := map[entry.ID]bool{}
	for _, c := range changes {
		if c.after.Kind == entry.Dir && !c.before.IsLive() {
			newDirs[c.after.ID] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(changes), func(c pastChange) bool {
		wasOrdinary := c.before.IsLive() && !saves.IsScratch(c.before.Entry)
		isAskedFor := p != "" && slices.Contains([]id.Path{c.oldPath, c.newPath}, p)
		return saves.IsScratch(c.after.Entry) && !wasOrdinary && !isAskedFor && !newDirs[c.after.Parent]
	})
}
