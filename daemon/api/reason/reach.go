package reason

import (
	"runtime"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
)

const useRelay = "set up a relay on a rented server and point the name at that"

const forward443 = "in the router's settings, forward external TCP port 443 to {detail}, port {count:plain}"

const setRecord = "at your DNS provider, set the name's only A record to "

const dynamicDNS = ", and allow a few minutes; if that address changes, turn on dynamic DNS in the router"

// Why there is no certificate.
var (
	// cause: one of the reasons below.
	ValidationSkipped = define1("validation_skipped", cause, Message{
		Text:   "{cause}",
		Advice: "{cause:hint}; when you try again, the certificate authority is asked even if nothing has changed",
	})
	// the Cause of ValidationFailed if none of those is known
	NotReached = define("not_reached", Message{
		Text:    "the certificate authority could not reach this machine",
		Advice:  "check that the name has the address of your router or relay, and that port 443 there leads to this machine's sync port",
		Actions: do(action.ServeLinks().If("then")),
	})
)

// Why visitors cannot reach a machine's web site. An address is the one that the site's name leads to, unless noted.
var (
	// cause: a remedy.
	NameNotFound = define2("name_not_found", text("host"), cause, Message{
		Severity: SeverityError,
		Text:     "the name {host} has no address",
		Advice:   "check its spelling; {cause:hint}",
	})
	NameNotChecked = define1("name_not_checked", text("host"), Message{
		Text:   "this machine cannot look up {host}, so it cannot tell where the name leads",
		Advice: "check its internet connection and the name's DNS records",
	})
	// cause: a remedy.
	NameElsewhere = define2("name_elsewhere", text("address"), cause, Message{
		Severity: SeverityError,
		Text:     "the name leads to {address}, but {cause}",
	})
	// cause: a remedy.
	NameNotPublic = define2("name_not_public", text("address"), cause, Message{
		Text: "the name leads to {address}, which cannot be reached from the internet",
	})
	// address: the address that the authority tried.
	NameOutdated = define1("name_outdated", text("address"), Message{
		Text:   "the certificate authority tried {address}, which is not where the name leads from here",
		Advice: "check the name's records at your DNS provider; if you have just changed them, wait a few minutes",
	})
	// cause: a remedy.
	WebPortClosed = define2("web_port_closed", text("address"), cause, Message{
		Text: "the name is right, but port 443 of {address} is closed, {cause}",
	})
	// cause: a remedy.
	PortOrNameWrong = define2("port_or_name_wrong", text("address"), cause, Message{
		Text: "port 443 of {address} does not lead to this machine; " +
			"the cause may be a closed port, a wrong name or carrier-grade NAT",
		Advice: "{cause:hint}; if you have, look up the internet address on the router's status page; " +
			"if that starts with 10, 100.64 to 100.127, 172.16 to 172.31 or 192.168, " + useRelay +
			"; if it is any other than {address}, point the name at it",
		Actions: do(setUpRelay),
	})
	// cause: a remedy.
	OtherDevice = define2("other_device", text("address"), cause, Message{
		Text:   "another device or program answers on port 443 of {address}, such as the router's own page",
		Advice: "if the name should lead there, move that service to another port; then {cause:hint}",
	})
	ClosedOutside = define1("closed_outside", text("address"), Message{
		Text:    "port 443 of {address} leads to this machine from here, but not from the internet",
		Advice:  "allow it from all countries in the router and any firewall; if the provider blocks it, " + useRelay,
		Actions: do(setUpRelay),
	})
	IPv6Unreachable = define1("ipv6_unreachable", text("address"), Message{
		Severity: SeverityError,
		Text:     "the name also has the IPv6 address {address}, where port 443 does not lead to this machine",
		Advice:   "delete the name's AAAA record at your DNS provider, and turn off IPv6 updates in dynamic DNS",
	})
	// cause: a remedy.
	IPv6Only = define2("ipv6_only", text("address"), cause, Message{
		Severity: SeverityError,
		Text:     "the name has only the IPv6 address {address}, where port 443 does not lead to this machine",
		Advice:   "delete its AAAA record; {cause:hint}",
	})
	BehindCarrier = define1("behind_carrier_nat", text("address"), Message{
		Severity: SeverityError,
		Text: "no port can be forwarded, because the internet provider shares one public address among its " +
			"customers (carrier-grade NAT; the router has {address})",
		Advice:  "ask the provider for a public IPv4 address, or " + useRelay,
		Actions: do(setUpRelay),
	})
	// cause: a remedy.
	BehindTwoNATs = define2("behind_double_nat", text("address"), cause, Message{
		Text:    "the router is behind another router or the provider's NAT (double NAT; it has {address})",
		Advice:  "{cause:hint}, and in the outer router's, to {address}, port 443; if that one is not yours, " + useRelay,
		Actions: do(setUpRelay),
	})
	// cause: a remedy.
	BehindOtherNAT = define1("behind_other_nat", cause, Message{
		Text: "the router reports no public address, so it is offline, or behind another router or carrier-grade NAT",
		Advice: "if you have two routers, make the outer one forward TCP port 443 to this one, and then, " +
			"{cause:hint}; otherwise ask the provider for a public IPv4 address, or " + useRelay,
		Actions: do(setUpRelay),
	})
	// machine: this node's ID.
	RelaySkipsNode = define1("relay_skips_node", text("machine"), Message{
		Severity: SeverityError,
		Text:     "the name leads to the relay, which does not pass visitors to this machine",
		Advice:   "tell the relay to pass them on",
		Actions: do(
			action.Shell("lockstep relay web %s", "{machine}").At("on the relay"),
			action.Shell("lockstep relay status").If("if you have").At("here"),
		),
	})
	RelayPortClosed = define1("relay_port_closed", text("address"), Message{
		Severity: SeverityError,
		Text:     "the name leads to the relay, but port 443 of {address} does not answer",
		Advice:   "start the relay on port 443, and allow that port in its firewall",
		Actions:  do(action.Shell("lockstep relay serve --listen :443").Called("have Lockstep listen on port 443").At("on the relay")),
	})
	LocalNameWrong = define1("local_name_wrong", text("address"), Message{
		Text:   "on this network, the name has the private address {address}, where port 443 does not lead to Lockstep",
		Advice: "remove that address from the local DNS server, the hosts file or the name's records",
	})
	NoHairpin = define1("no_hairpin", text("address"), Message{
		Text: "links open from the internet but not from this network, because the router does not pass " +
			"connections to {address} back inside (no hairpin NAT)",
		Advice: "turn on \"NAT loopback\" or \"NAT reflection\" in the router's settings; " +
			"if it has neither, use mobile data at home, or " + useRelay,
		Actions: do(setUpRelay),
	})
	// cause: a remedy.
	ClosedInside = define2("closed_inside", text("address"), cause, Message{
		Text: "port 443 of {address} does not lead to this machine from here; " +
			"only a try from outside can tell whether it is closed or the router lacks hairpin NAT",
		Advice: "open a link over mobile data; if that works, turn on \"NAT loopback\" in the router; " +
			"if not, check that the router's status page shows {address}, and {cause:hint}",
	})
)

// Remedies for those. In the ones that forward a port, address is this machine's, and count is its port.
var (
	PointNameAt = define1("point_name_at", text("address"), Message{
		Text:   "this network's public address is {address}",
		Advice: setRecord + "{address}" + dynamicDNS,
	})
	PointNameHome = define("point_name_home", Message{
		Text:   "this network's public address is unknown",
		Advice: setRecord + "the internet address on the router's status page" + dynamicDNS,
	})
	PointNameRelay = define1("point_name_relay", text("address"), Message{
		Text:   "the relay's address is {address}",
		Advice: setRecord + "the relay's address, {address}, and allow a few minutes",
	})
	ForwardOrMap = define2("forward_or_map", text("address"), count, Message{
		Text:    "and the router has not been asked to forward it",
		Advice:  forward443,
		Actions: do(action.TerminalAdvice("or repeat `lockstep public on` with the name and --map-port to ask the router for that")),
	})
	ForwardByHand = define2("forward_by_hand", text("address"), count, Message{
		Text:   "and the router does not forward it by itself",
		Advice: forward443,
	})
	// cause: RouterRefused.
	ForwardRefused = define3("forward_refused", text("address"), count, cause, Message{
		Text:   "and {cause}",
		Advice: forward443,
	})
	ForwardBlocked = define1("forward_blocked", count, Message{
		Text:      "although the router has agreed to forward it",
		Advice:    "allow TCP port {count:plain} in this machine's firewall; if the provider blocks port 443, " + useRelay,
		OnWindows: AdviceWindowsFirewall + ", for TCP port {count:plain}; if the provider blocks port 443, " + useRelay,
		Actions:   do(setUpRelay),
	})
	RedirectPort = define2("redirect_port", text("address"), count, Message{
		Text:   "because this machine listens on port {count:plain}",
		Advice: "redirect TCP port 443 to port {count:plain} in this machine's firewall, and allow both",
		OnWindows: "redirect TCP port 443 to port {count:plain}, " +
			"and allow it in Windows Security > Firewall & network protection > Advanced settings > Inbound Rules",
		OnMacOS: "have the router forward TCP port 443 to port {count:plain} of {address}, or " + useRelay,
		Actions: redirectCommands(),
	})
	OpenFirewall = define("open_firewall", Message{
		Text:      "although this machine listens there",
		Advice:    "allow TCP port 443 in the firewalls of this machine and its provider",
		OnWindows: AdviceWindowsFirewall + ", and allow TCP port 443 in the firewall of this machine's provider",
	})
	NoDefaultRoute = define("no_default_route", Message{
		Text:   "because this machine has no IPv4 route",
		Advice: "connect it to the router",
	})
	// address: the address that this machine listens on.
	ListenElsewhere = define2("listen_elsewhere", text("address"), count, Message{
		Text:    "because this machine listens only on {address}",
		Advice:  "have this machine listen on all its addresses",
		Actions: do(action.Shell("lockstep config set listen 0.0.0.0:%s", "{count}"), Restart),
	})
)

// redirectCommands returns the actions of RedirectPort on this system.
func redirectCommands() []action.Action {
	switch runtime.GOOS {
	case "linux":
		return do(
			action.Shell("sudo iptables -t nat -A PREROUTING -d %s -p tcp --dport 443 -j DNAT --to %s:%s",
				"{address}", "{address}", "{count}").Called("have the firewall pass visitors from port 443 to port {count:plain}").
				If("to redirect it until the next restart"),
			action.Shell("sudo iptables -t nat -A OUTPUT -d %s -p tcp --dport 443 -j DNAT --to %s:%s",
				"{address}", "{address}", "{count}").Called("do the same for connections that start").If("then"),
		)
	case "windows":
		return do(action.Shell("netsh interface portproxy add v4tov4 listenport=443 connectaddress=%s connectport=%s",
			"{address}", "{count}").At("in a terminal that runs as administrator"))
	}
	return nil
}
