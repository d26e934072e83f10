// Package proxy makes TCP connections through the HTTP or SOCKS5 proxy that the environment names.
//
// The proxy is a way out of a closed network, and not a way to hide. A laptop keeps its environment when it
// leaves the office, so whatever the proxy does not connect is dialed directly.
package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpproxy"
	"golang.org/x/net/proxy"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
)

const (
	// dialTimeout limits resolving an address and connecting to it. It is short because TCP's own
	// retries become too rare to notice promptly that a host has woken.
	dialTimeout = 6 * time.Second
	// reachTimeout limits connecting to the proxy itself, which is either near or on another network.
	reachTimeout = 2 * time.Second
)

// errInvalid does not quote the value, which may contain a password.
var errInvalid = errors.New("HTTPS_PROXY or ALL_PROXY is not an http, https or socks5 URL")

var defaultPorts = map[string]string{"http": "80", "https": "443", "socks5": "1080", "socks5h": "1080"}

// Error reports that both the proxy and a direct connection have failed. It wraps Direct.
type Error struct{ Proxy, Direct error }

// Error implements error. The text has no password.
func (e *Error) Error() string { return fmt.Sprintf("%v; without the proxy: %v", e.Proxy, e.Direct) }

// Unwrap is for package errors.
func (e *Error) Unwrap() error { return e.Direct }

// Dialer is safe for concurrent use. Its zero value has no proxy.
type Dialer struct {
	proxy   string
	noProxy string
}

// FromEnvironment reads HTTPS_PROXY, or else ALL_PROXY, and NO_PROXY. Each may also be in lower case.
func FromEnvironment(getenv func(string) string) Dialer {
	return Dialer{
		proxy:   cmp.Or(getenv("HTTPS_PROXY"), getenv("https_proxy"), getenv("ALL_PROXY"), getenv("all_proxy")),
		noProxy: cmp.Or(getenv("NO_PROXY"), getenv("no_proxy")),
	}
}

// Address returns the proxy's host:port, or "" if there is none. It fails if the variable is invalid.
func (d Dialer) Address() (string, error) {
	if d.proxy == "" {
		return "", nil
	}
	u, err := d.url()
	if err != nil {
		return "", err
	}
	return u.Host, nil
}

// url returns the proxy's URL with a scheme and a port.
func (d Dialer) url() (*url.URL, error) {
	text := d.proxy
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || defaultPorts[u.Scheme] == "" || u.Hostname() == "" {
		return nil, errInvalid
	}
	u.Host = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme]))
	return u, nil
}

// Dial connects to a host:port, without TCP keepalive. If proxied is true, the connection's RemoteAddr is
// that of the proxy. The error is an *Error if the proxy was tried.
func (d Dialer) Dial(ctx context.Context, address string) (_ net.Conn, proxied bool, _ error) {
	direct := net.Dialer{Timeout: dialTimeout, KeepAlive: -1}
	if !d.appliesTo(address) {
		c, err := direct.DialContext(ctx, "tcp", address)
		return c, false, err
	}
	c, proxyErr := d.tunnel(ctx, address)
	if proxyErr == nil {
		return c, true, nil
	}
	c, err := direct.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, false, &Error{Proxy: proxyErr, Direct: err}
	}
	return c, false, nil
}

func (d Dialer) appliesTo(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if d.proxy == "" || err != nil || isLocal(host) {
		return false
	}
	// Only the library's matching of NO_PROXY is wanted, so any proxy will do.
	exceptions := httpproxy.Config{HTTPSProxy: "proxy", NoProxy: d.noProxy}
	chosen, err := exceptions.ProxyFunc()(&url.URL{Scheme: "https", Host: address})
	return err == nil && chosen != nil
}

func (d Dialer) tunnel(ctx context.Context, address string) (net.Conn, error) {
	u, err := d.url()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	toProxy := &net.Dialer{Timeout: reachTimeout, KeepAlive: -1}
	if u.Scheme == "http" || u.Scheme == "https" {
		return connect(ctx, toProxy, u, address)
	}
	socks, err := proxy.FromURL(u, toProxy)
	if err != nil {
		return nil, err
	}
	return socks.(proxy.ContextDialer).DialContext(ctx, "tcp", address)
}

// overlayRange is that of RFC 6598, which VPNs such as Tailscale use.
var overlayRange = netip.MustParsePrefix("100.64.0.0/10")

// isLocal reports whether host is on the local network. It does not resolve names, because in an office
// often only the proxy can.
func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return addrbook.IsLocalName(host)
	}
	ip = ip.Unmap()
	if !ip.IsGlobalUnicast() || ip.IsPrivate() || overlayRange.Contains(ip) {
		return true
	}
	own, _ := net.InterfaceAddrs() // Without them, a neighbor is merely tried through the proxy first.
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.Contains(ip.AsSlice())
	})
}
