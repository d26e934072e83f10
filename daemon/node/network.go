package node

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/discovery"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
	"github.com/lockstep-sync/lockstep/daemon/network/relay"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/node/replication"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// networkLayer knows the members and connects to them.
type networkLayer struct {
	env      *environment
	stores   *storeLayer
	handlers *networkHandlers

	listen    netip.AddrPort
	addresses *addrbook.Book
	members   *cluster.Members
	transport *transport.Transport
	mapper    *portmap.Mapper
	discovery *discovery.Service
	backend   *replication.Backend // answers the requests of peers
	peers     *peers.Peers
	relay     *relay.Client // of the relay that is not a member
	// previousAddresses are this node's own addresses at the end of its last run.
	previousAddresses []string
}

// newNetworkLayer creates the member list and the connections to peers.
func newNetworkLayer(env *environment, stores *storeLayer, listener net.Listener) (_ *networkLayer, err error) {
	handlers := newNetworkHandlers()
	l := &networkLayer{env: env, stores: stores, handlers: handlers}
	if l.addresses, err = addrbook.Open(env.home.AddressBookFile()); err != nil {
		env.log.Warn("ignoring the saved addresses", "error", err)
	}
	if l.members, err = cluster.NewMembers(env.self, stores.machine, stores.local, env.initialMembers()); err != nil {
		return nil, err
	}
	proofs := cluster.NewProofs(cluster.ProofsOptions{
		Cluster: env.cfg.Cluster, Identity: env.ident, Members: l.members, Local: stores.local, Log: env.log,
		HasLeader:   func() bool { return handlers.hasLeader() },
		IsOnlyVoter: func() bool { return handlers.isOnlyVoter() },
	})
	identity, err := env.ident.AtLevel(env.cfg.Level)
	if err != nil {
		return nil, err
	}
	l.transport = transport.New(transport.Options{
		Identity: identity, SaveLevel: l.saveLevel, Listener: listener, Members: cluster.Trusted{Members: l.members},
		Proofs: proofs, Addresses: l.addresses, Log: env.log,
		IsGuest:      func(key id.Node) bool { return handlers.isGuest(key) },
		ServeWeb:     func(v transport.Visitor) bool { return handlers.serveWeb(v) },
		RedirectHTTP: func(v transport.Visitor) string { return handlers.redirectHTTP(v) },
	})
	l.previousAddresses = l.addresses.Get(env.self, addrbook.Announced) // discovery replaces them
	l.listen = listener.Addr().(*net.TCPAddr).AddrPort()
	l.mapper = portmap.New(portmap.Options{
		Enabled: env.settings.PortMapping, Self: env.self, Listen: l.listen, Book: l.addresses,
		Changed: env.changes.Notify, Log: env.log,
	})
	l.discovery, err = discovery.New(discovery.Options{
		Cluster: env.cfg.Cluster, Identity: env.ident, Listen: l.listen,
		Advertise: env.cfg.Advertised(), Follow: env.cfg.Follow, MDNS: env.settings.MDNS,
		Changed: func() { handlers.networkChanged() },
		Book:    l.addresses, Members: l.members.Nodes, Transport: l.transport, Log: env.log,
	})
	if err != nil {
		return nil, err
	}
	l.members.Disconnect = l.forgetMember
	if err := l.members.Refresh(); err != nil {
		return nil, err
	}
	l.backend = &replication.Backend{} // see node.registerHandlers
	l.peers = peers.New(peers.Options{
		Transport: l.transport, Backend: l.backend, Members: l.members, Origin: env.role.origin(env, stores),
		Log: env.log, LimitUp: env.settings.LimitUp, LimitDown: env.settings.LimitDown, Now: env.now,
	})
	l.members.OnChange = l.membersChanged
	l.membersChanged()
	l.relay = relay.NewClient(relay.ClientOptions{
		Identity: env.ident, Transport: l.transport, Changed: env.changes.Notify, Log: env.log,
	})
	return l, nil
}

// membersChanged connects to new members, starting with the address that they joined from.
func (l *networkLayer) membersChanged() {
	l.env.metered.setServer(l.members.IsServer(l.env.self))
	for _, r := range l.members.Records() {
		if err := l.addresses.Seed(r.ID, r.Address); err != nil {
			l.env.log.Warn("cannot save a member's address", "node", r.Name, "error", err)
		}
	}
	l.transport.MembersChanged()
}

// forgetMember disconnects from a removed member and deletes its addresses. Those of a member that
// a recovery dropped are needed to find out whether it is really gone.
func (l *networkLayer) forgetMember(member id.Node) {
	l.transport.MembersChanged()
	v := l.stores.machine.View()
	defer v.Close()
	lost, _ := v.Members().Lost() // failures of the store are reported elsewhere
	if member == l.env.self || slices.ContainsFunc(lost, func(r command.NodeRecord) bool { return r.ID == member }) {
		return
	}
	if err := l.addresses.Forget(member); err != nil {
		l.env.log.Warn("cannot delete a removed member's addresses", "node", member, "error", err)
	}
}

// address returns this node's primary address.
func (l *networkLayer) address() string { return l.addresses.Best(l.env.self) }

// followLimits keeps the bandwidth limits as the settings have them, until ctx is done.
func (l *networkLayer) followLimits(ctx context.Context) error {
	for {
		changed := l.env.live.Changed()
		settings := l.env.live.Get()
		l.peers.Objects.SetLimits(settings.LimitUp, settings.LimitDown)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// saveLevel makes the programs that do not support next refuse the home directory.
func (l *networkLayer) saveLevel(next level.Level, from id.Node) error {
	if err := l.env.home.UpdateConfig(func(c *home.Config) { c.Level = next }); err != nil {
		return err
	}
	if !l.handlers.isLogEmpty() { // A node that has just joined only learns its cluster's level.
		l.env.log.Info("the upgrade is finished; older versions can no longer sync with this machine",
			"new_level", int(next), "from", l.members.Name(from))
	}
	l.env.changes.Notify()
	return nil
}
