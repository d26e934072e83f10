package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode/catchup"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
	"github.com/lockstep-sync/lockstep/meta/raftnode/snapshots"
	"github.com/lockstep-sync/lockstep/meta/raftnode/voters"
)

// ErrStopped is returned by operations on a node that has been shut down.
var ErrStopped = raftnet.ErrStopped

// Node is this daemon's member of the Raft group. It starts and stops the parts that do the work, and
// reports on the group. All methods are safe for concurrent use.
type Node struct {
	life  *lifetime
	peers *peers
	raft  *raft.Raft

	m     machine
	fsm   *fsm
	disk  raftlog.Backend
	logs  *raftlog.Store // wraps disk
	snaps *snapshots.Store

	startMark Mark // see StartMark

	trans  *raftnet.Interceptor
	intake raftnet.Intake

	upgrade     *rulesUpgrade
	proposer    *proposer
	nudger      *nudger
	snapshotter *snapshotter
	membership  *membership
	transfers   *transfers
	suspender   *timeoutSuspender
	rescuer     *rescuer
	sender      *catchup.Sender
	receiver    *catchup.Receiver

	// changed announces changes of Raft's roles, of the peers and of quietTransport.reconfiguring.
	changed broadcast
	// advanced announces that the applied index has advanced.
	advanced broadcast
	// nudges leads to the nudger. Raft can apply entries before that exists.
	nudges highestIndex

	mu        sync.Mutex    // guards runDone
	runDone   chan struct{} // set by Run and closed when it returns
	closeOnce sync.Once
	closeErr  error
}

// Open starts Raft from the state in o.Dir. It returns raftlog.ErrCorrupt if the log is corrupt, and
// ErrStateBehind or ErrLogGap if the log, snapshots and store are inconsistent. The caller must
// then call Run.
func Open(o Options) (*Node, error) {
	if o.Online == nil {
		return nil, fmt.Errorf("open raft %q: Options.Online is required", o.Dir)
	}
	o = o.withDefaults()
	life := newLifetime()
	s, err := openStorage(o, life.fail)
	if err != nil {
		return nil, fmt.Errorf("open raft %q: %w", o.Dir, err)
	}
	n := &Node{
		life: life, m: s.m, fsm: s.fsm, disk: s.disk, logs: s.logs, snaps: s.snaps,
		peers: &peers{
			self: o.Self, online: o.Online, view: o.PeerView, name: o.Name,
			ping: o.Ping, applied: o.Applied, uptime: o.Uptime,
		},
		upgrade: &rulesUpgrade{m: s.m, disk: s.disk, logs: s.logs, snaps: s.snaps, log: o.Log},
		nudges:  make(highestIndex, 1),
	}
	if err := n.start(o, s); err != nil {
		err = fmt.Errorf("open raft %q: %w", o.Dir, err)
		return nil, errors.Join(err, n.disk.Close(), n.trans.Close())
	}
	return n, nil
}

// start reconciles the state on disk and starts Raft. It sets n.trans even if it fails.
func (n *Node) start(o Options, s *storage) error {
	network := o.Transport
	if network == nil {
		network = raftnet.NewTransport(o.Stream, &n.intake, newRaftLogger(o.Log))
	}
	filter := &requestFilter{self: o.Self, logs: n.logs, snaps: n.snaps}
	n.trans = raftnet.NewInterceptor(network, filter.rewrite, filter.alreadyApplied)
	quiet := &quietTransport{
		Interceptor: n.trans, logs: n.logs, peers: n.peers,
		changed: &n.changed, stop: n.life.stop, heartbeat: o.Timings.Heartbeat,
	}
	n.logs.OnGrow = quiet.logGrew.notify
	n.fsm.applied = n.onApplied

	if err := n.upgrade.detect(); err != nil {
		return err
	}
	if o.Bootstrap {
		if err := s.bootstrap(o.Self); err != nil {
			return err
		}
	}
	if err := s.reconcile(o.Committed); err != nil {
		return err
	}
	if err := s.checkCommitted(serverID(o.Self), o.Committed); err != nil {
		return err
	}
	if err := n.readStartMark(); err != nil {
		return err
	}
	n.logs.SetCountReads(true)
	r, err := raft.NewRaft(libraryConfig(o.Self, o.Timings, o.Log), n.fsm, n.logs, n.disk, n.snaps, quiet)
	n.logs.SetCountReads(false)
	if err != nil {
		return err
	}
	n.raft = r
	observeRoles(r, &n.changed)
	filter.raft.Store(r)
	quiet.raft.Store(r)
	tuner := &tuner{raft: r, log: o.Log}
	n.createParts(o, tuner, quiet)

	// A sole voter need not wait for a heartbeat timeout before it starts an election. The library has
	// no call for this, but shortening the timeout makes it check for a leader immediately.
	if n.isSoleVoter() {
		tuner.setTimeout(o.Timings.Heartbeat)
	}
	return nil
}

// createParts creates the parts that need a running Raft.
func (n *Node) createParts(o Options, tuner *tuner, quiet *quietTransport) {
	header := requestHeader(n.trans, o.Self)
	heartbeat := o.Timings.Heartbeat
	n.proposer = newProposer(n.raft, n.m, n.life, o.Now)
	n.nudger = &nudger{
		raft: n.raft, trans: n.trans, header: header, logs: n.logs, peers: n.peers, life: n.life,
		delay: o.Timings.Nudge, wanted: n.nudges, pending: make(map[id.Node]bool),
	}
	n.snapshotter = &snapshotter{
		raft: n.raft, tuner: tuner, fsm: n.fsm, logs: n.logs, snaps: n.snaps, upgrade: n.upgrade,
		life: n.life, timings: o.Timings, log: o.Log,
	}
	n.transfers = &transfers{
		raft: n.raft, trans: n.trans, header: header, peers: n.peers, life: n.life,
		heartbeat: heartbeat, log: o.Log, lastTerm: make(map[id.Node]uint64),
	}
	n.membership = &membership{
		raft: n.raft, machine: n.m, peers: n.peers, transfers: n.transfers, life: n.life,
		policy:  voters.Policy{Stable: o.Timings.Stable, Replace: o.Timings.Replace},
		timings: o.Timings, log: o.Log,
		barrier: n.proposer.barrier, setReconfiguring: quiet.setReconfiguring,
		peersChanged: make(chan struct{}, 1), change: make(chan struct{}, 1),
	}
	n.suspender = &timeoutSuspender{
		raft: n.raft, tuner: tuner, peers: n.peers, changed: &n.changed, heartbeat: heartbeat,
	}
	n.rescuer = &rescuer{
		raft: n.raft, trans: n.trans, header: header, logs: n.logs, snaps: n.snaps, peers: n.peers,
		committed: n.committed, heartbeat: heartbeat, log: o.Log,
	}
	n.sender = &catchup.Sender{
		Raft: n.raft, Requests: n.trans, Logs: n.logs, Snapshots: n.snaps, Progress: n, IsSoleVoter: n.isSoleVoter,
	}
	n.receiver = &catchup.Receiver{
		Raft: n.raft, Requests: n.trans, Logs: n.logs, Snapshots: n.snaps, Progress: n, IsSoleVoter: n.isSoleVoter,
		HasLeader: func() bool { return !n.Leader().IsZero() }, Stopped: n.life.stopped,
	}
}

func (n *Node) isSoleVoter() bool {
	return isSoleVoter(configurationOf(n.raft), serverID(n.peers.self))
}

// onApplied is called after each applied batch; see fsm.applied. It can run before createParts.
func (n *Node) onApplied(wanted uint64) {
	n.advanced.notify()
	if n.upgrade.compactionDue() {
		n.snaps.Request()
	}
	n.nudges.offer(wanted)
}

// Run sends nudges, takes snapshots and manages membership. It blocks until ctx is done, the
// node is closed or a fatal error occurs, and stops Raft before it returns. It must be called
// at most once.
func (n *Node) Run(ctx context.Context) error {
	runDone := make(chan struct{})
	defer close(runDone)
	n.mu.Lock()
	n.runDone = runDone
	n.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.suspender.run(ctx) })
	g.Go(func() error { return n.nudger.run(ctx) })
	g.Go(func() error { return n.snapshotter.run(ctx) })
	g.Go(func() error { return n.membership.run(ctx) })
	g.Go(func() error { return n.rescuer.run(ctx) })
	g.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-n.life.stop:
			cancel()
			return nil
		case <-n.life.fatal:
			return n.life.failure
		}
	})
	err := g.Wait()
	return errors.Join(err, n.close())
}

// Propose appends a proposal to the log, waits until this node has applied it, and returns its
// brief outcome. A Refused outcome is not an error. Errors include *NotLeaderError, ErrUnknown
// and ErrStopped.
//
// Concurrent calls share log writes. A proposal that arrives before its predecessor in the lane
// waits briefly for it.
func (n *Node) Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	return n.proposer.propose(ctx, env, body)
}

// Barrier waits until everything committed before the call has been applied, so that a
// subsequent read is linearizable. It returns *NotLeaderError unless this node is the leader.
func (n *Node) Barrier(ctx context.Context) error { return n.proposer.barrier(ctx) }

// Snapshot takes a snapshot and compacts the log. It returns nil if there is nothing new to
// snapshot.
func (n *Node) Snapshot(ctx context.Context) error { return n.snapshotter.take(ctx) }

// CatchUp fetches and applies what another member has applied and this node has not. It needs no leader;
// see [catchup.Receiver.CatchUp]. The caller must have checked that the member may talk to Raft.
func (n *Node) CatchUp(ctx context.Context, source catchup.Source) error {
	return n.receiver.CatchUp(ctx, source)
}

// ServeLog answers a request that another member's CatchUp has made; see [catchup.Sender.Serve]. The
// caller must have checked that the member may talk to Raft.
func (n *Node) ServeLog(ctx context.Context, request []byte, w io.Writer) error {
	return n.sender.Serve(ctx, request, w)
}

// TransferLeadership transfers leadership to node. It returns *NotLeaderError unless this node
// is the leader.
func (n *Node) TransferLeadership(ctx context.Context, node id.Node) error {
	return n.transfers.transferIfLeader(ctx, node)
}

// PeersChanged tells the node that Options.Online, or the leader or term in Options.PeerView, may
// have changed for some member. An idle node relies on it to notice failures. It never blocks.
func (n *Node) PeersChanged() {
	n.changed.notify()
	select {
	case n.membership.peersChanged <- struct{}{}:
	default:
	}
}

// Shutdown stops the node gracefully. A leader transfers leadership to an online voter. The voter
// set does not change, so any majority of it can resume later.
//
// If ctx ends first, Shutdown stops the node anyway, which is always safe, and returns an error
// for the unfinished step.
func (n *Node) Shutdown(ctx context.Context) error {
	err := n.membership.freeze(ctx)
	if err == nil {
		err = n.transfers.handOver(ctx)
	}
	if err != nil {
		err = fmt.Errorf("hand over before shutdown: %w", err)
	}
	return errors.Join(err, n.Close())
}

// Close stops the node and waits for Run to return. Unlike Shutdown, it does not transfer
// leadership, so to peers it looks like a crash.
func (n *Node) Close() error {
	n.life.beginStop()
	n.mu.Lock()
	runDone := n.runDone
	n.mu.Unlock()
	if runDone != nil {
		<-runDone
	}
	return n.close()
}

// close stops Raft and closes its transport and log.
func (n *Node) close() error {
	n.closeOnce.Do(func() {
		n.life.beginStop()
		n.life.drain()
		stopping := n.raft.Shutdown()
		_ = n.trans.Close() // interrupts requests to unresponsive peers, which Raft waits for
		err := stopping.Error()
		n.nudger.requests.Wait()
		n.closeErr = errors.Join(err, n.disk.Close())
		close(n.life.stopped)
	})
	<-n.life.stopped
	return n.closeErr
}
