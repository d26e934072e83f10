package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// machine is a real node that syncs the folder docs and has webdav_listen.
type machine struct {
	t          *testing.T
	ctx        context.Context
	api        *api.Client
	http       *http.Client
	home, root string
	address    string
	stop       func()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// freeAddress uses a random loopback address where it can, so that no other test takes the port.
func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", testutil.PrivateLoopback())
	must(t, err)
	defer l.Close()
	return l.Addr().String()
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	base, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	m := &machine{t: t, home: filepath.Join(base, "home"), root: filepath.Join(base, "docs"), address: freeAddress(t)}
	m.api = api.NewClient(m.home)
	m.http = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: time.Minute}}
	must(t, os.Mkdir(m.root, 0o755))
	must(t, node.Init(node.InitOptions{Home: m.home, Name: "a", Listen: freeAddress(t)}))
	return m
}

// start runs the node with further lines in config.toml.
func (m *machine) start(settings string) *machine {
	m.t.Helper()
	m.run(settings)
	_, err := api.OpFolderAdd.Call(m.ctx, m.api, api.FolderAddRequest{Path: api.RawPath(m.root)})
	must(m.t, err)
	m.settle()
	return m
}

// run is like start, but adds no folder.
func (m *machine) run(settings string) {
	t := m.t
	t.Helper()
	settings = fmt.Sprintf("mdns = false\nui_listen = 'off'\nwebdav_listen = %q\n%s\n", m.address, settings)
	must(t, os.WriteFile(filepath.Join(m.home, "config.toml"), []byte(settings), 0o600))
	m.resume()
}

// resume runs the node with the config.toml that it has.
func (m *machine) resume() {
	t := m.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	m.ctx = ctx
	ready, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		if err := node.Run(ctx, node.RunOptions{Home: m.home, Ready: func(string) { close(ready) }}); err != nil {
			t.Errorf("run: %v", err)
		}
	}()
	m.stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(m.stop)
	select {
	case <-ready:
	case <-done:
		t.FailNow()
	}
}

// settle waits until history and the disk agree, and returns the head's number.
func (m *machine) settle() uint64 {
	m.t.Helper()
	_, err := api.OpWait.Call(m.ctx, m.api, api.WaitRequest{Timeout: time.Minute})
	must(m.t, err)
	return m.status().Folders[0].HeadRevision
}

func (m *machine) status() api.Status {
	m.t.Helper()
	st, err := api.OpStatus.Call(m.ctx, m.api, api.StatusRequest{})
	must(m.t, err)
	return st
}

func (m *machine) wantFile(path, content string) {
	m.t.Helper()
	m.settle()
	if got, err := os.ReadFile(filepath.Join(m.root, path)); err != nil || string(got) != content {
		m.t.Errorf("%s has %q, %v; want %q", path, got, err, content)
	}
}

// login is a WebDAV client.
type login struct {
	*machine
	api.ShareInvitation
}

func (m *machine) login(r api.ShareAddRequest) login {
	m.t.Helper()
	r.Folder = "docs"
	r.WebDAV = true
	created, err := api.OpShareAdd.Call(m.ctx, m.api, r)
	must(m.t, err)
	return login{m, created}
}

func (m *machine) writer() login { return m.login(api.ShareAddRequest{Name: "phone", Write: true}) }

// app makes the machine a server, and returns the app of a new person who can change docs.
func (m *machine) app() login {
	m.t.Helper()
	_, err := api.OpNodeSet.Call(m.ctx, m.api, api.NodeSetRequest{Name: "a", Server: "true"})
	must(m.t, err)
	person := api.PersonAddRequest{Name: "sam", Folders: []api.DeviceFolder{{Name: "docs", Write: true}}}
	_, err = api.OpPersonAdd.Call(m.ctx, m.api, person)
	must(m.t, err)
	added, err := api.OpDeviceAdd.Call(m.ctx, m.api, api.DeviceAddRequest{Name: "pc", Person: "sam", App: true})
	must(m.t, err)
	app := login{machine: m}
	app.URL = added.URL
	app.User = added.User
	app.Password = added.Password
	return app
}

type answer struct {
	status int
	header http.Header
	body   string
}

// do sends a request for an escaped path below the login's URL. Headers have the form "Key: value".
func (l login) do(method, path, body string, headers ...string) answer {
	l.t.Helper()
	r, err := http.NewRequestWithContext(l.ctx, method, l.URL+path, strings.NewReader(body))
	must(l.t, err)
	r.SetBasicAuth(l.User, l.Password)
	// Like curl, ask before sending a large body. An early refusal would otherwise race with the upload.
	if len(body) > 16<<10 {
		r.Header.Set("Expect", "100-continue")
	}
	for _, header := range headers {
		key, value, _ := strings.Cut(header, ": ")
		r.Header.Set(key, value)
	}
	response, err := l.http.Do(r)
	must(l.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(l.t, err)
	return answer{response.StatusCode, response.Header, string(text)}
}

func (l login) want(status int, method, path, body string, headers ...string) answer {
	l.t.Helper()
	got := l.do(method, path, body, headers...)
	if got.status != status {
		l.t.Errorf("%s %.80s %q: got %d %q, want %d", method, path, headers, got.status, got.body, status)
	}
	return got
}
