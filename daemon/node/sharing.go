package node

import (
	"context"
	"net"
	"strconv"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/daemon/network/discovery"
	"github.com/lockstep-sync/lockstep/daemon/node/shareadmin"
	"github.com/lockstep-sync/lockstep/daemon/share/host"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
	"github.com/lockstep-sync/lockstep/daemon/web/appmeta"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
	"github.com/lockstep-sync/lockstep/daemon/web/public"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
	"github.com/lockstep-sync/lockstep/daemon/web/ui"
	"github.com/lockstep-sync/lockstep/meta"
)

// sharingLayer serves those who are not members: guests, and visitors with a login, a link or a device.
// The node of an accepted share builds this layer too, but never runs it, and has no endpoint.
type sharingLayer struct {
	receiver *transfer.Receiver
	host     *host.Server // serves the guests of this cluster's folders
	// revocations knows which machines still grant access that was taken away here.
	revocations *site.Revocations
	appGate     *appgate.Gate   // remembers what people's apps have seen
	access      *access.Shares  // admits logins, links and devices
	gateway     *gateway.Server // answers WebDAV and links
	uploads     shareadmin.Uploads
	public      *public.Service // lets visitors reach the gateway
}

// newSharingLayer returns a layer that must be closed.
func newSharingLayer(
	env *environment, stores *storeLayer, network *networkLayer, consensus *consensusLayer, folders *folderLayer,
	storage *storageLayer, hist *historyLayer, web webUI,
) *sharingLayer {
	l := &sharingLayer{}
	puller := consensus.newPuller()
	waitLeader := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout) // the guest can then try another member
		defer cancel()
		return consensus.quorum.WaitLeader(ctx)
	}
	l.receiver = transfer.NewReceiver(transfer.ReceiverOptions{
		Machine: stores.machine, Chunks: stores.chunks, Peers: puller, Proposer: consensus.proposer,
		WaitLeader: waitLeader, Collect: storage.collector.Collect, Dir: env.spoolDir(), Reserve: env.settings.Reserve,
		Cache: storage.collector, Now: consensus.quorum.LeaderTime,
	})
	up, down := network.peers.Objects.Limits()
	l.host = host.New(host.Options{
		Listener: network.transport.GuestListener(), Machine: stores.machine, Local: stores.local, Raft: consensus.raft,
		Members: network.members, Quorum: consensus.quorum, Contact: consensus.contact, Peers: network.peers.Presence,
		Pauses: network.peers.Pauses, Limits: protocol.Limits{Up: up, Down: down}, Proposer: consensus.proposer,
		Addresses: network.addresses, Changed: env.changes.Notify, Log: env.log,
		Source: &transfer.Source{Machine: stores.machine, Chunks: stores.chunks, Peers: puller}, Receiver: l.receiver,
		Keepers: folders.keepers, Superseded: storage.backups.Superseded, StatusChanged: env.changes.Changed,
	})
	l.revocations = site.NewRevocations(site.RevocationOptions{
		Machine: stores.machine, Local: stores.local, Members: network.members, Quorum: consensus.quorum,
		Presence: network.peers.Presence, Changed: env.changes.Notify, Log: env.log,
	})

	l.appGate = newAppGate(env, stores, consensus, folders, storage)
	l.access = access.New(accessOptions(env, stores, consensus, storage, hist, l.receiver, l.host, l.appGate))
	l.gateway = newGateway(env, l.access, web)
	l.uploads = shareadmin.Uploads{
		Machine: stores.machine, Folders: folders.registry, Stores: []*resumable.Store{l.access.Uploads()},
	}
	if web.server != nil {
		l.uploads.Stores = append(l.uploads.Stores, web.server.Uploads())
	}
	l.public = newPublic(env, stores, network, l.gateway)

	network.handlers.isGuest = l.host.IsGuest
	network.handlers.serveWeb = l.public.ServeWeb
	network.handlers.redirectHTTP = l.public.RedirectHTTP
	network.handlers.networkChanged = func() { env.role.networkChanged(network, l) }
	return l
}

func (l *sharingLayer) close() { l.public.Close() }

// webUI describes the owner's web UI, which belongs to the daemon and outlives the node.
type webUI struct {
	server      *ui.Server // nil if the web UI is off
	defaultPort uint16
}

func accessOptions(
	env *environment, stores *storeLayer, consensus *consensusLayer, storage *storageLayer, hist *historyLayer,
	receiver *transfer.Receiver, guests *host.Server, apps *appgate.Gate,
) access.Options {
	return access.Options{
		Machine: meta.SharedState{StateMachine: stores.machine},
		Reader:  hist.reader, Writer: hist.writer, Arranger: hist.arranger, Receiver: receiver,
		Now: consensus.quorum.LeaderTime, CheckInformed: guests.CheckInformed, Touch: guests.Touch, Apps: apps,
		History: hist.history.ForShares(), Rewind: hist.rewind, Conflicts: hist.conflicts, Photos: hist.photos,
		Alerts: consensus.alerts, LastContact: guests.LastContact, Log: env.log,
		HasLeader: func() bool { return !consensus.quorum.Leader().IsZero() },
		Spool:     spool.Dir{Path: env.spoolDir(), Reserve: env.settings.Reserve, Cache: storage.collector},
		AppMeta: appmeta.New(appmeta.Options{
			Self: env.self, Machine: stores.machine, Chunks: stores.chunks, Local: stores.local.KV(), Log: env.log,
		}),
		Uploads: resumable.Open(spool.Dir{
			Path: env.home.Path(home.SharedUploadsDir), Reserve: env.settings.Reserve, Cache: storage.collector,
		}),
	}
}

// newGateway creates what answers WebDAV and links.
// The web UI's default port is refused too, because a browser may have its token even while it is off.
func newGateway(env *environment, shares *access.Shares, web webUI) *gateway.Server {
	uiPorts := []string{strconv.Itoa(int(web.defaultPort))}
	listen := env.settings.UIListen
	if web.server != nil {
		listen = web.server.Address()
	}
	if _, port, err := net.SplitHostPort(listen); err == nil {
		uiPorts = append(uiPorts, port)
	}
	return gateway.New(gateway.Options{
		UIURL: env.settings.UIURL, UIPorts: uiPorts, Shares: shares, App: ui.NewPublic(shares), Log: env.log,
	})
}

// newPublic creates what lets visitors reach server.
func newPublic(env *environment, stores *storeLayer, network *networkLayer, server *gateway.Server) *public.Service {
	relayAddress := func() string {
		v := stores.machine.View()
		defer v.Close()
		relay, _ := v.Relay() // failures of the store are reported elsewhere
		return relay.Address
	}
	endpoint := gateway.Endpoint{
		Listen: env.settings.WebDAVListen, PublicURL: env.settings.WebDAVURL, Proxy: env.settings.WebDAVProxy,
		CertFile: env.fromHome(env.settings.WebDAVCert), KeyFile: env.fromHome(env.settings.WebDAVKey),
	}
	return public.New(public.Options{
		Dir: env.home.Path(home.PublicDir), Self: env.self, Listen: network.listen,
		Gateway: server, Book: network.addresses, LocalAddresses: discovery.LocalAddresses, Relay: relayAddress,
		RelayStatus: network.relay.Status, Mapper: network.mapper, Changed: env.changes.Notify, Log: env.log,
		Endpoint: endpoint, SaveEndpoint: func(e gateway.Endpoint) error { return saveEndpoint(env.home, e) },
	})
}

// saveEndpoint stores e in config.toml. The zero endpoint removes them.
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
