package node

import (
	"context"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// wireDrive creates the virtual filesystem behind mounts, WebDAV and links.
func (n *node) wireDrive() {
	n.trees = drive.NewTrees(drive.TreesOptions{
		Self: n.self, Machine: n.machine, Local: n.local, Guest: n.role.policy,
		Folder: n.folders.ByName, OpenRevision: n.history.OpenRevision,
	})
	n.reader = drive.NewReader(drive.ReaderOptions{
		Machine: n.machine, Chunks: n.chunks, Cache: n.readCache, Folder: n.folders.ByName,
		Puller: n.newPuller(),
		Pause: func(f id.Folder) *reason.Reason {
			return history.PauseOf(n.members, n.peers.Presence, f).InFolder(n.folders.Name(f))
		},
	})
	n.writer = drive.NewWriter(drive.WriterOptions{
		Trees: n.trees, Machine: n.machine, Local: n.local, Chunks: n.chunks, Proposer: n.proposer, ReadTo: n.reader.ReadTo,
		SpoolDir: n.spoolDir(), Reserve: n.settings.Reserve,
	})
}

func (n *node) mergeRepositories(ctx context.Context) error {
	return n.writer.MergeRepositories(ctx, n.log)
}

// spoolDir returns the directory for the uploads that do not outlast a restart.
func (n *node) spoolDir() string { return filepath.Join(n.home.ScratchDir(), "uploads") }
