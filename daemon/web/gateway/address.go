package gateway

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

// Endpoint says how to serve with the user's own certificate or proxy.
type Endpoint struct {
	// Listen is HOST:PORT.
	Listen string
	// CertFile and KeyFile are the paths of PEM files. Without them the listener speaks plain HTTP.
	CertFile, KeyFile string
	// PublicURL is the origin that clients use, if it does not follow from Listen or the certificate.
	// It is spelled like Options.UIURL.
	PublicURL string
	// Proxy has the addresses of the reverse proxy. If it is zero, only one on this machine is recognized.
	Proxy netip.Prefix
}

func (e Endpoint) hasCertificate() bool { return e.CertFile != "" || e.KeyFile != "" }

// check returns why it would be unsafe to serve e on address, or nil.
func (o Options) check(e Endpoint, address *net.TCPAddr) *reason.Reason {
	if slices.Contains(o.UIPorts, strconv.Itoa(address.Port)) {
		return sharesOrigin(e.Listen)
	}
	public, err := url.Parse(e.PublicURL)
	if err != nil {
		return reason.WebDAVCannotListen(err)
	}
	if o.isOriginOfUI(e, public) {
		return sharesOrigin(e.PublicURL)
	}
	if public.Scheme == "http" && !isLoopback(public.Hostname()) {
		return notEncrypted(e.PublicURL)
	}
	hasProxy := public.Scheme == "https" && e.Proxy.IsValid()
	encrypted := e.hasCertificate() || hasProxy
	if !encrypted && !address.IP.IsLoopback() {
		return notEncrypted(e.Listen)
	}
	return nil
}

func (o Options) isOriginOfUI(e Endpoint, public *url.URL) bool {
	if e.PublicURL != "" && strings.HasPrefix(o.UIURL, e.PublicURL) {
		return true
	}
	return isLoopback(public.Hostname()) && slices.Contains(o.UIPorts, public.Port())
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// baseURL returns the origin that clients use. With a certificate, its host is one that they will accept.
func (e Endpoint) baseURL(c *certificate) string {
	if e.PublicURL != "" {
		return strings.TrimSuffix(e.PublicURL, "/")
	}
	if c == nil {
		return "http://" + e.Listen
	}
	host, port, _ := net.SplitHostPort(e.Listen) // it has been resolved
	return "https://" + strings.TrimSuffix(net.JoinHostPort(c.hostName(host), port), ":443")
}

// admits reports whether a peer may connect. Only this machine and the proxy may do so without TLS.
func (e Endpoint) admits(peer netip.Addr) bool {
	return e.hasCertificate() || peer.IsLoopback() || e.isProxy(peer)
}

// isProxy reports whether a peer is the reverse proxy, which speaks for many clients.
func (e Endpoint) isProxy(peer netip.Addr) bool {
	if e.Proxy.IsValid() {
		return e.Proxy.Contains(peer.WithZone(""))
	}
	return e.PublicURL != "" && !e.hasCertificate() && peer.IsLoopback()
}

// clientOf returns who sent r. Of X-Forwarded-For, only the last address is the proxy's own word.
func (e Endpoint) clientOf(r *http.Request) connlimit.Client {
	peer := connlimit.PeerAt(r.RemoteAddr)
	if !e.isProxy(peer) {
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

func sharesOrigin(address string) *reason.Reason {
	return reason.SiteUnserved(fmt.Sprintf("links and WebDAV cannot be served at %s, which belongs to the web interface", address)).
		WithActions(action.ServeLinks().If("to choose another port or host name"))
}

func notEncrypted(address string) *reason.Reason {
	return reason.SiteUnserved("links and WebDAV cannot be served, because passwords and files would reach " + address + " without encryption").
		WithHint("set up links again, with the IP address of your proxy if you have one").
		WithActions(action.ServeLinks())
}
