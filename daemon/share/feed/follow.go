package feed

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
)

// readAhead is the number of items that Follow receives while it is writing earlier ones.
const readAhead = 32

// Follow reads the owner's feed, starting at Importer.Cursor, and writes it into the mirror until ctx is done or
// something fails. All items that arrive during one write are combined into the next write, so the mirror keeps up
// however often the owner commits.
//
// Follow also passes some items to report: each Grant at once, each Batch without waiting for it to be written, and a
// CaughtUp once everything before it is written. A CaughtUp is dropped if another Batch has arrived in the meantime.
// An error from report ends the call.
func (im *Importer) Follow(ctx context.Context, owner protocol.Owner, report func(protocol.Item) error) error {
	after, err := im.Cursor()
	if err != nil {
		return err
	}
	streamCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	items := make(chan protocol.Item, readAhead)
	ended := make(chan error, 1)
	go func() {
		defer close(items)
		ended <- owner.Follow(streamCtx, after, func(item protocol.Item) error {
			select {
			case items <- item:
				return nil
			case <-streamCtx.Done():
				return streamCtx.Err()
			}
		})
	}()
	if err := im.importAll(ctx, items, report); err != nil {
		im.take()
		cancel()
		<-ended
		return err
	}
	if err := <-ended; err != nil {
		return err
	}
	return errors.New("the owner's machine ended the feed")
}

// importAll imports items until the channel is closed.
func (im *Importer) importAll(ctx context.Context, items <-chan protocol.Item, report func(protocol.Item) error) error {
	// due is true if a CaughtUp has arrived since the last flush, so that the pending items must be written as soon as
	// the channel is empty. caughtUp is the item to report after that write. A later Batch resets it to nil, because
	// the mirror is then no longer caught up.
	due := false
	var caughtUp *protocol.CaughtUp
	for item := range items {
		if item.CaughtUp != nil {
			due = true
			caughtUp = item.CaughtUp
		} else if err := im.Import(ctx, item); err != nil {
			return err
		}
		if item.Batch != nil {
			caughtUp = nil
		}
		if item.Grant != nil || item.Batch != nil {
			if err := report(item); err != nil {
				return err
			}
		}
		if !due || len(items) > 0 {
			continue
		}
		due = false
		if err := im.flush(ctx); err != nil {
			return err
		}
		if caughtUp == nil {
			continue
		}
		if err := report(protocol.Item{CaughtUp: caughtUp}); err != nil {
			return err
		}
	}
	return im.flush(ctx)
}
