package dav

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	davNamespace = "DAV:"
	xmlType      = "application/xml; charset=utf-8"
	// maxProperties limits the properties that one request can ask for.
	maxProperties = 128
	// maxNameBytes limits a property's name with its namespace, which the answer repeats for every entry.
	maxNameBytes = 256
	// listingBytes is how much of a listing is collected before it is sent.
	listingBytes = 32 << 10
)

// liveProperties are those that propertyValue knows.
var liveProperties = []string{"resourcetype", "displayname", "getlastmodified", "getcontentlength", "getcontenttype", "getetag", "supportedlock"}

// query is the body of a PROPFIND.
type query struct {
	names []xml.Name
	// all is set if the client has not chosen the names, so that missing ones are not reported.
	all       bool
	namesOnly bool
}

func parseQuery(body []byte) (query, error) {
	var doc struct {
		XMLName  xml.Name  `xml:"DAV: propfind"`
		PropName *struct{} `xml:"DAV: propname"`
		Prop     struct {
			Names []struct{ XMLName xml.Name } `xml:",any"`
		} `xml:"DAV: prop"`
	}
	if len(bytes.TrimSpace(body)) > 0 {
		if unmarshalXML(body, &doc) != nil || len(doc.Prop.Names) > maxProperties {
			return query{}, errBadBody
		}
	}
	q := query{all: len(doc.Prop.Names) == 0, namesOnly: doc.PropName != nil}
	for _, element := range doc.Prop.Names {
		if len(element.XMLName.Space)+len(element.XMLName.Local) > maxNameBytes {
			return query{}, errBadBody
		}
		q.names = append(q.names, element.XMLName)
	}
	if q.all {
		for _, name := range liveProperties {
			q.names = append(q.names, xml.Name{Space: davNamespace, Local: name})
		}
	}
	return q, nil
}

// propfind reads only metadata, and sends a directory as it reads it.
func (c *call) propfind() error {
	body, err := io.ReadAll(c.r.Body)
	if err != nil {
		return errBadBody
	}
	q, err := parseQuery(body)
	if err != nil {
		return err
	}
	depth := c.depth()
	if !slices.Contains([]string{"0", "1", depthInfinity}, depth) {
		return errBadHeader
	}
	target, err := c.find(c.path)
	if err != nil {
		return err
	}
	if target == nil {
		return errNotFound
	}
	withChildren := target.Kind == api.DriveDirectory && depth != "0"
	if withChildren && depth == depthInfinity {
		c.w.Header().Set("Content-Type", xmlType)
		c.w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(c.w, xml.Header+`<D:error xmlns:D="DAV:"><D:propfind-finite-depth/></D:error>`)
		return nil
	}
	l := &listing{w: c.w, query: q, isLockable: c.files.CanWrite}
	err = c.list(l, *target, withChildren)
	if err != nil && l.begun {
		panic(http.ErrAbortHandler) // a client could take a short listing for deletions
	}
	return err
}

func (c *call) list(l *listing, target api.DriveEntry, withChildren bool) error {
	l.pending.WriteString(xml.Header + `<D:multistatus xmlns:D="DAV:">`)
	if err := l.add(c.path, target); err != nil {
		return err
	}
	if withChildren {
		err := c.files.List(c.r.Context(), c.path, func(e api.DriveEntry) error { return l.add(c.path.Join(string(e.Name)), e) })
		if err != nil {
			return err
		}
	}
	l.pending.WriteString("</D:multistatus>\n")
	return l.flush()
}

// listing writes a multi-status response.
type listing struct {
	w          http.ResponseWriter
	query      query
	isLockable func(id.Path) bool
	pending    bytes.Buffer
	begun      bool
}

func (l *listing) add(path id.Path, e api.DriveEntry) error {
	var found, missing strings.Builder
	for _, name := range l.query.names {
		value, ok := l.propertyValue(name, path, e)
		switch {
		case ok && l.query.namesOnly:
			fmt.Fprintf(&found, "<D:%s/>", name.Local)
		case ok:
			fmt.Fprintf(&found, "<D:%s>%s</D:%[1]s>", name.Local, value)
		case !l.query.all:
			fmt.Fprintf(&missing, `<%s xmlns="%s"/>`, name.Local, escape(name.Space))
		}
	}
	location := href(path)
	if e.Kind == api.DriveDirectory {
		location += "/"
	}
	fmt.Fprintf(&l.pending, "<D:response><D:href>%s</D:href>", escape(location))
	l.addGroup(found.String(), http.StatusOK)
	l.addGroup(missing.String(), http.StatusNotFound)
	l.pending.WriteString("</D:response>")
	if l.pending.Len() < listingBytes {
		return nil
	}
	return l.flush()
}

func (l *listing) addGroup(elements string, status int) {
	if elements != "" {
		fmt.Fprintf(&l.pending, "<D:propstat><D:prop>%s</D:prop><D:status>HTTP/1.1 %d %s</D:status></D:propstat>", elements, status, http.StatusText(status))
	}
}

// propertyValue returns a property as XML, and false if e does not have it.
func (l *listing) propertyValue(name xml.Name, path id.Path, e api.DriveEntry) (string, bool) {
	if name.Space != davNamespace {
		return "", false
	}
	isFile := e.Kind == api.DriveFile
	switch name.Local {
	case "resourcetype":
		if isFile {
			return "", true
		}
		return "<D:collection/>", true
	case "displayname":
		return escape(path.Base()), true
	case "getlastmodified":
		return e.ModTime.UTC().Format(http.TimeFormat), !e.ModTime.IsZero()
	case "getcontentlength":
		return strconv.FormatInt(e.Size, 10), isFile
	case "getcontenttype":
		return escape(contentType(path.Base())), isFile
	case "getetag":
		return etag(e), isFile
	case "supportedlock":
		return supportedLocks, l.isLockable(path)
	default:
		return "", false
	}
}

func (l *listing) flush() error {
	if !l.begun {
		l.begun = true
		l.w.Header().Set("Content-Type", xmlType)
		l.w.WriteHeader(http.StatusMultiStatus)
	}
	_, err := l.pending.WriteTo(l.w)
	return err
}

// escape also replaces what XML cannot express, such as control characters and invalid UTF-8.
func escape(text string) string {
	var sb strings.Builder
	_ = xml.EscapeText(&sb, []byte(text)) // a Builder does not fail
	return sb.String()
}
