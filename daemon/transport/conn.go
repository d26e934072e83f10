package transport

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Conn is an established connection to or from another node.
type Conn struct {
	*tls.Conn
	raw         net.Conn
	t           *Transport // nil for connections made by DialKey
	node        id.Node
	proto       Proto
	inbound     bool
	seq         uint64 // registration order; guarded by registry.mu
	once        sync.Once
	lastContact *atomic.Int64 // see Transport.LastContact; nil except on Raft connections
}

// Node returns the authenticated ID of the remote node.
func (c *Conn) Node() id.Node { return c.node }

// Proto returns the negotiated protocol.
func (c *Conn) Proto() Proto { return c.proto }

// NodeOf returns the authenticated ID of the remote node. It reports false if c was not created
// by this package.
func NodeOf(c net.Conn) (id.Node, bool) {
	if m, ok := c.(*Conn); ok {
		return m.node, true
	}
	return id.Node{}, false
}

// Read implements net.Conn. On a Raft connection it returns ErrNotMember once the remote node
// is removed, even before Drop is called. The check is here because the Raft library decodes
// its own requests.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		return n, wrapAlert(err)
	}
	if c.proto == ProtoRaft && c.t != nil && !c.t.members.IsMember(c.node) {
		_ = c.Close()
		return 0, ErrNotMember
	}
	if c.lastContact != nil {
		c.lastContact.Store(max(1, int64(time.Since(c.t.created))))
	}
	return n, nil
}

// Close closes the connection without sending a TLS close_notify, which could block on a
// stalled peer. Every protocol frames its messages, so truncation is still detected.
func (c *Conn) Close() error {
	var err error
	c.once.Do(func() {
		if c.t != nil {
			c.t.conns.remove(c)
		}
		err = c.raw.Close()
	})
	return err
}

// registry tracks open connections so that they can be closed when a node is removed or the
// transport stops.
type registry struct {
	mu     sync.Mutex // guards the fields below
	conns  map[*Conn]struct{}
	seq    uint64
	closed bool
}

// add registers c, or reports false if closeAll was called.
//
// The limit applies per direction, protocol and node, except that join connections from all
// nodes count together. When it is exceeded the oldest connection is closed, because after a
// partition the newest is the most likely to work.
func (r *registry) add(c *Conn, limit int) bool {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return false
	}
	if r.conns == nil {
		r.conns = make(map[*Conn]struct{})
	}
	r.seq++
	c.seq = r.seq
	var oldest *Conn
	same := 0
	for o := range r.conns {
		if o.inbound == c.inbound && o.proto == c.proto && (o.node == c.node || !c.proto.membersOnly()) {
			same++
			if oldest == nil || o.seq < oldest.seq {
				oldest = o
			}
		}
	}
	r.conns[c] = struct{}{}
	r.mu.Unlock()
	if same >= limit {
		_ = oldest.Close()
	}
	return true
}

func (r *registry) remove(c *Conn) {
	r.mu.Lock()
	delete(r.conns, c)
	r.mu.Unlock()
}

// closeIf closes the connections for which match returns true. It calls match without holding
// the lock.
func (r *registry) closeIf(match func(*Conn) bool) (closed int) {
	r.mu.Lock()
	all := make([]*Conn, 0, len(r.conns))
	for c := range r.conns {
		all = append(all, c)
	}
	r.mu.Unlock()
	for _, c := range all {
		if match(c) {
			_ = c.Close()
			closed++
		}
	}
	return closed
}

func (r *registry) closeAll() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.closeIf(func(*Conn) bool { return true })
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

// enableKeepAlive makes an idle connection detect a dead peer within 25 seconds.
func enableKeepAlive(c net.Conn) {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3,
		})
	}
}
