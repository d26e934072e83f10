package dav

import (
	"context"
	"encoding/xml"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/webdav"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// windowsNamespace has the times and attributes that Windows sets after each upload.
const windowsNamespace = "urn:schemas-microsoft-com:"

// lock reserves a name without creating a file.
func (c *call) lock(target *api.DriveEntry) error {
	asked, _, _ := strings.Cut(c.r.Header.Get("Timeout"), ",")
	seconds, err := strconv.ParseUint(strings.TrimPrefix(asked, "Second-"), 10, 32)
	if err != nil || seconds > maxLockSeconds {
		seconds = maxLockSeconds
	}
	c.r.Header.Set("Timeout", "Second-"+strconv.FormatUint(seconds, 10))
	c.delegate(href(c.path), &resource{call: c, entry: target}, c.locks)
	return nil
}

func (c *call) unlock(target *api.DriveEntry) error {
	c.delegate(href(c.path), &resource{call: c, entry: target}, c.locks)
	return nil
}

func (c *call) proppatch(target *api.DriveEntry) error {
	if err := c.checkConditions(target, c.path); err != nil {
		return err
	}
	file := &resource{call: c, entry: target, dropped: target == nil && c.mayDrop()}
	c.r.Header.Del("If") // so that the library does not check it again, against no locks
	c.delegate(c.r.URL.Path, file, webdav.NewMemLS())
	return nil
}

// delegate lets the library answer the request, as if it were for the URL path name.
func (c *call) delegate(name string, files webdav.FileSystem, locks webdav.LockSystem) {
	r := c.r.WithContext(c.r.Context())
	r.URL = &url.URL{Path: name}
	handler := webdav.Handler{FileSystem: files, LockSystem: locks}
	handler.ServeHTTP(c.w, r)
}

// resource is all that the library sees of the share: whether the request's path exists, and its
// properties. LOCK, UNLOCK and PROPPATCH use no other method of the embedded interfaces, which are nil.
type resource struct {
	webdav.FileSystem
	call  *call
	entry *api.DriveEntry
	// dropped is set for a file that the client believes it has written.
	dropped bool
}

func (r *resource) Stat(context.Context, string) (fs.FileInfo, error) {
	if r.entry == nil && !r.dropped {
		return nil, fs.ErrNotExist
	}
	return nil, nil
}

// OpenFile creates nothing, whatever the flags say.
func (r *resource) OpenFile(context.Context, string, int, fs.FileMode) (webdav.File, error) {
	return properties{call: r.call, dropped: r.dropped}, nil
}

// properties implements webdav.DeadPropsHolder.
type properties struct {
	webdav.File
	call    *call
	dropped bool
}

func (properties) Close() error { return nil }

func (properties) DeadProps() (map[xml.Name]webdav.Property, error) { return nil, nil }

// Patch accepts only the properties of Windows, and keeps only the modification time. History has no
// place for others.
func (p properties) Patch(patches []webdav.Proppatch) ([]webdav.Propstat, error) {
	result := webdav.Propstat{Status: http.StatusOK}
	var modified time.Time
	for _, patch := range patches {
		for _, property := range patch.Props {
			result.Props = append(result.Props, webdav.Property{XMLName: property.XMLName})
			if property.XMLName.Space != windowsNamespace {
				result.Status = http.StatusForbidden
			}
			if property.XMLName.Local == "Win32LastModifiedTime" {
				modified, _ = http.ParseTime(string(property.InnerXML)) // an invalid time is ignored
			}
		}
	}
	if result.Status == http.StatusOK && isPlausible(modified) && !p.dropped {
		change := api.DriveChange{Action: api.DriveSetAttributes, Path: api.RawPath(p.call.path), ModTime: modified}
		if p.call.change(change) != nil {
			result.Status = http.StatusConflict
		}
	}
	return []webdav.Propstat{result}, nil
}

// isPlausible reports whether t can be a file's time, which is stored in nanoseconds.
func isPlausible(t time.Time) bool { return time.Unix(0, t.UnixNano()).Equal(t) }
