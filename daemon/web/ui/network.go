package ui

// This file has what a Server needs when it listens on the local network. See "The web interface" in
// docs/design/security.md.

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/selfsigned"
)

const (
	// tlsHandshake is the first byte that a TLS client sends.
	tlsHandshake = 0x16
	// tlsRation has room for a client's part of the handshake, or for the largest record.
	tlsRation = 20 << 10
	// subnetsLifetime is how long the list of this machine's subnets is reused, so that a flood stays cheap.
	subnetsLifetime = 5 * time.Second
)

// overlayRange is where Tailscale and similar private networks have their addresses. The internet does not route it.
var overlayRange = netip.MustParsePrefix("100.64.0.0/10")

// localSuffixes end the names that nobody can register on the internet, and that routers and mDNS give out.
var localSuffixes = []string{".local", ".lan", ".home", ".home.arpa", ".internal", ".localdomain"}

// forwardingHeaders are added by proxies, which may have taken the request from the internet.
var forwardingHeaders = []string{
	"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip", "Cf-Connecting-Ip",
}

// localNetwork knows which addresses are nearby. It is safe for concurrent use.
type localNetwork struct {
	mu      sync.Mutex
	subnets []netip.Prefix
	expiry  time.Time
}

// contains reports whether the internet does not route ip, or ip shares an IPv6 /64 with this machine.
// A home network with IPv6 has public addresses. Other public subnets hold strangers: a provider's customers on
// IPv4, or the whole internet on the /16 of 6to4.
func (n *localNetwork) contains(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	if ip.IsPrivate() || ip.IsLoopback() || ip.IsLinkLocalUnicast() || overlayRange.Contains(ip) {
		return true
	}
	if !ip.Is6() {
		return false
	}
	link := connlimit.ClientAt(ip)
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Now().After(n.expiry) {
		n.subnets = ownSubnets()
		n.expiry = time.Now().Add(subnetsLifetime)
	}
	return slices.ContainsFunc(n.subnets, func(subnet netip.Prefix) bool {
		return subnet.Contains(ip) && link.Contains(subnet.Addr())
	})
}

func ownSubnets() (subnets []netip.Prefix) {
	addresses, _ := net.InterfaceAddrs() // Without them, fewer peers are admitted.
	for _, address := range addresses {
		if subnet, err := netip.ParsePrefix(address.String()); err == nil && subnet.Bits() > 0 {
			subnets = append(subnets, subnet)
		}
	}
	return subnets
}

// hasHost reports whether host, which is in lower case, is an address or a name on the local network.
func (n *localNetwork) hasHost(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return n.contains(ip)
	}
	if !strings.Contains(host, ".") {
		return host != ""
	}
	return slices.ContainsFunc(localSuffixes, func(suffix string) bool { return strings.HasSuffix(host, suffix) })
}

func isForwarded(r *http.Request) bool {
	return slices.ContainsFunc(forwardingHeaders, func(name string) bool { return r.Header[name] != nil })
}

// openCertificate returns the certificate in file, which it replaces if that is missing, damaged or about to end.
// It keeps one that names an earlier address. A container's address changes often, and browsers warn again
// about each new certificate.
func openCertificate(file string, address netip.Addr) (tls.Certificate, error) {
	text, err := atomicfile.ReadSmall(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return tls.Certificate{}, fmt.Errorf("read the certificate: %w", err)
	}
	saved, err := tls.X509KeyPair(text, text)
	if err == nil && selfsigned.IsCurrent(saved.Leaf, time.Now()) {
		return saved, nil
	}
	text, err = selfsigned.New([]net.IP{address.AsSlice()}, time.Now())
	if err != nil {
		return tls.Certificate{}, err
	}
	if err := atomicfile.Write(file, text, 0o600); err != nil {
		return tls.Certificate{}, fmt.Errorf("save the certificate: %w", err)
	}
	return tls.X509KeyPair(text, text)
}

// networkListener accepts only peers on the local network. Its connections are of type *networkConn.
type networkListener struct {
	net.Listener
	network *localNetwork
	config  *tls.Config
}

func (l networkListener) Accept() (net.Conn, error) {
	for {
		socket, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.network.contains(connlimit.PeerAt(socket.RemoteAddr().String())) {
			return &networkConn{Conn: socket, config: l.config}, nil
		}
		_ = socket.Close() // Logging this would let strangers fill the log.
	}
}

// networkConn speaks TLS if the client begins with that. Otherwise it stays plain, so that a browser can be
// redirected. Since net/http does not see the handshake, it logs no failure of one.
type networkConn struct {
	net.Conn
	config *tls.Config
	// The first Read sets these fields. net/http lets it finish before it reads or writes anything else.
	ration    *connlimit.Rationed
	encrypted *tls.Conn // nil for plain HTTP
}

func (c *networkConn) Read(p []byte) (int, error) {
	if c.ration == nil {
		if err := c.begin(); err != nil {
			return 0, err
		}
	}
	c.ration.Allow(tlsRation)
	if c.encrypted == nil {
		return c.ration.Read(p)
	}
	return c.encrypted.Read(p)
}

// begin looks at the client's first byte, and completes the handshake if there is one.
func (c *networkConn) begin() error {
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return err
	}
	whole := replayedConn{Conn: c.Conn, reader: io.MultiReader(bytes.NewReader(first), c.Conn)}
	c.ration = connlimit.Ration(whole, tlsRation)
	if first[0] != tlsHandshake {
		return nil
	}
	c.encrypted = tls.Server(c.ration, c.config)
	return c.encrypted.Handshake() //nolint:noctx // The deadline for the request applies.
}

func (c *networkConn) Write(p []byte) (int, error) {
	if c.encrypted == nil {
		return c.Conn.Write(p)
	}
	return c.encrypted.Write(p)
}

// replayedConn is a connection whose reader begins with what was already read from it.
type replayedConn struct {
	net.Conn
	reader io.Reader
}

func (c replayedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

// networkConnKey finds a request's *networkConn in its context.
type networkConnKey struct{}

// isPlainOnNetwork reports whether r came to a networkListener without TLS.
func isPlainOnNetwork(r *http.Request) bool {
	conn, ok := r.Context().Value(networkConnKey{}).(*networkConn)
	return ok && conn.encrypted == nil
}
