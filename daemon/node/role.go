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

// role holds all that differs between a member of a cluster and the node of an accepted share. It is chosen
// before any layer exists, so each function receives the finished layers that it needs.
type role struct {
	// listen opens the port for peers.
	listen func(*environment) (net.Listener, error)
	// networkChanged is called when the network changes or the machine wakes. It must not block.
	networkChanged func(*networkLayer, *sharingLayer)
	// sender returns what takes proposals, given what takes them to the leader. The result may call
	// commit for commands of its own.
	sender func(_ *environment, _ *storeLayer, _ *networkLayer, toLeader propose.Sender, commit commitFunc) propose.Sender
	// quorum returns what the history commands commit through.
	quorum func(*consensusLayer) author.Quorum
	// awaitHistory returns when the engines may compare their files with history.
	awaitHistory func(context.Context) error
	// services returns what runs in addition once the cluster exists.
	services func(*node) []func(context.Context) error
	// api returns the operations to offer, given those of a member.
	api func(api.Handlers) api.Handlers
	// stopped may replace the error with which the node has stopped.
	stopped func(error) error

	// origin returns what supplies content in place of peers, or nil.
	origin func(*environment, *storeLayer) peers.Origin

	// The remaining fields are nil for a member.
	confirmOwner func(context.Context) (string, error)
	policy       *guestgate.Policy
	share        status.ShareReporter
}

// chooseRole looks at the home directory. The stores must not be open yet.
func chooseRole(env *environment) (role, error) {
	share, err := guest.Open(env.home)
	if errors.Is(err, guest.ErrNoShare) {
		return memberRole(), nil
	}
	if err != nil {
		return role{}, err
	}
	return guestRole(share), share.FinishStartOver(env.log, env.fatal)
}

func memberRole() role {
	return role{
		listen: func(env *environment) (net.Listener, error) { return env.home.Listen(&env.cfg, env.log) },
		networkChanged: func(network *networkLayer, sharing *sharingLayer) {
			network.mapper.NetworkChanged()
			network.relay.NetworkChanged()
			sharing.public.NetworkChanged()
		},
		sender: func(_ *environment, _ *storeLayer, _ *networkLayer, toLeader propose.Sender, _ commitFunc) propose.Sender {
			return toLeader
		},
		quorum:       func(consensus *consensusLayer) author.Quorum { return consensus.quorum },
		awaitHistory: func(context.Context) error { return nil },
		services:     memberServices,
		api:          func(h api.Handlers) api.Handlers { return h },
		stopped:      func(err error) error { return err },
		origin:       func(*environment, *storeLayer) peers.Origin { return nil },
	}
}

func memberServices(n *node) []func(context.Context) error {
	return []func(context.Context) error{
		n.keepers.Run, n.host.Run, n.access.Run, n.public.Run, n.upgrades.Run,
		newSitePublisher(n).Run, n.revocations.Run, n.appGate.Run,
	}
}
