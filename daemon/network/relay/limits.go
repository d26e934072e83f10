package relay

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

// limits bound a server's connections in each stage, and so its own memory, and what the kernel holds for circuits.
type limits struct {
	arrivals      int // have yet to send a ClientHello
	handshakes    int // nodes that have yet to show the secret or a ticket
	registrations int
	calls         int // of each kind that wait for their turn, and as many that ring
	syncCircuits  int
	webCircuits   int
	syncBacklog   int64 // bytes
	webBacklog    int64
}

var defaultLimits = limits{
	arrivals: 1024, handshakes: 256, registrations: 2048, calls: 256, syncCircuits: 1024, webCircuits: 512,
	syncBacklog: 96 << 20, webBacklog: 48 << 20,
}

// sockets is more than all stages can hold together, so nobody reaches it by keeping connections open.
func (l limits) sockets() int {
	const kinds, endsOfCircuit = 2, 2
	waitingOrRinging := kinds * (l.calls + l.calls)
	joined := endsOfCircuit * (l.syncCircuits + l.webCircuits)
	betweenStages := l.handshakes
	return l.arrivals + l.handshakes + l.registrations + waitingOrRinging + joined + betweenStages
}

const (
	// ordinaryNetwork is how many circuits or registrations one network can have without standing out.
	ordinaryNetwork = 16
	// ringingPerNetwork is one network's share of maxRinging. A browser opens six connections.
	ringingPerNetwork = 6
)

// budget holds the callers of one kind, so that browsers and members never compete.
type budget struct {
	waiting  connlimit.Set // by the caller's network
	ringing  connlimit.Set // by the node's network, because the node decides how long that takes
	circuits circuitPool
}

func newBudget(calls, circuits int, maxBacklog int64) *budget {
	return &budget{
		waiting:  connlimit.Set{Limit: calls},
		ringing:  connlimit.Set{Limit: calls},
		circuits: circuitPool{limit: circuits, maxBacklog: maxBacklog},
	}
}

// circuit is a caller and the call-back that it is joined to. Ending the caller ends both.
type circuit struct{ caller, node *socket }

// circuitPool bounds circuits. It is safe for concurrent use.
type circuitPool struct {
	limit      int
	maxBacklog int64

	mu   sync.Mutex
	open []circuit // oldest first
}

// add always admits c, so that holding circuits open locks nobody out. Another may have to make way.
func (p *circuitPool) add(c circuit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.open) >= p.limit {
		// The node comes first, because whoever has the secret can call itself from anywhere.
		busiest := slices.Clone(p.open)
		busiest = connlimit.LargestGroups(busiest, circuit.nodeNetwork, ordinaryNetwork)
		busiest = connlimit.LargestGroups(busiest, circuit.callerNetwork, ordinaryNetwork)
		// Nodes soon hang up on strangers, so the old circuits are those of members and guests.
		newest := busiest[len(busiest)-1]
		newest.caller.end()
		p.open = without(p.open, newest)
	}
	p.open = append(p.open, c)
}

func (p *circuitPool) remove(c circuit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open = without(p.open, c)
}

func (c circuit) nodeNetwork() netip.Prefix   { return c.node.network() }
func (c circuit) callerNetwork() netip.Prefix { return c.caller.network() }

func without[T comparable](all []T, unwanted T) []T {
	return slices.DeleteFunc(all, func(x T) bool { return x == unwanted })
}

// semaphore admits as many holders as its capacity, in the order of their arrival.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }

// turns paces the calls of one kind to one node. A flood waits at the relay, behind its own network's calls,
// and so neither fills the node's line nor delays others. It is safe for concurrent use.
type turns struct {
	all semaphore

	mu     sync.Mutex
	queues map[netip.Prefix]*networkQueue
}

type networkQueue struct {
	share semaphore
	users int
}

func newTurns() *turns {
	return &turns{all: make(semaphore, maxRinging), queues: make(map[netip.Prefix]*networkQueue)}
}

// take calls ring when it is the turn of a caller from the given network, unless ctx is done first.
func (t *turns) take(ctx context.Context, from netip.Prefix, ring func() error) error {
	queue := t.join(from)
	defer t.leave(from)
	if err := queue.share.acquire(ctx); err != nil {
		return err
	}
	defer queue.share.release()
	if err := t.all.acquire(ctx); err != nil {
		return err
	}
	defer t.all.release()
	return ring()
}

func (t *turns) join(from netip.Prefix) *networkQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queues[from] == nil {
		t.queues[from] = &networkQueue{share: make(semaphore, ringingPerNetwork)}
	}
	t.queues[from].users++
	return t.queues[from]
}

func (t *turns) leave(from netip.Prefix) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queues[from].users--
	if t.queues[from].users == 0 {
		delete(t.queues, from)
	}
}
