package guest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
)

// supplier is a member whose feed stands still while the guest uploads the content that it wants. So the guest
// is not in sync until then, and learns of nothing that would replace the only copy.
type supplier struct {
	*protocol.Client
	link *Link
}

// Follow implements protocol.Owner. It does not pass on protocol.Wanted.
func (s supplier) Follow(ctx context.Context, after protocol.Cursor, emit func(protocol.Item) error) error {
	return s.Client.Follow(ctx, after, func(item protocol.Item) error {
		if item.Wanted == nil {
			return emit(item)
		}
		return s.supply(ctx, *item.Wanted)
	})
}

// supply uploads a version, if this machine has it.
func (s supplier) supply(ctx context.Context, wanted protocol.Wanted) error {
	o := s.link.opts
	// This comes first, so that an engine that opens its files too late for this attempt asks for another.
	if now := o.Share.get(); !now.ownerWants || !now.reading {
		o.Share.update(func(now *state) {
			now.ownerWants = true
			now.reading = true
		})
	}
	if !o.Uploader.Has(ctx, wanted) {
		return context.Cause(ctx)
	}
	folder := o.Share.Settings().Folder
	if err := o.Pauses.AwaitResumed(ctx, folder); err != nil {
		return err
	}
	unpaused, cancel := o.Pauses.UntilPaused(ctx, folder)
	defer cancel()
	err := o.Uploader.Supply(unpaused, s.Client, wanted)
	refusal, refused := errors.AsType[*protocol.Refusal](err)
	switch {
	case !refused, concernsShare(refusal.Code):
		return err
	case refusal.Code == protocol.NotVisible: // It has been pruned or purged since.
		return nil
	case refusal.Code == protocol.NoSpace:
		return fmt.Errorf("%w: %w", protocol.ErrUnavailable, transfer.ErrNoSpace)
	case refusal.Code == transfer.ContentGone:
		// The store forgets a file that has changed. One that has moved is back once the engine has seen that.
		if o.Uploader.Has(ctx, wanted) {
			time.AfterFunc(maxRetry, o.Share.Retry)
		}
		return nil
	}
	return fmt.Errorf("%w: lost content was refused: %s", protocol.ErrUnavailable, refusal.Code)
}

// OfferFiles implements guestgate.Policy.OfferFiles. If the owner has wanted content, it waits for a new
// feed to catch up, which asks for that again. It fails only if ctx is done.
func (s *ShareState) OfferFiles(ctx context.Context) error {
	if !s.get().ownerWants {
		return nil
	}
	s.update(func(now *state) { now.ownerWants = false })
	_, err := s.ask(ctx, func(now state) bool {
		caughtUp := now.standing != unconfirmed && !now.reading
		return caughtUp || now.isStopped()
	})
	return err
}
