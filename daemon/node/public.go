package node

import (
	"net"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/discovery"
	"github.com/lockstep-sync/lockstep/daemon/share/public"
)

// wirePublic creates the web site on the sync port. The node of an accepted share never runs it.
func (n *node) wirePublic(listener net.Listener) {
	relayAddress := func() string {
		v := n.machine.View()
		defer v.Close()
		relay, _ := v.Relay() // failures of the store are reported elsewhere
		return relay.Address
	}
	n.public = public.New(public.Options{
		Dir: n.home.Path(home.PublicDir), Self: n.self, Listen: listener.Addr().(*net.TCPAddr).AddrPort(),
		Gateway: n.gateway, Book: n.addresses, LocalAddresses: discovery.LocalAddresses, Relay: relayAddress,
		RelayStatus: n.relay.Status, Mapper: n.mapper, Changed: n.changes.Notify, Log: n.log,
	})
}
