package public

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
)

// This file serves with the user's own certificate or proxy, which takes a port other than the sync port.

const defaultOwnPort = "7420"

func isOwn(r api.PublicOnRequest) bool { return r.Cert != "" || r.Key != "" || r.Proxy != "" }

// endpointFor returns the endpoint that r asks for, or the zero one if r is for the sync port.
func endpointFor(r api.PublicOnRequest) (e gateway.Endpoint, err error) {
	if !isOwn(r) {
		return e, nil
	}
	e = gateway.Endpoint{Listen: r.Listen, CertFile: r.Cert, KeyFile: r.Key}
	host, port, err := splitSite(r.Host)
	if err != nil {
		return e, err
	}
	if r.Cert != "" {
		if err := checkCertificate(r.Cert, r.Key, host, time.Now()); err != nil {
			return e, err
		}
	}
	if r.Proxy == "" {
		defaultListen := ":" + cmp.Or(port, defaultOwnPort)
		e.Listen = cmp.Or(e.Listen, defaultListen)
		_, listenPort, _ := net.SplitHostPort(e.Listen) // checkRequest has validated r.Listen.
		port = cmp.Or(port, listenPort)
	} else if err := setProxy(&e, r.Proxy); err != nil {
		return e, err
	}
	authority := net.JoinHostPort(host, cmp.Or(port, "443"))
	e.PublicURL = "https://" + strings.TrimSuffix(authority, ":443") + "/"
	return e, nil
}

// setProxy makes e trust the proxy at an address, and by default listen where that proxy can connect.
func setProxy(e *gateway.Endpoint, address string) (err error) {
	if address == "localhost" {
		e.Listen = cmp.Or(e.Listen, "127.0.0.1:"+defaultOwnPort)
		if e.CertFile == "" {
			return nil // Without a certificate, every loopback peer counts as the proxy.
		}
		address = "127.0.0.1"
	}
	if e.Proxy, err = config.ParseProxy(address); err != nil {
		return api.Usagef("%w", err)
	}
	listenHost := "" // all interfaces
	if e.Proxy.IsSingleIP() && e.Proxy.Addr().IsLoopback() {
		listenHost = e.Proxy.Addr().String()
	}
	e.Listen = cmp.Or(e.Listen, net.JoinHostPort(listenHost, defaultOwnPort))
	return nil
}

// splitSite returns the host and the port of HOST, HOST:PORT or an https URL. Only for HOST is the port empty.
func splitSite(typed string) (host, port string, err error) {
	text := strings.TrimSpace(typed)
	if isAddress(text) {
		host, err = parseHost(text)
		return host, "", err
	}
	if strings.Contains(text, "://") {
		port = "443"
	} else {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	isOrigin := err == nil && u.Scheme == "https" && u.User == nil && u.RequestURI() == "/"
	hasBadPort := isOrigin && u.Port() != "" && !config.IsAddress("host:"+u.Port())
	if !isOrigin || hasBadPort {
		return "", "", invalidHost("%q is neither a host name nor an https address without a path", typed)
	}
	host, err = parseHost(u.Hostname())
	return host, cmp.Or(u.Port(), port), err
}

// checkCertificate refuses a certificate that browsers would refuse for host, whoever has signed it.
func checkCertificate(certFile, keyFile, host string, now time.Time) error {
	if !filepath.IsAbs(certFile) || !filepath.IsAbs(keyFile) {
		return api.Usagef("the certificate and its key need full paths")
	}
	pair, err := gateway.LoadKeyPair(certFile, keyFile)
	if err != nil {
		return api.Failf("the certificate and its key cannot be used: %w", err)
	}
	leaf := pair.Leaf
	if now.After(leaf.NotAfter) {
		return api.Failf("the certificate expired on %s", leaf.NotAfter.Local().Format(time.DateOnly))
	}
	if now.Before(leaf.NotBefore) {
		return api.Failf("the certificate is not valid until %s", leaf.NotBefore.Local().Format(time.DateTime))
	}
	if leaf.VerifyHostname(host) != nil {
		names := leaf.DNSNames
		for _, address := range leaf.IPAddresses {
			names = append(names, address.String())
		}
		return api.Failf("the certificate is not for %s, but for %s", host, cmp.Or(strings.Join(names, ", "), "no name"))
	}
	return nil
}

// serveOwn makes l the listener, in place of the present one, whose requests it ends. l may be nil.
func (s *Service) serveOwn(ctx context.Context, l *gateway.Listener) {
	s.stopOwn()
	s.own.Store(l)
	if l == nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		l.Serve(ctx)
	}()
	s.stopOwn = func() {
		cancel()
		<-done
	}
}

// switchOwn opens e, calls save, and serves e in place of the present listener. The zero endpoint stands for none.
// After an error, what was served before still is.
func (s *Service) switchOwn(ctx context.Context, e gateway.Endpoint, save func() error) (err error) {
	var next *gateway.Listener
	if e.Listen != "" {
		next = s.opts.Gateway.Listen(e)
		old := s.own.Load()
		holdsPort := old.URL() != "" && portOf(old.Endpoint) == portOf(e)
		if holdsPort && next.Failure().Is(reason.WebDAVCannotListen) {
			// The present listener is in the way, so stop it first, and bring it back if the switch fails.
			s.stopOwn()
			defer func() {
				if err != nil {
					s.serveOwn(ctx, s.opts.Gateway.Listen(old.Endpoint))
				}
			}()
			next = s.opts.Gateway.Listen(e)
		}
		if failure := next.Failure(); failure != nil {
			return reason.Explain(failure)
		}
	}
	if err := save(); err != nil {
		next.Close()
		return err
	}
	s.serveOwn(ctx, next)
	return nil
}

func portOf(e gateway.Endpoint) string {
	_, port, _ := net.SplitHostPort(e.Listen) // empty for an address on which nothing can listen
	return port
}

// ownStatus returns the state of the listener, or nil if there is none.
func (s *Service) ownStatus() *api.PublicStatus {
	l := s.own.Load()
	if l == nil {
		return nil
	}
	status := &api.PublicStatus{
		Mode: api.PublicProxy, URL: l.URL(), Listen: l.Listen, Cert: l.CertFile, Key: l.KeyFile, Problem: l.Failure(),
	}
	if l.CertFile != "" {
		status.Mode = api.PublicCertificate
	}
	if l.Proxy.IsValid() {
		status.Proxy = l.Proxy.String()
	}
	if pair := l.Certificate(); pair != nil {
		status.Fingerprint = fingerprint(pair)
		status.Expires = pair.Leaf.NotAfter
		if status.Problem == nil && time.Now().After(status.Expires) {
			status.Problem = reason.SiteUnserved("the certificate for links and WebDAV expired on " + render.Date(status.Expires)).
				WithHint("put a renewed one into " + render.Quoted(l.CertFile))
		}
	}
	if status.Problem != nil {
		status.Message = render.Text(status.Problem)
		status.Actions = render.Actions(status.Problem)
		return status
	}
	limit := api.AudienceLimit(status.URL)
	status.Message = render.Text(servedAt(status.URL), limit)
	status.Actions = render.Actions(limit)
	return status
}
