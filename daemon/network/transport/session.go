package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/yamux"
	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

const (
	// pingInterval is the interval at which the side that dialed pings. The other side may stay
	// silent for pingOffset longer, so that on an idle session it only answers.
	pingInterval = 3 * time.Second
	pingOffset   = 500 * time.Millisecond
	// overdueAfter is the silence after which a ping has probably been lost, and deadAfter is
	// the silence that ends the session.
	overdueAfter = 4 * time.Second
	deadAfter    = 8 * time.Second
	// probeTimeout replaces deadAfter when there is reason to doubt the session.
	probeTimeout = 2 * time.Second
	// rttInterval is the longest time between measurements of the round-trip time.
	rttInterval = 30 * time.Second

	// maxStreams is the most streams that a session tolerates. A node stops opening streams at
	// half that number, so two well-behaved nodes never exceed it.
	maxStreams = 192
	// maxBulk limits the bulk connections of a session, including those that it relays.
	maxBulk = 128
)

var (
	errSilent   = errors.New("the other machine stopped responding")
	errReplaced = errors.New("replaced by a newer connection")
	errBusy     = errors.New("too many open connections to the machine")
)

// session is the multiplexed connection to one member.
type session struct {
	node     id.Node
	route    candidate
	outbound bool // this node dialed
	started  time.Time

	conn   *Conn
	frames *frameConn
	mux    *yamux.Session
	ctx    context.Context // canceled when the session ends
	close  context.CancelCauseFunc

	rtt       atomic.Int64 // a time.Duration
	minRTT    atomic.Int64 // the least value of rtt
	probes    chan struct{}
	callbacks chan *Conn    // connections that the peer dialed at this node's request
	bulk      atomic.Int32  // open bulk connections
	relays    *rate.Limiter // the peer's relay requests
	announced atomic.Bool   // the peer has opened its announcement stream

	checkMu sync.Mutex // serializes answers and guards checked
	checked time.Time  // when answers last sent a ping that got a reply
}

// newSession starts multiplexing c, whose data is accessed through frames. The caller must call run.
func newSession(ctx context.Context, c *Conn, frames *frameConn, outbound bool) (*session, error) {
	mux, err := newMux(frames, outbound)
	if err != nil {
		return nil, err
	}
	s := &session{
		node: c.node, route: c.route, outbound: outbound, started: time.Now(), conn: c, frames: frames, mux: mux,
		probes:    make(chan struct{}, 1),
		callbacks: make(chan *Conn), relays: rate.NewLimiter(relayRate, relayBurst),
	}
	s.ctx, s.close = context.WithCancelCause(ctx)
	return s, nil
}

// direct reports whether s exists and is not relayed.
func (s *session) direct() bool { return s != nil && s.route.direct() }

// run calls serve in a new goroutine for each incoming stream. It returns once the session has
// ended and those calls have returned. It calls overdue whenever the peer stops being responsive.
func (s *session) run(serve func(*Conn), overdue func()) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		s.close(s.keepAlive(func() { wg.Go(s.ping) }, overdue))
		_ = s.mux.Close()
	})
	var serving atomic.Int32 // unlike NumStreams, this includes streams that the peer has reset
	for {
		st, err := s.mux.AcceptStream()
		if err != nil {
			s.close(err)
			return
		}
		if serving.Add(1) > maxStreams || s.mux.NumStreams() > maxStreams {
			s.close(errFlood)
			return
		}
		wg.Go(func() {
			defer serving.Add(-1)
			serve(s.wrap(st))
		})
	}
}

func (s *session) wrap(st *yamux.Stream) *Conn {
	c := &stream{Stream: st}
	return &Conn{Conn: c, raw: c, node: s.node, members: s.conn.members}
}

// openStream opens a stream without waiting for the peer.
func (s *session) openStream(h header) (*Conn, error) {
	if s.mux.NumStreams() >= maxStreams/2 {
		return nil, errBusy
	}
	st, err := s.mux.OpenStream()
	if err != nil {
		return nil, fmt.Errorf("open a stream to %s: %w", s.node.Short(), err)
	}
	c := s.wrap(st)
	return c, c.writeHeader(h)
}

// attach makes the bulk connection c end with the session. It closes c if there are too many, or
// if c leads to another run or has another level.
func (s *session) attach(c *Conn) error {
	if c.run != s.conn.run {
		_ = c.Close()
		return errOtherRun
	}
	if c.level != s.conn.level {
		_ = c.Close()
		return errLevelRaised
	}
	open := s.bulk.Add(1)
	stop := context.AfterFunc(s.ctx, func() { _ = c.Close() })
	c.onClose(func() {
		stop()
		s.bulk.Add(-1)
	})
	if open > maxBulk {
		_ = c.Close()
		return errBusy
	}
	return nil
}

// keepAlive calls ping whenever one is due. It calls overdue when the peer has been silent for
// overdueAfter, and returns when it has been for too long. Any data counts as a sign of life, because
// on a slow link the answer to a ping can be queued behind it.
func (s *session) keepAlive(ping, overdue func()) error {
	var pinged, probed time.Time
	var reported time.Time // the start of the last silence for which overdue was called
	for {
		heard := s.frames.lastRead.load()
		wait := deadAfter - time.Since(heard)
		if probed.After(heard) {
			wait = min(wait, probeTimeout-time.Since(probed))
		}
		if wait <= 0 {
			return errSilent
		}
		if untilOverdue := overdueAfter - time.Since(heard); untilOverdue > 0 {
			wait = min(wait, untilOverdue)
		} else if !heard.Equal(reported) {
			reported = heard
			overdue()
		}
		if time.Until(s.pingDue(pinged)) <= 0 || time.Since(pinged) >= rttInterval || probed.After(pinged) {
			pinged = time.Now()
			ping()
		}
		select {
		case <-s.ctx.Done():
			return nil
		case <-s.probes:
			if !probed.After(s.frames.lastRead.load()) { // do not extend an unanswered probe
				probed = time.Now()
			}
		case <-s.frames.pongs: // saves waking up later only to find that nothing is due
		case <-time.After(min(wait, time.Until(s.pingDue(pinged)))):
		}
	}
}

// pingDue returns when to send the next ping, given the time of the last.
func (s *session) pingDue(pinged time.Time) time.Time {
	if s.outbound {
		return slowclock.Next(pinged, pingInterval)
	}
	spoke := s.frames.lastWrite.load()
	if pinged.After(spoke) {
		spoke = pinged
	}
	return spoke.Add(pingInterval + pingOffset)
}

func (s *session) ping() {
	start := time.Now()
	if _, err := s.mux.Ping(); err != nil {
		s.close(err)
		return
	}
	rtt := int64(max(time.Since(start), 1))
	s.rtt.Store(rtt)
	if least := s.minRTT.Load(); least == 0 || rtt < least {
		s.minRTT.Store(rtt)
	}
	s.frames.notePong()
}

// probe ends the session unless the peer responds within probeTimeout.
func (s *session) probe() {
	select {
	case s.probes <- struct{}{}:
	default:
	}
}

// requestCallback asks the peer to dial a bulk connection, and waits for it. Callbacks are
// interchangeable, so they are not matched to requests.
func (s *session) requestCallback(ctx context.Context) (*Conn, error) {
	request, err := s.openStream(header{purpose: purposeCallMe})
	if err != nil {
		return nil, err
	}
	_ = request.Close()
	select {
	case c := <-s.callbacks:
		return c, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the machine to call back: %w", context.Cause(ctx))
	}
}

// deliverCallback passes c to a caller of requestCallback.
func (s *session) deliverCallback(c *Conn) error {
	select {
	case s.callbacks <- c:
		return nil
	case <-s.ctx.Done():
	case <-time.After(handshakeTimeout / 2): // before the peer stops waiting for a header
	}
	return errUnexpected
}
