package transport

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// maxCircuitsPerPair limits the relayed connections from one node to another. A node needs one
	// for its session and a few for bulk transfers. The limit keeps it from using up the relay's
	// own connections to the target.
	maxCircuitsPerPair = 12
	maxCircuits        = 1024
	// relayRate and relayBurst limit a member's relay requests per second.
	relayRate  = 20
	relayBurst = 48
)

var errRelayBusy = errors.New("too many relayed connections")

// serveRelay connects c to target and copies data until either side closes.
func (t *Transport) serveRelay(from *session, c *Conn, target id.Node, on carrier) error {
	pair := [2]id.Node{from.node, target}
	if !from.relays.Allow() || !t.circuits.acquire(pair) {
		return errRelayBusy
	}
	defer t.circuits.release(pair)
	out, err := t.openDirect(from.ctx, target, header{purpose: purposeRelayed}, on)
	if err != nil {
		return err
	}
	// Closing one side must interrupt a copy that is blocked on writing to the other.
	c.onClose(func() { _ = out.Close() })
	out.onClose(func() { _ = c.Close() })
	forward := func(dst, src *Conn) {
		_, _ = io.Copy(dst, src)
		_ = src.Close()
	}
	t.workers.Go(func() { forward(c, out) })
	forward(out, c)
	return nil
}

// serveRelayed authenticates and serves a connection that a relay forwards on hop.
func (t *Transport) serveRelayed(hop *Conn) error {
	arrived := time.Now()
	c, proto, err := t.acceptor.serverHandshake(hop)
	if err != nil {
		return err
	}
	if proto != ProtoMember {
		return errUnexpected
	}
	return t.serveMember(c, arrived)
}

// circuitLimiter counts the connections that this node relays. The zero value is ready to use.
type circuitLimiter struct {
	mu    sync.Mutex
	total int
	pairs map[[2]id.Node]int // by source and target
}

func (l *circuitLimiter) acquire(pair [2]id.Node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= maxCircuits || l.pairs[pair] >= maxCircuitsPerPair {
		return false
	}
	if l.pairs == nil {
		l.pairs = make(map[[2]id.Node]int)
	}
	l.total++
	l.pairs[pair]++
	return true
}

func (l *circuitLimiter) release(pair [2]id.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	l.pairs[pair]--
	if l.pairs[pair] == 0 {
		delete(l.pairs, pair)
	}
}
