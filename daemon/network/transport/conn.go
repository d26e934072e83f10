package transport

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// Conn is an authenticated connection or stream to another node.
type Conn struct {
	net.Conn
	raw     io.Closer // closes Conn without sending a TLS close_notify
	node    id.Node
	run     runID     // of the remote node; zero for a stream
	route   candidate // zero for a stream
	members Members   // nil if the remote node need not be a member

	level      level.Level        // agreed in the handshake; zero for a stream
	localLevel func() level.Level // nil for a stream, and if the remote node need not be a member

	mu      sync.Mutex // guards the fields below
	closed  bool
	cleanup []func()
}

// newConn wraps a connection whose handshake has authenticated node.
func newConn(tc *tls.Conn, node id.Node, common level.Level) *Conn {
	raw := tc.NetConn()
	if rationed, ok := raw.(*connlimit.Rationed); ok {
		raw = rationed.Conn // routeOf needs its type
	}
	return &Conn{Conn: tc, raw: raw, node: node, run: runOf(tc.ConnectionState()), route: routeOf(raw), level: common}
}

// routeOf returns the route that raw takes.
func routeOf(raw net.Conn) candidate {
	if hop, ok := raw.(*Conn); ok {
		return candidate{via: hop.node}
	}
	return candidate{address: raw.RemoteAddr().String()}
}

// Node returns the authenticated ID of the remote node.
func (c *Conn) Node() id.Node { return c.node }

// NodeOf returns the authenticated ID of the remote node. It reports false if c was not created
// by this package.
func NodeOf(c net.Conn) (id.Node, bool) {
	if m, ok := c.(*Conn); ok {
		return m.node, true
	}
	return id.Node{}, false
}

// Read implements net.Conn. Between members, it returns ErrNotMember as soon as the remote node
// is removed.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.members != nil && !c.members.IsMember(c.node) {
		_ = c.Close()
		return 0, ErrNotMember
	}
	if err != nil {
		err = wrapAlert(err)
	}
	return n, err
}

// Write implements net.Conn. Between members, it fails as soon as this node has a higher level than the
// connection, because the remote node might be unable to read b.
func (c *Conn) Write(b []byte) (int, error) {
	if c.localLevel != nil && c.localLevel() > c.level {
		_ = c.Close()
		return 0, errLevelRaised
	}
	return c.Conn.Write(b)
}

// Close closes the connection without sending a TLS close_notify, which could block on a
// stalled peer. Every protocol frames its messages, so truncation is still detected.
func (c *Conn) Close() error {
	c.mu.Lock()
	closed, cleanup := c.closed, c.cleanup
	c.closed = true
	c.cleanup = nil
	c.mu.Unlock()
	if closed {
		return nil
	}
	for _, f := range cleanup {
		f()
	}
	return c.raw.Close()
}

// onClose arranges for f to be called once c is closed.
func (c *Conn) onClose(f func()) {
	c.mu.Lock()
	closed := c.closed
	if !closed {
		c.cleanup = append(c.cleanup, f)
	}
	c.mu.Unlock()
	if closed {
		f()
	}
}

// purpose is the first byte of a stream or member connection. See the package comment.
type purpose byte

const (
	purposeSession purpose = iota + 1
	purposeAnnounce
	purposeRaft
	purposePeer
	purposeRelay
	purposeRelayed
	purposeCallMe
	purposeCallback
	purposeCopy
)

// header starts a stream or member connection.
type header struct {
	purpose purpose
	target  id.Node // only for purposeRelay
}

// writeHeader sends h. It closes c on failure.
func (c *Conn) writeHeader(h header) error {
	b := []byte{byte(h.purpose)}
	if h.purpose == purposeRelay {
		b = append(b, h.target[:]...)
	}
	if _, err := c.Write(b); err != nil {
		_ = c.Close()
		return fmt.Errorf("send the connection's header: %w", err)
	}
	return nil
}

// readHeader waits up to handshakeTimeout for a header. It closes c on failure.
func (c *Conn) readHeader() (header, error) {
	_ = c.SetReadDeadline(time.Now().Add(handshakeTimeout))
	h, err := decodeHeader(c)
	if err != nil {
		_ = c.Close()
		err = fmt.Errorf("read the connection's header: %w", err)
	}
	_ = c.SetReadDeadline(time.Time{})
	return h, err
}

func decodeHeader(r io.Reader) (h header, err error) {
	var b [1]byte
	if _, err = io.ReadFull(r, b[:]); err != nil {
		return h, err
	}
	if h.purpose = purpose(b[0]); h.purpose == purposeRelay {
		_, err = io.ReadFull(r, h.target[:])
	}
	return h, err
}

// countingConn counts the bytes on a TCP connection, including TLS overhead.
type countingConn struct {
	net.Conn
	sent, received *atomic.Uint64
}

func (m *countingConn) Read(b []byte) (int, error) {
	n, err := m.Conn.Read(b)
	m.received.Add(uint64(n))
	return n, err
}

func (m *countingConn) Write(b []byte) (int, error) {
	n, err := m.Conn.Write(b)
	m.sent.Add(uint64(n))
	return n, err
}
