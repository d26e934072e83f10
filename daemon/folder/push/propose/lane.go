package propose

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Lane is the ordered stream of this node's proposals for one folder.
type Lane struct {
	proposer *Proposer
	local    *local.DB
	folder   id.Folder
	kick     chan struct{} // wakes run; capacity 1

	unsynced chan struct{} // wakes syncLoop; capacity 1
	durable  atomic.Uint64 // the highest sequence number that may be sent

	owned   atomic.Bool // a folder engine dequeues applied proposals
	flowing atomic.Bool // the last proposal was accepted at once, so the next ones may overlap
	rewind  atomic.Bool // makes run restart from the oldest queued proposal

	appendMu sync.Mutex             // see HoldAppends; lock it before mu
	appended atomic.Uint64          // see Appended; written under mu
	grown    chan struct{}          // see Grown; capacity 1
	refusal  atomic.Pointer[string] // why the last save was refused while the lane had no owner, or nil
	retries  int                    // counts those refusals in a row; belongs to sendLoop

	mu          sync.Mutex // locked from Begin to Commit or Abort; guards the fields below
	last        id.Sequence
	acked       id.Sequence // the queue is known to have nothing up to this number
	invalidUpTo id.Sequence // proposals up to this number are invalid; see InvalidateQueued
	refused     bool        // a commit was refused, so all commits are invalid until it is queued again
}

// Tx reserves a lane's next sequence number until Commit or Abort is called.
type Tx struct {
	lane *Lane
	seq  id.Sequence
	hash id.Digest
	done bool
}

// Begin reserves the next sequence number. It blocks while another Tx on the lane is open.
func (l *Lane) Begin() *Tx {
	l.mu.Lock()
	// If the home directory was restored from a backup, the cluster may know higher sequence
	// numbers than the local store. A read error can be ignored here because it is about to
	// stop the node anyway.
	if applied, err := l.proposer.lastApplied(l.folder); err == nil {
		l.last = max(l.last, applied)
	}
	return &Tx{lane: l, seq: l.last + 1}
}

// Sequence returns the reserved sequence number.
func (t *Tx) Sequence() id.Sequence { return t.seq }

// Hash returns the hash of the queued body, for comparison with meta.Outcome.Entry. It is zero
// until Commit succeeds.
func (t *Tx) Hash() id.Digest { return t.hash }

// Commit adds cmd to the queue as part of b, commits b and schedules the proposal for sending.
// The lane makes it durable in the background, before sending it. Commit always consumes b and
// ends the Tx. After an error the sequence number remains unused.
func (t *Tx) Commit(b *local.Batch, cmd command.Command) error {
	defer t.Abort()
	body, err := t.lane.proposer.encode(cmd)
	if err != nil {
		b.Discard()
		return err
	}
	b.Enqueue(local.Item{Lane: t.lane.folder, Sequence: t.seq, Body: body.Marshal()})
	if err := b.Commit(false); err != nil {
		return err
	}
	t.lane.last = t.seq
	t.hash = body.Hash
	signal(t.lane.unsynced)
	return nil
}

func (l *Lane) wake() { signal(l.kick) }

// signal fills a channel of capacity 1.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Abort releases the reservation. It does nothing after Commit.
func (t *Tx) Abort() {
	if !t.done {
		t.done = true
		t.lane.mu.Unlock()
	}
}

// errNext stops a queue iteration at the first item.
var errNext = errors.New("next")

// run makes queued proposals durable and sends them until ctx is done.
func (l *Lane) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(2 + maxInFlight)
	g.Go(func() error { return l.syncLoop(ctx) })
	g.Go(func() error { return l.sendLoop(ctx, g) })
	return g.Wait()
}

// syncLoop makes the queue durable, with one fsync for all proposals that arrived during the last.
func (l *Lane) syncLoop(ctx context.Context) error {
	for {
		l.mu.Lock()
		last := l.last
		l.mu.Unlock()
		if uint64(last) > l.durable.Load() {
			if err := l.local.Sync(); err != nil {
				return fmt.Errorf("sync the queue: %w", err)
			}
			l.durable.Store(uint64(last))
			l.wake()
			if notify := l.proposer.opts.OnDurable; notify != nil {
				notify(l.folder)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-l.unsynced:
		}
	}
}

const (
	// maxInFlight is the number of proposals of up to pipelineBytes that may await a response.
	maxInFlight, pipelineBytes = 8, 16 << 10
	// headStart makes it unlikely that a proposal overtakes its predecessor. If it does, the leader
	// holds it back for a while. After that the state machine refuses it, and it is sent again.
	headStart = 2 * time.Millisecond
)

// sendLoop sends the durable proposals in order, each from a goroutine of g.
func (l *Lane) sendLoop(ctx context.Context, g *errgroup.Group) error {
	select {
	case <-ctx.Done():
		return nil
	case <-l.proposer.ready:
	}
	next := id.Sequence(1)          // Any number up to that of the oldest queued proposal finds it.
	answered := make(chan struct{}) // closed when all earlier proposals have a response
	close(answered)
	for {
		if l.rewind.Swap(false) {
			next = 1
		}
		proposal, found, err := l.firstQueued(next)
		if err != nil {
			return fmt.Errorf("read the queue: %w", err)
		}
		// A proposal must be durable before it is sent. Otherwise the cluster could commit a change that this
		// node forgets in a power loss.
		maySend := found && uint64(proposal.Sequence) <= l.durable.Load()
		if !maySend {
			select {
			case <-ctx.Done():
				return nil
			case <-l.kick:
			}
			continue
		}
		answered = l.start(ctx, g, proposal, answered)
		if ctx.Err() != nil {
			return nil
		}
		next = proposal.Sequence + 1
		if l.owned.Load() {
			continue // The folder's engine dequeues it once it is applied.
		}
		if err := l.settle(ctx, proposal); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
}

// firstQueued returns the first queued proposal whose sequence number is at least from.
func (l *Lane) firstQueued(from id.Sequence) (first local.Item, found bool, err error) {
	err = l.local.Queue(l.folder, from, func(it local.Item) error {
		first = it
		return errNext
	})
	if errors.Is(err, errNext) {
		return first, true, nil
	}
	return first, false, err
}

// start begins to send a proposal, and returns when the next may follow. The result is closed when
// the proposal has a response and earlier is closed.
func (l *Lane) start(ctx context.Context, g *errgroup.Group, it local.Item, earlier <-chan struct{}) chan struct{} {
	var overlap <-chan time.Time
	if l.flowing.Load() && len(it.Body) <= pipelineBytes {
		overlap = time.After(headStart)
	} else {
		await(ctx, earlier, nil)
	}
	answered := make(chan struct{})
	g.Go(func() error {
		err := l.send(ctx, it, earlier)
		stopping := ctx.Err() != nil && !errors.Is(err, ErrFenced)
		if err != nil && !stopping {
			return laneError(l.folder, it.Sequence, err)
		}
		await(ctx, earlier, nil)
		close(answered)
		return nil
	})
	await(ctx, answered, overlap)
	return answered
}

func await(ctx context.Context, done <-chan struct{}, timeout <-chan time.Time) {
	select {
	case <-ctx.Done():
	case <-done:
	case <-timeout:
	}
}

// errRetry marks a refusal that may succeed if the proposal is sent again.
var errRetry = errors.New("proposal not accepted")

// refusalError returns ErrFenced if out shows that a newer session exists, and errRetry for a
// sequence gap or unknown member, both of which can be temporary. It returns nil for all other
// outcomes, which are final.
func refusalError(out meta.Outcome) error {
	if out.Kind != meta.Refused {
		return nil
	}
	switch out.Reason {
	case meta.ReasonFenced:
		return ErrFenced
	case meta.ReasonGap, meta.ReasonNotMember:
		return fmt.Errorf("%w: %s", errRetry, out.Reason)
	}
	return nil
}

// send retries one proposal until the leader responds or the local state machine has its
// outcome. Retries wait until earlier is closed.
func (l *Lane) send(ctx context.Context, it local.Item, earlier <-chan struct{}) error {
	body, err := command.UnmarshalBody(it.Body)
	if err != nil {
		return err
	}
	env := l.proposer.envelope(l.folder, it.Sequence)
	pauses := retry.Doubling(minBackoff, maxBackoff)
	for isFirstTry := true; ; isFirstTry = false {
		if l.isInvalid(it.Sequence, body) {
			// A commit without a folder uses up the sequence number and is always refused.
			if body, err = command.Encode(command.CommitCmd{}); err != nil {
				return err
			}
		}
		out, err := l.proposer.attempt(ctx, env, body)
		if err == nil {
			err = refusalError(out)
		}
		l.flowing.Store(err == nil && out.Kind != meta.Refused && isFirstTry)
		if err == nil && out.Kind == meta.Refused {
			l.noteRefusal(it.Sequence, body, out.Reason)
		}
		if err == nil || errors.Is(err, ErrFenced) {
			return err
		}
		l.proposer.log.Debug("failed to send a proposal", "lane", l.folder, "sequence", uint64(it.Sequence), "error", err)
		l.proposer.checkMembership(out)
		await(ctx, earlier, nil)
		if !sleep(ctx, pauses.NextBackOff()) {
			return ctx.Err()
		}
		known, err := l.proposer.hasOutcome(l.folder, it.Sequence)
		if err != nil {
			return err
		}
		if known {
			return nil
		}
	}
}

// noteRefusal keeps later proposals from overtaking one that will be queued again.
func (l *Lane) noteRefusal(s id.Sequence, body command.Body, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s <= l.invalidUpTo {
		return
	}
	if !l.refused && l.isOwnersCommit(body) && !isCarried(body) {
		l.refused = true
	}
	if reason == meta.ReasonReused || reason == meta.ReasonForgotten { // The home directory is an old copy.
		l.invalidUpTo = l.last
	}
}

// InvalidateQueued replaces the proposals that have not been sent with commands that are always
// refused. The lane's owner must call it after a commit is refused, and then queue that commit and
// the later ones again. Until then, the lane treats new commits in the same way.
func (l *Lane) InvalidateQueued() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.invalidUpTo = l.last
	l.refused = false
}

func (l *Lane) isInvalid(s id.Sequence, body command.Body) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s <= l.invalidUpTo {
		return true
	}
	return l.refused && l.isOwnersCommit(body)
}

// isCarried reports whether body is another node's commit, which is dropped if it is refused.
func isCarried(body command.Body) bool {
	cmd, _ := body.Command() // What cannot be decoded is not a commit.
	commit, ok := cmd.(command.CommitCmd)
	return ok && commit.IsCarried()
}

// isOwnersCommit reports whether body changes files in a lane whose owner can queue it again.
func (l *Lane) isOwnersCommit(body command.Body) bool {
	if !l.owned.Load() {
		return false
	}
	cmd, _ := body.Command() // What cannot be decoded is not a commit.
	return len(command.Edits(cmd)) > 0
}
