package nextcloud

import (
	"net/http"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Nextcloud's numbers for the only kind of share that an app can make here, and for its permissions.
const (
	publicLink = 3
	readOnly   = 1
	// mayShare must be among the default permissions, or the desktop client says that sharing is disabled.
	mayShare = 16
)

// maxFormBytes leaves room for a path of the greatest length.
const maxFormBytes = 16 << 10

// listLinks lists none, because the URL of a link is not stored and so cannot be shown again.
func listLinks(w http.ResponseWriter, r *http.Request, _ *access.Namespace) {
	succeed(w, r, []object{})
}

func changeLink(w http.ResponseWriter, _ *http.Request, _ *access.Namespace) {
	refuse(w, http.StatusBadRequest, "Links cannot be changed here. To end one, open its folder in your browser, and choose Sharing.")
}

// addLink never answers 403, which the desktop client takes for a demand to give the link a password.
func addLink(w http.ResponseWriter, r *http.Request, files *access.Namespace) {
	// A browser that remembers the password would also send it with another site's form, but not with this header.
	if r.Header.Get("OCS-APIRequest") != "true" {
		refuse(w, http.StatusBadRequest, "The request lacks the header OCS-APIRequest.")
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	wanted, why := parseLink(r)
	if why != "" {
		refuse(w, http.StatusBadRequest, why)
		return
	}
	link, err := files.Link(r.Context(), wanted.path, wanted.name, wanted.expires)
	if err = files.Explain(err); err != nil {
		status := access.HTTPStatus(err)
		if status == http.StatusForbidden {
			status = http.StatusBadRequest
		}
		refuse(w, status, access.PublicText(err))
		return
	}
	person, label := files.Person()
	kind := "folder"
	if link.File {
		kind = "file"
	}
	data := object{
		"id": link.Created.UnixMilli(), "share_type": publicLink, "permissions": readOnly, "url": link.URL,
		"path": "/" + string(wanted.path), "item_type": kind, "name": wanted.name, "label": wanted.name, "share_with": nil,
		"uid_owner": person, "uid_file_owner": person, "displayname_owner": label, "stime": link.Created.Unix(),
	}
	if !link.Expires.IsZero() {
		data["expiration"] = link.Expires.Format(time.DateOnly) + " 00:00:00"
	}
	succeed(w, r, data)
}

type linkRequest struct {
	path    id.Path
	name    string
	expires time.Time
}

// parseLink reads the form of a request for a link. If that cannot be granted, it says why.
func parseLink(r *http.Request) (wanted linkRequest, why string) {
	if r.ParseForm() != nil {
		return wanted, "The request is not valid."
	}
	switch {
	case r.Form.Get("shareType") != "3":
		return wanted, "Only links can be made here. To share a folder with another person, ask whoever runs your server."
	case r.Form.Get("password") != "":
		return wanted, "Links cannot have a password here. Their address is the secret."
	}
	path, ok := parsePath(r.Form.Get("path"))
	if !ok {
		return wanted, "This is not a valid path."
	}
	wanted = linkRequest{path: path, name: strings.TrimSpace(r.Form.Get("label"))}
	if date := r.Form.Get("expireDate"); date != "" {
		var err error
		if wanted.expires, err = time.ParseInLocation(time.DateOnly, date, time.Local); err != nil {
			return wanted, "This is not a valid date."
		}
	}
	return wanted, ""
}

// parsePath reads a path in a parameter. It fails for the root, which no request needs.
func parsePath(text string) (id.Path, bool) {
	path, err := id.ParsePath(strings.Trim(text, "/"))
	return path, err == nil
}
