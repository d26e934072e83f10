package guest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
)

// supplier wraps the connection to a member, and handles the member's requests for content that the owner has lost
// (protocol.Wanted). It blocks the feed during each upload. The guest therefore does not count as in sync until the
// content is delivered, and cannot receive a change that would overwrite what may be the only copy.
type supplier struct {
	*protocol.Client
	link *Link
}

// Follow implements protocol.Owner. It handles protocol.Wanted items itself, and passes all other items to emit.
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
	// Set ownerWants before checking whether the content is here. The sync engine may not have registered its files
	// with the store yet. Once it has, it calls OfferFiles, which sees the flag and has the owner ask again.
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
	case refusal.Code == protocol.NotVisible:
		// The owner has pruned or purged the version since asking for it, so it is no longer needed.
		return nil
	case refusal.Code == protocol.NoSpace:
		return fmt.Errorf("%w: %w", protocol.ErrUnavailable, transfer.ErrNoSpace)
	case refusal.Code == transfer.ContentGone:
		// The store forgets the content of a file that has changed. If Has is still true, the file has probably just
		// been moved, and can be read again once the sync engine has noticed the move. So try again later.
		if o.Uploader.Has(ctx, wanted) {
			time.AfterFunc(maxRetry, o.Share.Retry)
		}
		return nil
	}
	return fmt.Errorf("%w: lost content was refused: %s", protocol.ErrUnavailable, refusal.Code)
}

// OfferFiles implements guestgate.Policy.OfferFiles. The sync engine calls it at startup, once the store knows the
// local files. If the owner has asked for lost content before then, the guest may have failed to find it. So
// OfferFiles starts a new feed, in which the owner asks again, and waits for that feed to catch up. It fails only if
// ctx is done.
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
