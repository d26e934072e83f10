package history

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Puller is a fetch.Puller for callers that do not retry. It contacts peers first, because they
// all appear offline just after startup.
type Puller struct {
	members *cluster.Members
	quorum  *cluster.Quorum
	peers   *peers.Presence
	objects *peers.Objects
}

// NewPuller returns a Puller.
func NewPuller(m *cluster.Members, q *cluster.Quorum, p *peers.Presence, o *peers.Objects) *Puller {
	return &Puller{members: m, quorum: q, peers: p, objects: o}
}

// Connect polls the members that are still connecting, as after a restart, so that their online
// state is known.
func (p *Puller) Connect(ctx context.Context) {
	p.quorum.Poll(ctx, slices.DeleteFunc(p.members.Nodes(), func(m id.Node) bool {
		return p.peers.Online(m) || p.peers.LastError(m) != nil
	}))
}

// Pull implements fetch.Puller.
func (p *Puller) Pull(ctx context.Context, f id.Folder, prefer []id.Node, want []peers.Want, got func(int, []byte) error) ([]int, error) {
	p.Connect(ctx)
	return p.objects.Pull(ctx, f, prefer, want, got)
}
