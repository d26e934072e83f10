package public

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	// selfSignedLifetime stays below the 825 days that Apple documents as its limit.
	selfSignedLifetime = 820 * 24 * time.Hour
	// maxFormerAddresses is how many earlier addresses a self-signed certificate keeps, so that a laptop that
	// moves between a few networks keeps its certificate.
	maxFormerAddresses = 7
)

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
	const margin = 24 * time.Hour // for clocks that are wrong
	addresses := []net.IP{address.AsSlice()}
	if previous != nil && now.Add(margin).Before(previous.Leaf.NotAfter) {
		if previous.Leaf.VerifyHostname(address.String()) == nil {
			return previous, nil
		}
		former := previous.Leaf.IPAddresses
		addresses = append(addresses, former[:min(len(former), maxFormerAddresses)]...)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	// It is not an authority, so a device that is told to trust it trusts nothing else.
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Lockstep"}, IPAddresses: addresses, BasicConstraintsValid: true,
		NotBefore: now.Add(-margin), NotAfter: now.Add(selfSignedLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create a certificate: %w", err)
	}
	return newKeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), key)
}
