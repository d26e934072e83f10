package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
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

var errUnexpected = errors.New("unexpected request")

// accept loops until the listener is closed. It backs off after other errors, such as running
// out of file descriptors.
func (t *Transport) accept(ctx context.Context) error {
	pauses := retry.Doubling(5*time.Millisecond, time.Second)
	var gate floodGate
	for {
		raw, err := t.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		if err != nil {
			wait := pauses.NextBackOff()
			t.log.Warn("accept failed", "err", err, "retry_in", wait)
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
		t.enter(t.port, raw)
	}
}

// enter serves a new connection in the background.
func (t *Transport) enter(e *entrance, raw net.Conn) {
	e.arrivals.Add(raw, remoteNetwork(raw))
	t.workers.Go(func() { t.closeOnError(raw, t.serveArrival(e, raw)) })
}

// closeOnError closes an incoming connection or stream that could not be served.
func (t *Transport) closeOnError(c net.Conn, err error) {
	if err != nil {
		t.log.Debug("refused a connection", "remote", c.RemoteAddr(), "err", err)
		_ = c.Close()
	}
}

// serveArrival chooses a connection's server and budget by its ClientHello.
func (t *Transport) serveArrival(e *entrance, raw net.Conn) error {
	defer e.arrivals.Remove(raw)
	hello, conn, err := clienthello.Peek(raw, t.timeout)
	if err != nil {
		return err
	}
	if !hello.IsLockstep() {
		if t.serveWeb(newVisitor(conn, hello)) {
			return nil
		}
		return errUnexpected
	}
	// In this order, a connection that waits for the second budget still counts towards the first.
	e.handshakes.Add(raw, remoteNetwork(raw))
	e.arrivals.Remove(raw)
	defer e.handshakes.Remove(raw)

	arrived := time.Now()
	c, proto, err := t.serverHandshake(t.countTraffic(conn))
	if err != nil {
		linger(raw)
		return err
	}
	if c.node == t.Self() && c.run != t.identity.run { // see FindOriginal
		t.noteCopy(c)
	}
	switch proto {
	case ProtoMeet:
		return t.serveMeeting(c)
	case ProtoJoin:
		limitUntilClosed(&e.joins, c)
		t.closeOnError(c, t.joinListener.enqueue(c))
		return nil
	case ProtoGuest:
		// Unknown keys are limited apart from guests and from joining machines, so that a flood displaces neither.
		if t.isGuest == nil || !t.isGuest(c.node) {
			limitUntilClosed(&e.invitees, c)
		}
		t.closeOnError(c, t.guestListener.enqueue(c))
		return nil
	default:
		return t.serveMember(c, arrived)
	}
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
func (t *Transport) serverHandshake(raw net.Conn) (*Conn, Proto, error) {
	ctx, cancel := context.WithTimeout(t.ctx, t.timeout)
	defer cancel()
	identity := t.Levels.identity()
	rationed := connlimit.Ration(raw, handshakeRation)
	tc := tls.Server(rationed, serverConfig(identity, t.admit))
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, "", fmt.Errorf("TLS handshake: %w", err)
	}
	rationed.Allow(math.MaxInt64)
	node, proto, err := peerOf(tc.ConnectionState())
	if err != nil {
		return nil, "", err
	}
	common, err := identity.commonLevel(tc.ConnectionState())
	if err != nil {
		t.links.noteLevelError(node, err)
		return nil, "", err
	}
	c := newConn(tc, node, common)
	if proto == ProtoMember {
		c.members = t.members
		c.localLevel = t.Levels.Present
	}
	return c, proto, nil
}

// admit returns an error unless node may use proto.
func (t *Transport) admit(node id.Node, proto Proto) error {
	if proto == ProtoJoin || proto == ProtoMeet || proto == ProtoGuest {
		return nil
	}
	if node == t.Self() || !t.members.IsMember(node) {
		return fmt.Errorf("machine %s: %w", node.Short(), ErrNotMember)
	}
	return nil
}

// serveMember makes a new TLS connection from a member its session, or adds it to the session as a
// bulk connection.
func (t *Transport) serveMember(c *Conn, arrived time.Time) error {
	h, err := c.readHeader()
	if err != nil {
		return err
	}
	switch h.purpose {
	case purposeSession:
		return t.acceptSession(c, arrived)
	case purposeCopy:
		t.links.noteRefusal(c.node)
		return ErrCopy
	}
	s := t.links.session(c.node)
	if s == nil {
		return errUnexpected
	}
	if c.route.throughMember() && h.purpose != purposePeer {
		return errUnexpected
	}
	if err := s.attach(c); err != nil {
		return err
	}
	t.workers.Go(func() { t.closeOnError(c, t.dispatch(s, c, h, onBulk)) })
	return nil
}

// acceptSession answers offerSession. An offer normally replaces the current session, because it
// shows that the peer has given up on that one. If both nodes make an offer at once, the node with
// the lower ID waits until its own is accepted, and then declines the other.
func (t *Transport) acceptSession(c *Conn, arrived time.Time) error {
	if err := t.refuseCopy(c); err != nil {
		return err
	}
	if compareNodes(t.Self(), c.node) < 0 {
		done, err := t.links.negotiate(t.ctx, c.node, c.route)
		if err != nil {
			return err
		}
		defer done()
	}
	switch current := t.links.session(c.node); {
	case improves(c.route, current):
	case current.started.After(arrived):
		return errRedundant
	case current.direct() && !c.route.direct():
		current.probe() // if it is dead, the peer's next offer succeeds
		return errRedundant
	}
	return t.startSession(c, newFrameConn(c), false)
}

// serveRequest reads the header of a stream or bulk connection of s, and serves it.
func (t *Transport) serveRequest(s *session, c *Conn, on carrier) {
	h, err := c.readHeader()
	if err == nil {
		err = t.dispatch(s, c, h, on)
	}
	t.closeOnError(c, err)
}

// dispatch hands c to the handler for its purpose. The caller closes c only after an error.
func (t *Transport) dispatch(s *session, c *Conn, h header, on carrier) error {
	switch h.purpose {
	case purposeRaft:
		return t.raftListener.enqueue(c)
	case purposePeer:
		return t.peerListener.enqueue(c)
	case purposeAnnounce:
		return t.receiveAnnouncements(s, c)
	}
	if s.route.throughMember() {
		return errNotDirect
	}
	switch h.purpose {
	case purposeRelay:
		return t.serveRelay(s, c, h.target, on)
	case purposeRelayed:
		return t.serveRelayed(c)
	case purposeCallMe:
		_ = c.Close()
		return t.callBack(s)
	case purposeCallback:
		return s.deliverCallback(c)
	}
	return errUnexpected
}

// callBack dials a bulk connection for a peer that may be unable to dial this node.
func (t *Transport) callBack(s *session) error {
	if !s.outbound {
		return errUnexpected
	}
	c, err := t.open(s.ctx, s, header{purpose: purposeCallback}, onBulk)
	if err == nil {
		t.workers.Go(func() { t.serveRequest(s, c, onBulk) })
	}
	return err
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
