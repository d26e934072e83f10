package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// DialPeer opens a peer-protocol connection to a member at its current address and verifies its
// key. It gives up after 10 seconds or when ctx is done.
func (t *Transport) DialPeer(ctx context.Context, node id.Node) (net.Conn, error) {
	return t.dial(ctx, node, ProtoPeer)
}

func (t *Transport) dial(ctx context.Context, node id.Node, proto Proto) (net.Conn, error) {
	if !t.members.IsMember(node) {
		return nil, fmt.Errorf("dial node %s: %w", node.Short(), ErrNotMember)
	}
	addr, ok := t.members.Address(node)
	if !ok || addr == "" {
		return nil, fmt.Errorf("dial node %s: %w", node.Short(), ErrNoAddress)
	}
	// Cancel the dial if the transport stops.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()

	c, err := dialKey(ctx, t, t.identity, addr, node, proto)
	if err != nil {
		return nil, fmt.Errorf("dial node %s: %w", node.Short(), err)
	}
	if !t.conns.add(c, t.maxConns) {
		_ = c.Close()
		return nil, fmt.Errorf("dial node %s: %w", node.Short(), net.ErrClosed)
	}
	// Drop misses this connection if the node was removed during the dial.
	if !t.members.IsMember(node) {
		_ = c.Close()
		return nil, fmt.Errorf("dial node %s: %w", node.Short(), ErrNotMember)
	}
	t.trackContact(c)
	return c, nil
}

// DialKey connects to addr and verifies that the remote node has the key want. The error
// matches ErrWrongKey if it has another key, and ErrRefused if it rejects the handshake.
// DialKey does not check membership, so a joining node can use it.
func DialKey(ctx context.Context, i *Identity, addr string, want id.Node, proto Proto) (*Conn, error) {
	return dialKey(ctx, nil, i, addr, want, proto)
}

func dialKey(ctx context.Context, t *Transport, i *Identity, addr string, want id.Node, proto Proto) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	var d net.Dialer
	raw, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	enableKeepAlive(raw)
	if t != nil {
		raw = t.countTraffic(raw)
	}
	tc := tls.Client(raw, clientConfig(i, want, proto))
	if err := tc.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("handshake with %s: %w", addr, wrapAlert(err))
	}
	return &Conn{Conn: tc, raw: raw, t: t, node: want, proto: proto}, nil
}
