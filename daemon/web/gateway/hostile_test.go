package gateway_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestStrangersCannotFillTheServer(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("webdav_url = 'https://files.example'").writer() // a proxy can use all connections
	slow, status := l.beginPut("a", "Content-Length: 4")
	for range 300 {
		conn, err := net.Dial("tcp", l.address)
		must(t, err)
		t.Cleanup(func() { conn.Close() })
		must(t, conn.SetDeadline(time.Now().Add(45*time.Second))) // before idle connections end
		fmt.Fprint(conn, "OPTIONS / HTTP/1.1\r\nHost: a\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		must(t, err)
		response.Body.Close()
	}
	fmt.Fprint(slow, "kept")
	if got := status(); got != 201 {
		t.Errorf("the upload that was running: got %d", got)
	}
}

func TestUploadKeepsAFileThatAppearsMeanwhile(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	slow, status := l.beginPut("video", "Content-Length: 4")
	l.login(api.ShareAddRequest{Name: "other", Write: true}).want(201, "PUT", "video", "first")
	fmt.Fprint(slow, "late")
	if got := status(); got != 201 {
		t.Errorf("got %d", got)
	}
	var contents []string
	for _, path := range l.list("")[1:] {
		contents = append(contents, l.want(200, "GET", strings.TrimPrefix(path, "/dav/"), "").body)
	}
	slices.Sort(contents)
	if !slices.Equal(contents, []string{"first", "late"}) {
		t.Errorf("the files have %q", contents)
	}
}

func TestLoginsCannotPlantFiles(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	must(t, os.Mkdir(filepath.Join(m.root, ".husky"), 0o755))
	must(t, os.WriteFile(filepath.Join(m.root, ".lockstepignore"), []byte("/config/**/*.env\n"), 0o644))
	l := m.start("").writer()
	l.want(201, "MKCOL", "x", "")
	l.want(201, "MKCOL", "x/sub", "")
	l.want(201, "PUT", "x/sub/prod.env", "x")
	l.want(403, "MOVE", "x", "", "Destination: /dav/config")
	l.want(403, "COPY", "x", "", "Destination: /dav/config")
	l.want(201, "MOVE", "x", "", "Destination: /dav/y")

	camera := l.login(api.ShareAddRequest{Name: "camera", UploadOnly: true})
	camera.want(403, "MKCOL", ".husky", "")
	camera.want(403, "MKCOL", ".vscode", "")
	camera.want(403, "PUT", ".bash_aliases", "x")
	camera.want(201, "PUT", "._photo", "x")
	camera.want(201, "PUT", "photo", "x")
	camera.want(403, "MOVE", "photo", "", "Destination: /dav/.envrc")
	if got := camera.list(""); !slices.Equal(got, []string{"/dav/", "/dav/photo"}) {
		t.Errorf("the login has made %q", got)
	}
}

func TestLinksHideDotNamesBelowTheirRoot(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	for path, content := range map[string]string{"a": "public", ".env": "private", "sub/.env": "private", ".keys/id": "private"} {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(m.root, path)), 0o755))
		must(t, os.WriteFile(filepath.Join(m.root, path), []byte(content), 0o644))
	}
	m.start("")
	linkTo := func(path api.RawPath) login {
		link, err := api.OpShareLink.Call(m.ctx, m.api, api.ShareLinkRequest{Target: api.Target{Folder: "docs", Rel: path}})
		must(t, err)
		return login{m, api.ShareInvitation{URL: link.URL}}
	}
	all := linkTo("")
	all.want(200, "GET", "a?download", "")
	for _, path := range []string{".env", ".env?download", "sub/.env?download", ".keys/", ".keys/?zip", ".keys/id?download"} {
		all.want(404, "GET", path, "")
	}
	for _, path := range []string{"", "sub/", "?zip"} { // A zip is not compressed.
		body := all.want(200, "GET", path, "").body
		if strings.Contains(body, ".env") || strings.Contains(body, ".keys") {
			t.Errorf("%q shows a hidden name", path)
		}
	}
	linkTo(".env").want(200, "GET", "?download", "")
	linkTo(".keys").want(200, "GET", "id?download", "")
}

func TestOnlyRenamingIsFreeOfQuota(t *testing.T) {
	t.Parallel()
	const size = 100 << 10
	l := newMachine(t).start("").login(api.ShareAddRequest{Name: "mac", Write: true, Quota: size * 3 / 2})
	content := strings.Repeat("x", size)
	l.want(201, "PUT", "report", "")
	l.want(201, "PUT", "other", "")
	l.want(201, "PUT", "draft", content)
	l.want(204, "MOVE", "draft", "", "Destination: /dav/report")
	l.want(507, "COPY", "report", "", "Destination: /dav/other")
	l.want(507, "PUT", "second", content)
	l.wantFile("report", content)
}

func TestRefusalsSayWhy(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	camera := l.login(api.ShareAddRequest{Name: "camera", UploadOnly: true})
	l.want(201, "PUT", "private", "x")
	camera.want(201, "PUT", "photo", "x")
	for want, got := range map[string]answer{
		"Ignore files":     l.do("PUT", ".lockstepignore", "*"),
		"cannot download":  camera.do("GET", "photo", ""),
		"cannot delete":    camera.do("DELETE", "photo", ""),
		"it has uploaded":  camera.do("PUT", "private", "y"),
		"start with a dot": camera.do("PUT", ".envrc", "y"),
	} {
		if got.status != 403 || !strings.Contains(got.body, want) {
			t.Errorf("got %d %q, want %q", got.status, got.body, want)
		}
	}
}
