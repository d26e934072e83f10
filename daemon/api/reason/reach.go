package reason

// Why there is no certificate.
const (
	ValidationSkipped Code = "validation_skipped" // Cause (one of the reasons below)
	NotReached        Code = "not_reached"        // the Cause of ValidationFailed if none of those is known
)

// Why visitors cannot reach a machine's web site. Detail is the address that its name leads to, unless noted.
const (
	NameNotFound    Code = "name_not_found"     // Detail (the name), Cause (a remedy)
	NameNotChecked  Code = "name_not_checked"   // Detail (the name)
	NameElsewhere   Code = "name_elsewhere"     // Cause (a remedy)
	NameNotPublic   Code = "name_not_public"    // Cause (a remedy)
	NameOutdated    Code = "name_outdated"      // Detail (the address that the authority tried)
	WebPortClosed   Code = "web_port_closed"    // Cause (a remedy)
	PortOrNameWrong Code = "port_or_name_wrong" // Cause (a remedy)
	OtherDevice     Code = "other_device"       // Cause (a remedy)
	ClosedOutside   Code = "closed_outside"
	IPv6Unreachable Code = "ipv6_unreachable"
	IPv6Only        Code = "ipv6_only"          // Cause (a remedy)
	BehindCarrier   Code = "behind_carrier_nat" // Detail (the router's address)
	BehindTwoNATs   Code = "behind_double_nat"  // Detail (the router's address), Cause (a remedy)
	BehindOtherNAT  Code = "behind_other_nat"   // Cause (a remedy)
	RelaySkipsNode  Code = "relay_skips_node"   // Detail (this node's ID)
	RelayPortClosed Code = "relay_port_closed"
	LocalNameWrong  Code = "local_name_wrong"
	NoHairpin       Code = "no_hairpin"
	ClosedInside    Code = "closed_inside" // Cause (a remedy)
)

// Remedies for those. The ones that forward a port have Detail (this machine's address) and Count (its port).
const (
	PointNameAt     Code = "point_name_at" // Detail (an address)
	PointNameHome   Code = "point_name_home"
	PointNameRelay  Code = "point_name_relay" // Detail (the relay's address)
	ForwardOrMap    Code = "forward_or_map"
	ForwardByHand   Code = "forward_by_hand"
	ForwardRefused  Code = "forward_refused" // Cause (RouterRefused)
	ForwardBlocked  Code = "forward_blocked"
	RedirectPort    Code = "redirect_port"
	OpenFirewall    Code = "open_firewall"
	NoDefaultRoute  Code = "no_default_route"
	ListenElsewhere Code = "listen_elsewhere" // Detail (the address that this machine listens on), Count
)
