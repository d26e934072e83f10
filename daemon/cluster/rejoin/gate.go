package rejoin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// gate is a raft.StreamLayer that delays each connection until both nodes' Detectors have
// accepted each other.
type gate struct {
	raft.StreamLayer
	detector *Detector
	conns    chan net.Conn
	ctx      context.Context // canceled by Close
	stop     context.CancelFunc
	done     sync.WaitGroup

	mu  sync.Mutex // guards err
	err error      // the error that stopped acceptLoop
}

// gateTimeout limits how long a connection waits at the gate.
const gateTimeout = 5 * time.Second

// Gate wraps s so that Raft only connects to members that have passed the check.
func (d *Detector) Gate(s raft.StreamLayer) raft.StreamLayer {
	g := &gate{StreamLayer: s, detector: d, conns: make(chan net.Conn)}
	g.ctx, g.stop = context.WithCancel(context.Background())
	g.done.Go(g.acceptLoop)
	return g
}

// waitInbound waits until Raft may accept a connection from a member.
func (g *gate) waitInbound(ctx context.Context, node id.Node) error {
	ctx, cancel := context.WithTimeout(ctx, gateTimeout)
	defer cancel()
	select {
	case <-g.detector.started:
	case <-ctx.Done():
		return ctx.Err()
	}
	if ok, _ := g.detector.allowed(node); ok {
		return nil
	}
	// Even if dialing fails, the member's own heartbeats may open the gate.
	err := g.detector.opts.Peers.Refresh(ctx, node)
	for {
		ok, changed := g.detector.allowed(node)
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			if err == nil {
				err = ctx.Err()
			}
			return fmt.Errorf("check Raft state of machine %s: %w", node.Short(), err)
		}
	}
}

// Dial implements raft.StreamLayer.
func (g *gate) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	node, err := id.ParseNode(string(address))
	if err != nil {
		return nil, fmt.Errorf("dial Raft peer: %w", err)
	}
	if err := g.detector.Check(g.ctx, node); err != nil {
		return nil, err
	}
	return g.StreamLayer.Dial(address, timeout)
}

// Allowed reports whether Raft may talk to a member, according to the heartbeats so far.
func (d *Detector) Allowed(node id.Node) bool {
	ok, _ := d.allowed(node)
	return ok
}

// Check returns an error unless Raft may talk to a member. It exchanges heartbeats if it has to, and
// fails at once if the member is unreachable.
func (d *Detector) Check(ctx context.Context, node id.Node) error {
	if d.Allowed(node) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, gateTimeout)
	defer cancel()
	select {
	case <-d.started:
	case <-ctx.Done():
		return ctx.Err()
	}
	err := d.opts.Peers.Refresh(ctx, node)
	if d.Allowed(node) {
		return nil
	}
	if err == nil {
		err = errStateMismatch
	}
	return fmt.Errorf("check Raft state of machine %s: %w", node.Short(), err)
}

var errStateMismatch = errors.New("one of the two machines has stale or diverged state")

// acceptLoop checks incoming connections concurrently, so that one cannot delay the others.
func (g *gate) acceptLoop() {
	for {
		c, err := g.StreamLayer.Accept()
		if err != nil {
			g.mu.Lock()
			g.err = err
			g.mu.Unlock()
			g.stop()
			return
		}
		g.done.Go(func() {
			node, ok := transport.NodeOf(c)
			if !ok || g.waitInbound(g.ctx, node) != nil {
				_ = c.Close()
				return
			}
			select {
			case g.conns <- c:
			case <-g.ctx.Done():
				_ = c.Close()
			}
		})
	}
}

// Accept implements net.Listener.
func (g *gate) Accept() (net.Conn, error) {
	select {
	case c := <-g.conns:
		return c, nil
	case <-g.ctx.Done():
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.err != nil {
			return nil, g.err
		}
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (g *gate) Close() error {
	g.stop()
	err := g.StreamLayer.Close()
	g.done.Wait()
	return err
}
