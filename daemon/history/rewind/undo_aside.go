package rewind

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// A revision that sets content aside changes no file. To undo it is to put that content back where it was, so it is
// described to the plan as the change that it was on the author's disk: the content had the path, and then lost it.

// setAside returns what revision r has set aside within p. p may also be the path under which history stores it.
func (u undoSelector) setAside(p id.Path, r id.Revision) ([]pastChange, error) {
	b := asideChanges{u: u, revision: r, newID: workspace.NewIDs(), dirs: map[id.Path]entry.ID{"": entry.Root}}
	err := u.folderView.SetAside("", r, r, func(x meta.Version) error {
		switch {
		case x.From == p, x.Path == p:
			b.addFile(x, u.head) // Whoever names the file wants this version in place of any later one.
		case x.From.Within(p), x.Path.Within(p):
			b.addFile(x, r)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return b.changes, u.tree.Err()
}

// discarded returns the change that gives a file the content which a discarded conflict copy had in revision r. p is the
// path of the file or of the copy. The result is empty if there is no such copy, or if p is the file and r has changed
// that too, which then is what the user means to undo.
func (u undoSelector) discarded(p id.Path, r id.Revision, hasChanged bool) ([]pastChange, error) {
	if p == "" {
		return nil, nil
	}
	all, err := revisions.Discarded(u.folderView, p)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(x meta.Version) bool { return x.Revision == r })
	if i < 0 {
		return nil, nil
	}
	if hasChanged && all[i].From == p {
		return nil, nil
	}
	file, _, err := u.folderView.At(all[i].From, u.head)
	if err != nil || file.ID == entry.Root {
		return nil, err
	}
	b := asideChanges{u: u, revision: r, newID: workspace.NewIDs()}
	b.addAt(all[i], u.tree.Head(file.ID).Location, u.head)
	return b.changes, u.tree.Err()
}

// asideChanges collects the result of undoSelector.setAside.
type asideChanges struct {
	u        undoSelector
	revision id.Revision
	newID    func() [16]byte
	// dirs has the directories that the changes so far need, by their paths.
	dirs    map[id.Path]entry.ID
	changes []pastChange
}

// addFile adds the change that replaced x with what its path had at the revision seen.
func (b *asideChanges) addFile(x meta.Version, seen id.Revision) {
	kept := b.u.tree.At(x.ID, b.revision)
	b.addAt(x, entry.Location{Parent: b.directory(x.From.Dir(), kept.Parent), Name: kept.Name}, seen)
}

// addAt is addFile for a path whose location is known.
func (b *asideChanges) addAt(x meta.Version, at entry.Location, seen id.Revision) {
	tree := b.u.tree
	kept := tree.At(x.ID, b.revision)
	c := b.deletion(x.From, kept.At(at))
	c.before.Purged = x.Purged
	c.keptAt = x.Path
	if occupant, ok := tree.ChildAt(at, seen); ok && tree.Head(occupant).Kind == kept.Kind {
		c.after.Version = tree.At(occupant, seen).Version
		c.newPath = x.From
		// Only the content and its time come back. The copy that was set aside may have lost its other attributes.
		c.before.Version = c.after.Version
		if !kept.SameContent(c.after.Entry) {
			c.before.Content = kept.Content
			c.before.ModTime = kept.ModTime
		}
	}
	b.changes = append(b.changes, c)
}

// directory returns the entry for the directory p, whose copy in the revision is kept. If the folder lacks p, it adds
// the change that removed it.
func (b *asideChanges) directory(p id.Path, kept entry.ID) entry.ID {
	if dir, ok := b.dirs[p]; ok {
		return dir
	}
	tree := b.u.tree
	value := tree.At(kept, b.revision).Entry
	value.Parent = b.directory(p.Dir(), value.Parent)
	dir, ok := tree.ChildAt(value.Location, b.revision)
	if !ok {
		dir, ok = tree.Child(value.Location)
	}
	if !ok || tree.Head(dir).Kind != entry.Dir {
		c := b.deletion(p, value)
		b.changes = append(b.changes, c)
		dir = c.after.ID
	}
	b.dirs[p] = dir
	return dir
}

// deletion returns a change that deletes a new entry, which has the given value at p.
func (b *asideChanges) deletion(p id.Path, value entry.Entry) pastChange {
	i := entry.ID(b.newID())
	return pastChange{
		before:   history.Record{Version: entry.Version{ID: i, State: entry.Live, Entry: value}},
		after:    history.Record{Version: entry.Version{ID: i, State: entry.Deleted}, Revision: b.revision},
		revision: b.revision, base: b.revision, oldPath: p,
	}
}
