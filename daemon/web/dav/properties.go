package dav

import (
	"encoding/hex"
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

// The namespaces of the properties that Nextcloud's apps use.
const (
	ownCloudNamespace  = "http://owncloud.org/ns"
	nextcloudNamespace = "http://nextcloud.org/ns"
)

// prefixes has the XML prefix of each namespace that propertyValue knows.
var prefixes = map[string]string{davNamespace: "D", ownCloudNamespace: "oc", nextcloudNamespace: "nc"}

// errNoProperty means that an entry lacks a property. Any other error fails the whole listing.
var errNoProperty = errors.New("no such property")

// propertyValue returns a property as XML.
func (c *call) propertyValue(name xml.Name, path id.Path, e api.DriveEntry) (string, error) {
	switch {
	case name.Space == davNamespace:
		return c.standardProperty(name.Local, path, e)
	case c.files.IsApp():
		return c.appProperty(name, path, e)
	}
	return "", errNoProperty
}

// onlyIf returns a property that only some entries have.
func onlyIf(hasIt bool, value string) (string, error) {
	if !hasIt {
		return "", errNoProperty
	}
	return value, nil
}

func (c *call) standardProperty(name string, path id.Path, e api.DriveEntry) (string, error) {
	isFile := e.Kind == api.DriveFile
	switch name {
	case "resourcetype":
		if isFile {
			return "", nil
		}
		return "<D:collection/>", nil
	case "displayname":
		return escape(path.Base()), nil
	case "getlastmodified":
		modified := c.modTime(e)
		return onlyIf(!modified.IsZero(), modified.UTC().Format(http.TimeFormat))
	case "getcontentlength":
		return onlyIf(isFile, strconv.FormatInt(e.Size, 10))
	case "getcontenttype":
		return onlyIf(isFile, escape(contentType(path.Base())))
	case "getetag":
		return c.etagOf(path, e)
	case "supportedlock":
		return onlyIf(c.files.CanWrite(path), supportedLocks)
	case "quota-used-bytes": // RFC 4331
		if isFile {
			return "", errNoProperty
		}
		return c.sizeOf(path, e)
	case "quota-available-bytes":
		if isFile {
			return "", errNoProperty
		}
		room, isKnown := c.files.Room(path)
		return onlyIf(isKnown, strconv.FormatInt(room, 10))
	}
	return "", errNoProperty
}

// modTime returns the time to list. Nextcloud's desktop client syncs nothing that lacks a time after 1970 began.
func (c *call) modTime(e api.DriveEntry) time.Time {
	if c.isNextcloud() && e.ModTime.Unix() < 1 {
		return time.Unix(1, 0)
	}
	return e.ModTime
}

// etagOf also covers directories. A client that syncs looks into one only if its ETag has changed.
func (c *call) etagOf(path id.Path, e api.DriveEntry) (string, error) {
	if e.Kind == api.DriveFile {
		return etag(e), nil
	}
	version, ok, err := c.files.Version(path, e)
	if err != nil {
		return "", err
	}
	return onlyIf(ok, `"`+hex.EncodeToString(version[:16])+`"`)
}

func (c *call) sizeOf(path id.Path, e api.DriveEntry) (string, error) {
	if e.Kind == api.DriveFile {
		return strconv.FormatInt(e.Size, 10), nil
	}
	size, err := c.files.Size(path, e)
	return strconv.FormatInt(size, 10), err
}

// appProperty returns one of Nextcloud's properties. None may be empty, or its Android app fails.
func (c *call) appProperty(name xml.Name, path id.Path, e api.DriveEntry) (string, error) {
	switch prefixes[name.Space] + ":" + name.Local {
	case "oc:id":
		return c.files.Identify(path, e).ID, nil
	case "oc:fileid":
		return strconv.FormatInt(c.files.Identify(path, e).Number, 10), nil
	case "oc:size":
		if path == "" { // The desktop client checks with this whether all files fit on its disk.
			size, err := c.files.TotalSize(e)
			return strconv.FormatInt(size, 10), err
		}
		return c.sizeOf(path, e)
	case "oc:permissions":
		return c.permissions(path, e), nil
	case "oc:data-fingerprint": // A client reads it from the directory that it syncs, which can be any.
		return onlyIf(e.Kind == api.DriveDirectory, c.files.Fingerprint())
	case "oc:privatelink":
		return escape(c.pageOf(path, e)), nil
	case "nc:has-preview":
		return strconv.FormatBool(e.Kind == api.DriveFile && thumbnail.IsMedia(path.Base())), nil
	}
	return "", errNoProperty
}

// permissions returns one letter for each thing that an app may do with an entry. They do not depend on whether the
// folder is suspended, because an app undoes the local changes that it may not upload.
//
// They never include S, for "shared with me". The desktop client would offer "Leave this share" for each such file, and
// that deletes the file for everyone.
func (c *call) permissions(path id.Path, e api.DriveEntry) string {
	const (
		linkAndRead = "RG" // A client deletes its copy of a file that it may not read.
		remove      = "D"
		rename      = "NV" // and move
		edit        = "W"
		addEntries  = "CK"
	)
	at := c.files.Locate(path)
	letters := linkAndRead
	canWrite := c.files.CanWrite(path)
	switch {
	case at.Path == "":
		// A mount cannot be moved. But if a client is told so, it moves all that is inside instead.
		letters += rename
	case canWrite:
		letters += remove + rename
	}
	switch {
	case canWrite && e.Kind == api.DriveFile:
		letters += edit
	case canWrite:
		letters += addEntries
	}
	return letters
}

// pageOf returns the URL at which the files app shows a directory, or the versions of a file.
func (c *call) pageOf(path id.Path, e api.DriveEntry) string {
	at := c.files.Locate(path)
	tab := "files"
	if e.Kind == api.DriveFile {
		tab = "versions"
	}
	page := c.origin + "/#/folders/" + url.PathEscape(at.Folder) + "/" + tab
	return page + escapePath(at.Path)
}
