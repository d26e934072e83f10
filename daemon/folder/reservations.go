package folder

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// reservations has the subtrees of the open transactions, which sync in neither direction. It belongs to the loop.
type reservations struct {
	ws       *workspace.Workspace
	ingester *ingest.Ingester
	open     []*reservation
	// subtrees is the result of the last update. It is published, so it is replaced and never modified.
	subtrees reconcile.Subtrees
}

type reservation struct {
	tx *transaction
	// current differs from tx.Path once an ancestor has been moved.
	current id.Path
}

// roots returns the reserved subtrees. After a move, the transaction's command may write to either path.
func (r *reservation) roots() []id.Path { return slices.Compact([]id.Path{r.tx.Path, r.current}) }

// add must be followed by update.
func (rs *reservations) add(tx *transaction) {
	rs.open = append(rs.open, &reservation{tx: tx, current: tx.Path})
}

// remove must be followed by update.
func (rs *reservations) remove(r *reservation) {
	rs.open = slices.DeleteFunc(rs.open, func(other *reservation) bool { return other == r })
}

// of returns the reservation of an open transaction.
func (rs *reservations) of(tx *transaction) *reservation {
	i := slices.IndexFunc(rs.open, func(r *reservation) bool { return r.tx == tx })
	return rs.open[i]
}

// update reserves the subtrees of the open transactions, wherever they are now.
func (rs *reservations) update() error {
	var failure firstError // The subtrees are reserved even after a failed read.
	var subtrees reconcile.Subtrees
	for _, r := range rs.open {
		if r.tx.Parent != entry.Root {
			synced := rs.ws.Local.Tree(rs.ws.ID)
			if parent := synced.Get(r.tx.Parent); parent.Exists() {
				r.current = reconcile.SyncedPaths(synced).Of(parent.Location).Join(r.tx.Path.Base())
			}
			failure.add(synced.Err())
		}
		subtrees = append(subtrees, r.roots()...)
	}
	if !slices.Equal(subtrees, rs.subtrees) {
		rs.subtrees = subtrees
		rs.ingester.Reserve(subtrees)
	}
	return failure.err
}
