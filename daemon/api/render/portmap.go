package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

const otherWaysIn = "use a VPN, or " + setUpRelay

var portMappingMessages = table{
	reason.NoPublicAddress: {
		text: "no machine has a public address, which matters only for syncing away from this network",
		hint: "to have the router forward a port, run `lockstep config set port_mapping true` " +
			"and `lockstep restart` on a machine that stays here; or " + setUpRelay,
	},
	reason.MappingPending:  {text: "this machine is asking the router to forward a port"},
	reason.PortMapped:      {text: "the router forwards {detail} to this machine"},
	reason.MappingUnneeded: {text: "no port mapping is needed, because this machine has the public address {detail}"},
	reason.MappingWrongInterface: {
		text: "no port is mapped, because this machine listens only on {detail}, which does not lead to the router",
		hint: FixListen,
	},
	reason.RouterSilent: {
		text: "no router answers requests to forward a port",
		hint: "turn on UPnP or NAT-PMP in the router's settings, or forward a port by hand " +
			"and run `lockstep config set advertise HOST:PORT`",
	},
	reason.RouterRefused: {
		text: "the router refuses to forward a port ({detail})",
		hint: "allow this machine to map ports in the router's settings, or forward a port by hand " +
			"and run `lockstep config set advertise HOST:PORT`",
	},
	reason.CarrierNAT: {
		text: "port mapping cannot help, because the internet provider shares one public address among its customers (carrier-grade NAT; the router has {detail})",
		hint: "ask the provider for a public IPv4 address, " + otherWaysIn,
	},
	reason.DoubleNAT: {
		text: "port mapping cannot help, because the router is behind another router or the provider's NAT (double NAT; it has the private address {detail})",
		hint: "if the outer router is yours, put it in bridge mode or connect this machine to it; otherwise " + otherWaysIn,
	},
	reason.RouterNotPublic: {
		text: "port mapping cannot help, because the router reports no public address: it is offline, or behind another router or carrier-grade NAT",
		hint: "if it is online, ask the provider for a public IPv4 address, " + otherWaysIn,
	},
}
