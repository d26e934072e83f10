package gateway_test

import (
	"crypto/sha1"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"
)

// This file imitates Nextcloud's apps as their public source describes them. It reads answers as strictly as they do.

const (
	filesRoot   = "/remote.php/dav/files/sam/"
	uploadsRoot = "/remote.php/dav/uploads/sam/"

	macAgent     = "Mozilla/5.0 (Macintosh) mirall/35.0.0 (Nextcloud, macos-26.0 ClientArchitecture: arm64)"
	iPhoneAgent  = "Mozilla/5.0 (iOS) Nextcloud-iOS/35.0.0"
	androidAgent = "Mozilla/5.0 (Android) Nextcloud-android/34.1.0"
	desktopAgent = "Mozilla/5.0 (Linux) mirall/3.7.3"

	namespaces = `xmlns:d="DAV:" xmlns:oc="http://owncloud.org/ns" xmlns:nc="http://nextcloud.org/ns"`
)

// appProperties has what the apps ask for in a listing, including much that Lockstep lacks.
const appProperties = `<?xml version="1.0" encoding="UTF-8"?><d:propfind ` + namespaces + `><d:prop>
	<d:displayname/><d:getlastmodified/><d:getetag/><d:getcontenttype/><d:resourcetype/><d:getcontentlength/><d:creationdate/>
	<d:quota-available-bytes/><d:quota-used-bytes/><permissions xmlns="http://owncloud.org/ns"/><id xmlns="http://owncloud.org/ns"/>
	<oc:fileid/><oc:size/><oc:favorite/><oc:share-types/><oc:owner-id/><oc:owner-display-name/><oc:comments-unread/><oc:checksums/>
	<oc:downloadURL/><oc:data-fingerprint/><creation_time xmlns="http://nextcloud.org/ns"/><nc:upload_time/><nc:is-encrypted/>
	<nc:has-preview/><nc:mount-type/><nc:rich-workspace/><nc:note/><nc:lock/><nc:lock-owner/><nc:system-tags/><nc:sharees/>
	<nc:file-metadata-size/><nc:metadata-photos-size/><nc:metadata-photos-gps/><nc:metadata-files-live-photo/><nc:hidden/>
	<share-permissions xmlns="http://open-collaboration-services.org/ns"/><share-permissions xmlns="http://open-cloud-mesh.org/ns"/>
	</d:prop></d:propfind>`

// client is one of the apps. Its paths begin at the top of the site.
type client struct {
	login
	agent string
}

func (l login) as(agent string) client {
	l.URL = "http://" + l.address
	return client{l, agent}
}

func (c client) ask(status int, method, target, body string, headers ...string) answer {
	c.t.Helper()
	own := []string{"User-Agent: " + c.agent}
	if c.agent != desktopAgent {
		own = append(own, "OCS-APIRequest: true")
	}
	return c.want(status, method, target, body, slices.Concat(own, headers)...)
}

// item has the text of each property by its name as it is spelled, such as "oc:id" or "oc:checksums/oc:checksum".
type item map[string]string

// list returns the entries of a PROPFIND by their unescaped names. The target itself is ".". Like the apps for macOS and
// iOS, it knows nothing of namespaces, and reads only the first group of properties. Like Android's, it fails on a
// property that is empty.
func (c client) list(target, depth string) map[string]item {
	c.t.Helper()
	const response, property = "/d:multistatus/d:response", "/d:multistatus/d:response/d:propstat/d:prop/"
	body := c.ask(207, "PROPFIND", target, appProperties, "Depth: "+depth, "Content-Type: application/xml").body
	var doc struct {
		XMLName xml.Name `xml:"DAV: multistatus"`
	}
	must(c.t, xml.Unmarshal([]byte(body), &doc))

	items := make(map[string]item)
	var at, text string
	var current item
	var groups int
	for decoder := xml.NewDecoder(strings.NewReader(body)); ; {
		token, err := decoder.RawToken()
		if errors.Is(err, io.EOF) {
			return items
		}
		must(c.t, err)
		switch token := token.(type) {
		case xml.StartElement:
			at += "/" + strings.TrimPrefix(token.Name.Space+":"+token.Name.Local, ":")
			text = ""
		case xml.CharData:
			text += string(token)
		case xml.EndElement:
			name, isProperty := strings.CutPrefix(at, property)
			switch {
			case at == response+"/d:href":
				below, isBelow := strings.CutPrefix(text, target)
				unescaped, err := url.PathUnescape(below)
				if !isBelow || err != nil {
					c.t.Errorf("%s lists %s", target, text)
				}
				current, groups = item{}, 0
				items[path.Clean(unescaped)] = current
			case at == response+"/d:propstat":
				groups++
			case isProperty && groups == 0:
				current[name] = text
				mayBeEmpty := strings.HasPrefix(name, "d:resourcetype") || name == "d:displayname"
				if text == "" && !mayBeEmpty {
					c.t.Errorf("%s has an empty %s", target, name)
				}
			}
			at = at[:strings.LastIndex(at, "/")]
		}
	}
}

func (c client) stat(target string) item {
	c.t.Helper()
	return c.list(target, "0")["."]
}

func (c client) wantProperties(got, want item) {
	c.t.Helper()
	for name, value := range want {
		if got[name] != value {
			c.t.Errorf("%s is %q, want %q", name, got[name], value)
		}
	}
}

// sendChunks begins a chunked upload and sends its chunks. It returns the target and the header for the final MOVE.
func (c client) sendChunks(name string, length int, chunks ...string) (whole, destination string) {
	c.t.Helper()
	upload := uploadsRoot + name
	destination = "Destination: " + c.URL + filesRoot + name
	c.ask(404, "PROPFIND", upload, appProperties, "Depth: 0", destination)
	c.ask(201, "MKCOL", upload, "", destination)
	for i, chunk := range chunks {
		c.ask(201, "PUT", fmt.Sprintf("%s/%06d", upload, i+1), chunk, destination, fmt.Sprint("OC-Total-Length: ", length))
	}
	return upload + "/.file", destination
}

// setProperty sends a PROPPATCH, and checks the status of the properties.
func (c client) setProperty(status int, target, properties string) {
	c.t.Helper()
	body := `<d:propertyupdate ` + namespaces + `><d:set><d:prop>` + properties + `</d:prop></d:set></d:propertyupdate>`
	if got := c.ask(207, "PROPPATCH", target, body).body; !strings.Contains(got, fmt.Sprint("<d:status>HTTP/1.1 ", status)) {
		c.t.Errorf("setting %s: got %s, want %d", properties, got, status)
	}
}

func checksumOf(content string) string { return fmt.Sprintf("SHA1:%x", sha1.Sum([]byte(content))) }
