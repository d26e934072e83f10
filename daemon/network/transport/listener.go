package transport

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// queueListener is the net.Listener for one protocol.
type queueListener struct {
	addr   net.Addr
	queue  chan *Conn
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
}

func newQueueListener(self id.Node) *queueListener {
	ctx, cancel := context.WithCancel(context.Background())
	return &queueListener{addr: nodeAddr(self), queue: make(chan *Conn), ctx: ctx, cancel: cancel}
}

// enqueue waits until c is accepted, the listener is closed or handshakeTimeout has passed. There is
// no shared backlog that one peer could fill.
func (l *queueListener) enqueue(c *Conn) error {
	select {
	case l.queue <- c:
		return nil
	case <-l.ctx.Done():
		return net.ErrClosed
	case <-time.After(handshakeTimeout):
		return os.ErrDeadlineExceeded
	}
}

// Accept implements net.Listener. It returns net.ErrClosed once the listener is closed or the
// transport has stopped.
func (l *queueListener) Accept() (net.Conn, error) {
	select {
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	case c := <-l.queue:
		return c, nil
	}
}

// Close implements net.Listener. It leaves the shared TCP listener open.
func (l *queueListener) Close() error {
	l.cancel()
	return nil
}

// Addr implements net.Listener.
func (l *queueListener) Addr() net.Addr { return l.addr }

// nodeAddr presents a node ID as a net.Addr, which is how Raft addresses nodes.
type nodeAddr id.Node

func (a nodeAddr) Network() string { return "lockstep" }
func (a nodeAddr) String() string  { return id.Node(a).String() }

// raftLayer implements raft.StreamLayer. Raft addresses are hex node IDs that are resolved on
// every dial, so a node can move without a Raft configuration change.
type raftLayer struct {
	*queueListener
	t *Transport
}

// Dial implements raft.StreamLayer.
func (l raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	node, err := id.ParseNode(string(address))
	if err != nil {
		return nil, fmt.Errorf("parse Raft address: %w", err)
	}
	ctx := l.ctx
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	return l.t.dial(ctx, node, purposeRaft, onStream)
}
