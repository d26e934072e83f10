package transport

import (
	"context"
	"encoding/hex"
	"net"
	"net/netip"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// entrance holds the budgets of one way in: the node's own port, or the relay. They are separate because a
// relay can claim any address for its callers, and so could evict everyone else.
type entrance struct {
	arrivals   connlimit.Set // have yet to send a ClientHello
	handshakes connlimit.Set // have asked for one of Lockstep's protocols
	joins      connlimit.Set
	invitees   connlimit.Set // strangers that speak the guest protocol
}

func newEntrance(handshakes int) *entrance {
	return &entrance{
		// Browsers arrive here too, and open connections before they need them.
		arrivals:   connlimit.Set{Limit: 2 * handshakes},
		handshakes: connlimit.Set{Limit: handshakes},
		joins:      connlimit.Set{Limit: maxJoins},
		invitees:   connlimit.Set{Limit: maxInvitees},
	}
}

func (e *entrance) closeAll() {
	e.arrivals.CloseAll()
	e.handshakes.CloseAll()
	e.joins.CloseAll()
	e.invitees.CloseAll()
}

// Visitor is a connection that asks for none of Lockstep's protocols, such as a browser's.
type Visitor struct {
	// Conn starts with the ClientHello, and has no deadline. Its RemoteAddr is a *net.TCPAddr.
	Conn  net.Conn
	Hello clienthello.Hello
	// Relayed means that the remote address is only the relay's word. It may serve for limits among relayed
	// visitors, but never counts as local or as a proxy.
	Relayed bool
}

func newVisitor(c net.Conn, hello clienthello.Hello) Visitor {
	from, relayed := c.RemoteAddr().(indirectAddr)
	if relayed {
		c = &indirectConn{Conn: c, remote: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from.caller, 0))}
	}
	return Visitor{Conn: c, Hello: hello, Relayed: relayed}
}

// RelayNameSuffix ends every result of RelayName. No web site can have such a name; see RFC 6761.
const RelayNameSuffix = ".lockstep.invalid"

// RelayName returns the server name with which callers ask a relay for a node. It does not reveal the key.
func RelayName(node id.Node) string {
	const nameBytes = 20
	sum := id.Sum(append([]byte("lockstep 2026 relay name v1\x00"), node[:]...))
	return hex.EncodeToString(sum[:nameBytes]) + RelayNameSuffix
}

// AcceptRelayed takes over a connection that the relay at hostPort has joined to a caller, and serves it in the
// background like one to the node's own port. caller is the address that the relay reports. It waits for Run.
func (t *Transport) AcceptRelayed(ctx context.Context, c net.Conn, hostPort string, caller netip.Addr) {
	from := indirectAddr{address: addrbook.ThroughRelay(hostPort), caller: caller.Unmap().WithZone("")}
	select {
	case t.acceptor.calls <- &indirectConn{Conn: c, remote: from}:
		return
	case <-ctx.Done():
	case <-t.ctx.Done():
	}
	_ = c.Close()
}

// RetryRelayed dials the disconnected members through the relay now. Unlike NetworkChanged, it leaves sessions and
// other routes alone, so that a relay cannot disturb them.
func (t *Transport) RetryRelayed() { t.links.retryRelayed() }

// RelayedEnded returns a channel, for one receiver, that delivers after a session through a relay has ended.
func (t *Transport) RelayedEnded() <-chan struct{} { return t.links.relayedEnded }

// indirectConn is a connection whose socket leads to a relay or a proxy, and not to the remote end.
type indirectConn struct {
	net.Conn
	remote net.Addr
}

func (c *indirectConn) RemoteAddr() net.Addr { return c.remote }

// indirectAddr is the remote end of an indirectConn.
type indirectAddr struct {
	address string     // as in the address book
	caller  netip.Addr // as reported by a relay; zero if this node dialed
}

func (a indirectAddr) Network() string { return "lockstep" }
func (a indirectAddr) String() string  { return a.address }
