package thin

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/liveset"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// Options holds the dependencies of a Manager.
type Options struct {
	Home     home.Dir
	Machine  *meta.Machine
	Local    *local.DB
	Chunks   *chunks.Store
	Members  *cluster.Members
	Quorum   *cluster.Quorum
	Peers    *peers.Peers
	Proposer *propose.Proposer
	Folders  *folders.Manager
	Log      *slog.Logger
}

// Manager maintains this node's thin folders and acts as a keeper for its peers.
type Manager struct {
	self     id.Node
	home     home.Dir
	machine  *meta.Machine
	local    *local.DB
	chunks   *chunks.Store
	members  *cluster.Members
	quorum   *cluster.Quorum
	peers    *peers.Peers
	proposer *propose.Proposer
	folders  *folders.Manager
	log      *slog.Logger

	promises  liveset.Promises
	manifests manifests
}

// New returns a Manager.
func New(o Options) *Manager {
	return &Manager{
		self:     o.Members.Self(),
		home:     o.Home,
		machine:  o.Machine,
		local:    o.Local,
		chunks:   o.Chunks,
		members:  o.Members,
		quorum:   o.Quorum,
		peers:    o.Peers,
		proposer: o.Proposer,
		folders:  o.Folders,
		log:      o.Log,
	}
}

// CheckSupported returns an error if f cannot safely use history=thin. That requires either
// reflinks between the folder and the home directory, or a keeper.
func (t *Manager) CheckSupported(ctx context.Context, f id.Folder) error {
	e := t.folders.Engine(f)
	if e == nil {
		return nil // the caller reports this
	}
	err := e.Content().CanClone()
	if errors.Is(err, vfs.ErrNotSupported) {
		if t.hasKeeper(ctx, f) {
			return nil
		}
		return control.Errorf(control.CodeFailed, "set folder: cannot use history=thin: %s and the home directory %s cannot share blocks, and no online member syncs the folder with history=full; nothing was changed", e.Root(), t.home).
			WithHint("put both on one XFS (reflink=1) or Btrfs filesystem, or start a member with history=full; with --accept-loss neither is needed, but overwriting a file can then destroy its previous version")
	}
	if err != nil {
		return control.Errorf(control.CodeFailed, "set folder: history=thin: %w", err)
	}
	return nil
}

// UsedInCluster reports whether any member has ever used thin history for any folder.
func (t *Manager) UsedInCluster() (thin bool, err error) {
	v := t.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	return slices.ContainsFunc(all, EverThin), err
}

// pull fetches objects into the store and returns the indexes of those that no peer had.
func (t *Manager) pull(ctx context.Context, f id.Folder, from []id.Node, want []peers.Want) (missing []int, err error) {
	return t.peers.Pull(ctx, f, from, want, func(i int, data []byte) error {
		return t.chunks.Put(ctx, want[i].Kind, want[i].ID, data)
	})
}
