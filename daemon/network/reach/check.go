// Package reach explains why port 443 of a host name does not lead to this node.
//
// A Checker gathers Facts, whose methods decide without I/O. It asks only the system's resolver, the router and the
// name's own addresses. The one view from outside is therefore the certificate authority's, and where the facts fit
// several causes, the reason says so. None of the facts is authenticated, so they serve only for advice.
package reach

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	lookupTimeout = 5 * time.Second
	probeTimeout  = 4 * time.Second
	surveyTimeout = lookupTimeout + probeTimeout
	// maxRecords limits the connections that a DNS answer can cause.
	maxRecords = 8
	// challengeLife is how long a call from the authority counts as proof that the port is open.
	challengeLife = time.Hour
)

// Options configures a Checker. All fields are required.
type Options struct {
	Self id.Node
	// Listen is the address that the transport is bound to.
	Listen netip.AddrPort
	Survey func(context.Context) portmap.Survey
	// Relay returns the host:port of the cluster's relay, or "".
	Relay func() string
}

// Checker gathers Facts. Its methods are safe for concurrent use.
type Checker struct {
	opts Options

	mu         sync.Mutex
	probes     map[string]bool // whether each probe under way has arrived, by its token
	challenged time.Time       // when the authority last called; zero if a probe has arrived since
}

// New returns a Checker. It does no I/O.
func New(o Options) *Checker {
	return &Checker{opts: o, probes: make(map[string]bool)}
}

// Observe must see the ClientHello of every visitor, and of each validation that is expected. It reports whether hello
// is one of this Checker's probes, whose connection the caller must then close.
func (c *Checker) Observe(hello clienthello.Hello) (isProbe bool) {
	if len(hello.Protocols) == 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if hello.IsACME() {
		c.challenged = time.Now()
		return false
	}
	token := hello.Protocols[0]
	if _, ours := c.probes[token]; !ours {
		return false
	}
	c.probes[token] = true
	c.challenged = time.Time{} // Hairpin NAT works, so a later failure has another cause.
	return true
}

// Gather finds out where host, a name or an IP address, leads. It takes up to about ten seconds.
func (c *Checker) Gather(ctx context.Context, host string) Facts {
	f := Facts{Host: host, Self: c.opts.Self, Listen: c.opts.Listen, HasIPv6: hasIPv6()}
	var wg sync.WaitGroup
	wg.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		f.Router = c.opts.Survey(ctx)
	})
	wg.Go(func() { f.Relay = lookupRelay(ctx, c.opts.Relay()) })
	addresses, err := lookup(ctx, host)
	f.LookupFailed = err != nil
	f.Records = make([]Record, len(addresses))
	for i, ip := range addresses {
		wg.Go(func() {
			f.Records[i] = Record{IP: ip, Answer: c.probe(ctx, host, netip.AddrPortFrom(ip, portmap.WebPort))}
		})
	}
	wg.Wait()

	c.mu.Lock()
	defer c.mu.Unlock()
	f.Challenged = time.Since(c.challenged) < challengeLife
	return f
}

// MayLeadTo reports whether host has an address of the relay, which is a host:port. In doubt it has.
func MayLeadTo(ctx context.Context, host, relay string) bool {
	ofRelay := lookupRelay(ctx, relay)
	ofHost, _ := lookup(ctx, host) // A failure leaves none.
	if len(ofRelay) == 0 || len(ofHost) == 0 {
		return true
	}
	return slices.ContainsFunc(ofHost, func(ip netip.Addr) bool { return slices.Contains(ofRelay, ip) })
}

// lookupRelay returns the addresses of the relay at hostPort, which may be empty.
func lookupRelay(ctx context.Context, hostPort string) []netip.Addr {
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		return nil
	}
	addresses, _ := lookup(ctx, host) // The relay's own status reports a failure.
	return addresses
}

// lookup returns the addresses of host, IPv4 first. It is not an error if there are none.
func lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if failure, ok := errors.AsType[*net.DNSError](err); ok && failure.IsNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for i, ip := range addresses {
		addresses[i] = ip.Unmap()
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses[:min(len(addresses), maxRecords)], nil
}

// probe finds out who answers for host at an address. It sends a ClientHello with a random protocol name, and sees
// whether that comes in at Observe. So it takes a browser's way, also through a relay, and needs no certificate.
func (c *Checker) probe(ctx context.Context, host string, at netip.AddrPort) Answer {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", at.String())
	if err != nil {
		return Nobody
	}
	defer conn.Close()

	token := rand.Text()
	c.mu.Lock()
	c.probes[token] = false
	c.mu.Unlock()
	config := &tls.Config{ServerName: host, NextProtos: []string{token, "http/1.1"}}
	_ = tls.Client(conn, config).HandshakeContext(ctx) // This node ends it once the token has arrived.

	c.mu.Lock()
	defer c.mu.Unlock()
	arrived := c.probes[token]
	delete(c.probes, token)
	if arrived {
		return ThisNode
	}
	return Stranger
}

// hasIPv6 reports whether this machine has a public IPv6 address.
func hasIPv6() bool {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(addresses, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && isPublicIPv6(prefix.Addr())
	})
}

func isPublicIPv6(ip netip.Addr) bool { return ip.Is6() && ip.IsGlobalUnicast() && !ip.IsPrivate() }
