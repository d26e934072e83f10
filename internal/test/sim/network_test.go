package sim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// network records which directed links are down.
type network struct {
	mu   sync.Mutex
	down map[[2]id.Node]bool // from, to
}

// deliver waits for the latency of one message and reports whether it arrived.
func (w *world) deliver(from, to *machine) bool {
	time.Sleep(w.latency())
	if oneIn := w.dropOneIn.Load(); oneIn > 0 && w.randN(int(oneIn)) == 0 {
		return false
	}
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	return !w.net.down[[2]id.Node{from.id, to.id}]
}

// setLinkDown cuts or restores a link in one direction.
func (w *world) setLinkDown(from, to *machine, cut bool) {
	w.net.mu.Lock()
	w.net.down[[2]id.Node{from.id, to.id}] = cut
	w.net.mu.Unlock()
	if cut {
		w.tellRaft()
	} else {
		w.wakeAll()
	}
}

// healNetwork restores all links and stops message loss.
func (w *world) healNetwork() {
	w.net.mu.Lock()
	clear(w.net.down)
	w.net.mu.Unlock()
	w.dropOneIn.Store(0)
	w.wakeAll()
}

// members returns the current machines. It is safe to call from any goroutine.
func (w *world) members() []*machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.machines
}

func (w *world) machineAt(a raft.ServerAddress) *machine {
	for _, m := range w.members() {
		if m.address == a {
			return m
		}
	}
	return nil
}

func (w *world) machine(n id.Node) *machine {
	for _, m := range w.members() {
		if m.id == n {
			return m
		}
	}
	return nil
}

// name returns a machine's name, even after its removal.
func (w *world) name(n id.Node) string { return fmt.Sprint("n", n[0]) }

// online reports whether n is running and connected to from in both directions.
func (w *world) online(from *machine, n id.Node) bool {
	to := w.machine(n)
	if to == nil || to.running() == nil {
		return false
	}
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	return !w.net.down[[2]id.Node{from.id, n}] && !w.net.down[[2]id.Node{n, from.id}]
}

// raftView returns n's view of Raft if from can hear it.
func (w *world) raftView(from *machine, n id.Node) raftnode.View {
	if w.online(from, n) {
		if p := w.machine(n).running(); p != nil {
			return p.raft.View()
		}
	}
	return raftnode.View{}
}

// tellRaft notifies every node's Raft that the result of online or raftView may have changed.
func (w *world) tellRaft() {
	for _, m := range w.members() {
		if p := m.running(); p != nil {
			p.raft.PeersChanged()
		}
	}
}

// wakeAll notifies every node that a peer may have come online.
func (w *world) wakeAll() {
	w.tellRaft()
	for _, m := range w.members() {
		if p := m.running(); p != nil {
			p.peersChanged()
			p.neighbors.Kick()
		}
	}
}

var errNoLeader = errors.New("no leader is known")

// Propose implements propose.Sender by forwarding to the leader.
func (p *process) Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	out, err := p.raft.Propose(ctx, env, body)
	var notLeader *raftnode.NotLeaderError
	if !errors.As(err, &notLeader) {
		return out, err
	}
	w := p.m.w
	to := w.machine(notLeader.Leader)
	if to == nil || to == p.m {
		return out, errNoLeader
	}
	lost := func() (meta.Outcome, error) {
		<-ctx.Done()
		return meta.Outcome{}, errUnreachable
	}
	if !w.deliver(p.m, to) {
		return lost()
	}
	leader := to.running()
	if leader == nil {
		return meta.Outcome{}, errUnreachable
	}
	out, err = leader.raft.Propose(ctx, env, body)
	if w.randN(10) == 0 { // deliver a duplicate, possibly after the sender has restarted
		late := time.Duration(w.randN(20)) * 100 * time.Millisecond
		if w.randN(2) == 0 {
			late *= 30
		}
		leader.tasks.Go(func() {
			select {
			case <-leader.ctx.Done():
			case <-time.After(late):
				_, _ = leader.raft.Propose(leader.ctx, env, body)
			}
		})
	}
	if !w.deliver(to, p.m) {
		return lost()
	}
	return out, err
}

// Pull implements fetch.Puller by reading the chunk stores of reachable machines.
func (p *process) Pull(ctx context.Context, _ id.Folder, _ []id.Node, want []fetch.Want, got func(int, []byte) error) (missing []int, err error) {
	for i, x := range want {
		data, ok := p.find(ctx, x)
		if !ok {
			missing = append(missing, i)
		} else if err := got(i, data); err != nil {
			return nil, err
		}
	}
	return missing, ctx.Err()
}

func (p *process) find(ctx context.Context, x fetch.Want) ([]byte, bool) {
	w := p.m.w
	for _, m := range w.members() {
		if m == p.m || !w.online(p.m, m.id) || !w.deliver(p.m, m) {
			continue
		}
		if other := m.running(); other != nil {
			if data, ok := other.serve(ctx, x); ok && w.deliver(m, p.m) {
				return data, true
			}
		}
	}
	if salvaged := w.salvaged.Load(); salvaged != nil {
		data, ok := (*salvaged)[x.ID]
		return data, ok
	}
	return nil, false
}

// beginServing keeps the stores open until p.serving.Done is called. It returns false if they are closed.
func (p *process) beginServing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.serving.Add(1)
	}
	return !p.closed
}

func (p *process) serve(ctx context.Context, x fetch.Want) ([]byte, bool) {
	if !p.beginServing() {
		return nil, false
	}
	defer p.serving.Done()
	data, err := p.chunks.Get(ctx, x.ID, x.Kind, nil)
	return data, err == nil
}

// OpenLocation implements chunks.FileOpener.
func (p *process) OpenLocation(file uint64) (chunks.LocationFile, error) {
	_, at, ok, err := p.local.FilePath(file)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("file number %d is unknown", file)
	}
	return p.engine.OpenLocation(at)
}
