package transport

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

// lingerTime and lingerBytes bound how long a refused connection is kept, so that its alert is not
// lost in a TCP reset.
const (
	lingerTime  = time.Second
	lingerBytes = 64 << 10
)

// handshakeRation has room for a ClientHello and a certificate. A limit on the first message is not enough, because
// a client can have itself asked for a second ClientHello.
const handshakeRation = 8 << 10

// These have room for the one request that a stranger may send after the handshake. Without them, TLS would buffer
// a further handshake message of 256 KiB for each connection.
const (
	requestRation = 16 << 10
	inviteeRation = 96 << 10
)

var errUnexpected = errors.New("unexpected request")

// acceptor takes incoming connections as far as knowing who calls and for which protocol, and limits what
// strangers can use. It hands members to the transport.
type acceptor struct {
	transport    *Transport
	listener     net.Listener
	timeout      time.Duration
	isGuest      func(id.Node) bool
	serveWeb     func(Visitor) bool
	redirectHTTP func(Visitor) string

	port, relay *entrance
	calls       chan net.Conn // from AcceptRelayed

	joinListener, guestListener *queueListener
}

func newAcceptor(t *Transport, o Options) *acceptor {
	handshakes := cmp.Or(o.MaxHandshakes, maxHandshakes)
	a := &acceptor{
		transport: t, listener: o.Listener, timeout: cmp.Or(o.HandshakeTimeout, handshakeTimeout),
		isGuest: o.IsGuest, serveWeb: o.ServeWeb, redirectHTTP: o.RedirectHTTP,
		port: newEntrance(handshakes), relay: newEntrance(handshakes), calls: make(chan net.Conn),
		joinListener: newQueueListener(t.Self()), guestListener: newQueueListener(t.Self()),
	}
	if a.isGuest == nil {
		a.isGuest = func(id.Node) bool { return false }
	}
	if a.serveWeb == nil {
		a.serveWeb = func(Visitor) bool { return false }
	}
	if a.redirectHTTP == nil {
		a.redirectHTTP = func(Visitor) string { return "" }
	}
	return a
}

// close closes the listeners and the connections of strangers.
func (a *acceptor) close() {
	_ = a.listener.Close()
	a.port.closeAll()
	a.relay.closeAll()
	_ = a.joinListener.Close()
	_ = a.guestListener.Close()
}

// accept loops until the listener is closed. It backs off after other errors, such as running
// out of file descriptors.
func (a *acceptor) accept(ctx context.Context) error {
	pauses := retry.Doubling(5*time.Millisecond, time.Second)
	var gate floodGate
	for {
		raw, err := a.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		if err != nil {
			wait := pauses.NextBackOff()
			a.transport.log.Warn("accept failed", "err", err, "retry_in", wait)
			if ctxutil.Sleep(ctx, wait) != nil {
				return err
			}
			continue
		}
		pauses.Reset()
		if !gate.admits(connlimit.PeerAt(raw.RemoteAddr().String()), time.Now()) {
			_ = raw.Close()
			continue
		}
		if tcp, ok := raw.(*net.TCPConn); ok {
			_ = tcp.SetKeepAlive(false) // sessions have their own keepalive
		}
		a.enter(a.port, raw)
	}
}

// acceptCalls serves AcceptRelayed until the transport stops.
func (a *acceptor) acceptCalls() {
	for {
		select {
		case c := <-a.calls:
			a.enter(a.relay, c)
		case <-a.transport.ctx.Done():
			return
		}
	}
}

// enter serves a new connection in the background.
func (a *acceptor) enter(e *entrance, raw net.Conn) {
	e.arrivals.Add(raw, remoteNetwork(raw))
	a.transport.workers.Go(func() { a.transport.closeOnError(raw, a.serveArrival(e, raw)) })
}

// serveArrival chooses a connection's server and budget by its ClientHello.
func (a *acceptor) serveArrival(e *entrance, raw net.Conn) error {
	defer e.arrivals.Remove(raw)
	hello, conn, err := clienthello.Peek(raw, a.timeout)
	if errors.Is(err, clienthello.ErrPlainHTTP) {
		return a.redirect(newVisitor(conn, hello))
	}
	if err != nil {
		return err
	}
	if !hello.IsLockstep() {
		if a.serveWeb(newVisitor(conn, hello)) {
			return nil
		}
		return errUnexpected
	}
	// In this order, a connection that waits for the second budget still counts towards the first.
	e.handshakes.Add(raw, remoteNetwork(raw))
	e.arrivals.Remove(raw)
	defer e.handshakes.Remove(raw)

	arrived := time.Now()
	c, proto, err := a.serverHandshake(a.transport.countTraffic(conn))
	if err != nil {
		linger(raw)
		return err
	}
	if c.node == a.transport.Self() && c.run != a.transport.identity.run { // see FindOriginal
		a.transport.noteCopy(c)
	}
	switch proto {
	case ProtoMeet:
		return a.transport.serveMeeting(c)
	case ProtoJoin:
		limitUntilClosed(&e.joins, c)
		a.transport.closeOnError(c, a.joinListener.enqueue(c))
		return nil
	case ProtoGuest:
		// Unknown keys are limited apart from guests and from joining machines, so that a flood displaces neither.
		if !a.isGuest(c.node) {
			limitUntilClosed(&e.invitees, c)
		}
		a.transport.closeOnError(c, a.guestListener.enqueue(c))
		return nil
	default:
		return a.transport.serveMember(c, arrived)
	}
}

// redirect sends a browser that speaks plain HTTP to the same path on the site, if there is one for it.
func (a *acceptor) redirect(v Visitor) error {
	const answer = "HTTP/1.1 307 Temporary Redirect\r\nLocation: %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
	site := a.redirectHTTP(v)
	if site == "" {
		return clienthello.ErrPlainHTTP
	}
	// The header fields are not needed, and parsing them would multiply their size.
	line, err := bufio.NewReader(v.Conn).ReadSlice('\n')
	if err != nil {
		return err
	}
	path, _, _ := strings.Cut(strings.TrimPrefix(string(line), "GET "), " ")
	target, err := url.Parse(site + path)
	if err != nil {
		return errUnexpected // err has the path, which may be a link's secret
	}
	_ = v.Conn.SetWriteDeadline(time.Now().Add(lingerTime)) // If it fails, so does the write.
	if _, err := fmt.Fprintf(v.Conn, answer, target); err != nil {
		return err
	}
	linger(v.Conn)
	return v.Conn.Close()
}

// AcceptKey is the other end of DialKey, for a program that has no Transport. It accepts any key that asks for
// proto. It does not close raw after an error.
func AcceptKey(ctx context.Context, raw net.Conn, i *Identity, proto Proto) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	config := serverConfig(i, func(id.Node, Proto) error { return nil })
	config.NextProtos = []string{string(proto)}
	tc := tls.Server(raw, config)
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	node, _, err := peerOf(tc.ConnectionState())
	if err != nil {
		return nil, err
	}
	return newConn(tc, node, level.Floor), nil
}

// serverHandshake authenticates the client on raw.
func (a *acceptor) serverHandshake(raw net.Conn) (*Conn, Proto, error) {
	ctx, cancel := context.WithTimeout(a.transport.ctx, a.timeout)
	defer cancel()
	identity := a.transport.Levels.identity()
	rationed := connlimit.Ration(raw, handshakeRation)
	tc := tls.Server(rationed, serverConfig(identity, a.admit))
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, "", fmt.Errorf("TLS handshake: %w", err)
	}
	node, proto, err := peerOf(tc.ConnectionState())
	if err != nil {
		return nil, "", err
	}
	rationed.Allow(a.ration(node, proto))
	common, err := identity.commonLevel(tc.ConnectionState())
	if err != nil {
		a.transport.links.noteLevelError(node, err)
		return nil, "", err
	}
	c := newConn(tc, node, common)
	if proto == ProtoMember {
		c.members = a.transport.members
		c.localLevel = a.transport.Levels.Present
	}
	return c, proto, nil
}

// ration returns how many bytes node may send after its handshake.
func (a *acceptor) ration(node id.Node, proto Proto) int64 {
	switch {
	case proto == ProtoMember, proto == ProtoGuest && a.isGuest(node):
		return math.MaxInt64
	case proto == ProtoGuest:
		return inviteeRation
	}
	return requestRation
}

// admit returns an error unless node may use proto.
func (a *acceptor) admit(node id.Node, proto Proto) error {
	if proto == ProtoJoin || proto == ProtoMeet || proto == ProtoGuest {
		return nil
	}
	if node == a.transport.Self() || !a.transport.members.IsMember(node) {
		return fmt.Errorf("machine %s: %w", node.Short(), ErrNotMember)
	}
	return nil
}

// linger drains a refused connection. Closing it with unread data would send a TCP reset, which
// could discard the TLS alert.
func linger(raw net.Conn) {
	if tcp, ok := raw.(*net.TCPConn); ok {
		_ = tcp.CloseWrite() // If it fails, so does the read.
	}
	_ = raw.SetReadDeadline(time.Now().Add(lingerTime))
	_, _ = io.CopyN(io.Discard, raw, lingerBytes)
}

// limitUntilClosed counts c towards budget for as long as it is open.
func limitUntilClosed(budget *connlimit.Set, c *Conn) {
	budget.Add(c, remoteNetwork(c))
	c.onClose(func() { budget.Remove(c) })
}

// remoteNetwork returns the group of c's remote address.
func remoteNetwork(c net.Conn) netip.Prefix {
	switch a := c.RemoteAddr().(type) {
	case *net.TCPAddr:
		return connlimit.NetworkAt(a.AddrPort().Addr().Unmap())
	case indirectAddr:
		return connlimit.NetworkAt(a.caller)
	}
	return netip.Prefix{}
}
