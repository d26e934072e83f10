package dav_test

import (
	"encoding/xml"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/drivetest"
)

// client is a person's app. Its root is their own folder.
type client struct {
	*drivetest.Client
	t      *testing.T
	server *drivetest.Server
}

func newClient(t *testing.T) client {
	t.Parallel()
	s := drivetest.Start(t)
	s.Person("sam")
	return client{Client: s.App("sam"), t: t, server: s}
}

// want makes a request that must get a status, and returns the answer.
func (c client) want(status int, method, path, body string, headers ...string) string {
	c.t.Helper()
	got, answer := c.DAV(method, path, body, headers...)
	if got != status {
		c.t.Fatalf("%s %s %q: got %d %s, want %d", method, path, headers, got, answer, status)
	}
	return answer
}

func (c client) wantContent(path, content string) {
	c.t.Helper()
	if got := c.want(http.StatusOK, "GET", path, ""); got != content {
		c.t.Errorf("%s has %q, want %q", path, got, content)
	}
}

type properties struct {
	Href string `xml:"href"`
	ETag string `xml:"propstat>prop>getetag"`
	Size int    `xml:"propstat>prop>size"`
}

// list returns the properties of a path and of its entries, by the last part of their URLs.
func (c client) list(path string) map[string]properties {
	c.t.Helper()
	const request = `<propfind xmlns="DAV:" xmlns:oc="http://owncloud.org/ns"><prop><getetag/><oc:size/></prop></propfind>`
	var listing struct {
		Entries []properties `xml:"response"`
	}
	if err := xml.Unmarshal([]byte(c.want(http.StatusMultiStatus, "PROPFIND", path, request, "Depth: 1")), &listing); err != nil {
		c.t.Fatal(err)
	}
	byName := map[string]properties{}
	for _, e := range listing.Entries {
		parts := strings.Split(strings.TrimSuffix(e.Href, "/"), "/")
		byName[parts[len(parts)-1]] = e
	}
	return byName
}

func TestPutHonorsConditions(t *testing.T) {
	c := newClient(t)
	c.want(http.StatusConflict, "PUT", "absent/a", "lost")
	c.want(http.StatusPreconditionFailed, "PUT", "a", "lost", "If-Match: *")
	c.want(http.StatusCreated, "PUT", "a", "one", "If-None-Match: *")
	c.want(http.StatusPreconditionFailed, "PUT", "a", "lost", "If-None-Match: *")

	seen := "If-Match: " + c.list("a")["a"].ETag
	c.want(http.StatusNoContent, "PUT", "a", "two", seen)
	c.want(http.StatusPreconditionFailed, "PUT", "a", "lost", seen)
	c.want(http.StatusPreconditionFailed, "DELETE", "a", "", seen)
	c.want(http.StatusBadRequest, "PUT", "a", "l", "Content-Range: bytes 0-0/3")
	c.wantContent("a", "two")
}

func TestListingShowsEachChangeBelowADirectory(t *testing.T) {
	c := newClient(t)
	for _, dir := range []string{"a", "a/deep", "b"} {
		c.want(http.StatusCreated, "MKCOL", dir, "")
	}
	c.want(http.StatusForbidden, "PROPFIND", "a", "", "Depth: infinity")
	c.want(http.StatusNotFound, "PROPFIND", "absent", "", "Depth: 1")
	last := c.list("")
	expect := func(changed string, sizeOfA, sizeOfB int) {
		t.Helper()
		now := c.list("")
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(now)), func(name string) bool { return now[name].ETag == last[name].ETag })
		if got := strings.Join(names, " "); got != changed || now["a"].Size != sizeOfA || now["b"].Size != sizeOfB {
			t.Errorf("%q have changed, want %q with %d and %d bytes: %v", got, changed, sizeOfA, sizeOfB, now)
		}
		last = now
	}
	c.want(http.StatusCreated, "PUT", "a/deep/file", "one")
	expect("a dav", 3, 0)
	c.want(http.StatusNoContent, "PUT", "a/deep/file", "two")
	expect("a dav", 3, 0)
	c.want(http.StatusCreated, "MOVE", "a/deep", "", "Destination: /dav/b/deep")
	expect("a b dav", 0, 3)
	c.want(http.StatusNoContent, "DELETE", "b/deep", "")
	expect("b dav", 0, 0)
}

func TestCopyAndMove(t *testing.T) {
	c := newClient(t)
	c.want(http.StatusCreated, "MKCOL", "dir", "")
	c.want(http.StatusCreated, "PUT", "dir/a", "one")
	c.want(http.StatusCreated, "PUT", "b", "two")
	for _, method := range []string{"COPY", "MOVE"} {
		c.want(http.StatusNotFound, method, "absent", "", "Destination: /dav/c")
		c.want(http.StatusConflict, method, "b", "", "Destination: /dav/absent/b")
		c.want(http.StatusForbidden, method, "dir", "", "Destination: /dav/dir/inside")
		c.want(http.StatusPreconditionFailed, method, "b", "", "Destination: /dav/dir/a", "Overwrite: F")
	}
	c.want(http.StatusCreated, "COPY", "dir", "", "Destination: /dav/copy")
	c.want(http.StatusCreated, "COPY", "dir", "", "Destination: /dav/empty", "Depth: 0")
	c.want(http.StatusNoContent, "MOVE", "b", "", "Destination: /dav/dir/a")

	c.wantContent("copy/a", "one")
	c.wantContent("dir/a", "two")
	c.want(http.StatusNotFound, "GET", "empty/a", "")
	c.want(http.StatusNotFound, "GET", "b", "")
}

func TestLockAdmitsOnlyItsHolder(t *testing.T) {
	c := newClient(t)
	const exclusive = `<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>`
	c.want(http.StatusCreated, "PUT", "a", "one")
	var lock struct {
		Token string `xml:"lockdiscovery>activelock>locktoken>href"`
	}
	if err := xml.Unmarshal([]byte(c.want(http.StatusOK, "LOCK", "a", exclusive)), &lock); err != nil {
		t.Fatal(err)
	}
	c.want(http.StatusLocked, "LOCK", "a", exclusive)
	c.want(http.StatusLocked, "PUT", "a", "lost")
	c.want(http.StatusLocked, "DELETE", "a", "")
	c.want(http.StatusLocked, "MOVE", "a", "", "Destination: /dav/b")
	c.want(http.StatusNoContent, "PUT", "a", "two", "If: (<"+lock.Token+">)")
	c.wantContent("a", "two")

	c.want(http.StatusNoContent, "UNLOCK", "a", "", "Lock-Token: <"+lock.Token+">")
	c.want(http.StatusNoContent, "DELETE", "a", "")
}

func TestChunkedUpload(t *testing.T) {
	c := newClient(t)
	const (
		upload      = "/remote.php/dav/uploads/sam/1"
		destination = "Destination: /remote.php/dav/files/sam/film"
	)
	begin := func() {
		c.want(http.StatusCreated, "MKCOL", upload, "", destination)
		c.want(http.StatusCreated, "PUT", upload+"/00001", "one ", destination)
	}
	begin()
	c.want(http.StatusBadRequest, "MOVE", upload+"/.file", "", destination, "OC-Total-Length: 7")
	c.want(http.StatusNotFound, "GET", "film", "")

	begin()
	c.server.Restart()
	if chunks := c.list(upload); chunks["00001"].Size != len("one ") {
		t.Errorf("after a restart, the chunks are %v", chunks)
	}
	c.want(http.StatusCreated, "PUT", upload+"/00002", "two", destination)
	c.want(http.StatusCreated, "MOVE", upload+"/.file", "", destination, "OC-Total-Length: 7")
	c.wantContent("film", "one two")
}
