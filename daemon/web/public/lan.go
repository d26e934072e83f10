package public

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/selfsigned"
)

// maxFormerAddresses is how many earlier addresses a self-signed certificate keeps, so that a laptop that
// moves between a few networks keeps its certificate.
const maxFormerAddresses = 7

func isLocalAddress(ip netip.Addr) bool {
	return ip.IsPrivate() || ip.IsLoopback() || ip.IsLinkLocalUnicast()
}

// isFromLAN reports whether both ends of a connection have addresses that the internet does not route.
func isFromLAN(c net.Conn) bool {
	remote := connlimit.PeerAt(c.RemoteAddr().String())
	local := connlimit.PeerAt(c.LocalAddr().String())
	return isLocalAddress(remote) && isLocalAddress(local)
}

// lanAddress returns where the local network reaches the sync port, or zero. It is not a name, because
// not every phone resolves those of mDNS.
func (o Options) lanAddress() netip.Addr {
	candidates := []netip.Addr{o.Listen.Addr().Unmap()}
	if candidates[0].IsUnspecified() {
		candidates = o.LocalAddresses()
	}
	if i := slices.IndexFunc(candidates, isLocalAddress); i >= 0 {
		return candidates[i].WithZone("")
	}
	return netip.Addr{}
}

// selfSigned returns a certificate for address. That is previous, which may be nil, if it will do.
func selfSigned(previous *keyPair, address netip.Addr, now time.Time) (*keyPair, error) {
	addresses := []net.IP{address.AsSlice()}
	if previous != nil && selfsigned.IsCurrent(previous.Leaf, now) {
		if previous.Leaf.VerifyHostname(address.String()) == nil {
			return previous, nil
		}
		former := previous.Leaf.IPAddresses
		addresses = append(addresses, former[:min(len(former), maxFormerAddresses)]...)
	}
	text, err := selfsigned.New(addresses, now)
	if err != nil {
		return nil, err
	}
	pair := new(keyPair)
	if err := pair.UnmarshalText(text); err != nil {
		return nil, fmt.Errorf("read the new certificate: %w", err)
	}
	return pair, nil
}
