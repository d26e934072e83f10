package reach

import (
	"net/netip"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Answer is who takes this machine's connection to port 443 of an address.
type Answer int

// The results of a probe.
const (
	Nobody Answer = iota
	Stranger
	ThisNode
)

// Record is one address of a name.
type Record struct {
	IP     netip.Addr
	Answer Answer
}

// Facts is what this machine can see of the way to its own web site.
type Facts struct {
	Host   string
	Self   id.Node
	Listen netip.AddrPort
	// Records has IPv4 first. It comes from the local resolver, whose answers may differ from the internet's.
	Records []Record
	// LookupFailed means that the resolver could not say whether there are any.
	LookupFailed bool
	Router       portmap.Survey
	// Relay has the addresses of the cluster's relay.
	Relay []netip.Addr
	// HasIPv6 means that this machine can try IPv6 addresses.
	HasIPv6 bool
	// Challenged means that the authority has recently connected, and no probe has since.
	Challenged bool
}

// Obstacle returns why a validation would almost certainly fail, or nil if it is worth a try. A failed probe is not
// enough, because the router may lack hairpin NAT. Nor is a private address, which may come from split DNS.
func (f Facts) Obstacle() *reason.Reason {
	if f.LookupFailed {
		return nil
	}
	if len(f.Records) == 0 {
		return f.notFound()
	}
	for _, r := range f.Records {
		if f.deadEnd(r) == nil {
			return nil
		}
	}
	return f.deadEnd(f.Records[0])
}

// deadEnd returns why r cannot lead to this node whatever the router forwards, or nil if it might.
func (f Facts) deadEnd(r Record) *reason.Reason {
	switch {
	case r.Answer == ThisNode:
		return nil
	case f.isRelay(r) && r.Answer == Stranger:
		return reason.RelaySkipsNode(f.Self.String())
	case f.isRelay(r), !portmap.IsPublicIP(r.IP):
		return nil
	case f.Router.Obstacle.Is(reason.CarrierNAT):
		return f.behindNAT(r)
	case f.Router.External.IsValid() && f.Router.External != r.IP:
		return about(reason.NameElsewhere.Code(), r, f.nameRemedy())
	}
	return nil
}

// Failure explains a failed validation. It returns nil if it has nothing to add to the authority's words.
func (f Facts) Failure(p Problem) *reason.Reason {
	got := p.outcome()
	if got == unrelated {
		return nil
	}
	if got == noAddress {
		if len(f.Records) > 0 && !slices.ContainsFunc(f.Records, isPublic) {
			return f.notPublic(f.Records[0])
		}
		return f.notFound()
	}
	r, known := f.validated(p.tried())
	if !r.IP.IsValid() {
		return nil
	}
	// With split DNS, the authority's address is the only true one. Otherwise, one of the two is out of date.
	if !known && r.IP.Is4() && slices.ContainsFunc(f.Records, isPublic) {
		return about(reason.NameOutdated.Code(), r, nil)
	}
	if cause := f.deadEnd(r); cause != nil {
		return cause
	}
	// Many routers show their own page to the inside while the port is closed, so the authority's word comes first.
	if got == noHandshake && r.Answer == Stranger {
		got = wrongAnswer
	}
	switch {
	case r.IP.Is6():
		return f.brokenIPv6(r)
	case f.isRelay(r):
		return about(reason.RelayPortClosed.Code(), r, nil)
	case !isPublic(r):
		return f.notPublic(r)
	case r.Answer == ThisNode && got != wrongAnswer:
		return about(reason.ClosedOutside.Code(), r, nil)
	case f.behindNAT(r) != nil:
		return f.behindNAT(r)
	case got == wrongAnswer:
		return about(reason.OtherDevice.Code(), r, f.portRemedy())
	case !f.Router.External.IsValid():
		return about(reason.PortOrNameWrong.Code(), r, f.portRemedy())
	}
	return about(reason.WebPortClosed.Code(), r, f.portRemedy())
}

// validated returns the address that the authority tried, and whether it is among the records. If tried is invalid,
// that is taken to be the first one that fails from here too.
func (f Facts) validated(tried netip.Addr) (_ Record, known bool) {
	for _, r := range f.Records {
		suspect := !tried.IsValid() && r.Answer != ThisNode
		if suspect || r.IP == tried {
			return r, true
		}
	}
	if !tried.IsValid() && len(f.Records) > 0 {
		return f.Records[0], true
	}
	return Record{IP: tried}, false
}

// Warning returns why some or all visitors may be unable to reach a site that has its certificate, or nil.
func (f Facts) Warning() *reason.Reason {
	if f.LookupFailed {
		return reason.NameNotChecked(f.Host)
	}
	if len(f.Records) == 0 {
		return f.notFound()
	}
	for _, r := range f.Records {
		untestable := r.IP.Is6() && !f.HasIPv6
		if r.Answer != ThisNode && !untestable {
			return f.unanswered(r)
		}
	}
	return nil
}

// unanswered explains a failed probe of a site that has worked.
func (f Facts) unanswered(r Record) *reason.Reason {
	if cause := f.deadEnd(r); cause != nil {
		return cause
	}
	switch {
	case r.IP.Is6():
		return f.brokenIPv6(r)
	case f.isRelay(r):
		return about(reason.RelayPortClosed.Code(), r, nil)
	case !isPublic(r):
		return about(reason.LocalNameWrong.Code(), r, nil)
	case r.IP == f.Router.Local && f.Challenged:
		return nil // There is no router, and a firewall's redirect often skips the machine's own connections.
	case f.Challenged:
		return about(reason.NoHairpin.Code(), r, nil)
	}
	return about(reason.ClosedInside.Code(), r, f.portRemedy())
}

func (f Facts) notFound() *reason.Reason {
	return reason.NameNotFound(f.Host, f.nameRemedy())
}

func (f Facts) notPublic(r Record) *reason.Reason {
	// A router that is behind NAT gives its own useless address to dynamic DNS.
	if f.Router.Obstacle.Is(reason.CarrierNAT) || f.Router.Obstacle.Is(reason.RouterNotPublic) {
		return f.behindNAT(r)
	}
	return about(reason.NameNotPublic.Code(), r, f.nameRemedy())
}

func (f Facts) brokenIPv6(r Record) *reason.Reason {
	if len(f.Records) > 0 && f.Records[0].IP.Is6() {
		return about(reason.IPv6Only.Code(), r, f.nameRemedy())
	}
	return about(reason.IPv6Unreachable.Code(), r, nil)
}

// behindNAT returns a reason if the router says that it has no public address, and otherwise nil.
func (f Facts) behindNAT(r Record) *reason.Reason {
	obstacle := f.Router.Obstacle
	switch {
	case obstacle == nil, obstacle.Is(reason.RouterSilent):
		return nil
	case len(f.Relay) > 0:
		return about(reason.NameElsewhere.Code(), r, f.nameRemedy())
	case obstacle.Is(reason.CarrierNAT):
		return reason.BehindCarrier(obstacle.Detail)
	case obstacle.Is(reason.DoubleNAT):
		return reason.BehindTwoNATs(obstacle.Detail, f.portRemedy())
	}
	return about(reason.BehindOtherNAT.Code(), r, f.portRemedy())
}

// nameRemedy says where the name should lead.
func (f Facts) nameRemedy() *reason.Reason {
	switch {
	case len(f.Relay) > 0 && !f.Router.Mapping.Is(reason.PortMapped):
		return reason.PointNameRelay(f.Relay[0].String())
	case f.Router.External.IsValid():
		return reason.PointNameAt(f.Router.External.String())
	case f.Router.Obstacle.Is(reason.CarrierNAT):
		return reason.BehindCarrier(f.Router.Obstacle.Detail)
	}
	return reason.PointNameHome()
}

// portRemedy says how to make port 443 lead to the sync port.
func (f Facts) portRemedy() *reason.Reason {
	local := f.Router.Local
	remedy := reason.ForwardByHand(local.String(), int(f.Listen.Port()))
	switch bound := f.Listen.Addr().Unmap(); {
	case !bound.IsUnspecified() && bound != local:
		remedy.Code = reason.ListenElsewhere.Code()
		remedy.Detail = bound.String()
	case !local.IsValid():
		return reason.NoDefaultRoute()
	case local == f.Router.External && remedy.Count == portmap.WebPort:
		remedy.Code = reason.OpenFirewall.Code()
	case local == f.Router.External:
		remedy.Code = reason.RedirectPort.Code()
	case f.Router.Mapping.Is(reason.PortMapped):
		remedy.Code = reason.ForwardBlocked.Code()
	case f.Router.Mapping.Is(reason.RouterRefused):
		remedy.Code = reason.ForwardRefused.Code()
		remedy.Cause = f.Router.Mapping
	case f.Router.Mapping == nil && f.Router.External.IsValid(): // so the router speaks one of the protocols
		remedy.Code = reason.ForwardOrMap.Code()
	}
	return remedy
}

func (f Facts) isRelay(r Record) bool { return slices.Contains(f.Relay, r.IP) }

func isPublic(r Record) bool { return portmap.IsPublicIP(r.IP) || isPublicIPv6(r.IP) }

func about(code reason.Code, r Record, remedy *reason.Reason) *reason.Reason {
	return &reason.Reason{Code: code, Detail: r.IP.String(), Cause: remedy}
}
