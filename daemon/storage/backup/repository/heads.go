package repository

import (
	"context"
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Head identifies the history of one folder.
type Head struct {
	Revision id.Revision `json:"revision"`
	Hash     id.Digest   `json:"hash"`
	Purges   uint64      `json:"purges"`
}

// Heads identifies the history in a snapshot.
type Heads map[id.Folder]Head

// Check returns ErrAhead unless the history in v contains every head in h, and every purge. A head also counts as
// contained if it is on an abandoned branch that v has absorbed; see meta.View.IsAbandoned.
func (h Heads) Check(v *meta.View) error {
	for folder, head := range h {
		f, found, folderErr := v.Folder(folder)
		c, _, err := v.In(folder).Commit(head.Revision)
		absorbed, absorbedErr := v.IsAbandoned(head.Hash)
		if err := errors.Join(folderErr, err, absorbedErr); err != nil {
			return err
		}
		hasHead := c.Hash == head.Hash || absorbed
		if !found || f.Purges < head.Purges || !hasHead {
			return ErrAhead
		}
	}
	return nil
}

// checkHeads calls Options.CheckHeads with the heads of the newest readable snapshot, unless that snapshot predates
// the owner's recovery; see Owner.RecoveredAt. It returns all snapshots.
func (c *client) checkHeads(ctx context.Context, owner Owner) (catalog, error) {
	all, err := c.catalog(ctx)
	if err != nil || c.accept == nil {
		return all, err
	}
	for _, s := range slices.Backward(all) {
		if s.number <= owner.RecoveredAt {
			break
		}
		d, err := c.readSnapshot(ctx, s)
		if errors.Is(err, ErrCorrupt) || slices.Contains(owner.Skipped, d.Object) {
			continue
		}
		if err != nil {
			return nil, err
		}
		return all, c.accept(ctx, d.Snapshot.Heads)
	}
	return all, nil
}
