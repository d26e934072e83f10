// Package link serves the pages of links: a file or a directory to look at and download, or a form
// that receives files. They work without script.
//
// A visitor is a stranger. The secret in the URL is the only credential, so no page names another
// site, and all addresses are relative. A file is sent either as an attachment, or with a media type
// that cannot contain script.
package link

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	prefix = "/link/"
	// maxZips limits the archives that are being sent, for all links together. The server limits those of each.
	maxZips = 16
	// pageTimeout limits the time to prepare a page or a thumbnail.
	pageTimeout = 90 * time.Second
)

type handler struct {
	shares *access.Shares
	log    *slog.Logger
	zips   chan struct{} // has an element for each archive that is being sent
}

// NewHandler returns the handler for all paths below /link/. It is safe for concurrent use. The
// server must limit connections, failures and stalled clients.
func NewHandler(shares *access.Shares, log *slog.Logger) http.Handler {
	return &handler{shares: shares, log: log, zips: make(chan struct{}, maxZips)}
}

// address is the meaning of a URL's path.
type address struct {
	secret string
	// path is relative to the link's root.
	path id.Path
	// slash is true if the URL ends in one. Those of the root and of directories must.
	slash bool
}

// parseAddress reads the escaped path /link/SECRET/PATH. If only PATH is invalid, the secret is still set.
func parseAddress(escaped string) (_ address, ok bool) {
	rest, ok := strings.CutPrefix(escaped, prefix)
	if !ok {
		return address{}, false
	}
	rest, slash := strings.CutSuffix(rest, "/")
	secret, rest, hasPath := strings.Cut(rest, "/")
	root := address{secret: secret, slash: slash}
	if !hasPath {
		return root, true
	}
	path, err := url.PathUnescape(rest)
	if err != nil || strings.Count(path, "/") != strings.Count(rest, "/") {
		return root, false
	}
	if id.Path(path).Check() != nil {
		return root, false
	}
	return address{secret: secret, path: id.Path(path), slash: slash}, true
}

// SecretOf returns the secret by which the handler will judge a request.
func SecretOf(r *http.Request) string {
	where, _ := parseAddress(r.URL.EscapedPath()) // an invalid path has a secret too
	return where.secret
}

// relative returns the URL of an entry from the page of its directory.
func relative(name string) string { return "./" + url.PathEscape(name) }

// visit is one request with a valid secret.
type visit struct {
	*handler
	address
	link *access.Access
	w    http.ResponseWriter
	r    *http.Request
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	protect(w.Header())
	where, valid := parseAddress(r.URL.EscapedPath())
	link, err := h.shares.Link(where.secret)
	if errors.Is(err, access.ErrDenied) {
		unknownLink.write(w)
		return
	}
	v := &visit{handler: h, address: where, link: link, w: w, r: r}
	switch {
	case err != nil:
		v.fail(err)
	case !valid:
		missingFile.write(w)
	default:
		if err := v.serve(r.Context()); err != nil {
			v.fail(err)
		}
	}
}

// protect sets the headers of every response. Only pages relax the policy.
func protect(h http.Header) {
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox")
	h.Set("Cache-Control", "no-store")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("X-Robots-Tag", "noindex, nofollow, noarchive")
}

// serve returns an error only if it has written nothing.
func (v *visit) serve(ctx context.Context) error {
	if v.path == "" && !v.slash {
		v.redirect(relative(v.secret) + "/")
		return nil
	}
	if v.link.Share().UploadOnly {
		return v.serveInbox(ctx)
	}
	if !v.isRead() {
		v.w.Header().Set("Allow", "GET, HEAD")
		return wrongMethod
	}
	entry, err := v.link.Stat(ctx, v.path)
	if err != nil {
		return err
	}
	if entry.Kind == api.DriveDirectory {
		return v.serveDirectory(ctx)
	}
	return v.serveFile(ctx, entry)
}

func (v *visit) isRead() bool {
	return v.r.Method == http.MethodGet || v.r.Method == http.MethodHead
}

// name is that of the file or directory that the request is for.
func (v *visit) name() string {
	if v.path == "" {
		return v.link.Title()
	}
	return v.path.Base()
}

// redirect keeps the URL relative, unlike http.Redirect, so that it also works behind a proxy that adds a prefix.
func (v *visit) redirect(to string) {
	v.w.Header().Set("Location", to)
	v.w.WriteHeader(http.StatusSeeOther)
}

// fail answers with a page that reveals nothing of err but its kind.
func (v *visit) fail(err error) { v.explain(err).write(v.w) }

func (v *visit) explain(err error) *problem {
	if known, ok := errors.AsType[*problem](err); ok {
		return known
	}
	if errors.Is(err, access.ErrSuspended) {
		return pausedLink
	}
	if errors.Is(err, access.ErrEnded) || errors.Is(err, access.ErrDenied) {
		return endedLink
	}
	status := access.HTTPStatus(err)
	if status == http.StatusNotFound && v.link != nil && v.link.Share().UploadOnly {
		return goneInbox
	}
	if status == http.StatusNotFound {
		return missingFile
	}
	if status == http.StatusInternalServerError && v.r.Context().Err() == nil {
		v.log.Debug("a request for a link failed", "error", err)
	}
	return &problem{status, "That did not work", access.PublicText(err)}
}
