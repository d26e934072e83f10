package node

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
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
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// guestRole is the role of a node that syncs an accepted share. See package guest.
func (n *node) guestRole(share *guest.ShareState) role {
	settings := share.Settings()
	apply := func(ctx context.Context, cmd command.Command) (meta.Outcome, error) { return n.proposer.Do(ctx, cmd) }
	var sender *guest.Sender
	return role{
		listen:         func() (net.Listener, error) { return newClosedPort(), nil },
		networkChanged: share.Retry,
		sender: func(toLeader propose.Sender) propose.Sender {
			sender = guest.NewSender(guest.SenderOptions{
				Share: share, Self: n.self, Machine: n.machine, Local: toLeader, Apply: apply, Log: n.log,
				Uploader: &transfer.Uploader{Machine: n.machine, Chunks: n.chunks}, Pauses: n.peers.Pauses,
			})
			return sender
		},
		quorum:       func() author.Quorum { return guest.Quorum{Quorum: n.quorum, Share: share} },
		awaitHistory: share.AwaitMirror,
		services: func() []func(context.Context) error {
			up, down := n.peers.Objects.Limits()
			link := guest.NewLink(guest.LinkOptions{
				Share: share, Identity: n.ident, Machine: n.machine, Apply: apply, Limits: protocol.Limits{Up: up, Down: down}, Log: n.log,
				Reserve: n.settings.Reserve, Uploader: &transfer.Uploader{Machine: n.machine, Chunks: n.chunks},
				Pauses: n.peers.Pauses,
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
		origin: func() peers.Origin {
			return &transfer.Puller{Machine: n.machine, Chunks: n.chunks, Folder: settings.Folder, Owner: share.Owner, Log: n.log}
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

func (n *node) rightsChanged() {
	for _, e := range n.folders.Engines() {
		e.RightsChanged()
	}
}

func (n *node) keepsBack(code reason.Code) bool {
	for _, e := range n.folders.Engines() {
		if e.Inspect().KeepsBack(code) {
			return true
		}
	}
	return false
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
