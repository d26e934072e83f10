package folder

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// NewReceipt starts to follow the local files that are committed before they are stored. Call it
// before Flush or Wait, pass the result to AwaitStored, and close it.
func (e *Engine) NewReceipt() *content.Receipt { return e.packer.NewReceipt() }

// AwaitStored waits until what this node has saved at or below dir can be restored from revision rev,
// even if the files are then overwritten. It returns a *content.UnstoredError if that fails.
func (e *Engine) AwaitStored(ctx context.Context, r *content.Receipt, rev id.Revision, dir id.Path) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { // The packer stops with the engine.
		cancel(e.until(ctx, func(snapshot) (bool, error) { return false, nil }))
	}()
	return r.Await(ctx, rev, dir, e.opts.AskKeepers)
}
