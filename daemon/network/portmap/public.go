package portmap

import (
	"net"
	"net/netip"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
)

// carrierRanges are used between a provider's NAT and its customers. See RFC 6598 and RFC 6333.
var carrierRanges = []netip.Prefix{netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24")}

// reservedRanges are not routed on the internet, although package netip calls them global.
var reservedRanges = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("240.0.0.0/4"),
}

func within(ranges []netip.Prefix, ip netip.Addr) bool {
	return slices.ContainsFunc(ranges, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// IsPublicIP reports whether ip is an IPv4 address that is routed on the internet.
func IsPublicIP(ip netip.Addr) bool {
	if !ip.Is4() || !ip.IsGlobalUnicast() || ip.IsPrivate() {
		return false
	}
	return !within(carrierRanges, ip) && !within(reservedRanges, ip)
}

// checkExternalIP explains why the internet cannot reach a router that has ip, or returns nil.
func checkExternalIP(ip netip.Addr) error {
	switch {
	case IsPublicIP(ip):
		return nil
	case within(carrierRanges, ip):
		return failure(reason.CarrierNAT.Code(), ip.String())
	case ip.Is4() && ip.IsPrivate():
		return failure(reason.DoubleNAT.Code(), ip.String())
	}
	return failure(reason.RouterNotPublic.Code(), "")
}

// IsPublic reports whether a host:port can probably be reached from any network. An IPv6 address
// does not count, because home routers usually block it and many networks lack IPv6.
func IsPublic(address string) bool {
	host, _, err := net.SplitHostPort(addrbook.Endpoint(address))
	if err != nil {
		return false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return IsPublicIP(ip)
	}
	return !addrbook.IsLocalName(host)
}

// Advice returns why a machine on another network may be unable to connect to any member, or nil if
// there is nothing to say. It takes the result of Mapper.Status, the host:port that this node listens
// on, and the addresses of all members.
func Advice(mapping *api.PortMapping, listen string, addresses []string) *reason.Reason {
	if slices.ContainsFunc(addresses, IsPublic) {
		return nil
	}
	if mapping != nil {
		if mapping.State == api.MappingFailed || mapping.State == api.MappingPending {
			return mapping.Cause
		}
		return nil
	}
	if bound, err := netip.ParseAddrPort(listen); err != nil || bound.Addr().IsLoopback() {
		return nil
	}
	return reason.NoPublicAddress()
}
