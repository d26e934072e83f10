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
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

// The namespaces of the properties that Nextcloud's apps use.
const (
	ownCloudNamespace  = "http://owncloud.org/ns"
	nextcloudNamespace = "http://nextcloud.org/ns"
)

// prefixes has the XML prefix of each namespace that propertyValue knows. The apps for macOS and iOS compare names with
// their prefixes, and see an empty directory if those are any others.
var prefixes = map[string]string{davNamespace: "d", ownCloudNamespace: "oc", nextcloudNamespace: "nc"}

// errNoProperty means that an entry lacks a property. Any other error fails the whole listing.
var errNoProperty = errors.New("no such property")

const (
	// hashingBytes is how much content one request may read for the checksums that have not been computed yet.
	hashingBytes = 8 << 20
	// minHashingBytes is the least that one file counts towards that.
	minHashingBytes = 64 << 10
)

// describer works out the properties of entries for one request.
type describer struct {
	r           *http.Request
	files       *access.Namespace
	requested   id.Path
	isNextcloud bool
	origin      string
	// hashed counts towards hashingBytes.
	hashed int64
}

// propertyValue returns a property as XML.
func (d *describer) propertyValue(name xml.Name, path id.Path, e api.DriveEntry) (string, error) {
	switch {
	case name.Space == davNamespace:
		return d.standardProperty(name.Local, path, e)
	case d.files.IsApp():
		return d.appProperty(name, path, e)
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

func (d *describer) standardProperty(name string, path id.Path, e api.DriveEntry) (string, error) {
	isFile := e.Kind == api.DriveFile
	switch name {
	case "resourcetype":
		if isFile {
			return "", nil
		}
		return "<d:collection/>", nil
	case "displayname":
		return escape(path.Base()), nil
	case "getlastmodified":
		modified := d.modTime(e)
		return onlyIf(!modified.IsZero(), modified.UTC().Format(http.TimeFormat))
	case "getcontentlength":
		return onlyIf(isFile, strconv.FormatInt(e.Size, 10))
	case "getcontenttype":
		return onlyIf(isFile, escape(contentType(path.Base())))
	case "getetag":
		return d.etagOf(path, e)
	case "supportedlock":
		return onlyIf(d.files.CanWrite(path), supportedLocks)
	case "quota-used-bytes": // RFC 4331
		if isFile {
			return "", errNoProperty
		}
		return d.sizeOf(path, e)
	case "quota-available-bytes":
		if isFile {
			return "", errNoProperty
		}
		room, isKnown := d.files.Room(path)
		return onlyIf(isKnown, strconv.FormatInt(room, 10))
	}
	return "", errNoProperty
}

// modTime returns the time to list. Nextcloud's desktop client syncs nothing that lacks a time after 1970 began.
func (d *describer) modTime(e api.DriveEntry) time.Time {
	if d.isNextcloud && e.ModTime.Unix() < 1 {
		return time.Unix(1, 0)
	}
	return e.ModTime
}

// etagOf also covers directories. A client that syncs looks into one only if its ETag has changed.
func (d *describer) etagOf(path id.Path, e api.DriveEntry) (string, error) {
	if e.Kind == api.DriveFile {
		return etag(e), nil
	}
	version, ok, err := d.files.Version(path, e)
	if err != nil {
		return "", err
	}
	return onlyIf(ok, `"`+hex.EncodeToString(version[:16])+`"`)
}

func (d *describer) sizeOf(path id.Path, e api.DriveEntry) (string, error) {
	if e.Kind == api.DriveFile {
		return strconv.FormatInt(e.Size, 10), nil
	}
	size, err := d.files.Size(path, e)
	return strconv.FormatInt(size, 10), err
}

// appProperty returns one of Nextcloud's properties. None may be empty, or its Android app fails.
func (d *describer) appProperty(name xml.Name, path id.Path, e api.DriveEntry) (string, error) {
	switch prefixes[name.Space] + ":" + name.Local {
	case "oc:id":
		return d.idOf(path, e), nil
	case "oc:fileid":
		return strconv.FormatInt(d.files.Identify(path, e).Number, 10), nil
	case "oc:size":
		if path == "" { // The desktop client checks with this whether all files fit on its disk.
			size, err := d.files.TotalSize(e)
			return strconv.FormatInt(size, 10), err
		}
		return d.sizeOf(path, e)
	case "oc:permissions":
		return d.permissions(path, e), nil
	case "oc:data-fingerprint": // A client reads it from the directory that it syncs, which can be any.
		return onlyIf(e.Kind == api.DriveDirectory, d.files.Fingerprint())
	case "oc:privatelink":
		return escape(d.pageOf(path, e)), nil
	case "oc:checksums":
		checksum, ok := d.checksumOf(path, e)
		return onlyIf(ok, "<oc:checksum>"+checksum+"</oc:checksum>")
	case "nc:creation_time":
		return d.creationTime(path, e)
	case "nc:metadata-files-live-photo":
		return d.livePhoto(path, e)
	case "nc:metadata-photos-size":
		return d.dimensions(path)
	case "nc:has-preview":
		return strconv.FormatBool(e.Kind == api.DriveFile && thumbnail.IsMedia(path.Base())), nil
	}
	return "", errNoProperty
}

// checksumOf returns that of a file. With it, the desktop client can tell whether a file that it already has is the same.
// It computes a few that are missing, because the client asks only once, and may do so right after a change.
func (d *describer) checksumOf(path id.Path, e api.DriveEntry) (_ string, ok bool) {
	if e.Kind != api.DriveFile {
		return "", false
	}
	if sum, isKnown := d.files.Checksum(path, e); isKnown {
		return formatChecksum(sum), true
	}
	cost := max(e.Size, minHashingBytes)
	if cost > hashingBytes-d.hashed {
		return "", false
	}
	d.hashed += cost
	sum, err := d.files.ComputeChecksum(d.r.Context(), path, e)
	return formatChecksum(sum), err == nil
}

// permissions returns one letter for each thing that an app may do with an entry. They do not depend on whether the
// folder is suspended, because an app undoes the local changes that it may not upload.
//
// They never include S, for "shared with me". The desktop client would offer "Leave this share" for each such file, and
// that deletes the file for everyone.
func (d *describer) permissions(path id.Path, e api.DriveEntry) string {
	const (
		linkAndRead = "RG" // A client deletes its copy of a file that it may not read.
		remove      = "D"
		rename      = "NV" // and move
		edit        = "W"
		addEntries  = "CK"
	)
	at := d.files.Locate(path)
	letters := linkAndRead
	canWrite := d.files.CanWrite(path)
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
func (d *describer) pageOf(path id.Path, e api.DriveEntry) string {
	at := d.files.Locate(path)
	tab := "files"
	if e.Kind == api.DriveFile {
		tab = "versions"
	}
	page := d.origin + "/#/folders/" + url.PathEscape(at.Folder) + "/" + tab
	return page + escapePath(at.Path)
}
