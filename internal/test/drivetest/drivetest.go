// Package drivetest runs one machine in the test's process, and uses its files API and WebDAV as browsers and apps do.
// It listens only on loopback.
package drivetest

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Folder is the name of the folder that a Server starts with.
const Folder = "docs"

// Server is a machine that is a server, and syncs Folder.
type Server struct {
	// API is its control API.
	API *api.Client

	t          *testing.T
	home, site string
	stop       func()
}

// Start returns a Server that runs until the test ends.
func Start(t *testing.T) *Server {
	t.Helper()
	s := &Server{t: t}
	base, err := filepath.EvalSymlinks(t.TempDir())
	s.must(err)
	s.home = filepath.Join(base, "home")
	s.API = api.NewClient(s.home)
	s.must(node.Init(node.InitOptions{Home: s.home, Name: "nas", Listen: testutil.PrivateLoopback()}))
	free, err := net.Listen("tcp", testutil.PrivateLoopback())
	s.must(err)
	s.must(free.Close())
	s.site = "http://" + free.Addr().String()
	s.must(node.ChangeSetting(s.home, "webdav_listen", []string{free.Addr().String()}))
	s.run()
	t.Cleanup(func() { s.stop() })

	root := filepath.Join(base, Folder)
	s.must(os.Mkdir(root, 0o755))
	_, err = api.OpFolderAdd.Call(t.Context(), s.API, api.FolderAddRequest{Path: api.RawPath(root)})
	s.must(err)
	_, err = api.OpNodeSet.Call(t.Context(), s.API, api.NodeSetRequest{Name: "nas", Server: "true"})
	s.must(err)
	return s
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *Server) run() {
	ctx, cancel := context.WithCancel(context.Background())
	ready, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- node.Run(ctx, node.RunOptions{Home: s.home, Ready: func(string) { close(ready) }}) }()
	s.stop = func() {}
	select {
	case <-ready:
	case err := <-done:
		cancel()
		s.t.Fatalf("run the machine: %v", err)
	}
	s.stop = func() {
		cancel()
		if err := <-done; err != nil {
			s.t.Errorf("stop the machine: %v", err)
		}
	}
}

// Restart stops the machine and starts it again, so that it forgets what it has not stored. Clients keep working.
func (s *Server) Restart() {
	s.stop()
	s.run()
	s.Settle()
}

// Settle waits until the machine's changes are committed and on its disk.
func (s *Server) Settle() {
	s.t.Helper()
	_, err := api.OpWait.Call(s.t.Context(), s.API, api.WaitRequest{Timeout: time.Minute})
	s.must(err)
}

// Client is a browser or a WebDAV client. It is safe for concurrent use.
type Client struct {
	server *Server
	// token is empty for the owner.
	user, token string
}

// Owner returns the administrator's browser.
func (s *Server) Owner() *Client { return &Client{server: s} }

// Person adds a person who can change Folder, and returns their browser. Their own folder has their name.
func (s *Server) Person(name string) *Client {
	s.t.Helper()
	request := api.PersonAddRequest{Name: name, Folders: []api.DeviceFolder{{Name: Folder, Write: true}}}
	added, err := api.OpPersonAdd.Call(s.t.Context(), s.API, request)
	s.must(err)
	stranger := &Client{server: s, token: "none"}
	paired := Must[struct{ Token string }](stranger, "pair", Object{"code": added.Pairing.Code})
	return &Client{server: s, token: paired.Token}
}

// App adds an app to a person, which can use only WebDAV.
func (s *Server) App(person string) *Client {
	s.t.Helper()
	added, err := api.OpDeviceAdd.Call(s.t.Context(), s.API, api.DeviceAddRequest{Name: "app", Person: person, App: true})
	s.must(err)
	return &Client{server: s, user: added.User, token: added.Password}
}

// Login adds a login that can change a directory of Folder, through the files API and WebDAV.
func (s *Server) Login(name, dir string) *Client {
	s.t.Helper()
	request := api.ShareAddRequest{Folder: Folder, Path: api.RawPath(dir), Name: name, Write: true, WebDAV: true}
	added, err := api.OpShareAdd.Call(s.t.Context(), s.API, request)
	s.must(err)
	return &Client{server: s, user: added.User, token: added.Password}
}

// Object is a JSON object.
type Object = map[string]any

// Call posts a request to an operation of the files API. A refusal is an *api.Error.
func Call[Result any](c *Client, operation string, request any) (result Result, _ error) {
	body, err := json.Marshal(request)
	if err != nil {
		return result, err
	}
	site, token, err := c.site()
	if err != nil {
		return result, err
	}
	status, answer, err := c.send(http.MethodPost, site+"/api/v1/"+operation, string(body), func(r *http.Request) {
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "application/json")
	})
	if err != nil {
		return result, err
	}
	if status == http.StatusOK {
		err := json.Unmarshal([]byte(answer), &result)
		return result, err
	}
	refusal := &api.Error{Message: answer}
	_ = json.Unmarshal([]byte(answer), refusal) // Any other answer is its own message.
	return result, refusal
}

// Must is like Call, but ends the test if the request fails.
func Must[Result any](c *Client, operation string, request any) Result {
	c.server.t.Helper()
	result, err := Call[Result](c, operation, request)
	if err != nil {
		c.server.t.Fatalf("%s %+v: %v", operation, request, err)
	}
	return result
}

// IsGone reports whether a request has failed because what it names does not exist.
func IsGone(err error) bool { return api.DriveCode(err) == reason.DriveNotFound.Code() }

func (c *Client) site() (address, token string, _ error) {
	if c.token != "" {
		return c.server.site, c.token, nil
	}
	login, err := api.OpUILogin.Call(c.server.t.Context(), c.server.API, api.UILoginRequest{})
	return "http://" + login.Address, login.Token, err
}

func (c *Client) send(method, url, body string, prepare func(*http.Request)) (status int, answer string, _ error) {
	r, err := http.NewRequestWithContext(c.server.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	r.Close = true
	prepare(r)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	return response.StatusCode, string(data), err
}

// DAV makes a WebDAV request for a path below /dav/, unless the path starts with a slash. Headers have the form "Key: value".
func (c *Client) DAV(method, path, body string, headers ...string) (status int, answer string) {
	c.server.t.Helper()
	if !strings.HasPrefix(path, "/") {
		path = "/dav/" + path
	}
	status, answer, err := c.send(method, c.server.site+path, body, func(r *http.Request) {
		r.SetBasicAuth(c.user, c.token)
		for _, header := range headers {
			key, value, _ := strings.Cut(header, ": ")
			r.Header.Set(key, value)
		}
	})
	c.server.must(err)
	return status, answer
}

// Changed is the answer to a change.
type Changed struct {
	Revision                uint64
	ID, Path, Name, Version string
	Conflict                bool
}

// Change makes a change in Folder. more has further fields of the request.
func (c *Client) Change(action, path string, more Object) Changed {
	c.server.t.Helper()
	return Must[Changed](c, "change", ChangeRequest(action, path, more))
}

// ChangeRequest returns the request that Change sends.
func ChangeRequest(action, path string, more Object) Object {
	request := Object{"folder": Folder, "action": action, "path": path}
	maps.Copy(request, more)
	return request
}

// WantFiles checks all that the client sees in Folder. A directory is written as "dir/", and a file as "dir/name=text".
func (c *Client) WantFiles(want string) {
	c.server.t.Helper()
	if got := strings.Join(c.files(""), " "); got != want {
		c.server.t.Errorf("the files are %+q, want %+q", got, want)
	}
}

func (c *Client) files(dir string) (words []string) {
	c.server.t.Helper()
	page := Must[struct{ Items []api.ListEntry }](c, "browse", Object{"target": Object{"folder": Folder, "rel": dir}})
	for _, e := range page.Items {
		if e.Kind == "directory" {
			words = append(words, e.Path+"/")
			words = append(words, c.files(e.Path)...)
		} else {
			words = append(words, e.Path+"="+c.Read(Object{"target": Object{"folder": Folder, "rel": e.Path}}))
		}
	}
	return words
}

// Read returns the content of the version that a request to link names.
func (c *Client) Read(version Object) string {
	c.server.t.Helper()
	link := Must[struct{ URL string }](c, "link", version)
	site, _, err := c.site()
	c.server.must(err)
	_, text, err := c.send(http.MethodGet, site+"/"+link.URL, "", func(*http.Request) {})
	c.server.must(err)
	return text
}
