package rewind

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// countRollback counts the edits that take paths from head back to target.
func countRollback(v *meta.FolderView, edits editList, target, head id.Revision) (*revisions.Counter, error) {
	paths, err := v.Paths()
	if err != nil {
		return nil, err
	}
	defer paths.Close() // At has reported any error.
	counter := new(revisions.Counter)
	return counter, edits(func(x folder.Edit) error {
		now, _, err := paths.At(x.Path, head)
		if err != nil {
			return err
		}
		then, _, err := paths.At(x.Path, target)
		if err != nil {
			return err
		}
		counter.Add(meta.Version{ID: now.ID, Path: x.Path, Entry: x.Old}, meta.Version{ID: then.ID, Path: x.Path, Entry: x.New})
		return nil
	})
}

// tallyRollback adds up countRollback in res.
func tallyRollback(v *meta.FolderView, edits editList, target, head id.Revision, res *api.RollbackResult) error {
	counter, err := countRollback(v, edits, target, head)
	if err != nil {
		return err
	}
	setTotals(res, counter)
	return nil
}

// setTotals gives res the size of a rollback. A dry run and every way of rolling back use it, so they agree.
func setTotals(res *api.RollbackResult, counter *revisions.Counter) {
	res.Tally = counter.Tally()
	res.Changes = 0
	for range counter.Entries() {
		res.Changes++
	}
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
