// Package gateway serves WebDAV logins and links over HTTP, on a listener of its own.
//
// Its clients are not trusted. It limits their connections, their slowness and their wrong secrets,
// sets no cookies, and by default lets a browser execute nothing that it sends.
package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"runtime/debug"
	"strings"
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
	// maxConnections limits the connections with a valid secret, and maxSpare the others. Together they leave
	// syncing enough of the 2,048 file descriptors that doctor asks for.
	maxConnections = 256
	maxSpare       = 1024

	linkPrefix    = "/link/"
	sandboxPolicy = "default-src 'none'; frame-ancestors 'none'; sandbox"
)

// Options configures a Server.
type Options struct {
	// Listen is HOST:PORT. If it is empty, the server is off and does nothing.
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
	Log     *slog.Logger
}

// Server is the listener for logins and links. It is safe for concurrent use.
type Server struct {
	opts        Options
	listener    net.Listener // nil if the server is off or could not start
	certificate *certificate // nil for plain HTTP
	url         string
	failure     atomic.Pointer[reason.Reason]
	connections *connlimit.Limiter
	turns       turns
	guesses     guessLimiter
	dav         *dav.Handler
	links       http.Handler
}

// Open opens the server's port. A failure must not stop syncing, so only Status reports it.
// The caller must call Close.
func Open(o Options) *Server {
	s := &Server{opts: o}
	if o.Listen == "" {
		return s
	}
	if failure := s.listen(); failure != nil {
		s.fail(failure)
		return s
	}
	s.connections = connlimit.New(maxSpare, maxConnections)
	s.dav = dav.NewHandler(s.url, o.Log)
	s.links = link.NewHandler(o.Shares, o.Log)
	o.Log.Info("serving WebDAV and links", "address", s.listener.Addr().String(), "url", s.url)
	return s
}

func (s *Server) listen() *reason.Reason {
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
	s.listener = listener
	if s.certificate != nil {
		// Without HTTP/2, a limit on connections is also one on requests.
		s.listener = tls.NewListener(s.listener, &tls.Config{
			MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"},
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.certificate.current(), nil },
		})
	}
	return nil
}

func (s *Server) fail(failure *reason.Reason) {
	s.failure.Store(failure)
	s.opts.Log.Error("WebDAV and links are not served", "cause", failure.Code, "detail", failure.Detail)
}

// Close releases the port.
func (s *Server) Close() {
	if s.listener != nil {
		_ = s.listener.Close() // Run may have closed it
	}
}

// URL returns the origin that clients use, without a final slash. It is empty unless the server works.
func (s *Server) URL() string {
	if s.failure.Load() != nil {
		return ""
	}
	return s.url
}

// Status returns the server's state without a Message, or nil if it is off.
func (s *Server) Status() *api.WebDAVStatus {
	if s.opts.Listen == "" {
		return nil
	}
	status := &api.WebDAVStatus{Listen: s.opts.Listen, URL: s.URL(), Problem: s.failure.Load()}
	if status.Problem != nil || s.certificate == nil {
		return status
	}
	if expiry := s.certificate.current().Leaf.NotAfter; time.Now().After(expiry) {
		status.Problem = &reason.Reason{Code: reason.WebDAVCertificateExpired, Time: expiry}
	}
	return status
}

// Run serves until ctx is done and all requests have ended. It always returns nil.
func (s *Server) Run(ctx context.Context) error {
	if s.listener == nil {
		return nil
	}
	server := &http.Server{
		Handler: http.HandlerFunc(s.serve), ConnContext: s.accept, ConnState: s.connections.Track,
		ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(s.opts.Log.Handler(), slog.LevelDebug), // strangers can cause these
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	err := server.Serve(s.listener)
	if ctx.Err() == nil {
		s.fail(&reason.Reason{Code: reason.WebDAVCannotListen, Detail: err.Error()})
	}
	_ = server.Close() // it can only report that the listener is closed
	s.connections.Wait()
	return nil
}

// accept is for http.Server.ConnContext.
func (s *Server) accept(ctx context.Context, conn net.Conn) context.Context {
	ctx = s.connections.Accept(ctx, conn)
	if !s.opts.admits(connlimit.PeerAt(conn.RemoteAddr().String())) {
		connlimit.Drop(ctx)
	}
	return ctx
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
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

	client := s.opts.clientOf(r)
	switch {
	case strings.HasPrefix(r.URL.Path+"/", dav.Prefix):
		s.serveLogin(response, r, client)
	case strings.HasPrefix(r.URL.Path, linkPrefix):
		s.serveLink(response, r, client)
	case r.Method == http.MethodOptions:
		h.Set("DAV", "1, 2") // Windows asks the root whether this is a WebDAV server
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
func (s *Server) serveLogin(w http.ResponseWriter, r *http.Request, from connlimit.Client) {
	user, password, ok := r.BasicAuth()
	if !ok {
		challenge(w, "Sign in with the user name and password of a WebDAV login.")
		return
	}
	login, err := s.opts.Shares.Login(user, password)
	switch {
	case err == nil:
		s.serveInTurn(w, r, login, from, func() { s.dav.Serve(w, r, login) })
	case errors.Is(err, access.ErrDenied):
		s.answerGuess(w, from, func() { challenge(w, "The user name or password is wrong.") })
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

func (s *Server) serveLink(w http.ResponseWriter, r *http.Request, from connlimit.Client) {
	answer := func() { s.links.ServeHTTP(w, r) }
	visited, err := s.opts.Shares.Link(link.SecretOf(r))
	switch {
	case err == nil:
		s.serveInTurn(w, r, visited, from, answer)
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
func (s *Server) answerGuess(w http.ResponseWriter, from connlimit.Client, answer func()) {
	now := time.Now()
	if s.guesses.isBlocked(from, now) {
		refuseForNow(w, "This password or link is wrong, like too many others from your address.")
		return
	}
	if s.guesses.count(from, now) {
		s.opts.Log.Warn("an address has tried too many wrong passwords or links", "address", from.String())
	}
	answer()
}
