package node

import (
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/catalog"
	"github.com/lockstep-sync/lockstep/daemon/history/conflicts"
	"github.com/lockstep-sync/lockstep/daemon/history/rewind"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// historyLayer reads history, rewinds it and resolves conflicts. It also presents history as the drive, the
// virtual filesystem behind mounts, WebDAV and links.
type historyLayer struct {
	history   *history.Service
	rewind    *rewind.Service
	conflicts *conflicts.Service
	authors   author.Source

	// The drive.
	trees    *drive.Trees
	reader   *drive.Reader
	writer   *drive.Writer
	arranger *drive.Arranger
	photos   *catalog.Photos
}

// newHistoryLayer returns a layer that must be closed before the stores are.
func newHistoryLayer(
	env *environment, stores *storeLayer, network *networkLayer, consensus *consensusLayer, folders *folderLayer,
	storage *storageLayer,
) *historyLayer {
	l := &historyLayer{}
	quorum := env.role.quorum(consensus)
	l.history = history.New(history.Options{
		Machine: stores.machine, Local: stores.local, Chunks: stores.chunks, Members: network.members,
		Folders: folders.registry, Quorum: quorum, Leases: storage.leases, Puller: consensus.newPuller(),
		Checkpoints: stores.checkpoints, Sizes: stores.checkpointSizes(env.self), Peers: network.peers.Presence,
		Guest: env.role.policy,
	})
	l.authors = author.NewSource(consensus.proposer, stores.chunks, quorum)
	l.rewind = rewind.New(rewind.Options{
		Views: l.history.Views(), Resolve: folders.registry.Resolve, NodeName: network.members.NameInHistory,
		Authors: l.authors, Quorum: quorum, Checker: storage.scrubber, HasCheckpoints: l.history.HasCheckpoints,
		Guest: env.role.policy, Online: network.peers.Presence.Online, IsPrivate: folders.registry.IsPrivate,
	})
	l.conflicts = conflicts.New(conflicts.Options{
		Home: env.home, Views: l.history.Views(), Chunks: stores.chunks, Members: network.members,
		Folders: folders.registry, Authors: l.authors, Quorum: quorum,
	})

	l.trees = drive.NewTrees(drive.TreesOptions{
		Self: env.self, Machine: stores.machine, Local: stores.local, Guest: env.role.policy,
		Folder: folders.registry.ByName, OpenRevision: l.history.OpenRevision,
	})
	l.reader = drive.NewReader(drive.ReaderOptions{
		Machine: stores.machine, Chunks: stores.chunks, Cache: storage.readCache, Folder: folders.registry.ByName,
		Puller: consensus.newPuller(),
		Pause: func(f id.Folder) *reason.Reason {
			return history.PauseOf(network.members, network.peers.Presence, f).InFolder(folders.registry.Name(f))
		},
	})
	l.writer = drive.NewWriter(drive.WriterOptions{
		Trees: l.trees, Machine: stores.machine, Local: stores.local, Chunks: stores.chunks,
		Proposer: consensus.proposer, ReadTo: l.reader.ReadTo, SpoolDir: env.spoolDir(), Reserve: env.settings.Reserve,
		Cache: storage.collector,
	})
	l.arranger = drive.NewArranger(l.writer, func() bool { return !consensus.quorum.Leader().IsZero() })
	l.photos = catalog.NewPhotos(catalog.PhotosOptions{
		Machine: stores.machine, Cache: storage.readCache, Files: l.reader, IsPrivate: folders.registry.IsPrivate,
		IsServer: func() bool { return network.members.IsServer(env.self) }, Log: env.log,
	})

	consensus.handlers.queueGrew = append(consensus.handlers.queueGrew, l.trees.QueueGrew)
	return l
}

func (l *historyLayer) close() {
	l.trees.Close()
	l.reader.Close()
	l.history.Close()
}
