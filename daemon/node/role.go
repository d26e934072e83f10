package node

import (
	"context"
	"errors"
	"net"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
	"github.com/lockstep-sync/lockstep/daemon/status"
)

// role holds all that differs between a member of a cluster and the node of an accepted share. Its
// functions may use the components that were wired before their result is needed.
type role struct {
	// listen opens the port for peers. networkChanged must not block.
	listen         func() (net.Listener, error)
	networkChanged func()
	// sender returns what takes proposals, given what takes them to the leader.
	sender func(toLeader propose.Sender) propose.Sender
	// quorum returns what the history commands commit through.
	quorum func() author.Quorum
	// awaitHistory returns when the engines may compare their files with history.
	awaitHistory func(context.Context) error
	// services returns what runs in addition once the cluster exists.
	services func() []func(context.Context) error
	// api returns the operations to offer, given those of a member.
	api func(api.Handlers) api.Handlers
	// stopped may replace the error with which the node has stopped.
	stopped func(error) error

	// origin returns what supplies content in place of peers, or nil.
	origin func() peers.Origin

	// The remaining fields are nil for a member.
	confirmOwner func(context.Context) (string, error)
	policy       *guestgate.Policy
	share        status.ShareReporter
}

// chooseRole looks at the home directory. The stores must not be open yet.
func (n *node) chooseRole() (role, error) {
	share, err := guest.Open(n.home)
	if errors.Is(err, guest.ErrNoShare) {
		return n.memberRole(), nil
	}
	if err != nil {
		return role{}, err
	}
	return n.guestRole(share), share.FinishStartOver(n.log, n.fatal)
}

func (n *node) memberRole() role {
	return role{
		listen: func() (net.Listener, error) { return n.home.Listen(&n.cfg, n.log) },
		networkChanged: func() {
			n.mapper.NetworkChanged()
			n.relay.NetworkChanged()
			n.public.NetworkChanged()
		},
		sender:       func(toLeader propose.Sender) propose.Sender { return toLeader },
		quorum:       func() author.Quorum { return n.quorum },
		awaitHistory: func(context.Context) error { return nil },
		services:     n.memberServices,
		api:          func(h api.Handlers) api.Handlers { return h },
		stopped:      func(err error) error { return err },
		origin:       func() peers.Origin { return nil },
	}
}

func (n *node) memberServices() []func(context.Context) error {
	return []func(context.Context) error{
		n.keepers.Run, n.host.Run, n.access.Run, n.public.Run, n.upgrades.Run,
		newSitePublisher(n).Run, n.revocations.Run,
	}
}
