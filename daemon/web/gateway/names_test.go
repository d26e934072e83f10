package gateway_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestLoginsCannotPlantSidecarsOrHooks(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	must(t, os.Mkdir(filepath.Join(m.root, "project"), 0o755))
	must(t, os.WriteFile(filepath.Join(m.root, "project", ".envrc"), []byte("x"), 0o644))
	l := m.start("").writer()
	l.want(201, "MKCOL", "my-journal", "")
	l.want(201, "PUT", "my-journal/tasks.json", "x")
	if got := l.want(403, "PUT", "books.db-wal", "x"); !strings.Contains(got.body, "part of a database") {
		t.Errorf("the refusal says %q", got.body)
	}
	for _, method := range []string{"COPY", "MOVE"} {
		l.want(403, method, "my-journal/tasks.json", "", "Destination: /dav/"+method+".db-journal")
		l.want(403, method, "my-journal", "", "Destination: /dav/.vscode")
		l.want(403, method, "project", "", "Destination: /dav/"+method)
	}
	camera := m.login(api.ShareAddRequest{Name: "camera", UploadOnly: true})
	camera.want(403, "PUT", "books.db-shm", "x")
	camera.want(403, "PUT", "lefthook.yml", "x")

	_, err := api.OpShareSet.Call(m.ctx, m.api, api.ShareSetRequest{Folder: "docs", Name: "camera", AllowHooks: new(true)})
	if err == nil {
		t.Error("an upload-only login was allowed hooks")
	}
	developer := m.login(api.ShareAddRequest{Name: "developer", Write: true, AllowHooks: true})
	developer.want(201, "PUT", ".envrc", "x")
	developer.want(403, "PUT", "books.db-wal", "x")
	l.want(403, "PUT", ".envrc", "y")
	m.wantFile(".envrc", "x")
}

func TestUploadLinkMakesNamesHarmless(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	must(t, os.WriteFile(filepath.Join(m.root, "travel-journal"), []byte("mine"), 0o644))
	m.start("")
	link, err := api.OpShareLink.Call(m.ctx, m.api, api.ShareLinkRequest{Target: api.Target{Folder: "docs"}, UploadOnly: true})
	must(t, err)
	visitor := login{m, api.ShareInvitation{URL: link.URL}}
	for given, stored := range map[string]string{
		"books.db-wal": "books.db-wal_", "lefthook.yml": "_lefthook.yml", "travel": "travel (2)",
	} {
		form := "--b\r\nContent-Disposition: form-data; name=file; filename=" + given + "\r\n\r\nx\r\n--b--\r\n"
		visitor.want(200, "POST", "", form, "Content-Type: multipart/form-data; boundary=b")
		m.wantFile(stored, "x")
	}
}

// The listener and the pages must agree on which secret a request has.
func TestEscapedSecretCountsAsAGuess(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.start("")
	link, err := api.OpShareLink.Call(m.ctx, m.api, api.ShareLinkRequest{Target: api.Target{Folder: "docs"}})
	must(t, err)
	visitor := login{m, api.ShareInvitation{URL: strings.TrimSuffix(link.URL, "/") + "%2F"}}
	for range 20 {
		visitor.want(404, "GET", "", "")
	}
	visitor.want(429, "GET", "", "")
}

func TestFileBesideASidecarIsRefusedBeforeItIsStored(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	must(t, os.WriteFile(filepath.Join(m.root, "travel-journal"), []byte("mine"), 0o644))
	l := m.start("").writer()
	// The server asks for the body only once it has admitted the request.
	address, err := url.Parse(l.URL)
	must(t, err)
	conn, err := net.Dial("tcp", address.Host)
	must(t, err)
	defer conn.Close()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, l.URL, nil)
	must(t, err)
	request.SetBasicAuth(l.User, l.Password)
	_, err = fmt.Fprintf(conn, "PUT /dav/travel HTTP/1.1\r\nHost: x\r\nAuthorization: %s\r\n"+
		"Expect: 100-continue\r\nContent-Length: 1\r\n\r\n", request.Header.Get("Authorization"))
	must(t, err)
	status, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil || !strings.Contains(status, "403") {
		t.Errorf("got %q, %v", status, err)
	}
}
