package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

const otherWaysIn = "use a VPN or a relay"

// Actions for machines that cannot reach each other.
var (
	// Restart follows a change of the configuration.
	Restart = action.Shell("lockstep restart").If("then")
	// ListenWide has this machine listen on all its addresses.
	ListenWide  = action.Shell("lockstep config set listen 0.0.0.0:7417")
	advertise   = action.Shell("lockstep config set advertise HOST:PORT").If("if you forward it by hand")
	setUpRelay  = action.Shell("lockstep relay serve").If("to set up a relay").At("on a machine that has a public address")
	relayToken  = action.Shell("lockstep relay token").At(onRelayThenHere)
	rotateRelay = action.Shell("lockstep relay rotate").At(onRelayThenHere)
)

const onRelayThenHere = "on the relay, and the line that it prints on this machine"

// The state of the connection to the relay, and what a removal leaves to do there.
var (
	RelayConnecting = define1("relay_connecting", text("address"), Message{
		Text: "this machine is connecting to the relay at {address}",
	})
	RelayRegistered = define1("relay_registered", text("address"), Message{
		Text: "this machine can be reached through the relay at {address}",
	})
	// address: followed by the error.
	RelayUnreachable = define1("relay_unreachable", text("address"), Message{
		Severity: SeverityWaiting,
		Text:     "this machine cannot reach the relay at {address}",
		Advice: "it keeps trying; if this machine is online, check that the relay is running and that its firewall " +
			"lets that TCP port in",
	})
	RelayWrongKey = define1("relay_wrong_key", text("address"), Message{
		Text:    "something other than your relay answers at {address}",
		Advice:  "if this network has a sign-in page, open it",
		Actions: do(relayToken.If("if the relay was set up anew")),
	})
	RelayWrongSecret = define1("relay_wrong_secret", text("address"), Message{
		Text:    "the relay at {address} has a new secret",
		Actions: do(relayToken),
	})
	RelayFull = define1("relay_full", text("address"), Message{
		Text:    "the relay at {address} has no room for more machines",
		Actions: do(rotateRelay.If("if others may know its secret")),
	})
	// nodes: the removed machine.
	RelaySecretKnown = define2("relay_secret_known", nodes, text("address"), Message{
		Text:    "{author} still knows the secret of the relay at {address}",
		Actions: do(rotateRelay),
	})
	// nodes: the removed machine.
	RelayWebKept = define1("relay_web_kept", nodes, Message{
		Text: "the relay may still send visitors of your links and logins to {author}",
		Actions: do(
			action.Shell("lockstep relay web off").At("on the relay"),
			action.ServeLinks().If("then").At("on the machine that takes over"),
		),
	})
)

// The state of port mapping, and why machines on other networks may be unable to connect.
var (
	NoPublicAddress = define("no_public_address", Message{
		Text: "no machine has a public address, which matters only for syncing away from this network",
		Actions: do(
			action.Shell("lockstep config set port_mapping true").If("to have the router forward a port").At("on a machine that stays here"),
			Restart,
			setUpRelay,
		),
	})
	PortMapped = define1("port_mapped", text("address"), Message{Text: "the router forwards {address} to this machine"})
	// address: the machine's public IP address.
	MappingUnneeded = define1("mapping_unneeded", text("address"), Message{
		Text: "no port mapping is needed, because this machine has the public address {address}",
	})
	// address: the IP address that the machine listens on.
	MappingWrongInterface = define1("mapping_wrong_interface", text("address"), Message{
		Text:    "no port is mapped, because this machine listens only on {address}, which does not lead to the router",
		Actions: do(ListenWide, Restart),
	})
	RouterSilent = define("router_silent", Message{
		Text:    "no router answers requests to forward a port",
		Advice:  "turn on UPnP or NAT-PMP in the router's settings, or forward a port by hand",
		Actions: do(advertise),
	})
	RouterRefused = define1("router_refused", text("error"), Message{
		Text:    "the router refuses to forward a port ({error})",
		Advice:  "allow this machine to map ports in the router's settings, or forward a port by hand",
		Actions: do(advertise),
	})
	RouterNotPublic = define("router_not_public", Message{
		Text:    "port mapping cannot help, because the router reports no public address: it is offline, or behind another router or carrier-grade NAT",
		Advice:  "if it is online, ask the provider for a public IPv4 address, or " + otherWaysIn,
		Actions: do(setUpRelay),
	})
	// address: the router's IP address.
	CarrierNAT = define1("carrier_nat", text("address"), Message{
		Text:    "port mapping cannot help, because the internet provider shares one public address among its customers (carrier-grade NAT; the router has {address})",
		Advice:  "ask the provider for a public IPv4 address, or " + otherWaysIn,
		Actions: do(setUpRelay),
	})
	// address: the router's IP address.
	DoubleNAT = define1("double_nat", text("address"), Message{
		Text:    "port mapping cannot help, because the router is behind another router or the provider's NAT (double NAT; it has the private address {address})",
		Advice:  "if the outer router is yours, put it in bridge mode or connect this machine to it; otherwise " + otherWaysIn,
		Actions: do(setUpRelay),
	})
)
