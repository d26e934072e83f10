package rewind

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// tallyRollback counts the edits that take paths from head back to target.
func tallyRollback(v *meta.FolderView, edits editList, target, head id.Revision) (api.Tally, error) {
	var counter revisions.Counter
	err := edits(func(x folder.Edit) error {
		now, _, err := v.At(x.Path, head)
		if err != nil {
			return err
		}
		then, _, err := v.At(x.Path, target)
		if err != nil {
			return err
		}
		counter.Add(meta.Version{ID: now.ID, Entry: x.Old}, meta.Version{ID: then.ID, Entry: x.New})
		return nil
	})
	return counter.Tally(), err
}

// tally counts what the plan changes.
func (p *undoPlan) tally() api.Tally {
	// placed has the entries that the steps put in each place.
	placed := map[entry.Location]entry.ID{}
	for _, s := range p.steps {
		placed[s.value.Location] = s.id
	}
	childAfter := func(l entry.Location) (entry.ID, bool) {
		if i, ok := placed[l]; ok {
			return i, true
		}
		return p.occupant(l)
	}
	var counter revisions.Counter
	edits, _ := p.edits()
	for _, x := range edits {
		counter.Add(
			meta.Version{ID: entryAt(x.Path, p.tree.Child), Entry: x.Old},
			meta.Version{ID: entryAt(x.Path, childAfter), Entry: x.New},
		)
	}
	return counter.Tally()
}

// entryAt returns the entry at path in the tree that child describes. It is meaningless if there is none.
func entryAt(path id.Path, child func(entry.Location) (entry.ID, bool)) entry.ID {
	if path == "" {
		return entry.Root
	}
	i, _ := child(entry.Location{Parent: entryAt(path.Dir(), child), Name: path.Base()})
	return i
}
