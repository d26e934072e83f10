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
	// minRecheck and maxRecheck bound that pause instead while the share is stopped, for example after it has been
	// revoked or has expired.
	minRecheck = 15 * time.Second
	maxRecheck = 15 * time.Minute
	// answerTimeout limits the wait for the first item of a feed.
	answerTimeout = 15 * time.Second
	// minPatience and maxPatience bound how long the Link stays with a member that is cut off from its cluster before
	// it looks for another member. minPatience leaves time for the owner's machines to elect a leader.
	minPatience = 3 * time.Second
	maxPatience = time.Minute
)

// LinkOptions holds the dependencies of a Link. All but Limits are required.
type LinkOptions struct {
	Share    *ShareState
	Identity *transport.Identity
	Machine  *meta.StateMachine
	// Uploader sends the content that the owner has lost and asks for. Pauses delays those uploads while the folder is
	// paused.
	Uploader *transfer.Uploader
	Pauses   Pauses
	// Apply is propose.Proposer.Do.
	Apply  func(context.Context, command.Command) (meta.Outcome, error)
	Limits protocol.Limits
	// Reserve is the disk space that this machine is set to keep free. The feed pauses while less than twice that
	// amount is free.
	Reserve vfs.Reserve
	Log     *slog.Logger
}

// Link stays connected to one of the owner's machines (a member), and imports that member's feed of changes into the
// mirror.
//
// It works in attempts. An attempt tries one member after another, until none is left or one gives a final answer such
// as "revoked". The Link then records the outcome and pauses before the next attempt. The pause is much longer if the
// share has stopped.
type Link struct {
	opts  LinkOptions
	share *ShareState

	// The remaining fields belong to Run.

	importer *feed.Importer
	// tried has the members that have failed in this attempt, and the one that is being followed.
	tried []id.Node
	// worked is true if, during this attempt, a feed has caught up with a member that was in contact with its cluster.
	worked bool
	// serving is the value of state.asked when the current feed began. Once this feed catches up or the attempt fails,
	// all calls of ShareState.ask up to that number have their answer.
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

// localError marks a failure of this machine, as opposed to one of the owner or the network. It stops the node instead
// of being retried.
type localError struct{ error }

// Run follows the owner until ctx is done, and then returns nil. It returns an error if this machine's stores fail, or
// if the node must restart in order to replace its mirror (see ShareState.StartOver).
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
		// Use the long pauses for a stopped share, except in two cases that should end soon. An owner who lifts a
		// suspension expects the guest back at once, and so does a user who frees disk space.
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

// openMirror creates the mirror's folder unless it exists, and sets up the importer. The create command is proposed
// even if the folder exists. Waiting for it ensures that any commands queued before a restart have been applied, so
// that the cursor is up to date before the first feed begins.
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
		// Ignore the feed's context and use the Link's, so that the end of a feed waits for a write in progress. An
		// abandoned write could be applied later, and move the cursor after the next feed has started from the old
		// one.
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

// attempt follows one member after another, until a failure is final or no member is left. It returns nil if a
// connection that had been working has ended, since that is no failure to report. Otherwise it returns the most
// informative error: a final one, then UnknownGuest, then ErrUnavailable, then ErrUnreachable.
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

// takeRequests is called just before the owner is contacted. It notes that this contact will answer all calls of
// ShareState.ask made so far, and clears their pending wake-up so that it does not cause a second contact.
func (l *Link) takeRequests() {
	select {
	case <-l.share.wake:
	default:
	}
	l.serving = l.share.get().asked
}

// errAskAgain ends a healthy feed in order to open a new one to the same member. An idle feed proves nothing, whereas
// a new feed that catches up shows that the member is reachable and that the mirror is up to date.
var errAskAgain = errors.New("asking again")

// use follows the feed of one member. It returns an error when that fails, or a client for another member if the
// background search has found one to switch to. It always closes client.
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

// follow runs one feed from client until it ends. It returns either a client for the other member that search has
// found, or the error that ended the feed.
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
	// A signal on wake restarts the feed. wake is nil unless the feed has caught up, because restarting in the middle
	// of a large revision would discard the pages received so far.
	var wake <-chan struct{}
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

// note updates the share's state for an item that the importer has reported: a Grant, a Batch or a CaughtUp.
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
		// Only a member that is in contact with its cluster may clear an earlier refusal. A member that is cut off may
		// not know that the share has ended.
		if isCurrent {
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

// search dials other members in the background, while the Link goes on following a member that is cut off from its
// cluster or keeps failing to commit. Only the goroutine of Link.Run may call its methods.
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

// spreadPauses returns a backoff whose pauses double from first to limit, each lengthened by a random amount of up to
// a quarter. The randomness keeps all guests of a machine from reconnecting at the same moment when that machine comes
// back.
func spreadPauses(first, limit time.Duration) *retry.Backoff {
	// The backoff library randomizes a pause in both directions. A pause of 9/8, varied by 1/9 either way, ranges from
	// 1 to 5/4.
	pauses := retry.Doubling(first*9/8, limit*9/8)
	pauses.RandomizationFactor = 1.0 / 9
	return pauses
}
