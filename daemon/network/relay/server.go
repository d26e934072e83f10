package relay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

const (
	reloadInterval = time.Second
	// visitorReloadRate limits how often in a second browsers make the relay read its settings.
	visitorReloadRate = 20
	// silenceTimeout ends the registration of a node that has stopped pinging.
	silenceTimeout = 3 * pingInterval
	// warningInterval is the least time between two warnings of one sort.
	warningInterval = 10 * time.Minute
)

// Server is a relay. It logs nothing about single connections, so nobody can fill its log.
type Server struct {
	dir      Dir
	identity *transport.Identity
	log      *slog.Logger
	registry *registry

	arrivals, handshakes connlimit.Set
	budgets              map[kind]*budget
	// sockets also counts those between two stages, where a flood piles up if accepting is faster than evicting.
	sockets semaphore

	reloading                      sync.Mutex // keeps older settings from overtaking newer ones
	visitorReloads                 *rate.Limiter
	reloadWarnings, acceptWarnings rate.Sometimes
	workers                        sync.WaitGroup
}

// NewServer returns the relay in dir, which must have been prepared.
func NewServer(dir Dir, log *slog.Logger) (*Server, error) { return newServer(dir, log, defaultLimits) }

func newServer(dir Dir, log *slog.Logger, l limits) (*Server, error) {
	identity, err := transport.LoadIdentity(string(dir))
	if err != nil {
		return nil, err
	}
	current, err := dir.settings()
	if err != nil {
		return nil, err
	}
	return &Server{
		dir: dir, identity: identity, log: log, registry: newRegistry(l.registrations, current),
		arrivals:   connlimit.Set{Limit: l.arrivals},
		handshakes: connlimit.Set{Limit: l.handshakes},
		sockets:    make(semaphore, l.sockets()),
		budgets: map[kind]*budget{
			kindSyncCall: newBudget(l.calls, l.syncCircuits, l.syncBacklog),
			kindWebCall:  newBudget(l.calls, l.webCircuits, l.webBacklog),
		},
		visitorReloads: rate.NewLimiter(visitorReloadRate, visitorReloadRate),
		reloadWarnings: rate.Sometimes{Interval: warningInterval},
		acceptWarnings: rate.Sometimes{Interval: warningInterval},
	}, nil
}

// Run serves listener until ctx is done, and then closes it and all connections. Call it only once.
func (s *Server) Run(ctx context.Context, listener net.Listener) error {
	defer s.workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.workers.Go(func() {
		defer listener.Close()
		for ctxutil.Sleep(ctx, reloadInterval) == nil {
			s.reload()
		}
	})
	s.workers.Go(func() {
		for ctxutil.Sleep(ctx, shedInterval) == nil {
			for _, b := range s.budgets {
				b.circuits.shed()
			}
		}
	})
	pauses := retry.Doubling(5*time.Millisecond, time.Second)
	for {
		raw, err := listener.Accept()
		switch {
		case err == nil:
			pauses.Reset()
			s.enter(newSocket(ctx, raw))
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept connections: %w", err)
		default: // such as running out of file descriptors
			s.acceptWarnings.Do(func() { s.log.Warn("cannot accept connections", "error", err) })
			_ = ctxutil.Sleep(ctx, pauses.NextBackOff())
		}
	}
}

// enter waits until there is room for a new connection, and serves it in the background.
func (s *Server) enter(arrived *socket) {
	if s.sockets.acquire(arrived.ctx) != nil {
		return // The end of its context closes it.
	}
	s.arrivals.Add(arrived, arrived.network())
	s.workers.Go(func() {
		defer s.sockets.release()
		s.serve(arrived)
	})
}

func (s *Server) reload() {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	next, err := s.dir.settings()
	if err != nil {
		s.reloadWarnings.Do(func() { s.log.Warn("keeping the previous settings", "error", err) })
		return
	}
	if s.registry.apply(next) {
		s.log.Info("the new settings are in effect")
	}
}

func (s *Server) serve(arrived *socket) {
	defer arrived.Close()
	hello, rewound, err := clienthello.Peek(arrived.raw, stepTimeout)
	s.arrivals.Remove(arrived)
	if err != nil {
		return
	}
	arrived.stream = rewound
	if !hello.IsLockstep() && s.visitorReloads.Allow() {
		s.reload() // `public on` may follow `relay web` at once.
	}
	if slices.Contains(hello.Protocols, string(transport.ProtoRelay)) {
		s.serveNode(arrived)
	} else if c := s.registry.startCall(arrived, hello); c != nil {
		s.serveCall(c)
		s.registry.endCall(c)
	}
}

// serveNode serves a control connection or a call-back.
func (s *Server) serveNode(conn *socket) {
	s.handshakes.Add(conn, conn.network())
	defer s.handshakes.Remove(conn)
	encrypted, err := acceptRationed(conn, s.identity)
	if err != nil {
		return
	}
	conn.stream = encrypted
	request, err := receive(encrypted, stepTimeout)
	if err != nil {
		return
	}
	switch request.kind {
	case kindAnswer:
		s.handshakes.Remove(conn)
		if s.registry.answer(request.ticket(), encrypted.Node(), conn) {
			<-conn.ctx.Done()
		}
	case kindRegister, kindCheck:
		s.serveControl(conn, encrypted.Node(), request)
	default:
	}
}

func (s *Server) serveControl(conn *socket, key id.Node, request message) {
	s.reload() // A new token must work as soon as it is printed.
	node := newRegistration(key, conn)
	verdict := s.registry.admit(node, request)
	defer s.registry.unregister(node)
	err := send(conn.stream, verdict)
	if err != nil || verdict.kind != kindAccepted || request.kind == kindCheck {
		return
	}
	s.handshakes.Remove(conn)
	if tcp, ok := conn.raw.(*net.TCPConn); ok {
		_ = tcp.SetKeepAlive(false) // It would wake the node more often than its own pings do.
	}
	s.workers.Go(func() { s.writeControl(node) })
	for {
		m, err := receive(conn.stream, silenceTimeout)
		if err != nil || m.kind != kindPing {
			return
		}
		signal(node.report)
	}
}

func (s *Server) writeControl(node *registration) {
	defer node.control.end()
	for {
		var m message
		select {
		case m = <-node.calls:
		case <-node.report:
			m = message{kind: kindAccepted, body: s.registry.webKey()}
		case <-node.control.ctx.Done():
			return
		}
		if send(node.control.stream, m) != nil {
			return
		}
	}
}

func (s *Server) serveCall(c *call) {
	budget := s.budgets[c.kind]
	callBack, err := c.connect(budget)
	if err != nil {
		return
	}
	joined := circuit{caller: c.caller, node: callBack}
	budget.circuits.add(joined)
	defer budget.circuits.remove(joined)
	joined.run()
}

// connect waits for the caller's turn, and then for the node's call-back.
func (c *call) connect(b *budget) (callBack *socket, err error) {
	ctx, cancel := context.WithTimeout(c.caller.ctx, stepTimeout)
	defer cancel()
	defer context.AfterFunc(c.to.control.ctx, cancel)()
	b.waiting.Add(c.caller, c.caller.network())
	defer b.waiting.Remove(c.caller)
	err = c.to.turns[c.kind].take(ctx, c.caller.network(), func() error {
		b.waiting.Remove(c.caller)
		b.ringing.Add(c.caller, c.to.network())
		defer b.ringing.Remove(c.caller)
		select {
		case c.to.calls <- callMessage(c.kind, c.ticket, c.caller.from):
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case callBack = <-c.answer:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return callBack, err
}
