package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/proxy"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// DialKey connects to addr and verifies that the remote node has the key want. The error
// matches ErrWrongKey if it has another key, and is a *LevelError if it has no level in common. A refusal
// is reported by the first read.
// DialKey does not check membership, so a joining node can use it.
func DialKey(ctx context.Context, i *Identity, addr string, want id.Node, proto Proto) (*Conn, error) {
	raw, err := dialTCP(ctx, addr)
	if err != nil {
		return nil, err
	}
	return clientHandshake(ctx, raw, i, want, proto)
}

// dialTCP connects to an address from the address book. The result's RemoteAddr can be dialed again.
func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	c, proxied, err := proxy.FromEnvironment(os.Getenv).Dial(ctx, addrbook.Endpoint(addr))
	if err != nil {
		return nil, err
	}
	if proxied || addrbook.IsRelayed(addr) {
		return &indirectConn{Conn: c, remote: indirectAddr{address: addr}}, nil
	}
	return c, nil
}

// clientHandshake authenticates the node want on raw. It closes raw on failure.
func clientHandshake(ctx context.Context, raw net.Conn, i *Identity, want id.Node, proto Proto) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	config := clientConfig(i, want, proto)
	if routeOf(raw).throughRelay() {
		config.ServerName = RelayName(want)
	}
	tc := tls.Client(raw, config)
	if err := tc.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		wrongKey, isWrongKey := errors.AsType[*WrongKeyError](err)
		switch {
		case isAlert(err) && routeOf(raw).throughRelay(): // The alert may be the relay's own.
			err = ErrNotAtRelay
		case isAlert(err):
			err = fmt.Errorf("%w: %w", ErrIncompatible, err)
		case isWrongKey && wrongKey.Got == i.ID():
			err = fmt.Errorf("%w: %w", ErrOwnAddress, err)
		case routeOf(raw).throughRelay() && errors.Is(err, io.EOF):
			err = ErrNotAtRelay
		}
		return nil, fmt.Errorf("handshake with %s: %w", raw.RemoteAddr(), err)
	}
	common, err := i.commonLevel(tc.ConnectionState())
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("handshake with %s: %w", raw.RemoteAddr(), err)
	}
	node, _, err := peerOf(tc.ConnectionState())
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("handshake with %s: %w", raw.RemoteAddr(), err)
	}
	return newConn(tc, node, common), nil
}

// carrier is the kind of connection that carries an exchange with a member.
type carrier uint8

const (
	onStream carrier = iota // a stream of the session
	onBulk                  // a separate connection
)

// dialMember makes a new TLS connection to node. If a member relays it, on selects how both
// hops carry it.
func (t *Transport) dialMember(ctx context.Context, node id.Node, route candidate, on carrier) (*Conn, error) {
	var raw net.Conn
	var err error
	if !route.throughMember() {
		if raw, err = dialTCP(ctx, route.address); err != nil {
			return nil, err
		}
		raw = t.countTraffic(raw)
	} else if raw, err = t.openDirect(ctx, route.via, header{purposeRelay, node}, on); err != nil {
		return nil, fmt.Errorf("use relay %s: %w", route.via.Short(), err)
	}
	c, err := clientHandshake(ctx, raw, t.Levels.identity(), node, ProtoMember)
	if err != nil {
		t.links.noteLevelError(node, err)
		return nil, err
	}
	c.members = t.members
	c.localLevel = t.Levels.Present
	return c, nil
}

// dialSession connects to node over one route. Of the routes that connect, only the first offers a session.
func (t *Transport) dialSession(ctx context.Context, node id.Node, route candidate) (err error) {
	defer func() {
		if err != nil && ctx.Err() == nil {
			t.log.Debug("dial failed", "node", node, "err", err)
		}
	}()
	c, err := t.dialMember(ctx, node, route, onStream)
	if err != nil {
		return err
	}
	switch err := t.offerSession(ctx, c); {
	case errors.Is(err, errRedundant):
		_ = c.Close()
	case err != nil:
		_ = c.Close()
		return fmt.Errorf("connect to %s: %w", c.RemoteAddr(), err)
	}
	if route.direct() {
		t.recordVerified(node, route.address)
	}
	return nil
}

var errRedundant = errors.New("the machine is already connected")

// improves reports whether a session on route is better than current, which may be nil.
func improves(route candidate, current *session) bool {
	if current == nil {
		return true
	}
	return route.direct() && !current.direct()
}

// offerSession asks the peer to use c as their session. See acceptSession for the other side.
func (t *Transport) offerSession(ctx context.Context, c *Conn) error {
	if err := t.refuseCopy(c); err != nil {
		return err
	}
	done, err := t.links.negotiate(ctx, c.node, c.route)
	if err != nil {
		return err
	}
	defer done()
	if !improves(c.route, t.links.session(c.node)) {
		return errRedundant
	}
	// The offer cannot be withdrawn, because the peer may drop another session for it.
	ctx, cancel := context.WithTimeout(t.ctx, handshakeTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := c.writeHeader(header{purpose: purposeSession}); err != nil {
		return err
	}
	frames := newFrameConn(c)
	answer, err := frames.in.Peek(1)
	if err != nil {
		if ctx.Err() != nil { // which closed the connection
			return ctx.Err()
		}
		return fmt.Errorf("wait for the peer to accept the connection: %w", err)
	}
	if purpose(answer[0]) == purposeCopy { // a yamux frame starts with 0
		t.links.noteRefusal(c.node)
		return ErrCopy
	}
	frames.lastRead.touch()
	return t.startSession(c, frames, true)
}

var errNotDirect = errors.New("no direct connection")

// openDirect is like open for a member that must be directly connected. This limits relaying to one hop.
func (t *Transport) openDirect(ctx context.Context, node id.Node, h header, on carrier) (*Conn, error) {
	s := t.links.session(node)
	if !s.direct() {
		return nil, errNotDirect
	}
	return t.open(ctx, s, h, on)
}

// open opens a stream or bulk connection to the peer of s, and sends h.
func (t *Transport) open(ctx context.Context, s *session, h header, on carrier) (c *Conn, err error) {
	if on == onStream {
		return s.openStream(h)
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout+4*time.Duration(s.rtt.Load()))
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	if !s.route.throughMember() && !s.outbound {
		c, err = s.requestCallback(ctx)
	} else if c, err = t.dialMember(ctx, s.node, s.route, onBulk); err == nil {
		err = s.attach(c)
	}
	if err != nil {
		return nil, err
	}
	return c, c.writeHeader(h)
}
