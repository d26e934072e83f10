package gateway

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	// maxVisitorsSpare limits the connections of an Entrance that have no valid secret.
	maxVisitorsSpare = 256
	// handshakeRate limits the TLS handshakes of an Entrance per second. All spare connections get their turn
	// well within headerTimeout.
	handshakeRate = 100
)

// budget holds the limits of one way in, so that a flood through one leaves the others working.
type budget struct {
	connections *connlimit.Limiter
	guesses     guessLimiter
	clientOf    func(*http.Request) connlimit.Client
	originOf    func(*http.Request) string
}

// track is for http.Server.ConnState.
func (b *budget) track(conn net.Conn, state http.ConnState) {
	if limited, ok := conn.(*headerConn); ok {
		limited.track(state)
	}
	b.connections.Track(conn, state)
}

// caller is the sender of a request.
type caller struct {
	client  connlimit.Client
	origin  string // as in Visit.Origin
	guesses *guessLimiter
}

// Entrance serves connections that were accepted elsewhere, within limits of its own. It believes no header
// about who a client is. It is safe for concurrent use.
type Entrance struct {
	budget budget
	server *http.Server
	config *tls.Config
	cancel context.CancelFunc

	turns      turns
	handshakes *rate.Limiter
	nextInLine chan struct{} // has an element while a connection waits for handshakes

	mu     sync.Mutex
	closed bool
}

// OpenEntrance returns an Entrance that speaks one ALPN protocol. With any but ProtocolHTTP, a connection ends
// after its handshake. All connections end with ctx. The caller must call Close.
func (s *Server) OpenEntrance(
	ctx context.Context, protocol string, certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error),
) *Entrance {
	ctx, cancel := context.WithCancel(ctx)
	e := &Entrance{
		budget:     budget{connections: connlimit.New(maxVisitorsSpare, maxConnections), clientOf: peerOf, originOf: requestedOrigin},
		cancel:     cancel,
		handshakes: rate.NewLimiter(handshakeRate, handshakeRate),
		nextInLine: make(chan struct{}, 1),
	}
	e.config = &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{protocol}, GetCertificate: certificate,
	}
	e.server = s.httpServer(ctx, &e.budget, e.accept)
	return e
}

func peerOf(r *http.Request) connlimit.Client {
	return connlimit.ClientAt(connlimit.PeerAt(r.RemoteAddr))
}

func requestedOrigin(r *http.Request) string { return "https://" + r.Host }

// awaitTurn delays a handshake before any of its work. It limits their rate, because clients that stall
// could hold any number of places. A network has one place in the line, so a flood delays only itself.
func (e *Entrance) awaitTurn(ctx context.Context, conn net.Conn) error {
	network := connlimit.NetworkAt(connlimit.PeerAt(conn.RemoteAddr().String()))
	err := net.ErrClosed
	e.turns.run(ctx, []queueKey{{activity: networkHandshakes, from: network}}, func() { err = e.standInLine(ctx) })
	return err
}

func (e *Entrance) standInLine(ctx context.Context) error {
	// Only the first in line reserves a turn, so those who are evicted while they wait delay nobody.
	select {
	case e.nextInLine <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-e.nextInLine }()
	return e.handshakes.Wait(ctx)
}

// accept is for http.Server.ConnContext.
func (e *Entrance) accept(ctx context.Context, conn net.Conn) context.Context {
	ctx = e.budget.connections.Accept(ctx, conn)
	context.AfterFunc(ctx, func() { connlimit.Drop(ctx) })
	return ctx
}

// inTurn makes a new connection wait for its turn.
func (e *Entrance) inTurn(conn net.Conn) net.Conn {
	open, cancel := context.WithCancel(context.Background())
	awaitTurn := sync.OnceValue(func() error { return e.awaitTurn(open, conn) })
	return &waitingConn{Conn: conn, awaitTurn: awaitTurn, stopWaiting: cancel}
}

// Serve takes over a connection that starts with a ClientHello, and serves it in the background. It returns
// false if the Entrance is closed.
func (e *Entrance) Serve(conn net.Conn) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return false
	}
	// A queue in between could overflow, and would then lose callers without regard to who floods it.
	listener := limitedListener{Listener: &handover{conn: e.inTurn(conn)}, config: e.config}
	_ = e.server.Serve(listener) // it reports that no more are coming
	return true
}

// Close closes all connections, and waits until their requests have ended.
func (e *Entrance) Close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.cancel()
	e.budget.connections.Wait()
}

// handover is a listener that has one connection.
type handover struct {
	conn  net.Conn
	taken bool
}

func (h *handover) Accept() (net.Conn, error) {
	if h.taken {
		return nil, net.ErrClosed
	}
	h.taken = true
	return h.conn, nil
}

func (h *handover) Addr() net.Addr { return h.conn.LocalAddr() }
func (h *handover) Close() error   { return nil }
