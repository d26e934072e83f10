package node

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/cluster/upgrade"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/conflicts"
	"github.com/lockstep-sync/lockstep/daemon/history/rewind"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/discovery"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/node/admin"
	"github.com/lockstep-sync/lockstep/daemon/node/replication"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/daemon/status/alerts"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/gc"
	"github.com/lockstep-sync/lockstep/daemon/storage/keeper"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/daemon/storage/purge"
	"github.com/lockstep-sync/lockstep/daemon/storage/scrub"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/sqlite/dbcheck"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// wireNetwork creates the member list and the connections to peers.
func (n *node) wireNetwork(listener net.Listener) (err error) {
	if n.addresses, err = addrbook.Open(n.home.AddressBookFile()); err != nil {
		n.log.Warn("ignoring the saved addresses", "error", err)
	}
	if n.members, err = cluster.NewMembers(n.self, n.machine, n.local, n.initialMembers()); err != nil {
		return err
	}
	proofs := cluster.NewProofs(cluster.ProofsOptions{
		Cluster: n.cfg.Cluster, Identity: n.ident, Members: n.members, Local: n.local, Log: n.log,
		// The transport runs only once n.raft is set.
		HasLeader:   func() bool { return !n.raft.Leader().IsZero() },
		IsOnlyVoter: func() bool { return n.raft.OnlyVoter() == n.self },
	})
	identity, err := n.ident.AtLevel(n.cfg.Level)
	if err != nil {
		return err
	}
	n.transport = transport.New(transport.Options{
		Identity: identity, SaveLevel: n.saveLevel,
		Listener: listener, Members: cluster.Trusted{Members: n.members}, Proofs: proofs, Addresses: n.addresses, Log: n.log,
		IsGuest:      func(key id.Node) bool { return n.host.IsGuest(key) },
		ServeWeb:     func(v transport.Visitor) bool { return n.public.ServeWeb(v) },
		RedirectHTTP: func(v transport.Visitor) string { return n.public.RedirectHTTP(v) },
	})
	n.previousAddresses = n.addresses.Get(n.self, addrbook.Announced) // discovery replaces them
	listen := listener.Addr().(*net.TCPAddr).AddrPort()
	n.mapper = portmap.New(portmap.Options{
		Enabled: n.settings.PortMapping, Self: n.self, Listen: listen, Book: n.addresses,
		Changed: func() { n.changes.Notify() }, Log: n.log,
	})
	n.discovery, err = discovery.New(discovery.Options{
		Cluster: n.cfg.Cluster, Identity: n.ident, Listen: listen,
		Advertise: n.cfg.Advertised(), Follow: n.cfg.Follow, MDNS: n.settings.MDNS, Changed: n.role.networkChanged,
		Book: n.addresses, Members: n.members.Nodes, Transport: n.transport, Log: n.log,
	})
	if err != nil {
		return err
	}
	n.members.Disconnect = n.forgetMember
	if err := n.members.Refresh(); err != nil {
		return err
	}
	n.backend = &replication.Backend{} // filled in by wireBackend
	n.peers = peers.New(peers.Options{
		Transport: n.transport, Backend: n.backend, Members: n.members, Origin: n.role.origin(), Log: n.log,
		LimitUp: n.settings.LimitUp, LimitDown: n.settings.LimitDown, Now: n.now,
	})
	n.members.OnChange = n.membersChanged
	n.membersChanged()
	n.metered.setLevel(n.cfg.Level)
	return nil
}

// saveLevel makes the programs that do not support l refuse the home directory.
func (n *node) saveLevel(l level.Level, from id.Node) error {
	if err := n.home.UpdateConfig(func(c *home.Config) { c.Level = l }); err != nil {
		return err
	}
	n.metered.setLevel(l)
	if !n.quorum.LogEmpty() { // A node that has just joined only learns its cluster's level.
		n.log.Info("the upgrade is finished; older versions can no longer sync with this machine",
			"new_level", int(l), "from", n.members.Name(from))
	}
	n.changes.Notify()
	return nil
}

// membersChanged connects to new members, starting with the address that they joined from.
func (n *node) membersChanged() {
	n.metered.setServer(n.members.IsServer(n.self))
	for _, r := range n.members.Records() {
		if err := n.addresses.Seed(r.ID, r.Address); err != nil {
			n.log.Warn("cannot save a member's address", "node", r.Name, "error", err)
		}
	}
	n.transport.MembersChanged()
}

// forgetMember disconnects from a removed member and deletes its addresses. Those of a member that
// a recovery dropped are needed to find out whether it is really gone.
func (n *node) forgetMember(member id.Node) {
	n.transport.MembersChanged()
	v := n.machine.View()
	defer v.Close()
	lost, _ := v.Members().Lost() // failures of the store are reported elsewhere
	if member == n.self || slices.ContainsFunc(lost, func(r command.NodeRecord) bool { return r.ID == member }) {
		return
	}
	if err := n.addresses.Forget(member); err != nil {
		n.log.Warn("cannot delete a removed member's addresses", "node", member, "error", err)
	}
}

// address returns this node's primary address.
func (n *node) address() string { return n.addresses.Best(n.self) }

// initialMembers returns the inviter's member list, including this node.
func (n *node) initialMembers() []command.NodeRecord {
	out := append([]command.NodeRecord(nil), n.cfg.Members...)
	for _, r := range out {
		if r.ID == n.self {
			return out
		}
	}
	return append(out, command.NodeRecord{ID: n.self, Name: n.cfg.Name, Address: n.cfg.Advertise})
}

// wireCluster opens Raft and creates the components that manage membership.
func (n *node) wireCluster() error {
	committed, err := n.local.Committed()
	if err != nil {
		return err
	}
	// The clock must be loaded before Raft applies any entries.
	n.clock, err = gc.NewClock(gc.ClockOptions{
		Machine: n.machine, Local: n.local, Members: n.members, Peers: n.peers.Presence, Log: n.log, Now: n.now,
	})
	if err != nil {
		return err
	}
	// So must the alerts.
	n.changes = status.NewNotifier()
	news, err := rejoin.LoadNews(n.local)
	if err != nil {
		return err
	}
	n.alerts = alerts.Open(alerts.Options{
		Home: n.home, Self: n.self, Machine: n.machine, Changed: n.changes.Notify, Now: time.Now, Log: n.log,
		Proposed:  func(f id.Folder, hash id.Digest) bool { return propose.Queued(n.local, f, hash) },
		HeldUntil: n.checkpoints.KeepsUntil, OwnSnapshot: news.Index,
		KeepsFull: func(f id.Folder) bool { return manager.KeepsFull(n.local, f) },
		StoppedAt: func(f id.Folder) string { return manager.RemovedFolders(n.local)[f].Root },
	})
	backup.ObserveSnapshots(n.machine, n.local, n.log)
	session := id.NewSession()
	n.detector, err = rejoin.NewDetector(rejoin.DetectorOptions{
		Session: session, Members: n.members, Addresses: n.addresses,
		Machine: n.machine, Local: n.local, Peers: n.peers.Presence, Transport: n.transport,
		Log: n.log, Fail: n.failed.send, Changed: n.changes.Notify,
	})
	if err != nil {
		return err
	}
	n.witnesses = rejoin.NewWitnesses(rejoin.WitnessesOptions{
		Home: n.home, Detector: n.detector, Members: n.members, Addresses: n.addresses, Machine: n.machine, Local: n.local,
		Peers: n.peers.Presence, Requests: n.peers.Requests, Level: n.transport.Levels.Present,
		Log: n.log, Fail: n.failed.send, Fatal: n.fatal,
	})
	n.uptime = cluster.NewUptimeMeter(cluster.UptimeOptions{
		Path: n.home.Path(home.UptimeFile), Peers: n.members.Nodes, Online: n.peers.Presence.Online, Log: n.log,
		HasQuorum: func() bool { return !n.raft.Leader().IsZero() },
	})
	n.raft, err = raftnode.Open(raftnode.Options{
		Dir: n.home.RaftDir(), Self: n.self, Machine: n.machine, Store: n.metaStore,
		Stream: n.detector.Gate(n.transport.Raft()), Bootstrap: n.cfg.First, Committed: committed,
		Online: n.peers.Presence.Online, PeerView: n.peers.Presence.RaftView, Log: n.log, Now: n.now,
		// Raft calls these only once it runs, by which time n.quorum is set.
		Ping:    func(ctx context.Context, m id.Node) bool { return n.quorum.Responsive(ctx, m) },
		Applied: func(m id.Node) uint64 { return n.quorum.AppliedIndex(m) },
		Uptime:  n.memberUptime, Name: n.members.Name, Level: n.transport.Levels.Present,
	})
	if err != nil {
		return err
	}
	if err := news.Tell(n.local, n.machine, n.alerts.Raise); err != nil {
		return err
	}
	n.proposer = propose.New(propose.Options{
		Session: session, Self: n.self, Local: n.local, Machine: n.machine, Level: n.transport.Levels.Present, Log: n.log,
		Sender: n.role.sender(replication.Sender{Self: n.self, Raft: n.raft, Requests: n.peers.Requests}),
		OnDurable: func(f id.Folder) {
			n.exchange.QueueGrew(f)
			n.trees.QueueGrew(f)
		},
	})
	n.quorum = cluster.NewQuorum(cluster.QuorumOptions{
		Members: n.members, Machine: n.machine, Raft: n.raft, Peers: n.peers.Presence,
		Proposer: n.proposer, Now: n.now,
	})
	n.admission = cluster.NewAdmission(cluster.AdmissionOptions{
		Cluster: n.cfg.Cluster, Identity: n.ident, Members: n.members, Quorum: n.quorum, Machine: n.machine,
		Peers: n.peers.Presence, Proposer: n.proposer, Log: n.log, Now: n.now, Addresses: n.addresses,
		Fail:    n.failed.send,
		Answers: n.transport.Answers,
	})
	n.upgrades, err = upgrade.New(upgrade.Options{
		Session: session,
		Members: n.members, Quorum: n.quorum, Levels: n.transport.Levels, Local: n.local, Now: n.now, Log: n.log,
	})
	if err != nil {
		return err
	}
	n.introducer = &cluster.Introducer{
		Home: n.home, Members: n.members, Machine: n.machine, Quorum: n.quorum, Addresses: n.addresses, Log: n.log,
	}
	n.follower = cluster.NewLogFollower(cluster.LogFollowerOptions{
		Members: n.members, Machine: n.machine, Raft: n.raft, Lineage: n.detector, Log: n.log,
		Peers: n.peers.Presence, Requests: n.peers.Requests,
	})
	n.absence = cluster.NewAbsence(cluster.AbsenceOptions{
		Members: n.members, Quorum: n.quorum, Raft: n.raft, Peers: n.peers.Presence, Local: n.local, Log: n.log,
	})
	n.contact = cluster.NewContact(cluster.ContactOptions{
		Local: n.local, IsCurrent: n.quorum.IsCurrent, IsReliedOn: n.quorum.IsReliedOn, WatchLeader: n.raft.WatchLeader,
		Log: n.log,
	})
	n.standings, err = cluster.NewStandings(cluster.StandingsOptions{
		Cluster: n.cfg.Cluster, Identity: n.ident, Admission: n.admission, Members: n.members, Quorum: n.quorum, Machine: n.machine,
		Local: n.local, Peers: n.peers.Presence, Transport: n.transport, Proposer: n.proposer,
		Addresses: n.addresses, Log: n.log, Diverged: n.detector.Diverged,
		Changed: func() { n.changes.Notify() },
	})
	return err
}

// wireFolders creates the folder manager and its engines.
func (n *node) wireFolders() error {
	n.share = fetch.NewForwardCache()
	n.folders = manager.NewRegistry(manager.RegistryOptions{
		Home: n.home, Machine: n.machine, Local: n.local, Chunks: n.chunks, Pause: n.pause, Log: n.log,
	})
	n.manager = manager.NewManager(n.folders, manager.Options{
		Self: n.self, Home: n.home, Machine: n.machine, MetaStore: n.metaStore, Local: n.local,
		Chunks: n.chunks, Share: n.share, Proposer: n.proposer, Raft: n.raft, Log: n.log,
		Peers: n.peers.Presence, Objects: n.peers.Objects, Pauses: n.peers.Pauses,
		ScanInterval: n.settings.ScanInterval, Reserve: n.settings.Reserve, Guest: n.role.policy, CacheRoom: func() int64 { return n.collector.CacheRoom() },
		HeldBack: n.checkpoints.Keeps, Changed: func() { n.changes.Notify(); n.keepers.Wake(); n.exchange.Wake() },
		AskKeepers:    func(ctx context.Context, f id.Folder) { n.keepers.Ask(ctx, f) },
		CheckDatabase: dbcheck.Damage,
	})
	n.keepers = keeper.New(keeper.Options{
		Machine: n.machine, Local: n.local, Chunks: n.chunks, Raft: n.raft, Members: n.members, Quorum: n.quorum,
		Peers: n.peers.Presence, Objects: n.peers.Objects, Requests: n.peers.Requests,
		Proposer: n.proposer, Folders: n.folders, Uptime: n.memberUptime, Log: n.log,
		BucketsDown: func() []id.Node { return n.remotes.Down() }, ConfirmOwner: n.role.confirmOwner,
	})
	n.exchange = exchange.New(exchange.Options{
		Key: n.ident.Key(), Machine: n.machine, Raft: n.raft, Members: n.members, Proposer: n.proposer,
		Peers: n.peers.Presence, Requests: n.peers.Requests,
		Engines: n.folders.Engines, Allowed: n.detector.Allowed, Changed: n.changes.Notify, Log: n.log,
		Store: keeper.QueuedStore{Chunks: n.chunks, Peers: n.peers.Objects}.Store,
	})
	n.locations.Folders = n.folders
	return n.manager.Load()
}

// wireStorage creates the components that read, verify and free stored history.
func (n *node) wireStorage() (err error) {
	n.remotes, err = backup.New(backup.Options{
		Cluster: n.cfg.Cluster, Home: n.home, Machine: n.machine, Local: n.local, Chunks: n.chunks, Members: n.members, Quorum: n.quorum,
		Peers: n.peers.Presence, Objects: n.peers.Objects, Pauses: n.peers.Pauses,
		Proposer: n.proposer, Folders: n.folders, Keepers: n.keepers, Changed: n.changes.Notify, Fatal: n.fatal, Log: n.log,
		Identity: n.ident, GiveWay: n.witnesses.GiveWayToBackup,
		EraseDelay: n.settings.EraseDelay, Clock: n.clock, Now: n.now,
	})
	if err != nil {
		return err
	}
	puller := n.newPuller()
	n.leases = history.NewLeases(n.machine, n.chunks, n.raft)
	marker := gc.NewMarker(gc.MarkerOptions{
		ClusterID: n.cfg.Cluster, Home: n.home, Machine: n.machine, Local: n.local,
		Checkpoints: n.checkpoints, WaitReady: n.folders.WaitReady, Fatal: n.fatal, Log: n.log,
	})
	n.repairer = scrub.NewRepairer(scrub.RepairerOptions{
		Machine: n.machine, Chunks: n.chunks, Members: n.members, Folders: n.folders,
		Peers: n.peers.Presence, Objects: n.peers.Objects,
		Marker: marker, Changed: n.changes.Notify, Local: n.local, Lost: n.keepers.VoidNode, Log: n.log,
	})
	if n.scrubber, err = scrub.New(n.scrubOptions()); err != nil {
		return err
	}
	n.pruner = gc.NewPruner(gc.PrunerOptions{
		Machine: n.machine, Local: n.local, Raft: n.raft, Members: n.members, Quorum: n.quorum,
		Peers: n.peers.Presence, Folders: n.folders, Clock: n.clock, Log: n.log,
	})
	n.readCache = readcache.New(readcache.Options{Dir: n.home.ReadCacheDir(), Size: n.settings.CacheSize, Reserve: n.settings.Reserve, Log: n.log})
	n.usage = gc.NewUsage(n.self, n.machine, n.chunks, n.folders, n.checkpoints, n.readCache)
	n.forecast = &gc.Forecast{Local: n.local, PackDirs: n.chunks.PackDirs, Path: n.packDirPath, Log: n.log}
	n.collector = gc.New(gc.Options{
		Household: func() bool { return n.proposer.Level() >= level.Household },
		Machine:   n.machine, Local: n.local, Chunks: n.chunks, Raft: n.raft, Members: n.members,
		Peers: n.peers.Presence, Requests: n.peers.Requests, Folders: n.folders, Marker: marker, Pruner: n.pruner,
		Repairer: n.repairer, Connect: puller.Connect, Log: n.log,
		CacheSize: n.settings.CacheSize, Checkpoints: n.checkpoints, ReadCache: n.readCache,
	})
	n.purger = purge.New(purge.Options{
		Machine: n.machine, Local: n.local, Members: n.members, Quorum: n.quorum, Proposer: n.proposer,
		Folders: n.folders, Collector: n.collector, Keepers: n.keepers, Clock: n.clock, Checkpoints: n.checkpoints, Log: n.log,
		Peers: n.peers.Presence, Buckets: n.remotes.States, ReadCache: n.readCache,
	})
	n.wireHistory(puller)
	return nil
}

// wireHistory creates the services that read history, rewind it and resolve conflicts.
func (n *node) wireHistory(puller *history.Puller) {
	quorum := n.role.quorum()
	n.history = history.New(history.Options{
		Machine: n.machine, Local: n.local, Chunks: n.chunks, Members: n.members, Folders: n.folders,
		Quorum: quorum, Leases: n.leases, Puller: puller, Checkpoints: n.checkpoints, Sizes: n.checkpointSizes,
		Peers: n.peers.Presence, Guest: n.role.policy,
	})
	authors := author.NewSource(n.proposer, n.chunks, quorum)
	n.rewind = rewind.New(rewind.Options{
		Views: n.history.Views(), Resolve: n.folders.Resolve, NodeName: n.members.NameInHistory, Authors: authors,
		Quorum: quorum, Checker: n.scrubber, HasCheckpoints: n.history.HasCheckpoints, Guest: n.role.policy,
		Online: n.peers.Presence.Online,
	})
	n.conflicts = conflicts.New(conflicts.Options{
		Home: n.home, Views: n.history.Views(), Chunks: n.chunks, Members: n.members, Folders: n.folders,
		Authors: authors, Quorum: quorum,
	})
}

// packDirPath returns the directory that contains the packs of folder f, or the home if f is zero.
func (n *node) packDirPath(f id.Folder) string {
	if f.IsZero() {
		return string(n.home)
	}
	if e := n.folders.Engine(f); e != nil {
		return e.Root()
	}
	return n.folders.HistoryLeft(f)
}

func (n *node) checkpointSizes(ctx context.Context) (map[string]int64, error) {
	return liveset.HeldBack(ctx, n.checkpoints, n.chunks, n.machine, n.self)
}

func (n *node) scrubOptions() scrub.Options {
	return scrub.Options{
		Home: n.home, Machine: n.machine, MetaStore: n.metaStore, Local: n.local, Chunks: n.chunks,
		Members: n.members, Quorum: n.quorum, Folders: n.folders, Repairer: n.repairer,
		Peers: n.peers.Presence, Objects: n.peers.Objects, Requests: n.peers.Requests,
		Connect:      n.newPuller().Connect,
		IntervalDays: n.settings.ScrubDays, Rate: n.settings.ScrubRate, Fail: n.failed.send, Changed: n.changes.Notify, Log: n.log,
	}
}

// pruneFailpoints runs between the batches of a prune. It lets crash tests flush a half-applied
// prune to disk before they kill the daemon.
func (n *node) pruneFailpoints() error {
	if failpoint.Hit("prune/flush") != nil {
		if err := n.metaStore.Flush(); err != nil {
			return err
		}
	}
	return failpoint.Hit("prune/written")
}

// wireStatus creates the components that report on the node.
func (n *node) wireStatus(disk *status.DiskErrors, previousExit *reason.Reason) {
	process := status.Process{
		Started: n.started, Listen: n.transport.ListenAddr().String(), Address: n.address, Mapper: n.mapper, PreviousExit: previousExit,
		WebDAV: n.public.WebDAV, Relay: n.relay.Status, Public: n.public.Report,
	}
	notices := &status.Notices{
		Home: n.home, Local: n.local, Machine: n.machine, Raft: n.raft, Folders: n.folders,
		Checkpoints: n.checkpoints, Chunks: n.chunks, DiskErrors: disk, Forecast: n.forecast.Warnings, Repair: n.repairer.Notice, Purge: n.purger.Notice,
		Refusals: n.proposer.Refusals, Visitors: n.host.Notice, Unaware: n.revocations.Notices,
	}
	members := &status.ClusterReporter{
		ID: n.cfg.Cluster, Raft: n.raft, Members: n.members, Quorum: n.quorum,
		Peers: n.peers.Presence, Objects: n.peers.Objects, Absence: n.absence,
		Transport: n.transport, Addresses: n.addresses, Interruptions: status.NewInterruptions(), Notice: notices.Cluster,
		Keepers: n.keepers, Superseded: n.remotes.Superseded, Standings: n.standings, Upgrades: n.upgrades,
		IsFullBucket: n.remotes.IsFull,
	}
	reporter := &status.Reporter{
		Process: process, Cluster: members, Machine: n.machine, Local: n.local, Folders: n.folders,
		Alerts: n.alerts.List, Share: n.role.share,
		Exchange: n.exchange, Changes: n.changes, Scrub: n.scrubber.Status, Notices: notices.Storage, Remotes: n.remotes.List, LacksRecords: n.remotes.LacksRecords,
		Home: string(n.home), CheckNetwork: n.discovery.Check, CountConflicts: n.conflicts.CountOpen,
		LostRemotes: n.recovery().LostRemotes,
		Lost:        status.NewLostFinder(n.keepers, n.peers.Presence.Last, n.members),
	}
	n.reporter = reporter
	n.observer = status.NewObserver(reporter, n.log)
	n.waiter = status.NewWaiter(reporter, n.keepers.Flush, n.exchange)
	n.diagnostics = &status.Diagnostics{
		Home: n.home, Process: process, Cluster: members, Machine: n.machine, Folders: n.folders,
		Remotes: n.remotes.List, OftenAlone: n.uptime.OftenAlone, Chunks: n.chunks, Public: n.public.Status,
		Autostart: n.autostart,
	}
}

// recovery returns the service that carries on without lost machines.
func (n *node) recovery() *admin.Recovery {
	return &admin.Recovery{
		Home: n.home, OwnFolders: n.folders.States, LastHeartbeat: n.peers.Presence.Last,
		Members: n.members, Quorum: n.quorum, Follower: n.follower, Machine: n.machine, Local: n.local, Raft: n.raft,
		Remotes: n.remotes, Online: n.peers.Presence.Online, Relay: n.relay.Status, Fail: n.failed.send,
		FindRecovery: n.standings.FindRecovery,
	}
}

// newPuller returns a puller for callers that do not retry.
func (n *node) newPuller() *history.Puller {
	return history.NewPuller(n.members, n.quorum, n.peers.Presence, n.peers.Objects)
}

// wireBackend routes requests from peers to the components.
func (n *node) wireBackend() {
	*n.backend = replication.Backend{
		Self: n.self, Machine: n.machine, Raft: n.raft, Chunks: n.chunks, Share: n.share,
		Folders: n.folders, Detector: n.detector, Follower: n.follower, Exchange: n.exchange, Remotes: n.remotes, Purger: n.purger,
		Keeper: n.keepers, HistoryReader: n.leases, Quorum: n.quorum, Uptime: n.uptime, Guests: n.host,
		Upgrades: n.upgrades, SiteCutOff: n.public.CutOff, Pauses: n.peers.Pauses,
	}
}

// memberUptime returns the uptime that a member last reported, in percent.
func (n *node) memberUptime(m id.Node) int {
	if m == n.self {
		return n.uptime.Percent()
	}
	h, _ := n.peers.Presence.Last(m)
	return h.Uptime
}

// folderService returns the service that adds and configures folders.
func (n *node) folderService() *manager.Service {
	return manager.NewService(n.manager, manager.ServiceOptions{
		NodeName: n.cfg.Name, Members: n.members, Quorum: n.quorum, Raft: n.raft,
		Detach: n.keepers.Detach, WaitError: n.waiter.WaitError,
	})
}
