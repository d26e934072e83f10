package dav

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
)

// windowsNamespace has the times and attributes that Windows sets after each upload.
const windowsNamespace = "urn:schemas-microsoft-com:"

// lastModified is how Nextcloud's clients, such as rclone, set a modification time. Its value is in seconds since 1970.
var lastModified = xml.Name{Space: davNamespace, Local: "lastmodified"}

// checksums comes with lastModified from rclone, because other servers forget a file's checksum when its time changes.
var checksums = xml.Name{Space: ownCloudNamespace, Local: "checksums"}

// livePhoto is how the iOS app pairs the two files of a Live Photo. Its value is the oc:fileid of the other file.
var livePhoto = xml.Name{Space: nextcloudNamespace, Local: "metadata-files-live-photo"}

// property is one that a PROPPATCH sets or removes. One that it removes has no value.
type property struct {
	XMLName xml.Name
	Value   string `xml:",chardata"`
}

func parsePropertyUpdate(body []byte) ([]property, error) {
	var doc struct {
		XMLName      xml.Name `xml:"DAV: propertyupdate"`
		Instructions []struct {
			Prop struct {
				Properties []property `xml:",any"`
			} `xml:"DAV: prop"`
		} `xml:",any"`
	}
	if err := unmarshalXML(body, &doc); err != nil {
		return nil, errBadBody
	}
	var properties []property
	for _, instruction := range doc.Instructions {
		properties = append(properties, instruction.Prop.Properties...)
	}
	if len(properties) == 0 || len(properties) > maxProperties {
		return nil, errBadBody
	}
	for _, p := range properties {
		if len(p.XMLName.Space)+len(p.XMLName.Local) > maxNameBytes {
			return nil, errBadBody
		}
	}
	return properties, nil
}

func (c *call) proppatch(target *api.DriveEntry) error {
	if err := c.checkConditions(target, c.path); err != nil {
		return err
	}
	// A file manager believes that it has written the metadata that was dropped.
	if target == nil && !c.mayDrop() {
		return errNotFound
	}
	body, err := io.ReadAll(c.r.Body)
	if err != nil {
		return errBadBody
	}
	properties, err := parsePropertyUpdate(body)
	if err != nil {
		return err
	}
	status := c.setProperties(target, properties)

	var names strings.Builder
	for _, p := range properties {
		fmt.Fprintf(&names, `<%s xmlns="%s"/>`, p.XMLName.Local, escape(p.XMLName.Space))
	}
	location := c.href(c.path)
	if target != nil && target.Kind == api.DriveDirectory {
		location += "/"
	}
	c.answerXML(http.StatusMultiStatus, fmt.Sprintf(`<d:multistatus xmlns:d="DAV:"><d:response><d:href>%s</d:href>`+
		`<d:propstat><d:prop>%s</d:prop><d:status>HTTP/1.1 %d %s</d:status></d:propstat></d:response></d:multistatus>`,
		escape(location), names.String(), status, http.StatusText(status)))
	return nil
}

// setProperties accepts only those that are declared above and those of Windows. It keeps only the modification time and
// the other half of a Live Photo, and returns the one status of all the properties.
func (c *call) setProperties(target *api.DriveEntry, properties []property) int {
	isFileOfApp := c.files.IsApp() && target != nil && target.Kind == api.DriveFile
	var modified time.Time
	var otherHalf *int64
	for _, p := range properties {
		switch {
		case p.XMLName == lastModified:
			var ok bool
			if modified, ok = parseUnixTime(p.Value); !ok {
				return http.StatusConflict
			}
		case p.XMLName == checksums && isFileOfApp: // Only the content decides those.
		case p.XMLName == livePhoto && isFileOfApp:
			number, err := strconv.ParseInt(cmp.Or(strings.TrimSpace(p.Value), "0"), 10, 64)
			if err != nil {
				return http.StatusConflict
			}
			otherHalf = &number
		case p.XMLName.Space != windowsNamespace:
			return http.StatusForbidden
		case p.XMLName.Local == "Win32LastModifiedTime":
			modified, _ = http.ParseTime(p.Value) // an invalid time is ignored
		}
	}
	if otherHalf != nil {
		kept := c.files.Properties(c.path, *target)
		kept.LivePhoto = *otherHalf
		if err := c.files.SetProperties(c.path, *target, kept); err != nil {
			return access.HTTPStatus(err)
		}
	}
	if target == nil || !isPlausible(modified) {
		return http.StatusOK
	}
	change := api.DriveChange{Action: api.DriveSetAttributes, Path: api.RawPath(c.path), ModTime: modified}
	if err := c.change(change); err != nil {
		return http.StatusConflict
	}
	return http.StatusOK
}

// isPlausible reports whether t can be a file's time, which is stored in nanoseconds.
func isPlausible(t time.Time) bool { return time.Unix(0, t.UnixNano()).Equal(t) }
