package sim

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/keeper"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// neighbors is a node's view of its peers. It implements exchange.Peers, exchange.Requests and
// exchange.Members on the simulated network.
type neighbors struct {
	p *process
	// kicked has a value if heartbeats may be due.
	kicked chan struct{}
	// changed is signaled when a peer has news. Only the one folder's stocker watches it.
	changed chan struct{}

	mu   sync.Mutex
	last map[id.Node]peers.SaveState
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// wireExchange creates the service that exchanges saves without a leader.
func (p *process) wireExchange(log *slog.Logger) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	p.neighbors = &neighbors{p: p, kicked: make(chan struct{}, 1), changed: make(chan struct{}, 1), last: map[id.Node]peers.SaveState{}}
	engines := map[id.Folder]*folder.Engine{p.m.w.folder: p.engine}
	p.exchange = exchange.New(exchange.Options{
		Key: p.m.key, Machine: p.machine, Raft: p.raft, Members: p.neighbors, Proposer: p.propose,
		Peers: p.neighbors, Requests: p.neighbors,
		Engines: func() map[id.Folder]*folder.Engine { return engines },
		Allowed: func(id.Node) bool { return true },
		Store:   keeper.QueuedStore{Chunks: p.chunks, Peers: p}.Store,
		Changed: func() {},
		Log:     log,
	})
}

func (p *process) hasLeader() bool { return !p.raft.Leader().IsZero() }

// followLeader tells the engine when the leader changes, as the manager does.
func (p *process) followLeader(ctx context.Context) error {
	changed, stop := p.raft.WatchLeader()
	defer stop()
	for {
		p.engine.LeaderChanged()
		p.m.w.tellRaft()
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// run sends heartbeats when they are kicked, and repeats those that get lost.
func (n *neighbors) run(ctx context.Context) error {
	w := n.p.m.w
	sent := map[*process]peers.SaveState{}
	for {
		lost := false
		for _, m := range w.members() {
			peer := m.running()
			if m == n.p.m || peer == nil || !w.online(n.p.m, m.id) {
				continue
			}
			state := n.p.exchange.Announce(m.id, []peers.FolderState{{Folder: w.folder}})[0].Saves
			if state == sent[peer] {
				continue
			}
			if !w.deliver(n.p.m, m) {
				lost = true
				continue
			}
			sent[peer] = state
			peer.neighbors.receive(n.p.m.id, state)
		}
		if lost && ctxutil.Sleep(ctx, time.Second) == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-n.kicked:
		}
	}
}

func (n *neighbors) receive(from id.Node, state peers.SaveState) {
	n.mu.Lock()
	n.last[from] = state
	n.mu.Unlock()
	n.p.peersChanged()
}

// peersChanged wakes whatever waits for a peer.
func (p *process) peersChanged() {
	signal(p.wake)
	signal(p.neighbors.changed)
	p.exchange.Observe()
}

func (n *neighbors) Self() id.Node            { return n.p.m.id }
func (n *neighbors) Name(node id.Node) string { return n.p.m.w.name(node) }
func (n *neighbors) Online(node id.Node) bool { return n.p.m.w.online(n.p.m, node) }
func (n *neighbors) Kick()                    { signal(n.kicked) }
func (n *neighbors) Hurry()                   { n.Kick() }

func (n *neighbors) Watch() (<-chan struct{}, func()) { return n.changed, func() {} }

func (n *neighbors) Nodes() []id.Node {
	var nodes []id.Node
	for _, m := range n.p.m.w.members() {
		if m != n.p.m {
			nodes = append(nodes, m.id)
		}
	}
	return nodes
}

func (n *neighbors) Last(node id.Node) (peers.Heartbeat, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	state, ok := n.last[node]
	return peers.Heartbeat{Node: node, Folders: []peers.FolderState{{Folder: n.p.m.w.folder, Saves: state}}}, ok
}

func (n *neighbors) Saves(_ context.Context, node id.Node, r peers.SavesRequest) (peers.SaveBatch, error) {
	w := n.p.m.w
	m := w.machine(node)
	if m == nil || !w.deliver(n.p.m, m) {
		return peers.SaveBatch{}, errUnreachable
	}
	peer := m.running()
	if peer == nil || !peer.beginServing() {
		return peers.SaveBatch{}, errUnreachable
	}
	batch, err := peer.exchange.Saves(n.p.m.id, r)
	peer.serving.Done()
	// A node that has crashed must not hand out what it writes during its teardown.
	if !w.deliver(m, n.p.m) || m.running() != peer || peer.ctx.Err() != nil {
		return peers.SaveBatch{}, errUnreachable
	}
	if len(batch.Saves) > 0 {
		w.logf("%s gets %d saves from %s", n.p.m.name, len(batch.Saves), m.name)
	}
	return batch, err
}
