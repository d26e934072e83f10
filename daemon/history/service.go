package history

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Quorum is the part of *cluster.Quorum that this package uses.
type Quorum interface {
	Leader() id.Node
	Freshness(ctx context.Context, linearizable bool) (api.Freshness, error)
}

// Options holds the dependencies of a Service.
type Options struct {
	Machine *meta.StateMachine
	Local   *local.DB
	Chunks  *chunks.Store
	Members *cluster.Members
	Peers   *peers.Presence
	Folders *manager.Registry
	Quorum  Quorum
	Leases  *Leases
	Puller  fetch.Puller
	// Checkpoints and Sizes may both be nil.
	Checkpoints *checkpoint.Store
	Sizes       CheckpointSizes
	// Guest is set on the node of an accepted share. Trees then lack what its folder would withhold.
	Guest *guestgate.Policy
}

// Service reads the history of a running node. It is safe for concurrent use.
type Service struct {
	*Library

	folders *manager.Registry
}

// New returns a Service.
func New(o Options) *Service {
	source := liveSource{manager: o.Folders, members: o.Members, peers: o.Peers, quorum: o.Quorum}
	current := &reader{
		source:   source,
		resolver: revisions.Resolver{NodeName: source.nodeName},
		views:    revisions.NewViews(o.Members.Self(), o.Machine, o.Local, source.hasLeader),
		chunks:   o.Chunks,
		puller:   o.Puller,
		leases:   o.Leases,
		guest:    o.Guest,
	}
	return &Service{Library: newLibrary(current, o.Local, o.Checkpoints, o.Sizes), folders: o.Folders}
}

// Views returns the views of the current history. Commands that change it share them, and so their cache.
// Close closes them.
func (s *Service) Views() *revisions.Views { return s.current.views }

// errStop ends an iteration early.
var errStop = errors.New("stop iteration")

func ignoreStop(err error) error {
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}
