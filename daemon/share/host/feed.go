package host

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/share/feed"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// feedsPerGuest limits the open feeds of one guest. A guest needs only one, but a dead feed may linger after the
	// guest has moved to another network. A feed beyond the limit replaces the oldest.
	feedsPerGuest = 2
	// maxFeedReaders limits the feeds that read the state at a time.
	maxFeedReaders = 4
	// maxBacklog limits the records that all feeds together have read but not yet sent, which bounds their memory to
	// about 32 MB. A run is the items from one call of feed.Reader.Next. Runs of up to smallRun records are exempt, so
	// that small edits never wait behind large transfers. No run counts as more than largeRun, so that one guest can
	// occupy at most a quarter of the backlog.
	maxBacklog = 32 << 10
	smallRun   = 16
	largeRun   = maxBacklog / (4 * feedsPerGuest)
)

var errReplaced = errors.New("the guest has opened a newer feed")

// openFeed is a call of Follow in progress.
type openFeed struct {
	server *Server
	key    id.Node
	guest  *guest
	reader *feed.Reader
	emit   func(protocol.Item) error
	wake   chan struct{}
	cancel context.CancelCauseFunc

	// grant and caughtUp are the last items of their kinds that were sent, and are kept to avoid repeating them.
	// caughtUp is reset to nil when further changes are sent.
	grant    *protocol.Grant
	caughtUp *protocol.CaughtUp
	// hasAsked is true once this feed has asked the guest for the content that the owner lacks; see sendWanted.
	hasAsked bool
}

// Follow implements protocol.Owner.
func (o owner) Follow(ctx context.Context, after protocol.Cursor, emit func(protocol.Item) error) error {
	s := o.server
	g, share, err := s.lookUp(o.key)
	if err != nil {
		return err
	}
	if err := g.follows.Wait(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := &openFeed{
		server: s, key: o.key, guest: g, reader: feed.NewReader(after), emit: emit, wake: make(chan struct{}, 1), cancel: cancel,
	}
	s.addFeed(f)
	defer s.removeFeed(f)
	defer s.presence.connect(share.ID)()

	err = f.run(ctx)
	if errors.Is(err, feed.ErrBehind) && f.confirmHead(ctx) {
		err = f.run(ctx)
		if errors.Is(err, feed.ErrBehind) {
			return &protocol.Refusal{Code: protocol.Diverged}
		}
	}
	return err
}

func (s *Server) addFeed(f *openFeed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := f.guest
	if len(g.feeds) == feedsPerGuest {
		g.feeds[0].cancel(errReplaced)
		g.feeds = slices.Delete(g.feeds, 0, 1)
	}
	g.feeds = append(g.feeds, f)
}

func (s *Server) removeFeed(f *openFeed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.guest.feeds = slices.DeleteFunc(f.guest.feeds, func(other *openFeed) bool { return other == f })
}

// confirmHead catches this member up with the leader, and reports whether that succeeded. If it did, the member has
// every revision that another member can have sent to the guest, so a cursor that is still beyond the head belongs to
// a different history.
func (f *openFeed) confirmHead(ctx context.Context) bool {
	if !f.server.current.Load() || !f.guest.barriers.Allow() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	return f.server.opts.Quorum.Barrier(ctx) == nil
}

// run sends the feed until it fails or ctx is done.
func (f *openFeed) run(ctx context.Context) error {
	for ctx.Err() == nil {
		// Load this flag before sendRun reads the state. In the other order, the member could catch up in between, and
		// the guest would be told that it is current on the basis of an older state.
		current := f.server.current.Load()
		sent, err := f.sendRun(ctx)
		if err != nil {
			return err
		}
		if sent {
			continue
		}
		if f.caughtUp == nil || f.caughtUp.Current != current {
			f.caughtUp = &protocol.CaughtUp{Current: current}
			if err := f.emit(protocol.Item{CaughtUp: f.caughtUp}); err != nil {
				return err
			}
		}
		if current && f.grant.Recognition == nil {
			if err := f.server.renewRecognition(ctx, f.key); err != nil {
				return err
			}
			continue
		}
		select {
		case <-f.wake:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// sendRun sends the grant if it has changed, and then the next run of items (the result of one call of
// feed.Reader.Next). It reports whether the run had any items.
func (f *openFeed) sendRun(ctx context.Context) (bool, error) {
	// A feed that has been replaced by a newer one may still be blocked in a write, holding its run in memory. Limit
	// the runs in flight for each guest, so that a guest cannot pile them up by opening feeds and not reading.
	if err := f.guest.turns.Acquire(ctx, 1); err != nil {
		return false, context.Cause(ctx)
	}
	defer f.guest.turns.Release(1)
	grant, items, release, err := f.readRun(ctx)
	if err != nil {
		return false, err
	}
	defer release()
	if !reflect.DeepEqual(f.grant, &grant) {
		f.grant = &grant
		if err := f.emit(protocol.Item{Grant: f.grant}); err != nil {
			return false, err
		}
	}
	if !f.hasAsked {
		f.hasAsked = true
		if err := f.sendWanted(ctx); err != nil {
			return false, err
		}
	}
	for _, item := range items {
		f.caughtUp = nil
		if err := f.emit(item); err != nil {
			return false, err
		}
	}
	return len(items) > 0, nil
}

// readRun calls read, within the limits maxFeedReaders and maxBacklog. The caller must call release once it has sent
// the items, to free their share of the backlog.
func (f *openFeed) readRun(ctx context.Context) (grant protocol.Grant, items []protocol.Item, release func(), err error) {
	s := f.server
	if err := s.readers.Acquire(ctx, 1); err != nil {
		return grant, nil, nil, context.Cause(ctx)
	}
	defer s.readers.Release(1)
	grant, items, err = f.read()
	if err != nil {
		return grant, nil, nil, err
	}
	weight := weightOf(items)
	if weight <= smallRun {
		return grant, items, func() {}, nil
	}
	if err := s.backlog.Acquire(ctx, weight); err != nil {
		return grant, nil, nil, context.Cause(ctx)
	}
	return grant, items, func() { s.backlog.Release(weight) }, nil
}

// read returns the grant and the next run of items, from one view in which the share is active.
func (f *openFeed) read() (protocol.Grant, []protocol.Item, error) {
	s := f.server
	v := s.opts.Machine.View()
	defer v.Close()
	share, err := s.activeShare(v, f.key)
	if err != nil {
		return protocol.Grant{}, nil, err
	}
	grant, err := s.grantOf(v, share)
	if err != nil {
		return protocol.Grant{}, nil, err
	}
	items, err := f.reader.Next(v, share)
	return grant, items, err
}

// weightOf returns what a run counts against maxBacklog.
func weightOf(items []protocol.Item) int64 {
	records := 0
	for _, item := range items {
		records += 1 + len(item.Purged)
		if item.Batch != nil {
			records += len(item.Batch.Versions)
		}
		if item.Conflicts != nil {
			records += len(item.Conflicts.Open)
		}
	}
	return int64(min(records, largeRun))
}
