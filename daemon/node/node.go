package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	conf "github.com/lockstep-sync/lockstep/daemon/config"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/daemon/gc"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/daemon/scrub"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/daemon/thin"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// Node is a running node.
type Node struct {
	home    home.Dir
	cfg     home.Config
	set     conf.Config // what config.toml says
	self    id.Node
	ident   *transport.Identity
	log     *slog.Logger
	now     func() time.Time // its clock, as far as members compare and judge by it
	started time.Time
	lastEnd *reason.Reason // why the previous daemon stopped; nil after a clean shutdown

	metaStore *store.Store
	machine   *meta.Machine
	local     *local.DB
	chunks    *chunks.Store
	share     *fetch.Share
	members   *cluster.Members
	quorum    *cluster.Quorum
	trans     *transport.Transport
	raft      *raftnode.Node
	peers     *peers.Peers
	propose   *propose.Proposer
	folders   *folders.Manager
	changes   *status.Notifier
	status    statusComponents

	past  *recall
	place place
	moves chan moved // members at new addresses, for keepAddresses

	fatal  chan error              // capacity 1: see stop
	ending chan error              // capacity 1: see end
	spoilt chan *home.CorruptError // capacity 1: see damaged

	history   *history.Service
	conflicts *history.ConflictService
	leases    *history.Leases
	thin      *thin.Manager
	drainer   *thin.Drainer
	collector *gc.Collector
	pruner    *gc.Pruner
	usage     *gc.Usage
	scrubber  *scrub.Scrubber
	repairer  *scrub.Repairer
	backup    *backup.Service
}

// stop ends the process from a place that cannot return.
func (n *Node) stop(err error) {
	select {
	case n.fatal <- err:
	default: // it is ending
	}
}

// run opens what the node keeps, and serves. It reads as a list: stores, network, raft,
// peers, folders, control socket last; the end is the reverse.
func (n *Node) run(ctx context.Context, o RunOptions) (err error) {
	h, cfg := n.home, n.cfg
	if n.ident, err = transport.LoadIdentity(h.IdentityDir()); err != nil {
		return err
	}
	n.self = n.ident.ID()
	closeStores, err := n.openStores()
	if err != nil {
		return err
	}
	defer func() {
		if cerr := closeStores(); !errors.Is(err, chunks.ErrBroken) { // it would say so once more
			err = errors.Join(err, cerr)
		}
	}()
	listener, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return fmt.Errorf("listen on %q: %w; end what uses the address, or change \"listen\" in %s", cfg.Listen, err, h.SettingsFile())
	}
	if n.members, err = cluster.NewMembers(n.self, n.machine, n.local, n.told()); err != nil {
		return errors.Join(err, listener.Close())
	}
	n.trans = transport.New(transport.Options{Identity: n.ident, Listener: listener, Members: n.members, Log: o.Log})
	n.members.Disconnect = n.trans.Drop
	// The first refresh may find removed members before peers and folders exist.
	n.members.OnLeave = thin.NewDrainer(thin.DrainerOptions{Machine: n.machine, Local: n.local, Members: n.members}).MembersLeft
	if err := n.members.Refresh(); err != nil {
		return errors.Join(err, listener.Close())
	}
	n.peers = peers.New(peers.Options{
		Transport: n.trans, Backend: backend{n}, Members: n.members, Log: o.Log,
		LimitUp: n.set.LimitUp, LimitDown: n.set.LimitDown, Now: n.now,
	})
	n.members.OnChange = n.peers.Kick // who has joined is told at once
	committed, err := n.local.Committed()
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	// The clock must be loaded before Raft applies any entries.
	clock, err := gc.NewClock(gc.ClockOptions{Machine: n.machine, Local: n.local, Members: n.members, Peers: n.peers, Log: n.log})
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	if n.past, err = newRecall(n); err != nil {
		return errors.Join(err, listener.Close())
	}
	gate := newGate(n.trans.Raft(), n.past)
	n.raft, err = raftnode.Open(raftnode.Options{
		Dir: h.RaftDir(), Self: n.self, Machine: n.machine, Store: n.metaStore, Stream: gate,
		Bootstrap: cfg.First, Committed: committed, Online: n.peers.Online, Answers: func(ctx context.Context, m id.Node) bool { return n.quorum.Responsive(ctx, m) }, Applied: func(m id.Node) uint64 { return n.quorum.AppliedIndex(m) }, Log: o.Log, Now: n.now,
	})
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	n.propose = propose.New(propose.Options{Session: n.past.session, Self: n.self, Local: n.local, Machine: n.machine, Sender: sender{n}, Log: o.Log})
	n.quorum = cluster.NewQuorum(cluster.QuorumOptions{Members: n.members, Machine: n.machine, Raft: n.raft, Peers: n.peers, Proposer: n.propose, Transport: n.trans, Now: n.now})
	n.folders = folders.NewManager(folders.Options{
		Self: n.self, Home: h, Machine: n.machine, MetaStore: n.metaStore, Local: n.local, Chunks: n.chunks, Share: n.share,
		Peers: n.peers, Proposer: n.propose, Log: n.log, ScanInterval: n.set.ScanInterval,
		Changed: n.changes.Notify,
	})
	if err := n.folders.Load(); err != nil {
		return errors.Join(err, n.raft.Close(), listener.Close())
	}
	if err := n.wireData(clock); err != nil {
		return errors.Join(err, n.raft.Close(), listener.Close())
	}
	n.status = n.newStatus(o.disk)
	n.past.begin(n.raft) // from now on raft has others told how this node is
	ctl, err := o.ctl()
	if err != nil {
		return errors.Join(err, n.raft.Close(), listener.Close())
	}
	return n.serve(ctx, ctl, func() { o.Ready(listener.Addr().String()) })
}

// serve runs everything until ctx ends or a part fails. What commits and moves
// files ends first; then leadership is handed over; then the network ends.
func (n *Node) serve(ctx context.Context, ctl net.Listener, ready func()) error {
	base, stopBase := context.WithCancel(context.WithoutCancel(ctx))
	defer stopBase()
	net, netCtx := errgroup.WithContext(base)
	net.Go(func() error { return n.trans.Run(netCtx) })
	net.Go(func() error { return n.peers.Run(netCtx) })
	net.Go(func() error { return n.members.Run(netCtx) })
	net.Go(func() error { return n.raft.Run(netCtx) })

	work, workCtx := errgroup.WithContext(ctx)
	work.Go(func() error { // a part of the network that fails ends the work too
		select {
		case <-workCtx.Done():
			return nil
		case <-netCtx.Done():
			return errNetwork
		}
	})
	work.Go(func() error { return n.awaitDamage(workCtx) })
	work.Go(func() error { return n.repairer.Run(workCtx) })
	work.Go(func() error { return n.scrubber.Run(workCtx) })
	work.Go(func() error {
		select {
		case <-workCtx.Done():
			return nil
		case err := <-n.ending:
			return err
		}
	})
	work.Go(func() error { return n.lead(workCtx) })
	work.Go(func() error {
		return join.NewServer(join.ServerOptions{
			Listener: n.trans.JoinListener(), Cluster: n.cfg.Cluster, Admit: admit{n}, Log: n.log,
		}).Run(workCtx)
	})
	work.Go(func() error { return n.folders.Run(workCtx) })
	work.Go(func() error { return n.status.Observer.Run(workCtx) })
	work.Go(func() error { return n.rest(workCtx) })
	work.Go(func() error { return n.collector.Run(workCtx) })
	work.Go(func() error { return n.status.Interruptions.Run(workCtx) })
	work.Go(func() error { return control.NewServer(n.api(), n.log).Run(workCtx, ctl) })
	ready()
	err := work.Wait()
	if ctx.Err() != nil && !errors.Is(err, errNetwork) {
		down, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTime)
		if serr := n.raft.Shutdown(down); serr != nil {
			n.log.Warn("hand over leadership", "error", serr)
		}
		cancel()
	}
	stopBase()
	nerr := net.Wait()
	if errors.Is(err, errNetwork) {
		err = nerr
	}
	if ctx.Err() != nil && (errors.Is(err, context.Canceled) || err == nil) {
		return nil
	}
	return err
}

// errNetwork says that a part of the network has ended; its own error says why.
var errNetwork = errors.New("the network ended")

// shutdownTime bounds a clean end's handing over: some elections.
const shutdownTime = 8 * time.Second

// lead begins the cluster if this node made it, then the session and proposals.
func (n *Node) lead(ctx context.Context) error {
	if n.cfg.First {
		if err := n.found(ctx); err != nil {
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.folders.RecreateMissing(ctx) })
	n.past.greetAll(ctx)
	g.Go(func() error { return n.propose.Run(ctx) })
	g.Go(func() error { return n.past.Run(ctx) })
	g.Go(func() error { return n.keepRecord(ctx) })
	g.Go(func() error { return n.settleBranches(ctx) })
	g.Go(func() error { return n.keepAddresses(ctx) })
	return g.Wait()
}

// found commits the cluster's first command, once in its life.
func (n *Node) found(ctx context.Context) error {
	for {
		v := n.machine.View()
		c, err := v.Cluster()
		if cerr := v.Close(); err == nil {
			err = cerr
		}
		if err != nil {
			return err
		}
		if !c.ID.IsZero() {
			return n.metaStore.Flush() // with an empty store a node that has lost its log would found the cluster again
		}
		body, err := meta.EncodeCommand(meta.ClusterCmd{ID: n.cfg.Cluster, Level: meta.FeatureLevel, First: meta.NodeRecord{
			ID: n.self, Name: n.cfg.Name, Address: n.cfg.Advertise, Role: meta.RoleAuto,
			AdmittedBy: n.self, Signature: n.sign(n.self),
		}})
		if err != nil {
			return err
		}
		env := meta.Envelope{Node: n.self}
		if _, err := n.raft.Propose(ctx, env, body); err != nil {
			n.log.Debug("found the cluster", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// sign admits a node.
func (n *Node) sign(node id.Node) []byte {
	return join.SignAdmission(n.ident, n.cfg.Cluster, node)
}

// openStores opens what the node keeps. The function it returns closes them.
func (n *Node) openStores() (func() error, error) {
	var closers []func() error
	closeAll := func() (err error) {
		for i := len(closers) - 1; i >= 0; i-- {
			err = errors.Join(err, closers[i]())
		}
		return err
	}
	st, err := store.Open(n.home.MetaDir(), store.Options{Log: n.log, Fatal: n.stop, Damaged: n.damaged(home.PartMeta)})
	if home.IsCorrupt(err) {
		return nil, &home.CorruptError{Part: home.PartMeta, Err: err}
	}
	if err != nil {
		return nil, err
	}
	n.metaStore = st
	closers = append(closers, st.Close)
	if n.machine, err = meta.NewMachine(st, n.log); err != nil {
		return nil, errors.Join(err, closeAll())
	}
	n.machine.Pruned = n.pruneFailpoints
	if err := n.openLocal(); err != nil {
		return nil, errors.Join(err, closeAll())
	}
	closers = append(closers, n.local.Close)
	n.chunks, err = chunks.Open(chunks.Options{Dir: n.home.PacksDir(), Clones: n.home.ClonesDir(), KV: n.local.KV(), Files: locations{n}, Log: n.log, Broken: n.end})
	if err != nil {
		return nil, errors.Join(err, closeAll())
	}
	closers = append(closers, n.chunks.Close)
	return closeAll, nil
}

// openLocal opens the local store. One that is new has the folders that this node kept before.
func (n *Node) openLocal() (err error) {
	if err := os.MkdirAll(n.home.LocalDir(), 0o700); err != nil {
		return err
	}
	n.local, err = local.Open(n.home.LocalDir(), local.Options{Log: n.log, Fatal: n.stop, Damaged: n.damaged(home.PartLocal)})
	if home.IsCorrupt(err) {
		return &home.CorruptError{Part: home.PartLocal, Err: err}
	}
	if err != nil {
		return err
	}
	if err = n.home.LoadMappings(n.local, n.log); err == nil {
		err = n.home.SaveMappings(n.local)
	}
	if err != nil {
		return errors.Join(err, n.local.Close())
	}
	return nil
}

// told is who the inviter said is a member; this node itself is one in any case.
func (n *Node) told() []meta.NodeRecord {
	out := append([]meta.NodeRecord(nil), n.cfg.Members...)
	for _, r := range out {
		if r.ID == n.self {
			return out
		}
	}
	return append(out, meta.NodeRecord{ID: n.self, Name: n.cfg.Name, Address: n.cfg.Advertise})
}

func (n *Node) api() control.Service {
	return struct {
		service
		statusComponents
		*folders.Service
	}{service{n}, n.status, folders.NewService(n.folders, folders.ServiceOptions{
		NodeName: n.cfg.Name, Members: n.members, Quorum: n.quorum, Raft: n.raft,
		CheckThin: n.thin.CheckSupported, WaitPacked: n.drainer.WaitPacked,

		WaitError: n.status.WaitError,
	})}
}
