package workspace

import (
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Untrack durably drops the rows at and below the given paths. The caller must have exclusive access
// to the synced tree. Children go first, so an interruption leaves a valid tree.
func (w *Workspace) Untrack(roots []id.Path) error {
	const batchRows = 5000
	tree := w.Local.Tree(w.ID)
	b := w.Local.NewBatch()
	rows := 0
	var drop func(id.Path, local.Row) error
	drop = func(p id.Path, r local.Row) (err error) {
		if r.Kind == entry.Dir {
			for child := range tree.Children(r.ID) {
				if err := drop(p.Join(child.Name), child); err != nil {
					return err
				}
			}
		}
		if tree.Err() != nil {
			return tree.Err()
		}
		b.Update(w.ID, reconcile.Update{Path: p, Old: r})
		w.DropFile(b, r.File)
		rows++
		if rows%batchRows == 0 {
			err = b.Commit(false)
			b = w.Local.NewBatch()
		}
		return err
	}
	for _, p := range roots {
		if err := drop(p, tree.Lookup(p)); err != nil {
			b.Discard()
			return err
		}
	}
	if err := b.Commit(false); err != nil {
		return err
	}
	return w.Local.Sync()
}
