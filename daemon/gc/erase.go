package gc

import (
	"cmp"
	"context"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

// Erase removes all unreferenced content from the clones and packs, however little space that frees.
func (c *Collector) Erase(ctx context.Context) error {
	_, cloneErr := c.updateClones(ctx)
	_, _, err := c.collect(ctx, control.GCRequest{Exhaustive: true})
	return cmp.Or(err, cloneErr)
}
