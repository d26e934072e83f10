package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

const (
	useRelay   = "run `lockstep relay serve` on a rented server and point the name at that"
	forward443 = "in the router's settings, forward external TCP port 443 to {detail}, port {count:plain}"
	setRecord  = "at your DNS provider, set the name's only A record to "
	dynamicDNS = ", and allow a few minutes; if that address changes, turn on dynamic DNS in the router"
)

var reachMessages = table{
	reason.ValidationSkipped: {
		text: "{cause}",
		hint: "{cause:hint}; then try again (if nothing has changed, the certificate authority is asked anyway)",
	},
	reason.ValidationFailed: {text: "{cause} (the certificate authority says: {detail})"},

	reason.NameNotFound: {
		text: "the name {detail} has no address",
		hint: "check its spelling; {cause:hint}",
	},
	reason.NameNotChecked: {
		text: "this machine cannot look up {detail}, so it cannot tell where the name leads",
		hint: "check its internet connection and the name's DNS records",
	},
	reason.NameElsewhere: {text: "the name leads to {detail}, but {cause}"},
	reason.NameNotPublic: {text: "the name leads to {detail}, which cannot be reached from the internet"},
	reason.NameOutdated: {
		text: "the certificate authority tried {detail}, which is not where the name leads from here",
		hint: "check the name's records at your DNS provider; if you have just changed them, wait a few minutes",
	},
	reason.WebPortClosed: {text: "the name is right, but port 443 of {detail} is closed, {cause}"},
	reason.PortOrNameWrong: {
		text: "port 443 of {detail} does not lead to this machine; " +
			"the cause may be a closed port, a wrong name or carrier-grade NAT",
		hint: "{cause:hint}; if you have, look up the internet address on the router's status page; " +
			"if that starts with 10, 100.64 to 100.127, 172.16 to 172.31 or 192.168, " + useRelay +
			"; if it is any other than {detail}, point the name at it",
	},
	reason.OtherDevice: {
		text: "another device or program answers on port 443 of {detail}, such as the router's own page",
		hint: "if the name should lead there, move that service to another port; then {cause:hint}",
	},
	reason.ClosedOutside: {
		text: "port 443 of {detail} leads to this machine from here, but not from the internet",
		hint: "allow it from all countries in the router and any firewall; if the provider blocks it, " + useRelay,
	},
	reason.IPv6Unreachable: {
		text: "the name also has the IPv6 address {detail}, where port 443 does not lead to this machine",
		hint: "delete the name's AAAA record at your DNS provider, and turn off IPv6 updates in dynamic DNS",
	},
	reason.IPv6Only: {
		text: "the name has only the IPv6 address {detail}, where port 443 does not lead to this machine",
		hint: "delete its AAAA record; {cause:hint}",
	},
	reason.BehindCarrier: {
		text: "no port can be forwarded, because the internet provider shares one public address among its " +
			"customers (carrier-grade NAT; the router has {detail})",
		hint: "ask the provider for a public IPv4 address, or " + useRelay,
	},
	reason.BehindTwoNATs: {
		text: "the router is behind another router or the provider's NAT (double NAT; it has {detail})",
		hint: "{cause:hint}, and in the outer router's, to {detail}, port 443; if that one is not yours, " + useRelay,
	},
	reason.BehindOtherNAT: {
		text: "the router reports no public address, so it is offline, or behind another router or carrier-grade NAT",
		hint: "if you have two routers, make the outer one forward TCP port 443 to this one, and then, " +
			"{cause:hint}; otherwise ask the provider for a public IPv4 address, or " + useRelay,
	},
	reason.RelaySkipsNode: {
		text: "the name leads to the relay, which does not pass visitors to this machine",
		hint: "on the relay, run `lockstep relay web {detail}`; if you have, see `lockstep relay status` here",
	},
	reason.RelayPortClosed: {
		text: "the name leads to the relay, but port 443 of {detail} does not answer",
		hint: "start the relay with `lockstep relay serve --listen :443`, and allow that port in its firewall",
	},
	reason.LocalNameWrong: {
		text: "on this network, the name has the private address {detail}, where port 443 does not lead to Lockstep",
		hint: "remove that address from the local DNS server, the hosts file or the name's records",
	},
	reason.NoHairpin: {
		text: "links open from the internet but not from this network, because the router does not pass " +
			"connections to {detail} back inside (no hairpin NAT)",
		hint: "turn on \"NAT loopback\" or \"NAT reflection\" in the router's settings; " +
			"if it has neither, use mobile data at home, or " + useRelay,
	},
	reason.ClosedInside: {
		text: "port 443 of {detail} does not lead to this machine from here; " +
			"only a try from outside can tell whether it is closed or the router lacks hairpin NAT",
		hint: "open a link over mobile data; if that works, turn on \"NAT loopback\" in the router; " +
			"if not, check that the router's status page shows {detail}, and {cause:hint}",
	},

	reason.PointNameAt: {
		text: "this network's public address is {detail}",
		hint: setRecord + "{detail}" + dynamicDNS,
	},
	reason.PointNameHome: {
		text: "this network's public address is unknown",
		hint: setRecord + "the internet address on the router's status page" + dynamicDNS,
	},
	reason.PointNameRelay: {
		text: "the relay's address is {detail}",
		hint: setRecord + "the relay's address, {detail}, and allow a few minutes",
	},
	reason.ForwardOrMap: {
		text: "and the router has not been asked to forward it",
		hint: forward443 + ", or repeat `lockstep public on` with the name and --map-port to ask the router for that",
	},
	reason.ForwardByHand:  {text: "and the router does not forward it by itself", hint: forward443},
	reason.ForwardRefused: {text: "and {cause}", hint: forward443},
	reason.ForwardBlocked: {
		text: "although the router has agreed to forward it",
		hint: "allow TCP port {count:plain} in this machine's firewall; if the provider blocks port 443, " + useRelay,
	},
	reason.RedirectPort: {
		text: "because this machine listens on port {count:plain}",
		hint: "redirect TCP port 443 to port {count:plain} in this machine's firewall, and allow both (on Linux, " +
			"until it restarts: " +
			"`sudo iptables -t nat -A PREROUTING -d {detail} -p tcp --dport 443 -j DNAT --to {detail}:{count:plain}` and " +
			"`sudo iptables -t nat -A OUTPUT -d {detail} -p tcp --dport 443 -j DNAT --to {detail}:{count:plain}`)",
	},
	reason.OpenFirewall: {
		text: "although this machine listens there",
		hint: "allow TCP port 443 in the firewalls of this machine and its provider",
	},
	reason.NoDefaultRoute: {text: "because this machine has no IPv4 route", hint: "connect it to the router"},
	reason.ListenElsewhere: {
		text: "because this machine listens only on {detail}",
		hint: "run `lockstep config set listen 0.0.0.0:{count:plain}` and `lockstep restart`",
	},
}
