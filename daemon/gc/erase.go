package gc

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

// Erase removes all unreferenced content from the clones and packs, however little space that frees.
func (c *Collector) Erase(ctx context.Context) error {
	if _, err := c.updateClones(ctx); err != nil {
		return err
	}
	_, _, err := c.collect(ctx, control.GCRequest{Exhaustive: true})
	return err
}
