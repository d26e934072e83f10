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
	"github.com/lockstep-sync/lockstep/internal/level"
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

	owned   atomic.Bool   // a folder engine dequeues applied proposals; written under mu
	claimed chan struct{} // tells awaitRetry of a new owner; capacity 1
	rewind  atomic.Bool   // see startOver
	window  window

	appendMu sync.Mutex             // see HoldAppends; lock it before mu
	appended atomic.Uint64          // see Appended; written under mu
	grown    chan struct{}          // see Grown; capacity 1
	refusal  atomic.Pointer[string] // why the last save was refused while the lane had no owner, or nil
	retries  int                    // counts those refusals in a row; belongs to settle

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

	appended bool // see MarkAppended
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
	body, err := t.lane.proposer.Encode(cmd)
	if err != nil {
		b.Discard()
		return err
	}
	b.Enqueue(local.Item{Lane: t.lane.folder, Sequence: t.seq, Body: body.Marshal()})
	if err := b.Commit(false); err != nil {
		return err
	}
	t.lane.last = t.seq
	if t.appended {
		t.lane.appended.Store(uint64(t.seq))
	}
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

// sendLoop sends the durable proposals in order, each from a goroutine of g.
func (l *Lane) sendLoop(ctx context.Context, g *errgroup.Group) error {
	select {
	case <-ctx.Done():
		return nil
	case <-l.proposer.ready:
	}
	next := id.Sequence(1) // Any number up to that of the oldest queued proposal finds it.
	for ctx.Err() == nil {
		if l.rewind.Load() {
			l.window.shrink(ctx, 0)
			l.window.confirm(0)
			l.rewind.Store(false)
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
		l.start(ctx, g, proposal)
		next = proposal.Sequence + 1
	}
	return nil
}

// startOver makes sendLoop restart from the oldest queued proposal. Until it does, no proposal is sent or settled.
func (l *Lane) startOver() {
	l.rewind.Store(true)
	l.wake()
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

// flight is a proposal that is under way.
type flight struct {
	local.Item
	earlier   <-chan struct{} // closed when all earlier proposals have finished
	overlaps  bool            // it does not wait for that before its first attempt
	ownerless bool            // it finishes when it is settled, and not when it has a response
	release   func()          // frees the request that is reserved for its first attempt, if there is one
}

// windowFor returns how many proposals may be under way, including it.
func (l *Lane) windowFor(it local.Item) int {
	switch {
	case len(it.Body) > pipelineBytes:
		return 1
	case l.owned.Load():
		if l.mustNotOvertake(it) {
			return 1
		}
		return maxInFlight
	case it.Sequence <= l.Appended(), isGuestSave(it):
		return maxUnsettled
	}
	return 1
}

// isGuestSave reports whether a proposal is the save of a guest, a login or an app. All those share the cluster lane,
// so if each took a round trip of its own, a save would wait that long for every save of everyone else.
func isGuestSave(it local.Item) bool {
	cmd, _ := Decode(it.Body) // What cannot be decoded is not a save.
	_, ok := cmd.(command.GuestCommitCmd)
	return ok
}

// awaitTurn waits until a proposal may be sent.
func (l *Lane) awaitTurn(ctx context.Context, it local.Item) flight {
	f := flight{Item: it, release: func() {}}
	size := l.windowFor(it)
	l.window.shrink(ctx, size-1)
	if size > maxInFlight {
		f.release = l.proposer.reserveRequest(ctx)
	}
	f.overlaps = size > 1 && l.window.isFlowing()
	if !f.overlaps {
		f.release() // A refused save can wait for days, and must not hold up other lanes.
		l.window.shrink(ctx, 0)
	}
	f.ownerless = !l.owned.Load()
	return f
}

// start begins to deliver a proposal, and returns when the next may follow.
func (l *Lane) start(ctx context.Context, g *errgroup.Group, it local.Item) {
	f := l.awaitTurn(ctx, it)
	if ctx.Err() != nil {
		f.release()
		return
	}
	finished, earlier := l.window.add()
	f.earlier = earlier
	g.Go(func() error {
		err := l.deliver(ctx, f)
		stopping := ctx.Err() != nil && !errors.Is(err, ErrFenced)
		if err != nil && !stopping && !errors.Is(err, errStartingOver) {
			return laneError(l.folder, it.Sequence, err)
		}
		await(ctx, earlier, nil)
		close(finished)
		return nil
	})
	// The saves of shares come in groups, which are to reach the log in one write. The leader puts them in order.
	if f.overlaps && l.folder.IsZero() {
		return
	}
	var overlap <-chan time.Time
	if f.overlaps {
		overlap = time.After(headStart)
	}
	await(ctx, finished, overlap)
}

// deliver sends a proposal and, unless that is left to an owner, settles it after all earlier ones.
func (l *Lane) deliver(ctx context.Context, f flight) error {
	defer f.release()
	mayBeRepeat, err := l.mayBeRepeat(f.Sequence)
	if err != nil {
		return err
	}
	if f.ownerless && mayBeRepeat { // Its old outcome does not show that the next one was accepted too.
		l.window.doubt(f.Sequence)
	}
	if !f.overlaps && !l.window.isFlowing() {
		if err := l.renewOvertakers(ctx, f.Item); err != nil {
			return err
		}
	}
	if err := l.send(ctx, f); err != nil {
		return err
	}
	await(ctx, f.earlier, nil)
	if err := ctx.Err(); err != nil {
		return err
	}
	if f.ownerless {
		if err := l.settle(ctx, f.Item); err != nil {
			return err
		}
	}
	l.window.confirm(f.Sequence)
	return nil
}

// mayBeRepeat reports whether an earlier run may have used a sequence number. All that those have proposed precedes
// this run's session in the log.
func (l *Lane) mayBeRepeat(s id.Sequence) (bool, error) {
	v := l.proposer.opts.Machine.View()
	defer v.Close()
	applied, err := v.Lane(l.proposer.opts.Self, l.folder)
	return applied.Session != l.proposer.session || s <= applied.Last, err
}

// errStartingOver ends the delivery of a proposal that sendLoop is going to read again.
var errStartingOver = errors.New("the lane is starting over")

// isStartingOver takes the lock, so that it is true for whoever has seen an effect of Release or requeueSaves.
func (l *Lane) isStartingOver() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rewind.Load()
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
// outcome. Retries wait until the earlier proposals have finished.
func (l *Lane) send(ctx context.Context, it flight) error {
	body, err := command.UnmarshalBody(it.Body)
	if err != nil {
		return err
	}
	env := l.proposer.envelope(l.folder, it.Sequence)
	pauses := retry.Doubling(minBackoff, maxBackoff)
	var gapSince time.Time // zero unless the last attempt met a gap
	for {
		if l.isStartingOver() {
			return errStartingOver
		}
		if l.isInvalid(it.Sequence, body) {
			// A commit without a folder uses up the sequence number and is always refused.
			if body, err = command.Encode(command.CommitCmd{}); err != nil {
				return err
			}
		}
		out, err := l.proposer.attempt(ctx, env, body)
		it.release()
		if err == nil {
			err = refusalError(out)
		}
		if it.ownerless && it.overlaps && out.Reason == meta.ReasonGap {
			// The rest of the window has met the same gap. Retrying would send them one at a time.
			await(ctx, it.earlier, nil)
			l.startOver()
			return errStartingOver
		}
		if err != nil || out.Kind == meta.Refused {
			l.window.doubt(it.Sequence)
		}
		if err == nil {
			l.noteRefusal(it.Sequence, body, out)
		}
		if err == nil || errors.Is(err, ErrFenced) {
			return err
		}
		l.proposer.log.Debug("failed to send a proposal", "lane", l.folder, "sequence", uint64(it.Sequence), "error", err)
		l.proposer.checkMembership(out)
		await(ctx, it.earlier, nil)
		switch {
		case out.Reason != meta.ReasonGap:
			gapSince = time.Time{}
		case gapSince.IsZero():
			gapSince = time.Now()
		case time.Since(gapSince) >= gapTimeout:
			return ErrQueueAhead
		}
		if !sleep(ctx, pauses.NextBackOff()) {
			return ctx.Err()
		}
		out, known, err := l.proposer.outcome(l.folder, it.Sequence)
		if err != nil {
			return err
		}
		if known {
			l.noteRefusal(it.Sequence, body, out)
			return nil
		}
	}
}

// noteRefusal keeps later proposals from overtaking one that will be queued again, if out is a refusal.
func (l *Lane) noteRefusal(s id.Sequence, body command.Body, out meta.Outcome) {
	if out.Kind != meta.Refused {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s <= l.invalidUpTo {
		return
	}
	if !l.refused && l.isOwnersCommit(body) && !isCarried(body) {
		l.refused = true
	}
	if isBlank(body) { // The save that it replaces may have used the number.
		return
	}
	if out.Reason == meta.ReasonReused || out.Reason == meta.ReasonForgotten { // The home directory is an old copy.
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
	l.window.doubt(l.last) // The first copy must be sent alone; see renewOvertakers.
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

// Level is Proposer.Level.
func (l *Lane) Level() level.Level { return l.proposer.Level() }
