package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/cluster/upgrade"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/history/conflicts"
	"github.com/lockstep-sync/lockstep/daemon/history/rewind"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/home/pause"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/discovery"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
	"github.com/lockstep-sync/lockstep/daemon/network/relay"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/node/memory"
	"github.com/lockstep-sync/lockstep/daemon/node/replication"
	"github.com/lockstep-sync/lockstep/daemon/node/shareadmin"
	"github.com/lockstep-sync/lockstep/daemon/share/host"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/daemon/status/alerts"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/gc"
	"github.com/lockstep-sync/lockstep/daemon/storage/keeper"
	"github.com/lockstep-sync/lockstep/daemon/storage/purge"
	"github.com/lockstep-sync/lockstep/daemon/storage/scrub"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
	"github.com/lockstep-sync/lockstep/daemon/web/public"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// shutdownTimeout limits the leadership transfer at shutdown. It allows for several elections.
const shutdownTimeout = 8 * time.Second

// errNetworkStopped stops the services after a network component has failed.
var errNetworkStopped = errors.New("network stopped")

// node holds the components of one run. They are created in wire.go, and each
// receives only its own dependencies.
type node struct {
	home     home.Dir
	cfg      home.Config
	settings config.Config // config.toml
	live     *config.Live  // for the settings that apply at once
	ident    *transport.Identity
	self     id.Node
	log      *slog.Logger
	now      func() time.Time
	started  time.Time
	role     role
	pause    *pause.Switch
	metered  *meteredRule

	// Callbacks that cannot return an error use these to stop the node.
	failed  signal[error]                    // stops it in order
	corrupt signal[*quarantine.CorruptError] // also quarantines a store
	fatal   func(error)                      // abandons or interrupts it; see diskguard.Guard.Run

	serveAPI func(context.Context, net.Listener, api.Handlers) error
	// autostart handles api.OpAutostart.
	autostart func(context.Context, api.AutostartRequest) (api.Autostart, error)

	// Stores.
	stores      []io.Closer // those that are open, in dependency order
	metaStore   *store.Store
	machine     *meta.StateMachine
	checkpoints *checkpoint.Store
	local       *local.DB
	chunks      *chunks.Store
	locations   *manager.Locations

	// Network and cluster.
	addresses  *addrbook.Book
	members    *cluster.Members
	transport  *transport.Transport
	discovery  *discovery.Service
	mapper     *portmap.Mapper
	backend    *replication.Backend
	peers      *peers.Peers
	detector   *rejoin.Detector
	witnesses  *rejoin.Witnesses
	uptime     *cluster.UptimeMeter
	absence    *cluster.Absence
	contact    *cluster.Contact
	raft       *raftnode.Node
	proposer   *propose.Proposer
	quorum     *cluster.Quorum
	admission  *cluster.Admission
	follower   *cluster.LogFollower
	standings  *cluster.Standings
	introducer *cluster.Introducer
	upgrades   *upgrade.Service
	// previousAddresses are this node's own addresses at the end of its last run.
	previousAddresses []string

	// The relay that is not a member.
	relay        *relay.Client
	relaySetting *cluster.RelaySetting

	// Folders.
	share    *fetch.ForwardCache
	folders  *manager.Registry
	manager  *manager.Manager
	exchange *exchange.Service

	// History and storage.
	history   *history.Service
	rewind    *rewind.Service
	conflicts *conflicts.Service
	leases    *history.Leases
	keepers   *keeper.Service
	remotes   *backup.Service
	clock     *gc.Clock
	collector *gc.Collector
	purger    *purge.Service
	pruner    *gc.Pruner
	usage     *gc.Usage
	forecast  *gc.Forecast
	scrubber  *scrub.Scrubber
	repairer  *scrub.Repairer
	readCache *readcache.Cache

	// The virtual filesystem.
	trees  *drive.Trees
	writer *drive.Writer
	reader *drive.Reader

	// revocations knows which machines still grant access that was taken away here.
	revocations *site.Revocations

	// host serves the guests of this cluster's folders.
	host     *host.Server
	access   *access.Shares
	uploads  shareadmin.Uploads
	gateway  *gateway.Server // for logins and links
	public   *public.Service
	receiver *transfer.Receiver

	// Status.
	changes     *status.Notifier
	alerts      *alerts.Service
	reporter    *status.Reporter
	observer    *status.Observer
	waiter      *status.Waiter
	diagnostics *status.Diagnostics
}

// run creates the components and runs them until ctx is done or one fails.
func (n *node) run(ctx context.Context, d *daemon) (err error) {
	previousExit := d.record.Start(n.started, n.log)
	if n.ident, err = transport.LoadIdentity(n.home.IdentityDir()); err != nil {
		return err
	}
	n.self = n.ident.ID()
	if n.role, err = n.chooseRole(); err != nil {
		return err
	}
	defer func() { err = n.role.stopped(err) }()
	if err := n.openStores(n.home.MetaDir()); err != nil {
		return err
	}
	defer func() {
		if n.trees != nil {
			n.trees.Close()
		}
		if n.reader != nil {
			n.reader.Close()
		}
		if n.history != nil {
			n.history.Close()
		}
		closeErr := n.closeStores()
		// Closing a broken chunk store only repeats the error.
		if !errors.Is(err, chunks.ErrBroken) {
			err = errors.Join(err, closeErr)
		}
	}()
	listener, err := n.role.listen()
	if err != nil {
		return err
	}
	// Once they are running, Raft and the transport close themselves.
	abort := func(err error) error {
		if n.raft != nil {
			err = errors.Join(err, n.raft.Close())
		}
		return errors.Join(err, listener.Close())
	}

	if err := n.wireNetwork(listener); err != nil {
		return abort(err)
	}
	if err := n.wireCluster(); err != nil {
		return abort(err)
	}
	if err := n.wireFolders(); err != nil {
		return abort(err)
	}
	if err := n.wireStorage(); err != nil {
		return abort(err)
	}
	n.wireRelay()
	n.wireDrive()
	n.wireHost()
	n.wireGateway(d.opts.UIPort)
	n.wireUploads(d.ui)
	n.wirePublic(listener)
	defer n.public.Close()
	n.wireStatus(d.diskErrors, previousExit)
	d.observer.Store(n.observer)
	n.wireBackend()
	n.detector.Start(n.raft, n.quorum) // Raft may now trigger heartbeats, which use the backend

	socket, err := d.listenControl()
	if err != nil {
		return abort(err)
	}
	return n.serve(ctx, socket, func() { d.ready(listener.Addr().String()) })
}

// serve runs the components. The network outlives the services, so that they
// can finish their work and leadership can be transferred.
func (n *node) serve(ctx context.Context, socket net.Listener, ready func()) error {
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
		Home: n.home, MetaStore: n.metaStore, Local: n.local.KV(), Chunks: n.chunks, Release: n.remotes.ReleaseMemory, Log: n.log,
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
		n.observer.Run,
		n.alerts.Run,
		status.NewConnectionLog(n.reporter.Cluster, n.changes, n.log).Run,
		n.reporter.Cluster.Interruptions.Run,
		trimmer.Run,
		func(ctx context.Context) error { return n.serveAPI(ctx, socket, handlers) },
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
		n.mergeRepositories,
		n.detector.Run,
		n.detector.WatchRefusals,
		n.follower.Run,
		n.admission.Run,
		n.standings.Run,
		n.exchange.Run,
		n.remotes.Run,
		n.introducer.Run,
		func(ctx context.Context) error {
			return cluster.PublishName(ctx, n.self, n.settings.Name, n.machine, n.proposer, n.log)
		},
	)
	startAll(ctx, g, n.role.services()...)
	return g.Wait()
}

// releaseEngines lets the engines start, once history has their folders.
func (n *node) releaseEngines(ctx context.Context) error {
	if n.role.awaitHistory(ctx) != nil {
		return nil // shutting down
	}
	restrictor := rejoin.Restrictor{
		Local: n.local, Machine: n.machine, Proposer: n.proposer, WaitReplayed: n.folders.WaitReplayed,
		OnlyVoter: n.raft.OnlyVoter, Raise: n.alerts.Raise,
	}
	if err := restrictor.Restrict(ctx); err != nil { // first, so that a revoked share never sees this node's files
		return err
	}
	return n.folders.RecreateMissing(ctx, n.proposer)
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

// signal is a channel of capacity 1 that keeps the first value sent to it.
type signal[T any] chan T

// send never blocks.
func (s signal[T]) send(v T) {
	select {
	case s <- v:
	default:
	}
}
