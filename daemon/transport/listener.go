package transport

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// acceptBacklog is the number of connections that may wait for Accept. Further ones are closed.
const acceptBacklog = 64

// protoListener is the net.Listener for one protocol.
type protoListener struct {
	addr  net.Addr
	queue chan *Conn
	done  chan struct{}
	once  sync.Once
}

func newProtoListener(addr net.Addr) *protoListener {
	return &protoListener{addr: addr, queue: make(chan *Conn, acceptBacklog), done: make(chan struct{})}
}

// enqueue queues c for Accept. It reports false if the listener is closed or its backlog is
// full.
func (l *protoListener) enqueue(c *Conn) bool {
	select {
	case <-l.done:
		return false
	default:
	}
	select {
	case l.queue <- c:
		return true
	default:
		return false
	}
}

// Accept implements net.Listener. It returns net.ErrClosed once the listener is closed or the
// transport has stopped.
func (l *protoListener) Accept() (net.Conn, error) {
	for {
		select {
		case <-l.done:
			return nil, net.ErrClosed
		case c := <-l.queue:
			if c.proto.membersOnly() && !c.t.members.IsMember(c.node) {
				_ = c.Close() // the node was removed while c was queued
				continue
			}
			return c, nil
		}
	}
}

// Close implements net.Listener. It closes queued connections but leaves the shared TCP
// listener open.
func (l *protoListener) Close() error {
	l.once.Do(func() { close(l.done) })
	for {
		select {
		case c := <-l.queue:
			_ = c.Close()
		default:
			return nil
		}
	}
}

// Addr implements net.Listener.
func (l *protoListener) Addr() net.Addr { return l.addr }

// nodeAddr presents a node ID as a net.Addr, which is how Raft addresses nodes.
type nodeAddr id.Node

func (a nodeAddr) Network() string { return "lockstep" }
func (a nodeAddr) String() string  { return id.Node(a).String() }

// raftLayer implements raft.StreamLayer. Raft addresses are hex node IDs that are resolved on
// every dial, so a node can move without a Raft configuration change.
type raftLayer struct {
	*protoListener
	t *Transport
}

// Dial implements raft.StreamLayer.
func (l raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	node, err := id.ParseNode(string(address))
	if err != nil {
		return nil, fmt.Errorf("parse Raft address: %w", err)
	}
	ctx := l.t.ctx
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	return l.t.dial(ctx, node, ProtoRaft)
}
