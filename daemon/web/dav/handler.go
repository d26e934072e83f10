// Package dav serves an [access.Namespace] over WebDAV (RFC 4918). Its client is a login or a person's app. Where this
// package says "login", it means both.
//
// For apps it also speaks Nextcloud's dialect, which has other URLs for the same files, a few more properties, and
// uploads in chunks.
//
// golang.org/x/net/webdav is not used, because it saves interrupted uploads, moves and copies in several
// steps, holds whole directories in memory, has no shared locks and turns every failure into the same status.
package dav

import (
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Prefix is the URL path of every login's root.
const Prefix = plainRoot + "/"

// plainRoot is the URL path of the root for any WebDAV client. Nextcloud's apps know only paths below nextcloudRoot.
const (
	plainRoot     = "/dav"
	nextcloudRoot = "/remote.php"
	uploadsRoot   = nextcloudRoot + "/dav/uploads/"
)

// rootPattern matches the start of a URL path, up to the root of the files or of the uploads. The name of the user in it
// is ignored, because the password decides whose files these are.
var rootPattern = regexp.MustCompile(`^(/dav|/remote\.php/(webdav|dav/(files|uploads)/[^/]+))(/|$)`)

// Owns reports whether a URL path is one for WebDAV.
func Owns(path string) bool {
	return strings.HasPrefix(path+"/", Prefix) || IsForApps(path)
}

// IsForApps reports whether a URL path belongs to Nextcloud's dialect, which only a person's app may use.
func IsForApps(path string) bool { return strings.HasPrefix(path+"/", nextcloudRoot+"/") }

const (
	// maxRequests limits the concurrent requests of one login.
	maxRequests = 32
	// maxXMLBytes limits every request body but a file's.
	maxXMLBytes = 16 << 10

	readMethods  = "OPTIONS, GET, HEAD, PROPFIND"
	writeMethods = "PUT, MKCOL, DELETE, COPY, MOVE, PROPPATCH, LOCK, UNLOCK"
)

// Handler serves the requests of all logins. It is safe for concurrent use.
type Handler struct {
	publicURL func() string
	log       *slog.Logger
	logLimit  rate.Sometimes

	mu       sync.Mutex
	sessions map[command.ShareID]*session
}

// session is what the handler remembers of a login that has requests or locks.
type session struct {
	requests int // guarded by Handler.mu
	locks    lockTable
}

// NewHandler returns a handler. publicURL returns the origin that a proxy may hide from the Host header.
func NewHandler(publicURL func() string, log *slog.Logger) *Handler {
	return &Handler{
		publicURL: publicURL, log: log, logLimit: rate.Sometimes{Interval: time.Minute},
		sessions: make(map[command.ShareID]*session),
	}
}

// refusal is a failure whose text is meant for the client.
type refusal struct {
	status int
	text   string
}

func (r *refusal) Error() string { return r.text }

var (
	errBadPath      = &refusal{http.StatusBadRequest, "This is not a valid path."}
	errReserved     = &refusal{http.StatusBadRequest, "The name " + id.ReservedName + " is reserved for Lockstep at the top of a folder."}
	errBadHeader    = &refusal{http.StatusBadRequest, "The request has an invalid header."}
	errBadBody      = &refusal{http.StatusBadRequest, "The request's body is incomplete, invalid or too long."}
	errPartialPut   = &refusal{http.StatusBadRequest, "A part of a file cannot be saved. Send the whole file."}
	errReadOnly     = &refusal{http.StatusForbidden, "This login can only read."}
	errReadOnlyIn   = &refusal{http.StatusForbidden, "You can only read this folder."}
	errRoot         = &refusal{http.StatusForbidden, "The top folder cannot be changed."}
	errOverlap      = &refusal{http.StatusForbidden, "The source and the destination overlap."}
	errNotFound     = &refusal{http.StatusNotFound, "There is no such file or folder."}
	errMethod       = &refusal{http.StatusMethodNotAllowed, "This method is not supported here."}
	errExists       = &refusal{http.StatusMethodNotAllowed, "This name is in use."}
	errNoParent     = &refusal{http.StatusConflict, "The parent folder does not exist."}
	errPrecondition = &refusal{http.StatusPreconditionFailed, "The file is not in the state that the request expects."}
	errMkcolBody    = &refusal{http.StatusUnsupportedMediaType, "MKCOL takes no body."}
	errLocked       = &refusal{http.StatusLocked, "Another program has locked this file."}
	errBusy         = &refusal{http.StatusTooManyRequests, "This login has too many requests at once."}
	errElsewhere    = &refusal{http.StatusBadGateway, "The destination is not in this share."}
)

// Serve answers a request whose password has admitted it to files. origin is that of the site, as the client knows it.
func (h *Handler) Serve(w http.ResponseWriter, r *http.Request, files *access.Namespace, origin string) {
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	err := files.Explain(h.serve(w, r, files, origin))
	if err == nil {
		return
	}
	status, text := describe(err)
	if status == http.StatusInternalServerError && r.Context().Err() == nil {
		h.logLimit.Do(func() {
			h.log.Warn("a WebDAV request failed", "login", files.Share().Name, "method", r.Method, "error", err)
		})
	}
	if IsForApps(r.URL.Path) {
		writeAppError(w, status, text)
	} else {
		http.Error(w, text, status)
	}
}

// describe returns what a client may know of a failure.
func describe(err error) (status int, text string) {
	if refused, ok := errors.AsType[*refusal](err); ok {
		return refused.status, refused.text
	}
	return access.HTTPStatus(err), access.PublicText(err)
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request, files *access.Namespace, origin string) error {
	root, path, err := parsePath(r.URL.EscapedPath())
	if err != nil {
		return err
	}
	s := h.enter(files.Share().ID)
	if s == nil {
		w.Header().Set("Retry-After", "1")
		return errBusy
	}
	defer h.leave(s)
	if r.Method != http.MethodPut {
		r.Body = http.MaxBytesReader(w, r.Body, maxXMLBytes)
	}
	c := &call{w: w, r: r, root: root, path: path, files: files, locks: &s.locks, publicURL: h.publicURL()}
	c.describer = &describer{r: r, files: files, requested: path, isNextcloud: c.isNextcloud(), origin: origin}
	if strings.HasPrefix(root, uploadsRoot) {
		return c.runForDesktop(uploadCall{c}.runUpload)
	}
	return c.runForDesktop(c.run)
}

// enter returns the session of a login, or nil if that has too many requests.
func (h *Handler) enter(share command.ShareID) *session {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.sessions[share]
	if s == nil {
		h.dropIdleSessions()
		s = &session{}
		h.sessions[share] = s
	}
	if s.requests >= maxRequests {
		return nil
	}
	s.requests++
	return s
}

func (h *Handler) leave(s *session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.requests--
}

func (h *Handler) dropIdleSessions() {
	for share, s := range h.sessions {
		if s.requests == 0 && s.locks.isEmpty(time.Now()) {
			delete(h.sessions, share)
		}
	}
}

// call is one request. Its methods return an error only if they have not begun the response.
type call struct {
	w http.ResponseWriter
	r *http.Request
	// root is the escaped URL path of the root, as the client has spelled it. path is relative to that.
	root      string
	path      id.Path
	files     *access.Namespace
	locks     *lockTable
	publicURL string
	describer *describer
	// verifier is set once the request is known to save a file.
	verifier *verifier
	// desktop is nil unless the client is the sync engine of Nextcloud's desktop app. isSyncListing is true once the request
	// is known to list a directory for that.
	desktop       *appgate.Visit
	isSyncListing bool
}

func (c *call) isNextcloud() bool { return c.root != plainRoot }

func (c *call) run() error {
	if err := c.files.CheckActive(c.path); err != nil {
		return err
	}
	switch c.r.Method {
	case http.MethodOptions:
		c.options()
		return nil
	case http.MethodGet, http.MethodHead:
		return c.get()
	case "PROPFIND":
		return c.propfind()
	case http.MethodPut:
		return c.put()
	case "MKCOL":
		if isEcho, err := c.answerEchoedDirectory(); isEcho || err != nil {
			return err
		}
		return c.write(c.mkcol)
	case http.MethodDelete:
		return c.write(c.remove)
	case "COPY", "MOVE":
		return c.write(c.copyOrMove)
	case "PROPPATCH":
		return c.write(c.proppatch)
	case "LOCK":
		return c.write(c.lock)
	case "UNLOCK":
		return c.write(c.unlock)
	default: // including POST, which any website could make a browser send
		c.options()
		return errMethod
	}
}

// options offers no locks to a reader, which is how macOS knows to mount read-only.
func (c *call) options() {
	h := c.w.Header()
	h.Set("MS-Author-Via", "DAV")
	if c.files.CanWrite(c.path) {
		h.Set("DAV", "1, 2")
		h.Set("Allow", readMethods+", "+writeMethods)
	} else {
		h.Set("DAV", "1")
		h.Set("Allow", readMethods)
	}
}

// write runs a method that a reader may not use, with what the path has now.
func (c *call) write(method func(target *api.DriveEntry) error) error {
	if err := c.checkWritable(); err != nil {
		return err
	}
	target, err := c.find(c.path)
	if err != nil {
		return err
	}
	return method(target)
}

func (c *call) checkWritable() error {
	if !c.files.CanWrite("") {
		return errReadOnly
	}
	// An app can copy from a folder that it only reads, and rename that folder. Package access judges those methods.
	hasDestination := c.r.Method == "COPY" || c.r.Method == "MOVE"
	if !hasDestination && !c.files.CanWrite(c.path) {
		return errReadOnlyIn
	}
	return nil
}

// find returns the entry at path, or nil if the login sees none.
func (c *call) find(path id.Path) (*api.DriveEntry, error) {
	e, err := c.files.Stat(c.r.Context(), path)
	if isMissing(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &e, nil
}

func isMissing(err error) bool {
	return hasCode(err, reason.DriveNotFound.Code()) || hasCode(err, reason.DriveNotDirectory.Code())
}

func hasCode(err error, code reason.Code) bool {
	e, ok := errors.AsType[*reason.Error](err)
	return ok && e.Reason.Code == code
}

// parsePath splits an escaped URL path into the root, which has no final slash, and the path in the share. It drops
// repeated slashes, which simple apps send. Dots and escaped slashes are errors.
func parsePath(escaped string) (root string, _ id.Path, _ error) {
	root = strings.TrimSuffix(rootPattern.FindString(escaped), "/")
	if root == "" || strings.Contains(strings.ToLower(escaped), "%2f") {
		return "", "", errBadPath
	}
	names := strings.FieldsFunc(escaped[len(root):], func(r rune) bool { return r == '/' })
	if len(names) == 0 {
		return root, "", nil
	}
	plain, err := url.PathUnescape(strings.Join(names, "/"))
	if err != nil {
		return "", "", errBadPath
	}
	if id.Path(plain).First() == id.ReservedName {
		return "", "", errReserved
	}
	path, err := id.ParsePath(plain)
	if err != nil {
		return "", "", errBadPath
	}
	return root, path, nil
}

// href returns the escaped URL path of path, without a final slash.
func (c *call) href(path id.Path) string { return c.root + escapePath(path) }

// escapePath returns what follows the root in the URL of path.
func escapePath(path id.Path) string {
	u := url.URL{Path: strings.TrimSuffix("/"+string(path), "/")}
	return strings.ReplaceAll(u.EscapedPath(), "+", "%2B") // Some clients read a plus as a space.
}

// resolve returns the path that a URL in a header names.
func (c *call) resolve(reference string) (id.Path, error) {
	u, err := url.Parse(reference)
	if err != nil || reference == "" {
		return "", errBadHeader
	}
	if u.Host != "" && !c.isOwnHost(u.Hostname()) {
		return "", errElsewhere
	}
	// What follows these would be dropped, and another file would be replaced.
	if strings.ContainsAny(reference, "?#") {
		return "", errBadPath
	}
	root, path, err := parsePath(u.EscapedPath())
	if strings.HasPrefix(root, uploadsRoot) {
		return "", errElsewhere
	}
	return path, err
}

// isOwnHost ignores ports, which proxies and tunnels change.
func (c *call) isOwnHost(name string) bool {
	requested := url.URL{Host: c.r.Host}
	if strings.EqualFold(name, requested.Hostname()) {
		return true
	}
	public, err := url.Parse(c.publicURL)
	return err == nil && strings.EqualFold(name, public.Hostname())
}
