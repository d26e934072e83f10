package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/proxy"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

const (
	// The interval between attempts on a route doubles from firstRetry. It is capped at fastRetry
	// for the likeliest routes to a disconnected member, and at slowRetry otherwise.
	firstRetry = 100 * time.Millisecond
	fastRetry  = 3 * time.Second
	slowRetry  = 30 * time.Second
	// While nothing wakes the node, a route that leads nowhere waits longer: by the time for which it has
	// failed, divided by outageDivisor. That is capped in the same way, at fastRest or slowRest.
	outageDivisor = 10
	fastRest      = time.Minute
	slowRest      = 5 * time.Minute
	// relayDelay gives direct routes a head start.
	relayDelay = 300 * time.Millisecond
	// minSessionGap is the least time from the start of a session to the dial that replaces it.
	// It slows down two daemons that share a key and a run, and so displace each other.
	minSessionGap = time.Second
	// drainTime lets requests finish on a relayed session that a direct one has replaced.
	drainTime = 2 * time.Second
	// levelErrorMemory is how long a LevelError is reported. A running member causes another one sooner,
	// whichever node can dial.
	levelErrorMemory = 2*slowRetry + handshakeTimeout
)

// Route is the way in which a member is connected.
type Route uint8

// The possible routes.
const (
	Unreachable Route = iota
	Direct
	Relayed
)

// String returns "unreachable", "direct" or "relayed".
func (r Route) String() string { return [...]string{"unreachable", "direct", "relayed"}[r] }

// LinkStatus describes the connection to a member.
type LinkStatus struct {
	Route Route
	// Address is the remote IP address and port of a direct connection. The port is the one that
	// the member listens on only if Outbound is true, meaning that this node dialed.
	Address  string
	Outbound bool
	// A relayed connection goes either through the member Via, or through the relay whose host:port is Relay.
	Via   id.Node
	Relay string
	// RTT is the latest round-trip time, or zero if none has been measured.
	RTT time.Duration
	// MinRTT is the shortest round-trip time of this session. Unlike RTT, it does not grow when queues fill.
	MinRTT time.Duration
	// Since is when the member last became reachable. A change of route does not reset it.
	Since time.Time
	// LastHeard is when data last arrived, or zero if none has since startup.
	LastHeard time.Time
	// Err is the reason why there is no direct connection. It is nil if there is one, or if the
	// first attempts are still running. It is a *LevelError if the member recently had no level in common.
	Err error
	// RefusedFor is how long the member has kept refusing this node with ErrCopy, or zero.
	RefusedFor time.Duration

	overdue bool
}

// Responsive reports whether the member is connected and its keepalive is not overdue. It turns
// false a few seconds before a silent member becomes unreachable.
func (s LinkStatus) Responsive() bool {
	return s.Route != Unreachable && !s.overdue
}

// candidate is a possible route to a member. Exactly one field is set.
type candidate struct {
	address string
	via     id.Node
}

func (c candidate) throughMember() bool { return !c.via.IsZero() }
func (c candidate) throughRelay() bool  { return addrbook.IsRelayed(c.address) }
func (c candidate) direct() bool        { return !c.throughMember() && !c.throughRelay() }

// attempts is the history of dialing one candidate.
type attempts struct {
	next     time.Time // earliest start of the next attempt
	running  bool
	failures int
	err      error // of the last attempt

	first    time.Time     // start of the first attempt
	rest     time.Duration // postpones next unless the node is awake
	outdated bool          // a rest has held back an attempt, which is now wanted
}

// link is the state of the connection to one member.
type link struct {
	session   *session  // nil while disconnected
	neighbors []id.Node // the member's direct connections, as announced on session
	since     time.Time // see LinkStatus
	previous  *session  // the last session that ended

	levelError     *LevelError // why the member was last refused; nil once it has connected
	levelErrorSeen time.Time
	refusals       refusals // since the last session started

	attempts    map[candidate]*attempts
	dialCtx     context.Context
	cancelDials context.CancelFunc
	// One of these semaphores is held while a new session is agreed with the member. Direct routes have their
	// own, because a relay decides how long an offer through it takes.
	negotiatingDirect, negotiatingRelayed chan struct{}
}

// resetDials cancels the running attempts and clears all backoff.
func (l *link) resetDials(ctx context.Context) {
	if l.cancelDials != nil {
		l.cancelDials()
	}
	l.dialCtx, l.cancelDials = context.WithCancel(ctx)
	l.attempts = make(map[candidate]*attempts)
}

// linkTable holds the session of each member and decides when to dial. It does no network I/O.
type linkTable struct {
	ctx     context.Context // canceled when the transport stops
	self    id.Node
	members Members
	book    *addrbook.Book
	dialed  chan struct{} // wakes run when an attempt has finished, or a rest has ended
	// relayedEnded has an element if a session through a relay has ended.
	relayedEnded chan struct{}

	mu      sync.Mutex // guards the fields below and the links
	links   map[id.Node]*link
	copies  map[id.Node]Copy
	woken   time.Time     // the last call of wake
	changed chan struct{} // closed and replaced by update
}

// update calls f with the lock held, and then wakes everything that waits for a change.
func (t *linkTable) update(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
	close(t.changed)
	t.changed = make(chan struct{})
}

// notify wakes everything that waits for a change.
func (t *linkTable) notify() { t.update(func() {}) }

func (t *linkTable) watch() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

// link returns the link to node, creating it if necessary. The caller must hold t.mu.
func (t *linkTable) link(node id.Node) *link {
	l := t.links[node]
	if l == nil {
		l = &link{negotiatingDirect: make(chan struct{}, 1), negotiatingRelayed: make(chan struct{}, 1)}
		l.resetDials(t.ctx)
		t.links[node] = l
	}
	return l
}

// session returns the current session with node, or nil.
func (t *linkTable) session(node id.Node) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.links[node]; l != nil {
		return l.session
	}
	return nil
}

// await returns the session with node. If there is none, it waits until every route has failed once.
func (t *linkTable) await(ctx context.Context, node id.Node) (*session, error) {
	for {
		if node == t.self || !t.members.IsMember(node) {
			return nil, ErrNotMember
		}
		t.mu.Lock()
		s, changed := t.link(node).session, t.changed
		untried, err := t.dialResult(node)
		t.mu.Unlock()
		switch {
		case s != nil && s.ctx.Err() == nil:
			return s, nil
		case s == nil && !untried:
			return nil, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-t.ctx.Done():
			return nil, context.Cause(t.ctx)
		}
	}
}

// dialResult returns the most informative error of the routes to node, and reports whether any has
// yet to finish its first attempt. The caller must hold t.mu.
func (t *linkTable) dialResult(node id.Node) (untried bool, err error) {
	l := t.link(node)
	candidates := t.candidates(node)
	if len(candidates) == 0 && !l.session.direct() {
		return false, ErrNoAddress
	}
	var best candidate
	for _, c := range candidates {
		a := l.attempts[c]
		if a != nil && a.outdated {
			untried = true
		}
		switch {
		case a == nil || a.err == nil:
			untried = true
		case err == nil || significance(c, a.err) > significance(best, err):
			best = c
			err = a.err
		}
	}
	return untried, err
}

// significance ranks the errors of dials. Most addresses of a distant member fail without that meaning anything.
func significance(route candidate, err error) int {
	_, proxied := errors.AsType[*proxy.Error](err)
	switch {
	case errors.Is(err, ErrRefused):
		return 4
	case errors.Is(err, ErrIncompatible):
		return 3
	case errors.Is(err, ErrNotAtRelay):
		return 2
	case proxied:
		return 1
	case errors.Is(err, ErrOwnAddress):
		return -1
	case route.throughRelay(): // A relay that is down says nothing about the member.
		return -2
	}
	return 0
}

// candidates returns the routes that would improve on the session with node, the likeliest first.
// The caller must hold t.mu.
func (t *linkTable) candidates(node id.Node) (all []candidate) {
	s := t.link(node).session
	if s.direct() {
		return nil
	}
	for _, address := range t.book.Lookup(node) {
		if c := (candidate{address: address}); improves(c, s) {
			all = append(all, c)
		}
	}
	for relay, l := range t.links {
		if s == nil && l.session.direct() && slices.Contains(l.neighbors, node) {
			all = append(all, candidate{via: relay})
		}
	}
	return all
}

// dialFunc tries to establish a session with node over one route.
type dialFunc func(ctx context.Context, node id.Node, c candidate) error

// run calls dial concurrently for each route that is due, until the transport stops.
func (t *linkTable) run(dial dialFunc) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for t.ctx.Err() == nil {
		changed := t.watch()
		addressesChanged := t.book.Changed()
		wait := slowRetry
		for _, node := range t.members.Nodes() {
			if node != t.self {
				wait = min(wait, t.startDials(node, dial, &wg))
			}
		}
		select {
		case <-t.ctx.Done():
		case <-changed:
		case <-t.dialed:
		case <-addressesChanged:
		case <-time.After(wait):
		}
	}
}

// startDials starts the attempts to node that are due, and returns the time until the next one.
func (t *linkTable) startDials(node id.Node, dial dialFunc, wg *sync.WaitGroup) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.link(node)
	now := time.Now()
	wait := slowRetry
	candidates := t.candidates(node)
	running := 0
	for c, a := range l.attempts {
		if a.running {
			running++
		} else if !slices.Contains(candidates, c) {
			delete(l.attempts, c)
		}
	}
	for i, c := range candidates {
		a := l.attempts[c]
		if a == nil {
			a = &attempts{next: l.firstAttempt(c, now)}
			l.attempts[c] = a
		}
		// Attempts on withdrawn addresses must not pile up if the addresses change quickly.
		if a.running || running >= len(candidates)+addrbook.MaxAddresses {
			continue
		}
		if due := a.due(t.woken); due.After(now) {
			wait = min(wait, due.Sub(now))
			continue
		}
		a.running = true
		running++
		likely := i == 0 || c.throughMember() || slices.Contains(t.book.Get(node, addrbook.Verified), c.address)
		// A member that returns to the relay dials this node, so asking often would only cost traffic.
		likely = likely && !c.throughRelay()
		ctx := l.dialCtx
		wg.Go(func() {
			err := dial(ctx, node, c)
			t.mu.Lock()
			repeated := sameDialError(a.err, err) && !a.outdated
			a.finish(now, err, likely && l.session == nil)
			t.mu.Unlock()
			if !repeated {
				t.notify()
			}
			t.reschedule()
		})
	}
	return wait
}

// reschedule makes run look for attempts that are due.
func (t *linkTable) reschedule() {
	select {
	case t.dialed <- struct{}{}:
	default:
	}
}

// wake ends the rest of all sessions and routes.
func (t *linkTable) wake() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.woken = time.Now()
	for _, l := range t.links {
		if l.session != nil {
			l.session.alive.wake()
		}
		for _, a := range l.attempts {
			if a.rest > 0 && !a.running {
				a.outdated = t.woken.Sub(a.next) > fastRetry
				t.reschedule()
			}
		}
	}
}

// countResponsive returns the number of members for which LinkStatus.Responsive is true.
func (t *linkTable) countResponsive() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.links {
		if l.session != nil && !l.session.alive.overdue() {
			n++
		}
	}
	return n
}

// sameDialError reports whether two attempts failed to connect for the same reason. That a member
// is still off is no news to the rest of the daemon.
func sameDialError(previous, err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial" && previous != nil && previous.Error() == err.Error()
}

// firstAttempt returns when to try a route that has become available at now.
func (l *link) firstAttempt(c candidate, now time.Time) time.Time {
	var delay time.Duration
	if l.previous != nil {
		delay = max(0, minSessionGap-now.Sub(l.previous.started))
	}
	if !c.direct() {
		delay += relayDelay
	}
	return now.Add(delay)
}

// due returns when to start the next attempt, given when the node was last woken.
func (a *attempts) due(woken time.Time) time.Time {
	if a.next.Sub(woken) <= slowRetry {
		return a.next
	}
	return a.next.Add(a.rest)
}

// finish records the result of an attempt and schedules the next one.
func (a *attempts) finish(started time.Time, err error, urgent bool) {
	limit := slowRetry
	restLimit := slowRest
	// A node that answered will probably answer the same again, and a handshake costs 5 kB.
	_, incompatible := errors.AsType[*LevelError](err)
	answered := incompatible || errors.Is(err, ErrRefused) || errors.Is(err, ErrWrongKey)
	if urgent && !answered {
		limit = fastRetry
		restLimit = fastRest
	}
	a.running = false
	a.err = err
	a.next = slowclock.Next(started, limit)
	if backoff := firstRetry << min(a.failures, 16); backoff < limit {
		a.next = started.Add(backoff)
	}
	if a.failures == 0 {
		a.first = started
	}
	a.failures++
	a.outdated = false
	a.rest = 0
	// Both nodes report a refusal only for as long as it is repeated.
	refused := incompatible || errors.Is(err, ErrRefused) || errors.Is(err, ErrCopy) || errors.Is(err, errOtherRun)
	if !refused {
		a.rest = min(started.Sub(a.first)/outageDivisor, restLimit-limit).Truncate(limit)
	}
}

// negotiate waits until no other session is being agreed with node on that sort of route. The caller must then
// call done.
func (t *linkTable) negotiate(ctx context.Context, node id.Node, route candidate) (done func(), err error) {
	t.mu.Lock()
	semaphore := t.link(node).negotiatingRelayed
	if route.direct() {
		semaphore = t.link(node).negotiatingDirect
	}
	t.mu.Unlock()
	select {
	case semaphore <- struct{}{}:
		return func() { <-semaphore }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// add makes s the session with its node until it ends or is replaced. It closes a relayed s that a direct
// session has overtaken.
func (t *linkTable) add(s *session) {
	t.update(func() {
		l := t.link(s.node)
		switch old := l.session; {
		case old == nil:
			l.since = s.started
		case old.direct() && !s.direct():
			s.close(errRedundant)
			return
		case !old.direct() && s.direct():
			time.AfterFunc(drainTime, func() { old.close(errReplaced) })
		default:
			old.close(errReplaced)
		}
		l.session = s
		l.levelError = nil
		l.refusals = refusals{}
		l.forgetLevelErrors()
		l.neighbors = nil
		if s.direct() {
			l.resetDials(t.ctx)
		}
	})
	context.AfterFunc(s.ctx, func() {
		if s.route.throughRelay() {
			select {
			case t.relayedEnded <- struct{}{}:
			default:
			}
		}
		t.update(func() {
			if l := t.links[s.node]; l != nil && l.session == s {
				l.session = nil
				l.previous = s
				l.resetDials(t.ctx)
			}
		})
	})
}

// noteLevelError records that a member has no level in common, if the error from a handshake with it says so.
func (t *linkTable) noteLevelError(node id.Node, err error) {
	levelError, ok := errors.AsType[*LevelError](err)
	if !ok || node == t.self || !t.members.IsMember(node) {
		return
	}
	t.update(func() {
		l := t.link(node)
		l.levelError = levelError
		l.levelErrorSeen = time.Now()
	})
}

// forgetLevelErrors clears the results of the attempts that failed before the member was upgraded.
func (l *link) forgetLevelErrors() {
	for _, a := range l.attempts {
		if _, ok := errors.AsType[*LevelError](a.err); ok {
			a.err = nil
		}
	}
}

// dropFormerMembers disconnects and forgets the nodes that are no longer members.
func (t *linkTable) dropFormerMembers() {
	t.update(func() {
		for node, l := range t.links {
			if t.members.IsMember(node) {
				continue
			}
			if l.session != nil {
				l.session.close(ErrNotMember)
			}
			l.cancelDials()
			delete(t.links, node)
		}
	})
}

// recheck probes all sessions and retries all routes.
func (t *linkTable) recheck() {
	t.update(func() {
		for _, l := range t.links {
			if l.session != nil {
				l.session.alive.probe()
			}
			l.resetDials(t.ctx)
		}
	})
}

// retryRelayed clears the backoff of the routes through a relay. It starts no second attempt beside a running one,
// which a relay could otherwise pile up.
func (t *linkTable) retryRelayed() {
	t.update(func() {
		for _, l := range t.links {
			for c, a := range l.attempts {
				if !c.throughRelay() {
					continue
				}
				a.failures = 0
				if !a.running {
					delete(l.attempts, c)
				}
			}
		}
	})
}

// neighbors returns the directly connected members in a stable order.
func (t *linkTable) neighbors() (nodes []id.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for node, l := range t.links {
		if l.session.direct() {
			nodes = append(nodes, node)
		}
	}
	slices.SortFunc(nodes, compareNodes)
	return nodes
}

// setNeighbors records the neighbors that were announced on s.
func (t *linkTable) setNeighbors(s *session, nodes []id.Node) {
	t.update(func() {
		if l := t.links[s.node]; l != nil && l.session == s {
			l.neighbors = nodes
		}
	})
}

func (t *linkTable) status(node id.Node) (st LinkStatus) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.links[node]
	if l == nil {
		return st
	}
	_, st.Err = t.dialResult(node)
	s := l.session
	if s == nil {
		st.RefusedFor = l.refusals.span()
		if l.previous != nil {
			st.LastHeard = l.previous.frames.lastRead.load()
			if st.Err == nil {
				st.Err = context.Cause(l.previous.ctx)
			}
		}
		if l.levelError != nil && time.Since(l.levelErrorSeen) < levelErrorMemory {
			st.Err = l.levelError
		}
		return st
	}
	st.Route = Relayed
	st.Via = s.route.via
	if s.route.throughRelay() {
		st.Relay = addrbook.Endpoint(s.route.address)
	}
	st.Outbound = s.outbound
	st.Since = l.since
	st.overdue = s.alive.overdue()
	st.LastHeard = s.frames.lastRead.load()
	st.RTT = time.Duration(s.rtt.Load())
	st.MinRTT = time.Duration(s.minRTT.Load())
	if s.direct() {
		st.Route = Direct
		st.Address = s.route.address
	}
	return st
}

func compareNodes(a, b id.Node) int { return slices.Compare(a[:], b[:]) }
