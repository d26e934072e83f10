package node

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// serveGateway opens a listener for the fixture's logins and links, and returns its address.
func (f *accessFixture) serveGateway() string { return f.serveGatewayWith(nil) }

// serveGatewayWith is like serveGateway. app is as in gateway.Options.
func (f *accessFixture) serveGatewayWith(app http.Handler) string {
	free, err := net.Listen("tcp", testutil.PrivateLoopback())
	f.must(err)
	f.must(free.Close())
	server := gateway.New(gateway.Options{Shares: f.shares, App: app, Log: f.n.log})
	listener := server.Listen(gateway.Endpoint{Listen: free.Addr().String()})
	ctx, cancel := context.WithCancel(f.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		listener.Serve(ctx)
	}()
	f.t.Cleanup(func() {
		cancel()
		<-done
	})
	return free.Addr().String()
}

// isKept reports whether the log says that this member stores the whole folder.
func (f *accessFixture) isKept() bool {
	v := f.n.machine.View()
	defer v.Close()
	folder, _, err := v.FolderByName("docs")
	f.must(err)
	head, err := v.In(folder.ID).Head()
	f.must(err)
	keepers, err := v.Keepers(folder.ID).All()
	f.must(err)
	return len(keepers) == 1 && keepers[0].Active && keepers[0].Watermark == head.Revision
}

func TestStrangersAtTheGatewayAddNothingToTheLog(t *testing.T) {
	f := newAccessFixture(t)
	address := f.serveGateway()
	password := func(name string) string {
		login, err := f.admin.Add(f.ctx, api.ShareAddRequest{Folder: "docs", Name: name, WebDAV: true, Write: true})
		f.must(err)
		return login.Password
	}
	secret := func(name string) string {
		link, err := f.admin.Link(f.ctx, api.ShareLinkRequest{Target: api.Target{Folder: "docs"}, Name: name, UploadOnly: true})
		f.must(err)
		return path.Base(link.URL)
	}
	basic := func(user, password string) string {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	}
	phone := password("phone")
	credentials := []string{
		"", "Basic \xff", basic("phone", ""), basic("other", phone), basic("old", password("old")),
		basic("inbox", secret("inbox")),
	}
	targets := []string{
		"/", "*", "/dav/", "/dav/secret", "/dav/../link/%00", "/link/", "/link/" + phone + "/",
		"/link/" + secret("old-inbox") + "/", "/link/wrong/?zip",
		"/remote.php/dav/files/phone/secret", "/remote.php/dav/uploads/phone/1", "/ocs/v2.php/cloud/user",
		"/ocs/v2.php/apps/files_sharing/api/v1/shares", "/index.php/core/preview?fileId=1", "/index.php/login/v2/poll",
	}
	for _, name := range []string{"old", "old-inbox"} {
		_, err := f.admin.Remove(f.ctx, api.ShareRemoveRequest{Folder: "docs", Name: name})
		f.must(err)
	}
	const methods = "OPTIONS GET HEAD POST PUT MKCOL DELETE COPY MOVE PROPFIND PROPPATCH LOCK UNLOCK CONNECT PRI"
	const form = "--b\r\nContent-Disposition: form-data; name=f; filename=new\r\n\r\nx\r\n--b--\r\n"
	send := func(method, target, credential string) int {
		conn, err := net.Dial("tcp", address)
		f.must(err)
		defer conn.Close()
		fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: a\r\nAuthorization: %s\r\nDestination: /dav/copy\r\n"+
			"Content-Type: multipart/form-data; boundary=b\r\nContent-Length: %d\r\n\r\n%s",
			method, target, credential, len(form), form)
		response, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
		f.must(err)
		defer response.Body.Close()
		return response.StatusCode
	}

	waitUntil(t, "the node has no entries of its own to add", f.isKept)
	before := f.n.raft.LogEnd()
	for method := range strings.FieldsSeq(methods) {
		for _, target := range targets {
			for _, credential := range credentials {
				if status := send(method, target, credential); status < 400 && method != "OPTIONS" {
					t.Errorf("%s %s with %q: got %d", method, target, credential, status)
				}
			}
		}
	}
	if after := f.n.raft.LogEnd(); after != before {
		t.Errorf("the log has grown from %v to %v", before, after)
	}
	if status := send("PUT", "/dav/new", basic("phone", phone)); status != 201 || f.n.raft.LogEnd() == before {
		t.Errorf("a valid request got %d, or left no trace in the log", status)
	}
}

func TestFileRequestCreatesItsDirectory(t *testing.T) {
	f := newAccessFixture(t)
	request := func(p api.RawPath, uploadOnly bool) (api.ShareLink, error) {
		return f.admin.Link(f.ctx, api.ShareLinkRequest{Target: api.Target{Folder: "docs", Rel: p}, UploadOnly: uploadOnly})
	}
	if _, err := request("pub/2027/receipts", false); err == nil {
		t.Error("made a link that shows a missing directory")
	}
	if link, err := request("pub/2027/receipts", true); err != nil || link.Path != "pub/2027/receipts" {
		t.Errorf("got a link to %q, %v", link.Path, err)
	}
	for _, p := range []api.RawPath{"secret", "secret/inbox", "pub/up/inbox", ".lockstep/inbox"} {
		if _, err := request(p, true); err == nil {
			t.Errorf("made a file request for %s", p)
		}
	}
	login := api.ShareAddRequest{Folder: "docs", Path: "scans", Name: "scanner", WebDAV: true, UploadOnly: true}
	if added, err := f.admin.Add(f.ctx, login); err != nil || added.Path != "scans" {
		t.Errorf("got a login for %q, %v", added.Path, err)
	}
}
