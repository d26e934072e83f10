package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/node/memory"
	"github.com/lockstep-sync/lockstep/daemon/status"
)

// shutdownTimeout limits the leadership transfer at shutdown. It allows for several elections.
const shutdownTimeout = 8 * time.Second

// errNetworkStopped stops the services after a network component has failed.
var errNetworkStopped = errors.New("network stopped")

// node is one run of a machine. It consists of layers, listed from the bottom up, each in a file of its own.
// A layer is built from the finished layers below it, and reaches those above it only through handlers.go.
// No layer receives the node, which is for the code that runs the layers and binds them to the API.
type node struct {
	*environment    // identity, settings and log
	*storeLayer     // metadata, local state and content on disk
	*networkLayer   // members and the connections to them
	*consensusLayer // the replicated log, and membership
	*folderLayer    // the engines that sync folders
	*storageLayer   // backups, verification and garbage collection
	*historyLayer   // reading and rewinding history, and the drive
	*sharingLayer   // guests, logins, links and devices
	*statusLayer    // reports on all of the others
}

// run builds the layers, runs them until ctx is done or a component fails, and closes them in reverse order.
func (n *node) run(ctx context.Context, d *daemon) (err error) {
	env := n.environment
	previousExit := d.record.Start(env.started, env.log)
	if err := env.loadIdentity(); err != nil {
		return err
	}
	if env.role, err = chooseRole(env); err != nil {
		return err
	}
	defer func() { err = env.role.stopped(err) }()

	// The guard outlasts the stores. The loss may stop another component first, and closing them would then hang.
	guardCtx, stopGuard := context.WithCancel(context.WithoutCancel(ctx))
	var guard sync.WaitGroup
	defer guard.Wait()
	defer stopGuard()

	stores, err := openStores(env, env.home.MetaDir())
	if err != nil {
		return err
	}
	defer func() {
		closeErr := stores.close()
		// Closing a broken chunk store only repeats the error.
		if !errors.Is(err, chunks.ErrBroken) {
			err = errors.Join(err, closeErr)
		}
	}()

	listener, err := env.role.listen(env)
	if err != nil {
		return err
	}
	network, err := newNetworkLayer(env, stores, listener)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	if err := checkLoneHistory(env, stores, network); err != nil {
		return errors.Join(err, listener.Close())
	}
	consensus, err := newConsensusLayer(env, stores, network)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	guard.Go(func() { env.guardHome(guardCtx) }) // All stores exist by now.
	// Once they are running, Raft and the transport close themselves.
	abort := func(err error) error { return errors.Join(err, consensus.raft.Close(), listener.Close()) }

	folders, err := newFolderLayer(env, stores, network, consensus)
	if err != nil {
		return abort(err)
	}
	storage, err := newStorageLayer(env, stores, network, consensus, folders)
	if err != nil {
		return abort(err)
	}
	d.uiCache.running.Store(storage.collector)
	defer d.uiCache.running.Store(nil)
	hist := newHistoryLayer(env, stores, network, consensus, folders, storage)
	defer hist.close()
	web := webUI{server: d.ui, defaultPort: d.opts.UIPort}
	sharing := newSharingLayer(env, stores, network, consensus, folders, storage, hist, web)
	defer sharing.close()
	reports := newStatusLayer(env, stores, network, consensus, folders, storage, hist, sharing, d, previousExit)
	d.observer.Store(reports.observer)

	n.storeLayer = stores
	n.networkLayer = network
	n.consensusLayer = consensus
	n.folderLayer = folders
	n.storageLayer = storage
	n.historyLayer = hist
	n.sharingLayer = sharing
	n.statusLayer = reports
	n.registerHandlers()
	n.detector.Start(n.raft, n.quorum) // Raft may now trigger heartbeats, which use the handlers

	socket, err := d.listenControl()
	if err != nil {
		return abort(err)
	}
	serveAPI := func(ctx context.Context, h api.Handlers) error { return d.serveAPI(ctx, socket, h) }
	return n.serve(ctx, serveAPI, func() { d.ready(listener.Addr().String()) })
}

// serve runs the components. The network outlives the services, so that they
// can finish their work and leadership can be transferred.
func (n *node) serve(ctx context.Context, serveAPI func(context.Context, api.Handlers) error, ready func()) error {
	networkCtx, stopNetwork := context.WithCancel(context.WithoutCancel(ctx))
	defer stopNetwork()
	// A full disk can block the services for days. To its peers, the node must look offline meanwhile.
	defer context.AfterFunc(ctx, func() {
		if diskguard.Interrupted(ctx) {
			stopNetwork()
		}
	})()
	network, networkCtx := errgroup.WithContext(networkCtx)
	startAll(networkCtx, network,
		n.transport.Run,
		n.discovery.Run,
		n.mapper.Run,
		n.peers.Run,
		n.followLimits,
		n.relay.Run,
		n.members.Run,
		n.raft.Run,
		cluster.Liveness{Transport: n.transport, Peers: n.peers.Presence, Raft: n.raft}.Run,
	)

	joinServer := join.NewServer(join.ServerOptions{
		Listener: n.transport.JoinListener(), Cluster: n.cfg.Cluster, Admit: n.admission, Log: n.log,
		Compare: n.standings.Answer, Voters: n.quorum.Attendance,
	})
	trimmer := &memory.Trimmer{
		Home: n.home, MetaStore: n.metaStore, Local: n.local.KV(), Chunks: n.chunks, Release: n.backups.ReleaseMemory, Log: n.log,
	}
	handlers := n.role.api(n.api())
	services, servicesCtx := errgroup.WithContext(ctx)
	startAll(servicesCtx, services,
		func(ctx context.Context) error { return n.waitForFailure(ctx, networkCtx.Done()) },
		n.runCluster,
		func(ctx context.Context) error { return n.detector.FindOriginal(ctx, n.previousAddresses) },
		joinServer.Run,
		n.relaySetting.Run,
		n.manager.Run,
		n.folderService().AddPending,
		n.repairer.Run,
		n.scrubber.Run,
		n.uptime.Run,
		n.absence.Run,
		n.contact.Run,
		n.collector.Run,
		n.forecast.Run,
		n.purger.Run,
		n.photos.Run,
		n.observer.Run,
		n.alerts.Run,
		status.NewConnectionLog(n.reporter.Cluster, n.changes, n.log).Run,
		n.reporter.Cluster.Interruptions.Run,
		trimmer.Run,
		func(ctx context.Context) error { return serveAPI(ctx, handlers) },
	)
	ready()

	err := services.Wait()
	if ctx.Err() != nil && !errors.Is(err, errNetworkStopped) && !diskguard.Interrupted(ctx) {
		shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		if err := n.raft.Shutdown(shutdownCtx); err != nil {
			n.log.Warn("cannot transfer leadership", "error", err)
		}
		cancel()
		n.peers.Presence.Flush()
	}
	stopNetwork()
	networkErr := network.Wait()
	if errors.Is(err, errNetworkStopped) {
		err = networkErr
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// runCluster runs the components that must wait until the cluster exists and
// peers have had a chance to detect stale state on this node.
func (n *node) runCluster(ctx context.Context) error {
	if n.cfg.First {
		if err := cluster.Bootstrap(ctx, n.cfg, n.ident, n.machine, n.metaStore, n.raft, n.log); err != nil {
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	startAll(ctx, g, n.releaseEngines) // the engines wait for this, so it goes first
	n.detector.GreetPeers(ctx)
	// A node that went back in time must not serve a login that it has forgotten to be revoked.
	if stopping := n.witnesses.Consult(ctx); stopping {
		return g.Wait()
	}
	startAll(ctx, g,
		n.witnesses.Run,
		n.proposer.Run,
		func(ctx context.Context) error { return n.writer.MergeRepositories(ctx, n.log) },
		func(ctx context.Context) error { return n.arranger.Run(ctx, n.access, n.log) },
		n.detector.Run,
		n.detector.WatchRefusals,
		n.follower.Run,
		n.admission.Run,
		n.standings.Run,
		n.exchange.Run,
		n.backups.Run,
		n.introducer.Run,
		n.publishName,
	)
	startAll(ctx, g, n.role.services(n)...)
	return g.Wait()
}

// publishName tells the cluster how the user has named this machine.
func (n *node) publishName(ctx context.Context) error {
	title, err := n.home.LoadTitle()
	if err != nil {
		n.log.Warn("cannot read the name that this machine was given", "error", err)
	}
	written := cluster.WrittenName{Configured: n.settings.Name, AtSetUp: title}
	return cluster.PublishName(ctx, n.self, written, n.machine, n.proposer, n.log)
}

// releaseEngines lets the engines start, once history has their folders.
func (n *node) releaseEngines(ctx context.Context) error {
	if n.role.awaitHistory(ctx) != nil {
		return nil // shutting down
	}
	restrictor := rejoin.Restrictor{
		Local: n.local, Machine: n.machine, Proposer: n.proposer, WaitReplayed: n.registry.WaitReplayed,
		OnlyVoter: n.raft.OnlyVoter, Raise: n.alerts.Raise,
	}
	if err := restrictor.Restrict(ctx); err != nil { // first, so that a revoked share never sees this node's files
		return err
	}
	if err := rejoin.TellNotBrought(n.local, n.alerts.Raise); err != nil {
		return err
	}
	return n.registry.RecreateMissing(ctx, n.proposer)
}

// waitForFailure returns the first failure that is reported outside the services' Run methods.
func (n *node) waitForFailure(ctx context.Context, networkDone <-chan struct{}) error {
	select {
	case <-ctx.Done():
		return nil
	case <-networkDone:
		return errNetworkStopped
	case err := <-n.corrupt:
		return err
	case err := <-n.failed:
		return err
	}
}

// startAll runs each component in its own goroutine of g.
func startAll(ctx context.Context, g *errgroup.Group, components ...func(context.Context) error) {
	for _, run := range components {
		g.Go(func() error { return run(ctx) })
	}
}
