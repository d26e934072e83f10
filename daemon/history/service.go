package history

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Quorum is the part of *cluster.Quorum that this package uses.
type Quorum interface {
	Leader() id.Node
	Unreachable(ctx context.Context) bool
	CommitContext(ctx context.Context) (context.Context, context.CancelFunc)
	WaitLeader(ctx context.Context) error
	CommitError(action string, err error, hint string) error
	Freshness(ctx context.Context, linearizable bool) (api.Freshness, error)
}

// RestoreChecker reports whether the content needed for a rollback still exists.
type RestoreChecker interface {
	CheckRestorable(ctx context.Context, v *meta.View, f meta.Folder, p id.Path, target, head id.Revision) error
}

// Options holds the dependencies of a Service.
type Options struct {
	Machine *meta.Machine
	Local   *local.DB
	Chunks  *chunks.Store
	Members *cluster.Members
	Peers   *peers.Presence
	Folders *manager.Manager
	Quorum  Quorum
	Leases  *Leases
	Puller  fetch.Puller
	Checker RestoreChecker
	// Proposer takes the commands for folders that this node does not sync.
	Proposer *propose.Proposer
	// Checkpoints and Sizes may both be nil.
	Checkpoints *checkpoint.Store
	Sizes       CheckpointSizes
	// Guest is set on the node of an accepted share. Trees then lack what its folder would withhold.
	Guest *folder.GuestPolicy
}

// Service implements the history commands of a running node. It is safe for concurrent use.
type Service struct {
	*Library
	*reader // of the current history

	members *cluster.Members
	folders *manager.Manager
	quorum  Quorum
	checker RestoreChecker
	authors authors
}

// New returns a Service.
func New(o Options) *Service {
	current := &reader{
		source:  liveSource{manager: o.Folders, members: o.Members, peers: o.Peers, quorum: o.Quorum},
		self:    o.Members.Self(),
		machine: o.Machine,
		local:   o.Local,
		chunks:  o.Chunks,
		puller:  o.Puller,
		leases:  o.Leases,
		guest:   o.Guest,
	}
	return &Service{
		Library: newLibrary(current, o.Checkpoints, o.Sizes),
		reader:  current,
		members: o.Members,
		folders: o.Folders,
		quorum:  o.Quorum,
		checker: o.Checker,
		authors: authors{proposer: o.Proposer, chunks: o.Chunks, quorum: o.Quorum},
	}
}

// errStop ends an iteration early.
var errStop = errors.New("stop iteration")

func ignoreStop(err error) error {
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

// displayPath escapes p for use in messages.
func displayPath(p id.Path) string {
	text, _ := api.EncodePath(string(p))
	return text
}
