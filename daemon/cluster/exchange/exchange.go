// Package exchange lets members that have no leader take each other's queued saves.
//
// Heartbeats announce how far each folder's queue has grown (state.go). For each peer and folder, a link
// pulls what follows its position in that queue, and has the folder's engine carry it (link.go). The
// peer's side of that is in serve.go. Carried saves join this node's queue, so they travel on to the next
// peer in the same way. A stocker copies their content into the chunk store (stocker.go), and a
// packer does so at once for what gets installed (packer.go).
//
// Nothing here is stored. After a restart of either side, or a period with a leader, a link starts again
// at the beginning of the peer's queue, and the engine skips the saves that it has.
package exchange

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"math/rand/v2"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Members is the part of *cluster.Members that a Service uses.
type Members interface {
	Self() id.Node
	Nodes() []id.Node
	Name(id.Node) string
}

// Peers is the part of *peers.Presence that a Service uses.
type Peers interface {
	Online(id.Node) bool
	Last(id.Node) (peers.Heartbeat, bool)
	Watch() (changed <-chan struct{}, cancel func())
	Kick()
	Hurry()
}

// Requests is the part of *peers.Requests that a Service uses.
type Requests interface {
	Saves(context.Context, id.Node, peers.SavesRequest) (peers.SaveBatch, error)
}

// StoreFunc durably copies versions of a folder into the chunk store, from local files or from peers. It
// returns the indexes of those that nobody could supply.
type StoreFunc func(ctx context.Context, f id.Folder, batch []meta.Content) (missing []int, err error)

// Options holds the dependencies of a Service. All are required.
type Options struct {
	// Key signs this node's saves.
	Key      ed25519.PrivateKey
	Machine  *meta.StateMachine
	Raft     *raftnode.Node
	Members  Members
	Peers    Peers
	Requests Requests
	Proposer *propose.Proposer
	// Engines returns the folders that this node syncs. Call Wake when the result changes.
	Engines func() map[id.Folder]*folder.Engine
	// Allowed reports whether a member and this node have found each other neither stale nor diverged.
	// Call Wake when the result may have changed.
	Allowed func(id.Node) bool
	Store   StoreFunc
	// Changed is called when the result of Peers may have changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Service exchanges saves while this node has no leader. It is safe for concurrent use.
type Service struct {
	opts Options
	log  *slog.Logger
	run  uint64 // peers.SaveState.Run

	mu      sync.Mutex
	folders map[id.Folder]*exchanger // empty while there is a leader
	woken   chan struct{}            // closed and replaced by Wake
}

// New returns a Service. Call Run to start it.
func New(o Options) *Service {
	return &Service{
		opts: o, log: o.Log.With("component", "exchange"), run: rand.Uint64() | 1,
		folders: map[id.Folder]*exchanger{}, woken: make(chan struct{}),
	}
}

func (s *Service) hasLeader() bool { return !s.opts.Raft.Leader().IsZero() }

// Wake makes the service look at the heartbeats and the engines again. It does not block.
func (s *Service) Wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.woken)
	s.woken = make(chan struct{})
}

// nextWake returns a channel that the next call of Wake closes.
func (s *Service) nextWake() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.woken
}

// QueueGrew tells the peers that more of a folder's queue is durable. It does not block.
func (s *Service) QueueGrew(f id.Folder) {
	if f.IsZero() || s.hasLeader() {
		return
	}
	s.opts.Peers.Hurry()
	if x := s.exchanger(f); x != nil {
		x.stocker.wake()
		x.packer.wake()
	}
}

func (s *Service) exchanger(f id.Folder) *exchanger {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.folders[f]
}

// Run exchanges saves whenever there is no leader, until ctx is done. The failure of a peer or a folder
// is logged and retried.
func (s *Service) Run(ctx context.Context) error {
	leaderChanged, stop := s.opts.Raft.WatchLeader()
	defer stop()
	for ctx.Err() == nil {
		if !s.hasLeader() {
			leaderless, cancel := s.opts.Raft.WhileLeader(ctx, id.Node{})
			s.runLeaderless(leaderless)
			cancel()
			continue
		}
		select {
		case <-ctx.Done():
		case <-leaderChanged:
		}
	}
	return nil
}

// runLeaderless keeps an exchanger running for each folder that can take saves, until ctx is done.
func (s *Service) runLeaderless(ctx context.Context) {
	s.opts.Peers.Kick()
	defer s.opts.Peers.Kick()
	defer s.keepOnly(nil)
	for {
		woken := s.nextWake()
		engines := s.opts.Engines()
		s.keepOnly(engines)
		for f, e := range engines {
			if canCarry(e) {
				s.startExchanger(ctx, f, e).updateLinks()
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-woken:
		}
	}
}

func canCarry(e *folder.Engine) bool { return !e.Paused() && !e.Halted() }

// keepOnly stops the exchangers whose engines have halted or are not in engines.
func (s *Service) keepOnly(engines map[id.Folder]*folder.Engine) {
	var ended []*exchanger
	s.mu.Lock()
	for f, x := range s.folders {
		if engines[f] != x.engine || !canCarry(x.engine) {
			ended = append(ended, x)
			delete(s.folders, f)
		}
	}
	s.mu.Unlock()
	for _, x := range ended {
		x.stop()
	}
}

// startExchanger returns the exchanger of a folder, which it starts if there is none.
func (s *Service) startExchanger(ctx context.Context, f id.Folder, e *folder.Engine) *exchanger {
	if x := s.exchanger(f); x != nil {
		return x
	}
	x := newExchanger(ctx, s, f, e)
	s.mu.Lock()
	s.folders[f] = x
	s.mu.Unlock()
	x.start()
	return x
}

// progressed tells the peers and the status that this node has got further.
func (s *Service) progressed() {
	s.opts.Peers.Kick()
	s.opts.Changed()
}

// exchanger runs the links and the stocker of one folder.
type exchanger struct {
	service *Service
	folder  id.Folder
	engine  *folder.Engine
	stocker *stocker
	packer  *packer

	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu    sync.Mutex
	links map[id.Node]*link
}

func newExchanger(ctx context.Context, s *Service, f id.Folder, e *folder.Engine) *exchanger {
	x := &exchanger{service: s, folder: f, engine: e, stocker: newStocker(s, f, e), links: map[id.Node]*link{}}
	x.packer = newPacker(x.stocker)
	x.ctx, x.cancel = context.WithCancel(ctx)
	return x
}

func (x *exchanger) start() {
	x.workers.Go(func() { x.stocker.run(x.ctx) })
	x.workers.Go(func() { x.packer.run(x.ctx) })
	x.workers.Go(x.announceInstalls)
}

func (x *exchanger) stop() {
	x.cancel()
	x.workers.Wait()
}

// announceInstalls tells the peers whenever the engine has installed everything, or more or fewer paths wait.
func (x *exchanger) announceInstalls() {
	wasInstalled := false
	waited := 0
	for {
		changed := x.engine.Inspect().Changed()
		isInstalled := x.engine.Inspect().InstallState() == folder.Installed
		hasFinished := isInstalled && !wasInstalled
		waiting := len(x.engine.Inspect().Tentative().Waiting)
		if hasFinished || waiting != waited {
			x.service.opts.Peers.Kick()
		}
		wasInstalled = isInstalled
		waited = waiting
		select {
		case <-x.ctx.Done():
			return
		case <-changed:
		}
	}
}

// updateLinks keeps one link for the current run of each peer that announces the folder's queue. A link
// outlasts a lost connection.
func (x *exchanger) updateLinks() {
	runs := map[id.Node]uint64{}
	for _, n := range x.service.opts.Members.Nodes() {
		if st, _ := x.service.lastState(n, x.folder); st.Saves.Run != 0 {
			runs[n] = st.Saves.Run
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for n, l := range x.links {
		if runs[n] != l.run {
			l.cancel()
			delete(x.links, n)
		}
	}
	for n, run := range runs {
		if x.links[n] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(x.ctx)
		l := &link{
			service: x.service, folder: x.folder, engine: x.engine, stocker: x.stocker,
			peer: n, run: run, cancel: cancel, given: map[command.CommitID]bool{},
		}
		x.links[n] = l
		x.workers.Go(func() { l.follow(ctx) })
	}
}

// link returns the link to a peer, or nil. x may be nil.
func (x *exchanger) link(peer id.Node) *link {
	if x == nil {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.links[peer]
}
