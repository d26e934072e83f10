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
)

const (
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
	alive  *keepAlive
	ctx    context.Context // canceled when the session ends
	close  context.CancelCauseFunc

	rtt       atomic.Int64  // a time.Duration
	minRTT    atomic.Int64  // the least value of rtt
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
		callbacks: make(chan *Conn), relays: rate.NewLimiter(relayRate, relayBurst),
	}
	s.alive = &keepAlive{
		frames: frames, outbound: outbound, mayRest: s.mayRest, nudged: make(chan struct{}, 1), used: s.started,
		rtt: func() time.Duration { return time.Duration(s.rtt.Load()) },
	}
	s.ctx, s.close = context.WithCancelCause(ctx)
	return s, nil
}

// direct reports whether s exists and is not relayed.
func (s *session) direct() bool { return s != nil && s.route.direct() }

// run calls serve in a new goroutine for each incoming stream. It returns once the session has
// ended and those calls have returned. It calls changed whenever the peer stops or resumes being responsive.
func (s *session) run(serve func(*Conn), changed func()) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		s.close(s.alive.run(s.ctx, func() { wg.Go(s.ping) }, changed))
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
	c := &stream{Stream: st, used: func() {}}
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
	s.noteUse(c, h.purpose)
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
	s.alive.wake()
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

// mayRest reports whether the session may ping rarely while its streams are unused. Bulk connections rely on
// the session to notice a dead peer.
func (s *session) mayRest() bool { return s.bulk.Load() == 0 }

// noteUse makes the data on c keep the session awake, if c is a stream. A session that is relayed through c
// looks after itself, and its pings are not work.
func (s *session) noteUse(c *Conn, p purpose) {
	st, isStream := c.Conn.(*stream)
	if isStream && p != purposeRelay && p != purposeRelayed {
		st.used = s.alive.wake
	}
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
