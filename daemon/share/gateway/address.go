package gateway

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

func (o Options) hasCertificate() bool { return o.CertFile != "" || o.KeyFile != "" }

// check returns why it would be unsafe to listen on address, or nil.
func (o Options) check(address *net.TCPAddr) *reason.Reason {
	if slices.Contains(o.UIPorts, strconv.Itoa(address.Port)) {
		return &reason.Reason{Code: reason.WebDAVSharesOrigin, Detail: o.Listen}
	}
	public, err := url.Parse(o.PublicURL)
	if err != nil {
		return &reason.Reason{Code: reason.WebDAVCannotListen, Detail: err.Error()}
	}
	if o.isOriginOfUI(public) {
		return &reason.Reason{Code: reason.WebDAVSharesOrigin, Detail: o.PublicURL}
	}
	if public.Scheme == "http" && !isLoopback(public.Hostname()) {
		return &reason.Reason{Code: reason.WebDAVNotEncrypted, Detail: o.PublicURL}
	}
	hasProxy := public.Scheme == "https" && o.Proxy.IsValid()
	encrypted := o.hasCertificate() || hasProxy
	if !encrypted && !address.IP.IsLoopback() {
		return &reason.Reason{Code: reason.WebDAVNotEncrypted, Detail: o.Listen}
	}
	return nil
}

func (o Options) isOriginOfUI(public *url.URL) bool {
	if o.PublicURL != "" && strings.HasPrefix(o.UIURL, o.PublicURL) {
		return true
	}
	return isLoopback(public.Hostname()) && slices.Contains(o.UIPorts, public.Port())
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// baseURL returns the origin that clients use. With a certificate, its host is one that they will accept.
func (o Options) baseURL(c *certificate) string {
	if o.PublicURL != "" {
		return strings.TrimSuffix(o.PublicURL, "/")
	}
	if c == nil {
		return "http://" + o.Listen
	}
	host, port, _ := net.SplitHostPort(o.Listen) // it has been resolved
	return "https://" + strings.TrimSuffix(net.JoinHostPort(c.hostName(host), port), ":443")
}

// admits reports whether a peer may connect. Only this machine and the proxy may do so without TLS.
func (o Options) admits(peer netip.Addr) bool {
	return o.hasCertificate() || peer.IsLoopback() || o.isProxy(peer)
}

// isProxy reports whether a peer is the reverse proxy, which speaks for many clients.
func (o Options) isProxy(peer netip.Addr) bool {
	if o.Proxy.IsValid() {
		return o.Proxy.Contains(peer.WithZone(""))
	}
	return o.PublicURL != "" && !o.hasCertificate() && peer.IsLoopback()
}

// clientOf returns who sent r. Of X-Forwarded-For, only the last address is the proxy's own word.
func (o Options) clientOf(r *http.Request) connlimit.Client {
	peer := connlimit.PeerAt(r.RemoteAddr)
	if !o.isProxy(peer) {
		return connlimit.ClientAt(peer)
	}
	chain := strings.Join(r.Header.Values("X-Forwarded-For"), ",")
	last := chain[strings.LastIndexByte(chain, ',')+1:]
	forwarded, err := netip.ParseAddr(strings.TrimSpace(last))
	if err != nil {
		return connlimit.ClientAt(peer)
	}
	return connlimit.ClientAt(forwarded.Unmap())
}
