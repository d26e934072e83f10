package node

import (
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/gc"
	"github.com/lockstep-sync/lockstep/daemon/storage/purge"
	"github.com/lockstep-sync/lockstep/daemon/storage/scrub"
)

// storageLayer backs up, verifies and frees stored history.
type storageLayer struct {
	backups   *backup.Service
	leases    *history.Leases
	repairer  *scrub.Repairer
	scrubber  *scrub.Scrubber
	pruner    *gc.Pruner
	readCache *readcache.Cache
	usage     *gc.Usage
	forecast  *gc.Forecast
	collector *gc.Collector
	purger    *purge.Service
}

// newStorageLayer also registers the handlers of the folder layer.
func newStorageLayer(
	env *environment, stores *storeLayer, network *networkLayer, consensus *consensusLayer, folders *folderLayer,
) (_ *storageLayer, err error) {
	l := &storageLayer{}
	l.backups, err = backup.New(backup.Options{
		Cluster: env.cfg.Cluster, Home: env.home, Machine: stores.machine, Local: stores.local, Chunks: stores.chunks,
		Members: network.members, Quorum: consensus.quorum, Peers: network.peers.Presence,
		Objects: network.peers.Objects, Pauses: network.peers.Pauses, Proposer: consensus.proposer,
		Folders: folders.registry, Keepers: folders.keepers, Changed: env.changes.Notify, Fatal: env.fatal,
		Log: env.log, Identity: env.ident, GiveWay: consensus.witnesses.GiveWayToBackup,
		EraseDelay: env.settings.EraseDelay, Clock: consensus.clock, Now: env.now,
	})
	if err != nil {
		return nil, err
	}
	l.leases = history.NewLeases(stores.machine, consensus.raft)
	marker := gc.NewMarker(gc.MarkerOptions{
		ClusterID: env.cfg.Cluster, Home: env.home, Machine: stores.machine, Local: stores.local,
		Checkpoints: stores.checkpoints, WaitReady: folders.registry.WaitReady, Fatal: env.fatal, Log: env.log,
	})
	l.repairer = scrub.NewRepairer(scrub.RepairerOptions{
		Machine: stores.machine, Chunks: stores.chunks, Members: network.members, Folders: folders.registry,
		Peers: network.peers.Presence, Objects: network.peers.Objects,
		Marker: marker, Changed: env.changes.Notify, Local: stores.local, Lost: folders.keepers.VoidNode, Log: env.log,
	})
	l.scrubber, err = scrub.New(scrubOptions(env, stores, network, consensus, folders, l.repairer))
	if err != nil {
		return nil, err
	}
	l.pruner = gc.NewPruner(gc.PrunerOptions{
		Machine: stores.machine, Local: stores.local, Raft: consensus.raft, Members: network.members,
		Quorum: consensus.quorum, Peers: network.peers.Presence, Folders: folders.registry, Clock: consensus.clock,
		Log: env.log,
	})
	l.readCache = readcache.New(readcache.Options{
		Dir: env.home.ReadCacheDir(), Size: env.settings.CacheSize, Reserve: env.settings.Reserve, Log: env.log,
		IsDiskACache: l.backups.HasOnlyCopy,
	})
	l.usage = gc.NewUsage(env.self, stores.machine, stores.chunks, folders.registry, stores.checkpoints, l.readCache)
	l.forecast = &gc.Forecast{
		Local: stores.local, PackDirs: stores.chunks.PackDirs, Path: folders.packDirPath, Log: env.log,
	}
	l.collector = gc.New(gc.Options{
		Machine: stores.machine, Local: stores.local, Chunks: stores.chunks, Raft: consensus.raft,
		Members: network.members, Peers: network.peers.Presence, Requests: network.peers.Requests,
		Folders: folders.registry, Marker: marker, Pruner: l.pruner, Repairer: l.repairer,
		Stores:  rechecker{chunks: stores.chunks, backups: l.backups},
		Connect: consensus.newPuller().Connect, Log: env.log, CacheSize: env.settings.CacheSize,
		Checkpoints: stores.checkpoints, ReadCache: l.readCache, Hurry: folders.keepers.Hurry,
		AwaitPrunedReads: l.leases.AwaitPrunedReads,
	})
	l.purger = purge.New(purge.Options{
		Machine: stores.machine, Local: stores.local, Members: network.members, Quorum: consensus.quorum,
		Proposer: consensus.proposer, Folders: folders.registry, Collector: l.collector, Keepers: folders.keepers,
		Clock: consensus.clock, Checkpoints: stores.checkpoints, Log: env.log, Peers: network.peers.Presence,
		Backups: l.backups.States, ReadCache: l.readCache,
	})

	folders.handlers.cacheRoom = l.collector.CacheRoom
	folders.handlers.backupsDown = l.backups.Down
	folders.handlers.backupsWith = l.backups.With
	return l, nil
}

func scrubOptions(
	env *environment, stores *storeLayer, network *networkLayer, consensus *consensusLayer, folders *folderLayer,
	repairer *scrub.Repairer,
) scrub.Options {
	return scrub.Options{
		Home: env.home, Machine: stores.machine, MetaStore: stores.metaStore, Local: stores.local,
		Chunks: stores.chunks, Members: network.members, Quorum: consensus.quorum, Folders: folders.registry,
		Repairer: repairer, Peers: network.peers.Presence, Objects: network.peers.Objects,
		Requests: network.peers.Requests, Connect: consensus.newPuller().Connect, IntervalDays: env.settings.ScrubDays,
		Rate: env.settings.ScrubRate, Fail: env.failed.send, Changed: env.changes.Notify, Log: env.log,
	}
}
