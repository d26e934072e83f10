// Package gateway serves WebDAV logins, links and the files app over HTTP, on a listener of its own and through
// each [Entrance].
//
// Its clients are not trusted. It limits their connections, their slowness and their wrong secrets,
// sets no cookies, and by default lets a browser execute nothing that it sends.
package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/share/gateway/access"
	"github.com/lockstep-sync/lockstep/daemon/share/gateway/dav"
	"github.com/lockstep-sync/lockstep/daemon/share/gateway/link"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	headerTimeout  = 10 * time.Second // also limits the TLS handshake
	idleTimeout    = time.Minute
	maxHeaderBytes = 32 << 10 // enough for two escaped paths of the greatest length
	// maxConnections limits the connections with a valid secret, and maxSpare the others. They must fit
	// into the file descriptors that doctor asks for, as must those of the entrances.
	maxConnections = 256
	maxSpare       = 1024

	linkPrefix    = "/link/"
	sandboxPolicy = "default-src 'none'; frame-ancestors 'none'; sandbox"
)

// ProtocolHTTP is the ALPN name of what the server speaks. Without HTTP/2, a limit on connections is also one
// on requests.
const ProtocolHTTP = "http/1.1"

// Options configures a Server.
type Options struct {
	// Listen is HOST:PORT. If it is empty, the server has no listener of its own.
	Listen string
	// CertFile and KeyFile are the paths of PEM files. Without them the server speaks plain HTTP.
	CertFile, KeyFile string
	// PublicURL is the origin that clients use, if it does not follow from Listen or the certificate.
	// It and UIURL end in a slash, and have a lower-case host and no default port.
	PublicURL string
	// Proxy has the addresses of the reverse proxy. If it is zero, only one on this machine is recognized.
	Proxy netip.Prefix
	// UIURL and UIPorts say where browsers expect the web UI, which keeps its token in that origin.
	UIURL   string
	UIPorts []string
	Shares  *access.Shares
	// App serves the files app, at all paths but those of WebDAV and links. It may be nil. See [Visit].
	App http.Handler
	Log *slog.Logger
}

// Server serves logins and links. It is safe for concurrent use.
type Server struct {
	opts        Options
	listener    net.Listener // nil if it is off or could not start
	certificate *certificate // nil for plain HTTP
	url         string
	failure     atomic.Pointer[reason.Reason]
	own         budget // of the listener
	turns       turns
	dav         *dav.Handler
	links       http.Handler

	mu         sync.Mutex // guards the fields below
	siteURL    string
	urlChanged chan struct{}
}

// Open opens the server's port. A failure must not stop syncing, so only Status reports it.
// The caller must call Close.
func Open(o Options) *Server {
	s := &Server{
		opts: o, own: budget{connections: connlimit.New(maxSpare, maxConnections), clientOf: o.clientOf},
		links: link.NewHandler(o.Shares, o.Log), urlChanged: make(chan struct{}),
	}
	if failure := s.listen(); failure != nil {
		s.fail(failure)
	}
	s.dav = dav.NewHandler(s.url, o.Log)
	return s
}

func (s *Server) listen() *reason.Reason {
	if s.opts.Listen == "" {
		return nil
	}
	address, err := net.ResolveTCPAddr("tcp", s.opts.Listen)
	if err != nil {
		return &reason.Reason{Code: reason.WebDAVCannotListen, Detail: err.Error()}
	}
	if refusal := s.opts.check(address); refusal != nil {
		return refusal
	}
	if s.opts.hasCertificate() {
		s.certificate, err = openCertificate(s.opts.CertFile, s.opts.KeyFile, s.opts.Log)
		if err != nil {
			return &reason.Reason{Code: reason.WebDAVBadCertificate, Detail: err.Error()}
		}
	}
	listener, err := net.ListenTCP("tcp", address)
	if err != nil {
		return &reason.Reason{Code: reason.WebDAVCannotListen, Detail: err.Error()}
	}
	s.url = s.opts.baseURL(s.certificate)
	s.opts.Log.Info("serving WebDAV and links", "address", listener.Addr().String(), "url", s.url)
	var config *tls.Config
	if s.certificate != nil {
		config = &tls.Config{
			MinVersion: tls.VersionTLS12, NextProtos: []string{ProtocolHTTP},
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.certificate.current(), nil },
		}
	}
	s.listener = limitedListener{Listener: listener, config: config}
	return nil
}

func (s *Server) fail(failure *reason.Reason) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure.Store(failure)
	s.announceURL()
	s.opts.Log.Error("WebDAV and links are not served", "cause", failure.Code, "detail", failure.Detail)
}

// Close releases the port.
func (s *Server) Close() {
	if s.listener != nil {
		_ = s.listener.Close() // Run may have closed it
	}
}

// URL returns the origin that clients use, without a final slash. That is the one given to SetSiteURL, unless
// there is none or only the listener's is on the internet. It is empty if nothing is served.
func (s *Server) URL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	listener := s.listenerURL()
	if isOnInternet(listener) && !isOnInternet(s.siteURL) {
		return listener
	}
	return cmp.Or(s.siteURL, listener)
}

func isOnInternet(origin string) bool {
	return origin != "" && api.AudienceOf(origin) == api.AudienceInternet
}

// URLChanged returns a channel that is closed when URL may have changed. Call it before URL.
func (s *Server) URLChanged() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.urlChanged
}

// SetSiteURL sets the origin that leads to the entrances, or "" for none.
func (s *Server) SetSiteURL(origin string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if origin != s.siteURL {
		s.siteURL = origin
		s.announceURL()
	}
}

// announceURL requires s.mu.
func (s *Server) announceURL() {
	close(s.urlChanged)
	s.urlChanged = make(chan struct{})
}

// IsOriginOfUI reports whether browsers keep the web UI's token in an origin, where no files may then be served.
func (s *Server) IsOriginOfUI(origin string) bool { return strings.HasPrefix(s.opts.UIURL, origin+"/") }

func (s *Server) listenerURL() string {
	if s.failure.Load() != nil {
		return ""
	}
	return s.url
}

// Status returns the listener's state without a Message, or nil if it is off.
func (s *Server) Status() *api.WebDAVStatus {
	if s.opts.Listen == "" {
		return nil
	}
	status := &api.WebDAVStatus{Listen: s.opts.Listen, URL: s.listenerURL(), Problem: s.failure.Load()}
	if status.Problem != nil || s.certificate == nil {
		return status
	}
	if expiry := s.certificate.current().Leaf.NotAfter; time.Now().After(expiry) {
		status.Problem = &reason.Reason{Code: reason.WebDAVCertificateExpired, Time: expiry}
	}
	return status
}

// Run serves the listener until ctx is done and all requests have ended. It always returns nil.
func (s *Server) Run(ctx context.Context) error {
	if s.listener == nil {
		return nil
	}
	server := s.httpServer(ctx, &s.own, s.accept)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	err := server.Serve(s.listener)
	if ctx.Err() == nil {
		s.fail(&reason.Reason{Code: reason.WebDAVCannotListen, Detail: err.Error()})
	}
	_ = server.Close() // it can only report that the listener is closed
	s.own.connections.Wait()
	return nil
}

func (s *Server) httpServer(
	ctx context.Context, b *budget, accept func(context.Context, net.Conn) context.Context,
) *http.Server {
	serve := func(w http.ResponseWriter, r *http.Request) {
		s.serve(w, r, caller{client: b.clientOf(r), guesses: &b.guesses})
	}
	return &http.Server{
		Handler: http.HandlerFunc(serve), ConnContext: accept, ConnState: b.track,
		ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(s.opts.Log.Handler(), slog.LevelDebug), // strangers can cause these
	}
}

// accept is for http.Server.ConnContext.
func (s *Server) accept(ctx context.Context, conn net.Conn) context.Context {
	ctx = s.own.connections.Accept(ctx, conn)
	if !s.opts.admits(connlimit.PeerAt(conn.RemoteAddr().String())) {
		connlimit.Drop(ctx)
	}
	return ctx
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request, from caller) {
	defer s.logPanic()
	response, r := pace(w, r)
	defer response.renewDeadline() // for what is still buffered
	h := response.Header()
	h.Set("Content-Security-Policy", sandboxPolicy)
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("X-Robots-Tag", "noindex")

	switch {
	case strings.HasPrefix(r.URL.Path+"/", dav.Prefix):
		s.serveLogin(response, r, from)
	case strings.HasPrefix(r.URL.Path, linkPrefix):
		s.serveLink(response, r, from)
	case r.Method == http.MethodOptions:
		h.Set("DAV", "1, 2") // Windows asks the root whether this is a WebDAV server
	case s.opts.App != nil:
		s.serveApp(response, r, from)
	default:
		http.Error(response, "There is nothing at this address.", http.StatusNotFound)
	}
}

// logPanic reports a bug, which net/http would log only among the noise of strangers.
func (s *Server) logPanic() {
	cause := recover()
	if cause == nil {
		return
	}
	if err, _ := cause.(error); !errors.Is(err, http.ErrAbortHandler) {
		s.opts.Log.Error("a request for WebDAV or a link has panicked", "panic", cause, "stack", string(debug.Stack()))
	}
	panic(http.ErrAbortHandler)
}

// serveLogin counts only wrong passwords as guesses. Many clients first ask without one, and a phone
// may keep trying a revoked login.
func (s *Server) serveLogin(w http.ResponseWriter, r *http.Request, from caller) {
	user, password, ok := r.BasicAuth()
	if !ok {
		challenge(w, "Sign in with the user name and password of a WebDAV login.")
		return
	}
	login, err := s.opts.Shares.Login(user, password)
	switch {
	case err == nil:
		s.serveInTurn(w, r, login, from.client, func() { s.dav.Serve(w, r, login) })
	case errors.Is(err, access.ErrDenied):
		s.answerGuess(w, from, func() { challenge(w, "The user name or password is wrong.") })
	case errors.Is(err, access.ErrSuspended):
		challenge(w, "This login is paused. Ask the owner of the files to resume it.")
	case errors.Is(err, access.ErrEnded):
		challenge(w, "This login has ended.")
	default:
		http.Error(w, access.PublicText(err), access.HTTPStatus(err))
	}
}

func challenge(w http.ResponseWriter, text string) {
	w.Header().Set("WWW-Authenticate", `Basic realm="Lockstep", charset="UTF-8"`)
	http.Error(w, text, http.StatusUnauthorized)
}

func (s *Server) serveLink(w http.ResponseWriter, r *http.Request, from caller) {
	answer := func() { s.links.ServeHTTP(w, r) }
	visited, err := s.opts.Shares.Link(link.SecretOf(r))
	switch {
	case err == nil:
		s.serveInTurn(w, r, visited, from.client, answer)
	case errors.Is(err, access.ErrDenied):
		s.answerGuess(w, from, answer)
	default:
		answer()
	}
}

// serveInTurn answers a request with a valid secret.
func (s *Server) serveInTurn(
	w http.ResponseWriter, r *http.Request, admitted *access.Access, from connlimit.Client, answer func(),
) {
	share := admitted.Share()
	holder := connlimit.Holder{Credential: string(share.ID[:]), From: from, HasEnded: admitted.HasEnded}
	connlimit.Keep(r.Context(), holder)
	if !s.turns.run(r.Context(), queuesFor(r, share, from), answer) {
		refuseForNow(w, "There are too many transfers at once. Try again in a few minutes.")
	}
}

func refuseForNow(w http.ResponseWriter, text string) {
	w.Header().Set("Retry-After", retryAfter)
	http.Error(w, text, http.StatusTooManyRequests)
}

// answerGuess answers a wrong secret, unless the client has tried too many. Valid secrets are never blocked:
// they are too long to guess, and any web page can make a browser send wrong ones.
func (s *Server) answerGuess(w http.ResponseWriter, from caller, answer func()) {
	if s.countGuess(from) {
		refuseForNow(w, "This password or link is wrong, like too many others from your address.")
		return
	}
	answer()
}

func (s *Server) countGuess(from caller) (tooMany bool) {
	now := time.Now()
	if from.guesses.isBlocked(from.client, now) {
		return true
	}
	if from.guesses.count(from.client, now) {
		s.opts.Log.Warn("an address has tried too many wrong passwords or links", "address", from.client.String())
	}
	return false
}
