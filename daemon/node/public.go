package node

import (
	"net"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/network/discovery"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
	"github.com/lockstep-sync/lockstep/daemon/web/public"
)

// wirePublic creates what lets visitors in. The node of an accepted share never runs it, and has no endpoint.
func (n *node) wirePublic(listener net.Listener) {
	relayAddress := func() string {
		v := n.machine.View()
		defer v.Close()
		relay, _ := v.Relay() // failures of the store are reported elsewhere
		return relay.Address
	}
	endpoint := gateway.Endpoint{
		Listen: n.settings.WebDAVListen, PublicURL: n.settings.WebDAVURL, Proxy: n.settings.WebDAVProxy,
		CertFile: n.fromHome(n.settings.WebDAVCert), KeyFile: n.fromHome(n.settings.WebDAVKey),
	}
	n.public = public.New(public.Options{
		Dir: n.home.Path(home.PublicDir), Self: n.self, Listen: listener.Addr().(*net.TCPAddr).AddrPort(),
		Gateway: n.gateway, Book: n.addresses, LocalAddresses: discovery.LocalAddresses, Relay: relayAddress,
		RelayStatus: n.relay.Status, Mapper: n.mapper, Changed: n.changes.Notify, Log: n.log,
		Endpoint: endpoint, SaveEndpoint: func(e gateway.Endpoint) error { return saveEndpoint(n.home, e) },
	})
}

// saveEndpoint stores e in the former settings. That way there is only one record of it, which earlier releases
// read too. The zero endpoint removes them.
func saveEndpoint(h home.Dir, e gateway.Endpoint) error {
	proxy := ""
	if e.Proxy.IsValid() {
		proxy = e.Proxy.String()
	}
	var changes []config.Change
	for _, setting := range []struct{ key, value string }{
		{"webdav_listen", e.Listen}, {"webdav_url", e.PublicURL}, {"webdav_proxy", proxy},
		{"webdav_cert", e.CertFile}, {"webdav_key", e.KeyFile},
	} {
		change, err := config.Set(setting.key, setting.value)
		if err != nil {
			return err
		}
		changes = append(changes, change)
	}
	return config.Edit(string(h), changes...)
}
