package peers

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// batchObjects and batchBytes limit one request. They are large enough to amortize the
	// round trip and small enough to spread a pull over several peers.
	batchObjects = 128
	batchBytes   = 4 << 20
	// maxRequests limits the concurrent requests of one pull, unless a distant peer needs more.
	maxRequests = 8
	// maxCorrupt is the number of corrupt objects that a pull tolerates from one peer.
	maxCorrupt = 3
	// maxFails is the number of consecutive failures after which a pull stops using a peer.
	maxFails = 2
)

// Pull downloads objects from online peers, trying those in prefer first. If a peer fails, does
// not have an object or sends corrupt data, it tries another. Backups come last, because
// reading them costs money. missing lists, in ascending order, the indexes of the objects that
// nobody provided. Nothing is provided by, or to, a node that has paused the folder.
//
// Pull calls got once for each verified object, possibly concurrently. got must not retain
// data. If got returns an error or ctx is canceled, Pull waits for running calls of got and
// returns that error.
func (o *Objects) Pull(
	ctx context.Context, folder id.Folder, prefer []id.Node, want []Want, got func(i int, data []byte) error,
) (missing []int, err error) {
	return o.PullObjects(ctx, folder, prefer, want, func(i int, object Object) error { return got(i, object.Data) })
}

// Object is the verified content of an object.
type Object struct {
	Data []byte
	// Compressed is the zstd encoding in which Data arrived, or nil.
	Compressed []byte
}

// PullObjects is like Pull, but also delivers the compressed form of the objects that had one.
func (o *Objects) PullObjects(
	ctx context.Context, folder id.Folder, prefer []id.Node, want []Want, got func(i int, object Object) error,
) (missing []int, err error) {
	if len(want) == 0 {
		return nil, ctx.Err()
	}
	unpaused, cancel := o.pauses.UntilPaused(ctx, folder)
	defer cancel()
	delivered := make([]atomic.Bool, len(want))
	if unpaused.Err() == nil {
		missing, err = o.pullFromAny(unpaused, folder, prefer, want, func(i int, object Object) error {
			err := got(i, object)
			delivered[i].Store(err == nil)
			return err
		})
		interrupted := errors.Is(err, ErrPaused) || errors.Is(err, context.Canceled)
		if !interrupted || unpaused.Err() == nil {
			return missing, err
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	// The folder is paused, so no peer has said that it lacks the rest.
	noteAnswers(ctx, nil)
	for i := range want {
		if !delivered[i].Load() {
			missing = append(missing, i)
		}
	}
	return missing, nil
}

type withoutBackupsKey struct{}

// WithoutBackups returns a context whose pulls read only the disks of peers. It is for work that nobody has asked for,
// which must not run up the bill of a bucket.
func WithoutBackups(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutBackupsKey{}, true)
}

// pullFromAny tries each kind of source in turn.
func (o *Objects) pullFromAny(
	ctx context.Context, folder id.Folder, prefer []id.Node, want []Want, got func(int, Object) error,
) (missing []int, err error) {
	if o.origin != nil {
		return o.pullFromOrigin(ctx, folder, want, got)
	}
	fromPeers := func(backup bool) Source[Object] {
		return func(ctx context.Context, want []Want, got func(int, Object) error) ([]int, error) {
			return o.pull(ctx, folder, prefer, backup, want, got)
		}
	}
	if ctx.Value(withoutBackupsKey{}) != nil {
		return fromPeers(false)(ctx, want, got)
	}
	fromBackups := func(ctx context.Context, want []Want, got func(int, Object) error) ([]int, error) {
		return o.readBackups(ctx, want, func(i int, data []byte) error { return got(i, Object{Data: data}) })
	}
	return ReadFirst(ctx, []Source[Object]{fromPeers(false), fromBackups, fromPeers(true)}, want, got)
}

// pull reads from the disks of peers or, if backup is set, from their backups.
func (o *Objects) pull(
	ctx context.Context, folder id.Folder, prefer []id.Node, backup bool, want []Want, got func(int, Object) error,
) (missing []int, err error) {
	var size int64
	for _, w := range want {
		size += int64(w.maxLen())
		if w.Kind.MaxLen() == 0 || w.Len < 0 || w.Len > w.Kind.MaxLen() {
			return nil, fmt.Errorf("pull %s %s: invalid length %d", w.Kind, w.ID.Short(), w.Len)
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l := &pull{
		objects: o, folder: folder, want: want, got: got, cancel: cancel, meter: o.traffic.counters(folder),
		state:      make([]atomic.Uint32, len(want)),
		tried:      make([]uint64, len(want)),
		members:    o.presence.candidates(folder, prefer),
		results:    make(chan *request),
		turns:      make(chan *request),
		small:      size <= smallPull,
		rank:       rankOf(ctx, size),
		started:    time.Now(),
		swarmState: swarmState{owner: make([]int8, len(want)), retryAt: make([]time.Time, len(want)), polls: make([]uint8, len(want))},
	}
	if backup {
		l.backup = true
		l.members = o.backupWriters(l.members)
	}
	// A small pull shares one connection anyway, and history must leave room for the other priorities.
	if l.small || l.rank.priority == Background {
		for m := range l.members {
			l.members[m].reach.mayWiden = false
		}
	}
	l.assign()
	l.meter.startPull(want)
	defer l.meter.finishPull(want, l.state)
	l.schedule(ctx)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	for i := range want {
		if l.state[i].Load() != wantDone {
			missing = append(missing, i)
		}
	}
	if len(missing) > 0 && !backup {
		noteAnswers(ctx, l.members)
	}
	return missing, nil
}

// States of a wanted object. The first request to verify an object claims it with a
// compare-and-swap, so that got is called only once.
const (
	wantOpen    = 0
	wantClaimed = 1
	wantDone    = 2
)

// pull is the state of one call to Pull. The calling goroutine does all scheduling. Request
// goroutines only update state and send their request to turns before it starts and to results when done.
type pull struct {
	objects *Objects
	folder  id.Folder
	want    []Want
	rank    rank
	small   bool // see smallPull
	backup  bool // see backupQuery
	got     func(int, Object) error
	cancel  context.CancelCauseFunc
	meter   *counters

	state   []atomic.Uint32
	results chan *request
	turns   chan *request // requests that are about to be sent; see topUp

	// The remaining fields belong to the scheduling goroutine.
	tried    []uint64 // per object, a bit set of members not to ask again
	members  []candidate
	pending  []int // objects to request; may include completed ones
	requests map[*request]struct{}
	started  time.Time
	swarmState
}

// A candidate is one pull's state for a peer.
type candidate struct {
	source   *source
	reach    reach
	rank     int // lower is asked first
	busy     int // requests of this pull in progress
	failures int
	corrupt  int
	dead     bool
	slow     bool // it is silent, or its objects were requested elsewhere; it has low priority
	// behind is true if the peer has not applied the head either. In a swarming pull, such a
	// peer is in the swarm unless it is suspended. The fields below apply only to swarm peers.
	behind, suspended, inSwarm bool
	lastDelivery               time.Time     // when it last delivered an object
	delivered                  int           // number of objects delivered
	assigned                   int           // number of objects in its share
	reclaims                   int           // how often objects were reclaimed from it
	pause                      time.Duration // current polling interval
}

// A request asks one peer for a batch of objects and records the result.
type request struct {
	member   int
	index    []int // indexes into pull.want
	owned    []int // the subset to requeue if not received
	started  time.Time
	stop     context.CancelCauseFunc
	width    func() int    // see turn.width
	toppedUp chan struct{} // closed when index is final; nil if it is from the start
	// sentAt is when the request was sent and waiting is when the current read started, both in
	// Unix nanoseconds or 0. bytes counts the bytes received.
	sentAt, waiting, bytes atomic.Int64
	received               int   // result: number of objects received
	missing, soon          []int // result: objects absent from, or being pulled by, the peer
	tried                  []int // result: objects that were unreadable or corrupt
	corrupt                int   // result: number of corrupt objects
	err                    error // result
}

// schedule starts requests and handles their results, until every object is delivered, nobody is left to
// ask or ctx is done. No request is running when it returns, so got is not called afterwards.
func (l *pull) schedule(ctx context.Context) {
	l.requests = make(map[*request]struct{})
	l.pending = make([]int, len(l.want))
	for i := range l.pending {
		l.pending[i] = i
	}
	// A stalled request sends no result, so the running ones are also checked regularly.
	checkRunning := time.NewTicker(l.objects.hedgeAfter / 2)
	defer checkRunning.Stop()
	pollDue := time.NewTimer(time.Hour) // reset below whenever there is a poll to wait for
	defer pollDue.Stop()
	canceled := ctx.Done()
	for {
		if ctx.Err() == nil {
			l.reclaimFromSlowPeers(time.Now())
			l.dispatch(ctx)
		}
		// With no request running, only a later poll of a swarm peer can still bring an object.
		willPoll := !l.wake.IsZero() && ctx.Err() == nil
		if len(l.requests) == 0 && !willPoll {
			return
		}
		if !l.wake.IsZero() {
			pollDue.Reset(time.Until(l.wake))
		}
		select {
		case <-pollDue.C:
		case due := <-l.turns:
			l.topUp(due)
			close(due.toppedUp)
		case finished := <-l.results:
			delete(l.requests, finished)
			l.handleResult(finished, ctx.Err() != nil)
			if l.complete() {
				l.drain()
				return
			}
		case <-checkRunning.C:
			l.stopPausedRequests()
			l.hedge()
			l.noteQueued(ctx)
		case <-canceled:
			// The requests end with ctx, but their results must still be received. A closed channel
			// would make that wait spin.
			canceled = nil
			l.wake = time.Time{}
		}
	}
}

// complete reports whether every object has been delivered.
func (l *pull) complete() bool {
	for i := range l.state {
		if l.state[i].Load() != wantDone {
			return false
		}
	}
	return true
}

// drain cancels the remaining, redundant requests and waits for their goroutines.
func (l *pull) drain() {
	for f := range l.requests {
		f.stop(errSuperseded)
	}
	for len(l.requests) > 0 {
		delete(l.requests, <-l.results)
	}
}

// dispatch starts requests while there are pending objects and available peers.
func (l *pull) dispatch(ctx context.Context) {
	limit := maxRequests
	for m := range l.members {
		limit = max(limit, l.members[m].reach.streams())
	}
	for len(l.requests) < limit {
		f := l.next()
		if f == nil {
			return
		}
		l.requests[f] = struct{}{}
		c := &l.members[f.member]
		c.busy++
		c.source.inFlight.Add(1)
		f.owned = append([]int(nil), f.index...)
		fctx, stop := context.WithCancelCause(ctx)
		f.stop = stop
		size := l.sizeOf(f)
		f.width = func() int { return c.source.width(c.reach, size) }
		// Waking the scheduler during every poll would keep restarting the clock of reclaimFromSlowPeers.
		if !c.inSwarm {
			f.toppedUp = make(chan struct{})
		}
		go func() {
			f.err = l.send(fctx, f, c.source)
			stop(nil)
			c.source.inFlight.Add(-1)
			l.results <- f
		}()
	}
	l.wake = time.Time{} // only a finished request can allow another
}

// next builds a request to the best peer for the first pending object that has one, adding
// other objects that this peer may serve. It returns nil if nothing can be requested now.
func (l *pull) next() *request {
	var f *request
	size, limit := 0, 0
	fits := func(i int) bool { return size == 0 || size+l.want[i].maxLen() <= limit }
	now := time.Now()
	l.wake = time.Time{}
	rest := l.pending[:0]
	for _, i := range l.pending {
		if l.state[i].Load() != wantOpen {
			continue
		}
		if f == nil {
			if m := l.pick(i, now, -1); m >= 0 {
				f = &request{member: m, started: now}
				limit = l.members[m].source.batch(l.members[m].reach)
			}
		}
		if f != nil && len(f.index) < batchObjects && fits(i) && l.tier(i, f.member, now) >= 0 {
			f.index = append(f.index, i)
			size += l.want[i].maxLen()
			continue
		}
		rest = append(rest, i)
		if l.retryAt[i].After(now) {
			l.wakeBy(l.retryAt[i])
		}
	}
	l.pending = rest
	return f
}

// topUp adds pending objects to a request whose turn has come. It got its size when it joined the line,
// which on a distant link is several round trips ago, when the transfer was still much slower.
func (l *pull) topUp(f *request) {
	c := &l.members[f.member]
	if c.slow {
		return // it would take back what hedge has moved away from it
	}
	room := c.source.batch(c.reach) - l.sizeOf(f)
	// The request already has its place among those that the peer may have.
	c.busy--
	defer func() { c.busy++ }()
	now := time.Now()
	rest := l.pending[:0]
	for _, i := range l.pending {
		fits := len(f.index) < batchObjects && l.want[i].maxLen() <= room
		if !fits || l.state[i].Load() != wantOpen || l.tier(i, f.member, now) < 0 {
			rest = append(rest, i)
			continue
		}
		f.index = append(f.index, i)
		f.owned = append(f.owned, i)
		room -= l.want[i].maxLen()
	}
	l.pending = rest
}

// sizeOf returns the most bytes that a request can bring.
func (l *pull) sizeOf(f *request) (size int) {
	for _, i := range f.index {
		size += l.want[i].maxLen()
	}
	return size
}

// wakeBy makes the scheduler run again no later than t.
func (l *pull) wakeBy(t time.Time) {
	if l.wake.IsZero() || t.Before(l.wake) {
		l.wake = t
	}
}

// handleResult updates the peer's state after a request and requeues undelivered objects.
func (l *pull) handleResult(f *request, canceled bool) {
	c := &l.members[f.member]
	c.busy--
	for _, i := range f.tried {
		l.giveUp(i, f.member)
	}
	if c.inSwarm {
		l.handleSwarmResult(f, time.Now())
	} else {
		for _, i := range append(f.missing, f.soon...) {
			l.tried[i] |= 1 << f.member
		}
	}
	c.corrupt += f.corrupt
	if f.corrupt > 0 {
		c.source.sentCorrupt()
		c.dead = c.dead || c.corrupt > maxCorrupt
	}
	if since := f.sentAt.Load(); since > 0 && !l.backup {
		c.source.observe(f.bytes.Load(), time.Since(time.Unix(0, since)))
	}
	switch {
	case canceled: // not the peer's fault
	case f.err == nil:
		c.failures = 0
		if f.corrupt == 0 {
			c.source.succeeded()
		}
	case errors.Is(f.err, errSuperseded): // not the peer's fault
	case errors.Is(f.err, ErrPaused): // Without a backoff, the peer goes on serving other folders.
		c.dead = true
	default:
		l.objects.log.Debug("pull failed", "node", c.source.node, "err", f.err)
		c.failures++
		if c.failures >= maxFails || c.inSwarm {
			c.dead = true
		}
		c.source.failed(f.err)
	}
	for _, i := range f.owned {
		if l.state[i].Load() == wantOpen {
			l.pending = append(l.pending, i)
		}
	}
}

// giveUp stops asking member m for object i.
func (l *pull) giveUp(i, m int) {
	l.tried[i] |= 1 << m
	if int(l.owner[i]) == m {
		l.owner[i] = unassigned
	}
}

// hedge requeues the objects of overdue requests for other peers, once nothing else can be
// requested. The first copy to arrive is used.
func (l *pull) hedge() {
	now := time.Now()
	// Asking twice wastes bandwidth, so objects that nobody has been asked for go first.
	for _, i := range l.pending {
		if l.state[i].Load() == wantOpen && l.pick(i, now, -1) >= 0 {
			return
		}
	}
	for running := range l.requests {
		if !l.overdue(running, now) {
			continue
		}
		var kept, moved []int
		for _, i := range running.owned {
			if l.state[i].Load() == wantDone {
				continue
			}
			// While an object is in a swarm peer's share, pick offers no other peer for it.
			if int(l.owner[i]) == running.member {
				l.owner[i] = unassigned
			}
			// Moving an object from one slow peer to another would gain nothing.
			if other := l.pick(i, now, running.member); other >= 0 && !l.members[other].slow {
				moved = append(moved, i)
			} else {
				kept = append(kept, i)
			}
		}
		if len(moved) == 0 {
			continue
		}
		// Without this, the moved objects could go straight back to the same peer.
		l.members[running.member].slow = true
		// The request no longer owns them, so that its end does not queue them a second time.
		running.owned = kept
		l.pending = append(l.pending, moved...)
		if len(kept) == 0 {
			running.stop(errSuperseded)
		}
	}
}

// overdue reports whether a request has stalled, or is so slow that an idle peer would finish
// it sooner.
func (l *pull) overdue(f *request, now time.Time) bool {
	timeout := l.objects.hedgeAfter
	if since := f.waiting.Load(); since > 0 && now.Sub(time.Unix(0, since)) >= timeout {
		return true
	}
	if l.objects.down.IsSet() {
		return false // the local download limit may be the cause
	}
	sentAt := f.sentAt.Load()
	if sentAt == 0 {
		return now.Sub(f.started) >= timeout
	}
	took := now.Sub(time.Unix(0, sentAt))
	if took < timeout {
		return false
	}
	rate := float64(f.bytes.Load()) / took.Seconds()
	left := 0
	for _, i := range f.owned {
		if l.state[i].Load() == wantOpen {
			left += l.want[i].maxLen()
		}
	}
	if float64(left) <= rate*timeout.Seconds() {
		return false
	}
	for m := range l.members {
		c := &l.members[m]
		if m != f.member && c.idleSeed() && c.mayExceed(2*rate) {
			return true
		}
	}
	return false
}

// idleSeed reports whether the peer is healthy, outside the swarm and serving no pull.
func (c *candidate) idleSeed() bool {
	return !c.dead && !c.slow && !c.inSwarm && c.source.inFlight.Load() == 0
}

// mayExceed reports whether the peer's transfer rate is unknown or above rate.
func (c *candidate) mayExceed(rate float64) bool {
	known := c.source.rate.Load()
	return known == 0 || float64(known) > rate
}

// pick returns the member other than except to ask for object i, or -1 if there is none now. It
// prefers the lowest tier and then the fewest running requests across all pulls.
func (l *pull) pick(i int, now time.Time, except int) int {
	best := -1
	var bestTier int
	var bestLoad int32
	for m := range l.members {
		t := l.tier(i, m, now)
		if t < 0 || m == except {
			continue
		}
		load := l.members[m].source.inFlight.Load()
		lessBusy := t == bestTier && load < bestLoad
		if best < 0 || t < bestTier || lessBusy {
			best = m
			bestTier = t
			bestLoad = load
		}
	}
	return best
}
