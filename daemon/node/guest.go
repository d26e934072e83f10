package node

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
)

// guestRole is the role of a node that syncs an accepted share. See package guest.
func guestRole(share *guest.ShareState) role {
	settings := share.Settings()
	var sender *guest.Sender // built with the consensus layer, and run with the services
	return role{
		listen:         func(*environment) (net.Listener, error) { return newClosedPort(), nil },
		networkChanged: func(*networkLayer, *sharingLayer) { share.Retry() },
		sender: func(
			env *environment, stores *storeLayer, network *networkLayer, toLeader propose.Sender, commit commitFunc,
		) propose.Sender {
			sender = guest.NewSender(guest.SenderOptions{
				Share: share, Self: env.self, Machine: stores.machine, Local: toLeader, Apply: commit, Log: env.log,
				Uploader: &transfer.Uploader{Machine: stores.machine, Chunks: stores.chunks},
				Pauses:   network.peers.Pauses,
			})
			return sender
		},
		quorum: func(consensus *consensusLayer) author.Quorum {
			return guest.Quorum{Quorum: consensus.quorum, Share: share}
		},
		awaitHistory: share.AwaitMirror,
		services: func(n *node) []func(context.Context) error {
			up, down := n.peers.Objects.Limits()
			link := guest.NewLink(guest.LinkOptions{
				Share: share, Identity: n.ident, Machine: n.machine, Apply: n.proposer.Do,
				Limits: protocol.Limits{Up: up, Down: down}, Log: n.log, Reserve: n.settings.Reserve,
				Uploader: &transfer.Uploader{Machine: n.machine, Chunks: n.chunks}, Pauses: n.peers.Pauses,
			})
			notify := func(ctx context.Context) error {
				return share.Notify(ctx, guest.Events{
					Changed: n.changes.Notify, RightsChanged: n.rightsChanged, Connected: n.peers.Objects.OriginChanged,
				})
			}
			tell := func(ctx context.Context) error {
				return share.TellQuota(ctx, guest.Holdups{Has: n.keepsBack, Changed: n.changes.Changed})
			}
			return []func(context.Context) error{link.Run, sender.Run, notify, tell}
		},
		api: func(h api.Handlers) api.Handlers { return guest.API(share, h) },
		stopped: func(err error) error {
			// The owner has all that the private log had, and knows no other key.
			if cause := cluster.AsFatal(err); cause != nil && cause.Remedy == cluster.Rejoin {
				return share.StartOver(cause.Reason)
			}
			return err
		},
		origin: func(env *environment, stores *storeLayer) peers.Origin {
			return &transfer.Puller{
				Machine: stores.machine, Chunks: stores.chunks, Folder: settings.Folder, Owner: share.Owner,
				Log: env.log,
			}
		},
		confirmOwner: share.ConfirmOwner,
		policy: &guestgate.Policy{
			Trusted: settings.Trusted, Rights: share.Rights, AllowsHooks: share.AllowsHooks,
			OfferFiles: share.OfferFiles,
		},
		share: share,
	}
}

// stoppedPolicy returns the policy for reading the history in h while its node is not running, or nil if
// that is a member's. If the share's settings cannot be read, the owner is not trusted.
func stoppedPolicy(h home.Dir) *guestgate.Policy {
	settings, err := guest.LoadSettings(string(h))
	if errors.Is(err, guest.ErrNoShare) {
		return nil
	}
	return &guestgate.Policy{Trusted: err == nil && settings.Trusted}
}

// loadSettings returns the settings of the node in h. The node of a share has no config.toml of its own.
func loadSettings(h home.Dir) (config.Config, error) {
	if _, err := guest.LoadSettings(string(h)); errors.Is(err, guest.ErrNoShare) {
		return config.Load(string(h))
	}
	parent, err := config.Load(filepath.Dir(filepath.Dir(string(h))))
	if err != nil {
		return parent, err
	}
	return parent.ForShare(), nil
}

// closedPort is a net.Listener that has no socket.
type closedPort struct {
	closed chan struct{}
	once   sync.Once
}

func newClosedPort() *closedPort { return &closedPort{closed: make(chan struct{})} }

func (p *closedPort) Accept() (net.Conn, error) {
	<-p.closed
	return nil, net.ErrClosed
}

func (p *closedPort) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *closedPort) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
