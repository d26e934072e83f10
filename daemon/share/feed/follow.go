package feed

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
)

// readAhead is the number of items that Follow receives while it is writing earlier ones.
const readAhead = 32

// Follow imports the owner's feed from Cursor on, until ctx is done or something fails. All that arrives
// during one write shares the next, so the mirror keeps up however often the owner commits.
//
// It passes each Grant to report at once, and a CaughtUp when the mirror has everything before it, unless
// more has arrived by then. It also passes each Batch before it is written. An error from report ends the call.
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
	// due is true if a CaughtUp has not been followed by a write. caughtUp is that item, until a batch follows.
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
