// Package ui serves the web interface and its HTTP API, as a client of api.Service. A [Server] has
// the files API and administration. [NewPublic] has only the files API, for devices and logins.
//
// The static files contain no data and are public. Everything else needs the bearer token, or a
// temporary login code or content link that was obtained with it. There are no cookies, because
// browsers send them to every port of a host. Synced content is never served with a type that a
// browser would execute.
package ui

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	// clientTimeout limits slow requests and idle connections.
	clientTimeout = 30 * time.Second
	// maxConnections keeps clients from using up the file descriptors that syncing needs.
	maxConnections = 128
)

//go:embed static
var static embed.FS

// staticTypes replaces the system's MIME database, which is often wrong about scripts on Windows.
var staticTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".mjs":  "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
	".png":  "image/png",

	".webmanifest": "application/manifest+json",
}

// ErrOff answers a request to sign in if there is no Server.
var ErrOff = reason.Errorf(reason.UIOff(), "the web UI is off")

// Options configures a Server.
type Options struct {
	// Listen is HOST:PORT. If it is empty, the server uses DefaultPort on the loopback interface,
	// or a free port if DefaultPort is zero or taken.
	Listen      string
	DefaultPort uint16
	// PublicURL is the address under which a reverse proxy publishes the UI, if any. It ends in a
	// slash, and has a lower-case host and no default port.
	PublicURL string
	// Home is the node's home directory, into which nothing is restored.
	Home string
	// TokenFile stores the token. The first Login creates it.
	TokenFile string
	// Uploads keeps the unfinished uploads.
	Uploads spool.Dir
	Node    api.Service
	Log     *slog.Logger
}

// Server serves the web UI. It is safe for concurrent use.
type Server struct {
	listener net.Listener
	addr     *net.TCPAddr
	public   *url.URL // has no Host unless there is a proxy
	auth     *authenticator
	node     api.Service
	home     string
	uploads  *resumable.Store
	log      *slog.Logger
}

// Listen opens the server's port. The caller must then call Run, which closes it.
func Listen(o Options) (*Server, error) {
	public, err := url.Parse(o.PublicURL)
	if err != nil {
		return nil, fmt.Errorf("serve the web UI: %w", err)
	}
	l, err := net.Listen("tcp", cmp.Or(o.Listen, "127.0.0.1:"+strconv.Itoa(int(o.DefaultPort))))
	if err != nil && o.Listen == "" {
		o.Log.Info("the web UI's default port is unavailable; using another", "error", err)
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return nil, fmt.Errorf("serve the web UI: %w", err)
	}
	addr := l.Addr().(*net.TCPAddr)
	o.Log.Debug("serving the web UI", "address", addr.String())
	if !addr.IP.IsLoopback() {
		o.Log.Warn("ui_listen is not a loopback address, and the web UI is not encrypted; use an SSH tunnel or an HTTPS proxy")
	}
	return &Server{
		listener: l, addr: addr, public: public, auth: &authenticator{file: o.TokenFile},
		node: o.Node, home: o.Home, uploads: resumable.Open(o.Uploads), log: o.Log,
	}, nil
}

// Address returns the HOST:PORT on which the server listens.
func (s *Server) Address() string { return s.addr.String() }

// Uploads returns the store of the administrator's unfinished uploads.
func (s *Server) Uploads() *resumable.Store { return s.uploads }

// localConnKey finds a request's net.Conn in its context, if browsers connect from this machine without a proxy.
type localConnKey struct{}

// Run serves requests until ctx is done. It returns an error only if the listener fails.
func (s *Server) Run(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.HandleFunc("/", serveStatic)
	registerAPI(mux, s.node, s.auth, s.home)
	go s.uploads.Run(ctx, func(resumable.Sender) bool { return true }) // It has no shares.
	registerUploads(mux, adminDoor{s.auth, s.node}, s.uploads)
	connections := connlimit.New(maxConnections, maxConnections)
	accept := func(ctx context.Context, conn net.Conn) context.Context {
		if s.addr.IP.IsLoopback() && s.public.Host == "" {
			ctx = context.WithValue(ctx, localConnKey{}, conn)
		}
		return connections.Accept(ctx, conn)
	}
	server := &http.Server{
		ConnContext: accept, ConnState: connections.Track,
		Handler: s.protect(mux), ReadTimeout: clientTimeout, MaxHeaderBytes: 64 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(s.log.Handler(), slog.LevelWarn),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the web UI: %w", err)
	}
	return nil
}

// Login handles api.OpUILogin. It fails if the token file cannot be written.
func (s *Server) Login(_ context.Context, r api.UILoginRequest) (api.UILogin, error) {
	token, code, err := s.auth.issue(r.ResetToken)
	if err != nil {
		return api.UILogin{}, err
	}
	addr := *s.addr
	if addr.IP.IsUnspecified() {
		addr.IP = net.IPv4(127, 0, 0, 1)
	}
	base := cmp.Or(s.public.String(), "http://"+addr.String()+"/")
	var page string
	if r.Page != "" {
		page = "&page=" + url.QueryEscape(r.Page)
	}
	return api.UILogin{
		URL: base + "#token=" + token + page, OneTimeURL: base + "#code=" + code + page,
		Address: addr.String(), Token: token,
	}, nil
}

// protect sets the security headers and rejects requests that other websites cause.
func (s *Server) protect(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", apiPolicy)
		h.Set("Cache-Control", "no-store")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Frame-Options", "DENY")
		switch {
		case !s.allowsHost(r.Host):
			newError(http.StatusForbidden, "this host name is not allowed", render.HintUIAddress).write(w)
		case !s.allowsOrigin(r):
			newError(http.StatusForbidden, "requests from other origins are not allowed", render.HintUIAddress).write(w)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// allowsHost prevents DNS rebinding, which needs a name that the attacker controls. It ignores the
// port, which a tunnel may change.
func (s *Server) allowsHost(hostPort string) bool {
	host := strings.ToLower((&url.URL{Host: hostPort}).Hostname())
	isPublicName := host != "" && host == s.public.Hostname()
	if host == "localhost" || isPublicName {
		return true
	}
	ip := net.ParseIP(host)
	if ip == nil {
		return false
	}
	return ip.IsLoopback() || !s.addr.IP.IsLoopback()
}

// allowsOrigin lets other origins, including other ports of this host, do nothing but link to the
// page. Unlike http.CrossOriginProtection, it also covers GET requests.
func (s *Server) allowsOrigin(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	direct := r.Host != s.public.Host && origin == "http://"+r.Host
	proxied := s.public.Host != "" && origin == s.public.Scheme+"://"+s.public.Host
	if origin != "" && !direct && !proxied {
		return false
	}
	site := r.Header.Get("Sec-Fetch-Site")
	return site == "" || site == "none" || site == "same-origin" || r.URL.Path == "/"
}

func serveStatic(w http.ResponseWriter, r *http.Request) {
	name := cmp.Or(strings.TrimPrefix(r.URL.Path, "/"), "index.html")
	load := assets()[name]
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	if load == nil || !isRead {
		newError(http.StatusNotFound, "no such page or operation", "API calls use POST; see "+apiPrefix+"openapi.json").write(w)
		return
	}
	h := w.Header()
	h.Set("Content-Type", cmp.Or(staticTypes[path.Ext(name)], "text/plain; charset=utf-8"))
	setStaticPolicy(h, name)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache")
	load().send(w, r)
}
