// Package gateway serves WebDAV logins, links and the files app over HTTP, through each [Listener] and
// [Entrance].
//
// Its clients are not trusted. It limits their connections, their slowness and their wrong secrets,
// and by default lets a browser execute nothing that it sends.
package gateway

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/dav"
	"github.com/lockstep-sync/lockstep/daemon/web/link"
	"github.com/lockstep-sync/lockstep/daemon/web/nextcloud"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/meta"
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
	// UIURL and UIPorts say where browsers expect the web UI, which keeps its token in that origin.
	// UIURL ends in a slash, and has a lower-case host and no default port.
	UIURL   string
	UIPorts []string
	Shares  *access.Shares
	// App serves the files app, at all paths but those of WebDAV, links and package nextcloud. It may be nil. See [Visit].
	App http.Handler
	Log *slog.Logger
}

// Server serves logins and links. It is safe for concurrent use.
type Server struct {
	opts  Options
	turns turns
	dav   *dav.Handler
	links http.Handler
	// apps has the endpoints that Nextcloud's apps use besides WebDAV.
	apps *http.ServeMux

	mu                   sync.Mutex // guards the fields below
	siteURL, listenerURL string
	urlChanged           chan struct{}
}

// New returns a Server that nothing leads to yet.
func New(o Options) *Server {
	s := &Server{opts: o, links: link.NewHandler(o.Shares, o.Log), urlChanged: make(chan struct{})}
	s.dav = dav.NewHandler(s.proxiedURL, o.Log)
	s.apps = http.NewServeMux()
	nextcloud.Register(s.apps, s.admitApp)
	return s
}

func (s *Server) proxiedURL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listenerURL
}

// URL returns the origin that clients use, without a final slash. That is the site's, unless
// there is none or only the listener's is on the internet. It is empty if nothing is served.
func (s *Server) URL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isOnInternet(s.listenerURL) && !isOnInternet(s.siteURL) {
		return s.listenerURL
	}
	return cmp.Or(s.siteURL, s.listenerURL)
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

// SetURLs sets the origins that lead to the entrances and to the listener. Either may be empty.
func (s *Server) SetURLs(site, listener string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if site == s.siteURL && listener == s.listenerURL {
		return
	}
	s.siteURL = site
	s.listenerURL = listener
	close(s.urlChanged)
	s.urlChanged = make(chan struct{})
}

// IsOriginOfUI reports whether browsers keep the web UI's token in an origin, where no files may then be served.
func (s *Server) IsOriginOfUI(origin string) bool { return strings.HasPrefix(s.opts.UIURL, origin+"/") }

func (s *Server) httpServer(
	ctx context.Context, b *budget, accept func(context.Context, net.Conn) context.Context,
) *http.Server {
	serve := func(w http.ResponseWriter, r *http.Request) {
		s.serve(w, r, caller{client: b.clientOf(r), origin: b.originOf(r), guesses: &b.guesses})
	}
	return &http.Server{
		Handler: http.HandlerFunc(serve), ConnContext: accept, ConnState: b.track,
		ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(s.opts.Log.Handler(), slog.LevelDebug), // strangers can cause these
	}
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
	case dav.Owns(r.URL.Path):
		s.serveLogin(response, r, from, func(files *access.Namespace) { s.dav.Serve(response, r, files, from.origin) })
	case nextcloud.Owns(r.URL.Path):
		s.apps.ServeHTTP(response, s.withVisit(r, from))
	case strings.HasPrefix(r.URL.Path, linkPrefix):
		s.serveLink(response, r, from)
	case r.Method == http.MethodOptions:
		h.Set("DAV", "1, 2") // Windows asks the root whether this is a WebDAV server
	case s.opts.App != nil:
		s.opts.App.ServeHTTP(response, s.withVisit(r, from))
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

// admitApp implements nextcloud.Admit.
func (s *Server) admitApp(w http.ResponseWriter, r *http.Request, serve func(*access.Namespace)) {
	visit := VisitOf(r.Context())
	s.serveLogin(w, r, visit.from, func(files *access.Namespace) {
		queue := queueKey{activity: AppCalls, share: files.Share().ID}
		if !s.turns.run(r.Context(), []queueKey{queue}, func() { serve(files) }) {
			refuseForNow(w, "There are too many requests at once. Try again in a few minutes.")
		}
	})
}

// serveLogin calls serve if a request has the password of a login or a person's app. It counts only wrong passwords as
// guesses. Many clients first ask without one, and a phone may keep trying a revoked login.
func (s *Server) serveLogin(w http.ResponseWriter, r *http.Request, from caller, serve func(*access.Namespace)) {
	user, password, ok := r.BasicAuth()
	if !ok {
		challenge(w, r, "Sign in with the user name and password of a WebDAV login.")
		return
	}
	files, err := s.opts.Shares.WebDAV(user, password)
	isForApps := dav.IsForApps(r.URL.Path) || nextcloud.Owns(r.URL.Path)
	switch {
	case err == nil && isForApps && !files.IsApp():
		refuseLogin(w, r, "This login works only with plain WebDAV, at "+dav.Prefix+".", http.StatusForbidden)
	case err == nil:
		s.serveInTurn(w, r, files, from.client, func() { serve(files) })
	case errors.Is(err, access.ErrDenied):
		s.answerGuess(w, from, func() { challenge(w, r, "The user name or password is wrong.") })
	case errors.Is(err, access.ErrSuspended):
		challenge(w, r, "This login is paused. Ask the owner of the files to resume it.")
	case errors.Is(err, access.ErrEnded):
		challenge(w, r, "This login has ended.")
	default:
		http.Error(w, access.PublicText(err), access.HTTPStatus(err))
	}
}

func challenge(w http.ResponseWriter, r *http.Request, text string) {
	refuseLogin(w, r, text, http.StatusUnauthorized)
}

// refuseLogin answers a request whose password does not admit it. Android's test for a file gets a status that cannot be
// taken for a yes. The app then goes on to upload that file, and learns from that answer that it must sign in again.
func refuseLogin(w http.ResponseWriter, r *http.Request, text string, status int) {
	if dav.IsTestForFile(r) {
		status = http.StatusServiceUnavailable
	}
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Basic realm="Lockstep", charset="UTF-8"`)
	}
	http.Error(w, text, status)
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

// admission is an *access.Access or an *access.Namespace.
type admission interface {
	Share() meta.Share
	HasEnded() bool
}

// serveInTurn answers a request with a valid secret.
func (s *Server) serveInTurn(
	w http.ResponseWriter, r *http.Request, admitted admission, from connlimit.Client, answer func(),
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
