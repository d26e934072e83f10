package propose

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// ErrFenced is returned by Run if another daemon with the same node key has started a newer
// session. This daemon must stop.
var ErrFenced = errors.New("another daemon with this machine's identity has taken over; one of the two uses a copied home directory, so stop it or join it as a new machine")

// ErrQueueAhead is returned by Run if history lacks a proposal that has left the queue, so that the cluster refuses
// all later ones. The node's log is then older than its queue, as in a home directory that was copied while it ran.
var ErrQueueAhead = errors.New("history lacks changes that this machine has committed")

// Sender delivers a proposal to the current leader. An error means that the proposal may or may
// not have been committed. The outcome can be ahead of the local state machine, so it only
// controls sending and is not returned to callers.
type Sender interface {
	Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error)
}

const (
	// sendTimeout limits one attempt. It is longer than a typical election.
	sendTimeout = 10 * time.Second
	// minSendRate, in bytes per second, extends it for large proposals on slow links.
	minSendRate = 4 << 10
	// minBackoff and maxBackoff bound the delay between attempts. maxBackoff adds to the
	// latency of the first commit after an outage.
	minBackoff = 10 * time.Millisecond
	maxBackoff = 250 * time.Millisecond
	// warnAfter is how long starting a session may take before a warning is logged. It allows
	// for several elections.
	warnAfter = 30 * time.Second
	// gapTimeout is how long a proposal is retried although its predecessor is missing and will not be sent again.
	// If it is the leader that has forgotten the predecessor, the leader finds that out meanwhile.
	gapTimeout = 10 * time.Second
)

// Options configures a Proposer. The fields up to Sender are required.
type Options struct {
	Self    id.Node
	Local   *local.DB
	Machine *meta.StateMachine
	Sender  Sender
	Log     *slog.Logger
	Session id.Session // random if zero
	// OnDurable is called when Extent.Durable of a lane has grown. It must not block.
	OnDurable func(id.Folder)
	// Level returns the level at which the node works. The default is level.Max.
	Level func() level.Level
}

// Proposer sends a node's proposals for the duration of one session. It is safe for concurrent
// use.
type Proposer struct {
	opts      Options
	log       *slog.Logger
	session   id.Session
	ready     chan struct{} // closed once the session is committed
	laneAdded chan struct{} // signals Run that unstarted is not empty; capacity 1

	notMember atomic.Bool         // see NotMember
	requests  *semaphore.Weighted // see reserveRequest

	mu        sync.Mutex // guards the fields below
	lanes     map[id.Folder]*Lane
	unstarted []*Lane // lanes that Run has not started yet
}

// New returns a Proposer. Nothing is sent until Run is called.
func New(o Options) *Proposer {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Level == nil {
		o.Level = level.Max
	}
	if o.Session.IsZero() {
		o.Session = id.NewSession()
	}
	return &Proposer{
		opts: o, log: o.Log.With("component", "propose"), session: o.Session,
		ready: make(chan struct{}), laneAdded: make(chan struct{}, 1), lanes: make(map[id.Folder]*Lane),
		requests: semaphore.NewWeighted(maxRequests),
	}
}

// Run starts the session and sends the proposals of all lanes, including those queued before a
// restart. It returns nil when ctx is done, ErrFenced or ErrDelayedSession if the session
// is superseded, and ErrQueueAhead.
func (p *Proposer) Run(ctx context.Context) error {
	queued, err := p.opts.Local.Lanes()
	if err != nil {
		return fmt.Errorf("list queued lanes: %w", err)
	}
	for _, f := range queued {
		if _, err := p.lane(f); err != nil {
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.startSession(ctx) })
	g.Go(func() error { return p.watchSession(ctx) })
	g.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-p.laneAdded:
			}
			p.mu.Lock()
			unstarted := p.unstarted
			p.unstarted = nil
			p.mu.Unlock()
			for _, l := range unstarted {
				g.Go(func() error { return l.run(ctx) })
			}
		}
	})
	if err := g.Wait(); !errors.Is(err, ErrFenced) {
		return err
	}
	return p.FenceCause(ctx)
}

// startSession proposes the session until it is committed.
func (p *Proposer) startSession(ctx context.Context) error {
	if err := p.recordSession(); err != nil {
		return err
	}
	body, err := command.Encode(command.Session{})
	if err != nil {
		return err
	}
	env := meta.Envelope{Node: p.opts.Self, Session: p.session}
	start, warned := time.Now(), false
	pauses := retry.Doubling(minBackoff, maxBackoff)
	for {
		out, err := p.attempt(ctx, env, body)
		if err == nil {
			err = refusalError(out)
		}
		if err == nil {
			close(p.ready)
			if warned {
				p.log.Info("the cluster is accepting this node's changes again")
			}
			return nil
		}
		if errors.Is(err, ErrFenced) {
			return err
		}
		p.log.Debug("failed to start a session", "error", err)
		if !warned && time.Since(start) > warnAfter && ctx.Err() == nil {
			warned = true
			p.log.Warn("local changes have been queued since startup because too few voters are reachable or this node was removed", "error", err)
		}
		p.checkMembership(out)
		if !sleep(ctx, pauses.NextBackOff()) {
			return nil
		}
	}
}

func (p *Proposer) attempt(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout+time.Duration(body.Size()/minSendRate)*time.Second)
	defer cancel()
	return p.opts.Sender.Propose(ctx, env, body)
}

// checkMembership records a ReasonNotMember refusal and logs the first one. Callers keep
// retrying, because that is the only way to learn that the node has been admitted.
func (p *Proposer) checkMembership(out meta.Outcome) {
	if out.Kind == meta.Refused && out.Reason == meta.ReasonNotMember && !p.notMember.Swap(true) {
		p.log.Error("changes are not being synced because this node is not a member of the cluster", "reason", reason.NodeRemoved(nil))
	}
}

// NotMember reports whether the cluster has refused this node because it is not a member.
func (p *Proposer) NotMember() bool { return p.notMember.Load() }

// watchSession returns ErrFenced when a newer session supersedes p's. Both sessions may be
// applied between two checks, so it also consults the list of ended sessions.
func (p *Proposer) watchSession(ctx context.Context) error {
	changed, stop := p.opts.Machine.WatchRecords()
	defer stop()
	sawOwn := false
	for {
		active, ended, err := p.sessionState()
		if err != nil {
			return err
		}
		switch {
		case active == p.session:
			sawOwn = true
		case ended, sawOwn && !active.IsZero():
			return ErrFenced
		case sawOwn:
			// Removing a member also deletes its session.
			p.checkMembership(meta.Outcome{Kind: meta.Refused, Reason: meta.ReasonNotMember})
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// Lane returns a folder's lane and makes the caller its owner. Until Release is called, the
// owner is responsible for dequeuing applied proposals.
func (p *Proposer) Lane(folder id.Folder) (*Lane, error) {
	l, err := p.lane(folder)
	if err != nil {
		return nil, err
	}
	l.mu.Lock() // The lane may be about to dequeue a proposal.
	defer l.mu.Unlock()
	l.owned.Store(true)
	signal(l.claimed)
	return l, nil
}

// Release gives up ownership of a folder's lane. From then on the lane dequeues each proposal
// once the local state machine has applied it.
func (p *Proposer) Release(folder id.Folder) {
	p.mu.Lock()
	l := p.lanes[folder]
	p.mu.Unlock()
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.owned.Store(false)
	l.startOver() // proposals that were already sent still need dequeuing
}

func (p *Proposer) lane(folder id.Folder) (*Lane, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l, ok := p.lanes[folder]; ok {
		return l, nil
	}
	l := &Lane{
		proposer: p, local: p.opts.Local, folder: folder,
		kick: make(chan struct{}, 1), unsynced: make(chan struct{}, 1), grown: make(chan struct{}, 1),
		claimed: make(chan struct{}, 1),
	}
	last, err := p.opts.Local.LastSequence(folder)
	if err != nil {
		return nil, err
	}
	applied, err := p.lastApplied(folder)
	if err != nil {
		return nil, err
	}
	l.last = max(last, applied)
	if err := l.loadAppended(); err != nil {
		return nil, err
	}
	p.lanes[folder] = l
	p.unstarted = append(p.unstarted, l)
	select {
	case p.laneAdded <- struct{}{}:
	default:
	}
	return l, nil
}

// lastApplied returns the highest sequence number of a lane that the local state machine has applied.
func (p *Proposer) lastApplied(folder id.Folder) (id.Sequence, error) {
	v := p.opts.Machine.View()
	defer v.Close()
	lane, err := v.Lane(p.opts.Self, folder)
	return lane.Last, err
}

// outcome returns the outcome of a proposal, if the local state machine has it.
func (p *Proposer) outcome(lane id.Folder, seq id.Sequence) (out meta.Outcome, known bool, err error) {
	v := p.opts.Machine.View()
	out, known, err = v.Outcome(p.opts.Self, lane, seq)
	return out, known, errors.Join(err, v.Close())
}

func (p *Proposer) envelope(lane id.Folder, seq id.Sequence) meta.Envelope {
	return meta.Envelope{Node: p.opts.Self, Session: p.session, Lane: lane, Sequence: seq}
}

// Do proposes cmd in the cluster lane and returns its outcome once the local state machine has
// applied it. Without a quorum it blocks until ctx is done, and the command may still be
// committed later.
func (p *Proposer) Do(ctx context.Context, cmd command.Command) (meta.Outcome, error) {
	seq, err := p.Submit(ctx, cmd)
	if err != nil {
		return meta.Outcome{}, err
	}
	return p.Outcome(ctx, seq)
}

// Submit is the first half of Do. It returns once cmd is in the queue, which protects its content from
// garbage collection.
func (p *Proposer) Submit(ctx context.Context, cmd command.Command) (id.Sequence, error) {
	body, err := p.Encode(cmd)
	if err != nil {
		return 0, err
	}
	return p.SubmitAll(ctx, []command.Body{body})
}

// SubmitAll is Submit for several results of Encode, which then share one flush of the queue. It queues all or none.
// They get consecutive sequence numbers, of which it returns the first.
func (p *Proposer) SubmitAll(ctx context.Context, bodies []command.Body) (id.Sequence, error) {
	l, err := p.lane(id.Folder{})
	if err != nil {
		return 0, err
	}
	if err := p.waitForSession(ctx); err != nil {
		return 0, err
	}
	tx := l.Begin()
	defer tx.Abort()
	b := l.local.NewBatch()
	for i, body := range bodies {
		b.Enqueue(local.Item{Sequence: tx.Sequence() + id.Sequence(i), Body: body.Marshal()})
	}
	if err := b.Commit(false); err != nil {
		return 0, err
	}
	l.last += id.Sequence(len(bodies))
	signal(l.unsynced)
	return tx.Sequence(), nil
}

// Outcome is the second half of Do. It must follow Submit at once, because old outcomes are deleted.
func (p *Proposer) Outcome(ctx context.Context, seq id.Sequence) (meta.Outcome, error) {
	return p.waitForOutcome(ctx, id.Folder{}, seq)
}

// WaitApplied waits until the local state machine has applied a command that Submit queued at any time.
func (p *Proposer) WaitApplied(ctx context.Context, seq id.Sequence) error {
	return p.waitForApplied(ctx, id.Folder{}, seq)
}

// waitForSession waits until the local state machine has a session for this node. A node that
// rejoins with a new key inherits its old sequence numbers. If it proposed before learning
// them, it could reuse a number and receive another proposal's outcome.
func (p *Proposer) waitForSession(ctx context.Context) error {
	return p.waitUntil(ctx, func(v *meta.View) (bool, error) {
		lane, err := v.Lane(p.opts.Self, id.Folder{})
		return !lane.Session.IsZero(), err
	})
}

// waitForOutcome waits until the local state machine has a proposal's outcome and returns it.
func (p *Proposer) waitForOutcome(ctx context.Context, lane id.Folder, seq id.Sequence) (out meta.Outcome, err error) {
	err = p.waitUntil(ctx, func(v *meta.View) (ok bool, err error) {
		out, ok, err = v.Outcome(p.opts.Self, lane, seq)
		return ok, err
	})
	return out, err
}

// waitForApplied waits until the local state machine has applied a proposal, even if its
// outcome has since been deleted.
func (p *Proposer) waitForApplied(ctx context.Context, lane id.Folder, seq id.Sequence) error {
	return p.waitUntil(ctx, func(v *meta.View) (bool, error) {
		l, err := v.Lane(p.opts.Self, lane)
		return l.Last >= seq, err
	})
}

// waitUntil evaluates cond after each state change until it returns true or an error.
func (p *Proposer) waitUntil(ctx context.Context, cond func(*meta.View) (bool, error)) error {
	changed, stop := p.opts.Machine.Watch()
	defer stop()
	for {
		v := p.opts.Machine.View()
		ok, err := cond(v)
		if err := errors.Join(err, v.Close()); err != nil {
			return err
		}
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
	}
}

// Level returns the level at which the node works. A command that requires more is not queued, and fails with
// the advice to finish the upgrade.
func (p *Proposer) Level() level.Level { return p.opts.Level() }

// Encode prepares a command for the queue. This is the one place that keeps new commands from older programs:
// a level is never lowered, and whoever receives the command, however indirectly, has taken on that level.
func (p *Proposer) Encode(cmd command.Command) (command.Body, error) {
	if command.Requires(cmd) > p.Level() {
		return command.Body{}, api.Failf("this feature is new, and starts when the upgrade of your machines is finished").
			WithActions(action.FinishUpgrade())
	}
	return command.Encode(cmd)
}

// Decode decodes the body of a queued proposal.
func Decode(body []byte) (command.Command, error) {
	b, err := command.UnmarshalBody(body)
	if err != nil {
		return nil, err
	}
	return b.Command()
}

// sleep waits for d. It returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
	}
	return true
}

func laneError(folder id.Folder, seq id.Sequence, err error) error {
	return fmt.Errorf("send proposal %d of lane %s: %w", seq, folder, err)
}

// Series proposes n commands in the lane of a folder that has no owner, and returns their
// outcomes from the local state machine. command is passed the previous command's sequence
// number, or 0 for the first. All commands are durably queued before Series starts waiting, so
// they may still be committed after ctx is done.
func (p *Proposer) Series(
	ctx context.Context, folder id.Folder, n int, command func(i int, prev id.Sequence) command.Command,
) ([]meta.Outcome, error) {
	l, err := p.lane(folder)
	if err != nil {
		return nil, err
	}
	var seqs []id.Sequence
	for i := range n {
		var prev id.Sequence
		if i > 0 {
			prev = seqs[i-1]
		}
		tx := l.Begin()
		if err := tx.Commit(p.opts.Local.NewBatch(), command(i, prev)); err != nil {
			return nil, fmt.Errorf("queue command %d of %d: %w", i+1, n, err)
		}
		seqs = append(seqs, tx.Sequence())
	}
	out := make([]meta.Outcome, n)
	for i, seq := range seqs {
		if out[i], err = p.waitForOutcome(ctx, folder, seq); err != nil {
			return nil, err
		}
	}
	return out, nil
}
