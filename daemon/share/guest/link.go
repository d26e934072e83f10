package guest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/feed"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// minRetry and maxRetry bound the pause between attempts to reach the owner.
	minRetry = 200 * time.Millisecond
	maxRetry = 20 * time.Second
	// minRecheck and maxRecheck replace them while the share has stopped.
	minRecheck = 15 * time.Second
	maxRecheck = 15 * time.Minute
	// answerTimeout limits the wait for the first item of a feed.
	answerTimeout = 15 * time.Second
	// minPatience is how long a member may be cut off before another is tried. It allows for an election.
	minPatience = 3 * time.Second
	maxPatience = time.Minute
)

// LinkOptions holds the dependencies of a Link. All but Limits are required.
type LinkOptions struct {
	Share    *ShareState
	Identity *transport.Identity
	Machine  *meta.StateMachine
	// Uploader supplies the content that the owner wants, unless Pauses holds it back.
	Uploader *transfer.Uploader
	Pauses   Pauses
	// Apply is propose.Proposer.Do.
	Apply  func(context.Context, command.Command) (meta.Outcome, error)
	Limits protocol.Limits
	// Reserve is the machine's setting. The feed pauses while less than twice that is free.
	Reserve vfs.Reserve
	Log     *slog.Logger
}

// Link keeps one of the owner's machines connected, and imports its feed into the mirror.
//
// It works in attempts. An attempt follows one member after another, until none is left or one gives a
// final answer. The Link then records the outcome and pauses, for long if the share has stopped.
type Link struct {
	opts  LinkOptions
	share *ShareState

	// The remaining fields belong to Run.

	importer *feed.Importer
	// tried has the members that have failed in this attempt, and the one that is being followed.
	tried []id.Node
	// worked is true if a member has been current in this attempt.
	worked bool
	// serving is the last request for news that the feed in progress will answer.
	serving                  uint64
	retry, recheck, patience *retry.Backoff
}

// NewLink returns a Link. It does nothing until Run is called.
func NewLink(o LinkOptions) *Link {
	return &Link{
		opts: o, share: o.Share,
		retry:    spreadPauses(minRetry, maxRetry),
		recheck:  spreadPauses(minRecheck, maxRecheck),
		patience: spreadPauses(minPatience, maxPatience),
	}
}

// localError is a failure of this machine, which stops the node.
type localError struct{ error }

// Run follows the owner until ctx is done, and then returns nil. It fails if this machine's stores do,
// or to have the node restarted with a new mirror.
func (l *Link) Run(ctx context.Context) error {
	err := l.run(ctx)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (l *Link) run(ctx context.Context) error {
	if err := l.openMirror(ctx); err != nil {
		return err
	}
	for {
		failure := l.attempt(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if local, ok := errors.AsType[localError](failure); ok {
			return local.error
		}
		if err := l.conclude(failure); err != nil {
			return err
		}
		pause := l.retry
		// A suspension is meant to be short, and its owner expects the guest back as soon as it ends.
		now := l.share.get()
		if now.isStopped() && now.Refused != protocol.Suspended && !errors.Is(failure, errNoRoom) {
			pause = l.recheck
		}
		select {
		case <-time.After(pause.NextBackOff()):
		case <-l.share.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// openMirror creates the mirror, unless it exists. Either way, what an earlier run has queued is then applied.
func (l *Link) openMirror(ctx context.Context) error {
	settings := l.share.Settings()
	create := command.FolderCmd{
		Op: command.FolderCreate, ID: settings.Folder, Name: settings.Name,
		Options: map[string]string{meta.OptionMirror: "true"},
	}
	if _, err := l.opts.Apply(ctx, create); err != nil {
		return err
	}
	l.importer = feed.NewImporter(feed.ImporterOptions{
		Machine: l.opts.Machine, Folder: settings.Folder, Trusted: settings.Trusted,
		// A write outlasts its feed, so that the cursor does not move once the next one has begun.
		Apply: func(_ context.Context, cmd command.Command) (meta.Outcome, error) {
			if l.lacksRoom() {
				return meta.Outcome{}, errNoRoom
			}
			out, err := l.opts.Apply(ctx, cmd)
			if err != nil {
				return out, localError{err}
			}
			if out.Reason == meta.ReasonOutOfPlace {
				return out, fmt.Errorf("%w: %s", feed.ErrInvalid, out.Reason)
			}
			return out, nil
		},
	})
	l.share.update(func(s *state) { s.open = true })
	return nil
}

// attempt returns the most telling of its failures, or nil if a connection that worked has ended.
func (l *Link) attempt(ctx context.Context) error {
	l.tried = nil
	l.worked = false
	l.takeRequests()
	if l.share.get().failure == reason.NoRoomForShare.Code() && l.lacksRoom() {
		return errNoRoom
	}
	failure := protocol.ErrUnreachable
	var client *protocol.Client
	for ctx.Err() == nil {
		if client == nil {
			var err error
			client, err = l.share.Settings().dialOwner(ctx, l.opts.Identity, l.tried)
			if err != nil && len(l.tried) == 0 {
				return err
			}
			if err != nil {
				return failure
			}
		}
		l.tried = append(l.tried, client.Member())
		next, err := l.use(ctx, client)
		client = next
		switch {
		case next != nil:
		case isFinal(err):
			return err
		case l.worked:
			return nil
		case isRefusal(err, protocol.UnknownGuest):
			failure = err
		case errors.Is(err, protocol.ErrUnavailable) && !isRefusal(failure, protocol.UnknownGuest):
			failure = err
		}
	}
	if client != nil {
		_ = client.Close()
	}
	return failure
}

func isRefusal(err error, code protocol.Code) bool {
	refusal, ok := errors.AsType[*protocol.Refusal](err)
	return ok && refusal.Code == code
}

// isFinal reports whether there is no point in asking another member after err.
func isFinal(err error) bool {
	if _, ok := errors.AsType[localError](err); ok {
		return true
	}
	if refusal, ok := errors.AsType[*protocol.Refusal](err); ok {
		return refusal.Code != protocol.UnknownGuest
	}
	return isInvalid(err) || errors.Is(err, errNoRoom)
}

func isInvalid(err error) bool {
	return errors.Is(err, protocol.ErrMalformed) || errors.Is(err, feed.ErrInvalid)
}

// conclude records the outcome of an attempt.
func (l *Link) conclude(failure error) error {
	if failure == nil {
		return nil
	}
	if isRefusal(failure, protocol.Diverged) && l.share.mayStartOver() {
		return l.share.StartOver("the owner's history no longer includes what this machine has received")
	}
	before := l.share.get()
	refused := before.Refused
	cause := reason.OwnerUnreachable.Code()
	refusal, isRefused := errors.AsType[*protocol.Refusal](failure)
	switch {
	case isRefused:
		refused = refusal.Code
	case isInvalid(failure):
		refused = protocol.Invalid
	case errors.Is(failure, errNoRoom):
		cause = reason.NoRoomForShare.Code()
	case errors.Is(failure, transfer.ErrNoSpace):
		cause = reason.OwnerOutOfSpace.Code()
	case errors.Is(failure, protocol.ErrIncompatible):
		cause = reason.OwnerIncompatible.Code()
	case errors.Is(failure, protocol.ErrUnavailable):
		cause = reason.OwnerUnavailable.Code()
	}
	if refused != before.Refused {
		l.opts.Log.Warn("the share has stopped; its files stay", "error", failure)
	} else if cause != before.failure {
		l.opts.Log.Info("cannot sync with the owner at present", "error", failure)
	}
	return l.share.record(func(s *state) {
		s.Refused = refused
		s.failure = cause
		s.answered = l.serving
	})
}

// takeRequests notes that what is asked of the owner from now on answers the requests for news so far.
func (l *Link) takeRequests() {
	select {
	case <-l.share.wake:
	default:
	}
	l.serving = l.share.get().asked
}

// errAskAgain ends a feed so that a new one shows whether the member is there and has news.
var errAskAgain = errors.New("asking again")

// use follows a member until that fails, or until it returns another member to try instead. It closes client.
func (l *Link) use(ctx context.Context, client *protocol.Client) (next *protocol.Client, err error) {
	client.SetLimits(l.opts.Limits)
	search := &search{link: l, from: client.Member()}
	for err = errAskAgain; errors.Is(err, errAskAgain); {
		next, err = l.follow(ctx, client, search)
	}
	search.stop()
	_ = client.Close()
	l.opts.Log.Debug("stopped following a member", "member", client.Member(), "error", err)

	l.disconnected()
	return next, err
}

func (l *Link) disconnected() {
	if l.share.get().client == nil {
		return
	}
	now := time.Now()
	if err := l.share.record(func(s *state) { s.LastContact = now }); err != nil {
		l.opts.Log.Warn("cannot save the time of the last contact", "error", err)
	}
	l.share.update(func(s *state) {
		if s.standing == cutOff {
			s.failure = reason.OwnerUnavailable.Code()
		}
		s.client = nil
		s.standing = unconfirmed
	})
}

var errSilent = errors.New("the owner's machine does not answer")

// follow runs one feed. It returns either the member that search has found, or an error.
func (l *Link) follow(ctx context.Context, client *protocol.Client, search *search) (*protocol.Client, error) {
	l.takeRequests()
	items := make(chan protocol.Item)
	ended := make(chan error, 1)
	var receiving sync.WaitGroup
	defer receiving.Wait()
	feedCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	receiving.Go(func() {
		ended <- l.importer.Follow(feedCtx, supplier{client, l}, func(item protocol.Item) error {
			select {
			case items <- item:
				return nil
			case <-feedCtx.Done():
				return context.Cause(feedCtx)
			}
		})
	})

	silent := time.After(answerTimeout)
	var wake <-chan struct{} // nil while items are to come, so that a large revision is not abandoned
	for {
		select {
		case item := <-items:
			silent = nil
			if err := l.note(client, item); err != nil {
				return nil, err
			}
			if item.Grant == nil {
				wake = nil
			}
			if item.CaughtUp != nil {
				wake = l.share.wake
				search.noteStanding(ctx, l.share.get().standing)
			}
		case member := <-l.share.unhelpful:
			if member == client.Member() {
				search.start(ctx, 0)
			}
		case next := <-search.found:
			return next, nil
		case <-wake:
			return nil, errAskAgain
		case <-silent:
			return nil, errSilent
		case err := <-ended:
			return nil, err
		}
	}
}

// note records what the importer has reported.
func (l *Link) note(client *protocol.Client, item protocol.Item) error {
	if item.Grant != nil {
		return l.record(func(s *state) {
			members := s.Grant.Members
			s.Grant = *item.Grant
			if len(s.Grant.Members) == 0 {
				s.Grant.Members = members
			}
			s.client = client
			s.failure = ""
		})
	}
	if item.CaughtUp != nil {
		return l.caughtUp(client, item.CaughtUp.Current)
	}
	if !l.share.get().reading {
		l.share.update(func(s *state) { s.reading = true })
	}
	return nil
}

func (l *Link) caughtUp(client *protocol.Client, isCurrent bool) error {
	if isCurrent {
		l.worked = true
		l.tried = []id.Node{client.Member()}
		l.retry.Reset()
		l.recheck.Reset()
		l.patience.Reset()
	}
	return l.record(func(s *state) {
		s.client = client
		s.failure = ""
		s.Mirrored = true
		s.reading = false
		s.answered = l.serving
		s.standing = cutOff
		if isCurrent { // A member that is cut off may not know that the share has ended.
			s.standing = current
			s.Refused = ""
		}
	})
}

func (l *Link) record(change func(*state)) error {
	if err := l.share.record(change); err != nil {
		return localError{err}
	}
	return nil
}

// search looks for another member in the background, while the Link goes on following one that is of
// limited use. It belongs to Link.Run.
type search struct {
	link *Link
	from id.Node
	// found is nil unless a search is running.
	found  chan *protocol.Client
	cancel context.CancelFunc
	done   sync.WaitGroup
}

func (s *search) noteStanding(ctx context.Context, now standing) {
	if now == current {
		s.stop()
	} else if s.found == nil {
		s.start(ctx, s.link.patience.NextBackOff())
	}
}

// start begins to search after a delay, unless a search is running. It prefers the members that have not
// been tried, and goes on until it reaches one.
func (s *search) start(ctx context.Context, delay time.Duration) {
	if s.found != nil {
		return
	}
	found := make(chan *protocol.Client)
	s.found = found
	ctx, s.cancel = context.WithCancel(ctx)
	identity := s.link.opts.Identity
	share := s.link.share
	tried := slices.Clone(s.link.tried)
	s.done.Go(func() {
		pause := spreadPauses(minPatience, maxPatience)
		for ; ctxutil.Sleep(ctx, delay) == nil; delay = pause.NextBackOff() {
			client, err := share.Settings().dialOwner(ctx, identity, tried)
			if err != nil {
				tried = []id.Node{s.from}
				continue
			}
			select {
			case found <- client:
			case <-ctx.Done():
				_ = client.Close()
			}
			return
		}
	})
}

func (s *search) stop() {
	if s.found == nil {
		return
	}
	s.cancel()
	s.done.Wait()
	s.found = nil
}

// spreadPauses returns doubling pauses that are up to a quarter longer, so that the guests of a machine that
// returns do not all call at once.
func spreadPauses(first, limit time.Duration) *retry.Backoff {
	// The library varies a pause in both directions, so start from the middle of that range.
	pauses := retry.Doubling(first*9/8, limit*9/8)
	pauses.RandomizationFactor = 1.0 / 9
	return pauses
}
