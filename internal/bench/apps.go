package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

const (
	// appTransfers is how many files nextcloudcmd sends at once over HTTP/1.1.
	appTransfers = 6
	// rcloneUnpaced removes the 10 ms that rclone otherwise leaves between its requests, whatever the server.
	rcloneUnpaced = "--webdav-pacer-min-sleep=0"
)

// editDepths are the numbers of directories above the files that W27 edits, within the folder.
var editDepths = []int{2, 4, 8}

// appRequestsScenario returns W27, which counts the requests of Nextcloud's desktop client in a large folder.
func appRequestsScenario() scenario {
	return scenario{
		name: "app requests", workloads: []string{"W27"}, tools: []string{"lockstep"}, nodes: 1, onRequest: true,
		prepare: needAppPrograms, steps: []step{countAppRequests},
	}
}

// appUploadScenario returns W28, which compares first uploads with those to rclone's server.
func appUploadScenario() scenario {
	return scenario{
		name: "app upload", workloads: []string{"W28"}, tools: []string{"lockstep"}, nodes: 1, onRequest: true,
		prepare: needAppPrograms, steps: []step{compareAppUploads},
	}
}

func needAppPrograms(*bench) error {
	if problem := missingProgram("nextcloudcmd", "rclone"); problem != "" {
		return errors.New(problem)
	}
	return nil
}

// appAccount is an app of a person who may write to the folder.
type appAccount struct {
	r              *runner
	node           *harness.Node
	site           *url.URL
	user, password string
}

// addApp makes the only node a server with a site.
func addApp(ctx context.Context, r *runner) (appAccount, error) {
	a := appAccount{r: r, node: r.s.(*lockstepSession).c.Nodes[0]}
	port, err := freePort()
	if err != nil {
		return a, err
	}
	a.site = &url.URL{Scheme: "http", Host: fmt.Sprint("127.0.0.1:", port)}
	if err := a.lockstep(ctx, "config", "set", "webdav_listen", a.site.Host); err != nil {
		return a, err
	}
	if err := a.node.Stop(ctx); err != nil {
		return a, err
	}
	if err := a.node.Start(ctx); err != nil {
		return a, err
	}
	if err := a.lockstep(ctx, "machine", "set", a.node.Name, "server=true"); err != nil {
		return a, err
	}
	if err := a.lockstep(ctx, "person", "add", "sam", "--write", folderName); err != nil {
		return a, err
	}
	added, err := api.OpDeviceAdd.Call(ctx, a.node.Client(), api.DeviceAddRequest{Name: "app", Person: "sam", App: true})
	a.user = added.User
	a.password = added.Password
	return a, err
}

func (a appAccount) lockstep(ctx context.Context, args ...string) error {
	return new(commands).run(ctx, "", nil, append([]string{a.r.b.binary, "--home", a.node.Home}, args...)...)
}

// settle returns once the node has finished with all changes.
func (a appAccount) settle(ctx context.Context) error {
	if _, err := api.OpWait.Call(ctx, a.node.Client(), api.WaitRequest{Timeout: a.r.b.limit}); err != nil {
		return err
	}
	return errors.Join(a.r.waitQuiet(ctx), syncFS(a.r.b.fs))
}

// sync runs nextcloudcmd once. The person's folders are in dir, and site leads to the node.
func (a appAccount) sync(ctx context.Context, dir, site string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, a.r.b.limit, errTimeLimit)
	defer cancel()
	return new(commands).run(ctx, "", []string{"HOME=" + a.r.dir},
		"nextcloudcmd", "--non-interactive", "--silent", "-u", a.user, "-p", a.password, dir, site)
}

// countedDesktop is a directory that nextcloudcmd syncs through a proxy, which counts the requests.
type countedDesktop struct {
	appAccount
	dir      string
	proxy    *httptest.Server
	requests atomic.Int64
}

func countAppRequests(ctx context.Context, r *runner) error {
	account, err := addApp(ctx, r)
	if err != nil {
		return err
	}
	d := &countedDesktop{appAccount: account, dir: filepath.Join(r.dir, "desktop")}
	if err := os.Mkdir(d.dir, 0o755); err != nil {
		return err
	}
	d.proxy = httptest.NewServer(http.HandlerFunc(d.forward))
	defer d.proxy.Close()

	// The folder grows, so that the counts show whether they depend on its size.
	files := 0
	for _, full := range []int{1000, 99_000} {
		added := r.b.scaleCount(full)
		files += added
		if err := d.addFiles(ctx, fmt.Sprint("tree", full), added); err != nil {
			return err
		}
		suffix := fmt.Sprintf(", %d files", files)
		if err := d.measure(ctx, "nothing to do"+suffix); err != nil {
			return err
		}
		for _, depth := range editDepths {
			if err := d.measureEdit(ctx, depth, suffix); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *countedDesktop) forward(w http.ResponseWriter, r *http.Request) {
	d.requests.Add(1)
	// Otherwise an early answer closes the request's body while the proxy still reads it, which ends the connection.
	_ = http.NewResponseController(w).EnableFullDuplex() // This server supports it.
	httputil.NewSingleHostReverseProxy(d.site).ServeHTTP(w, r)
	// With full duplex, net/http panics and drops the connection if it has to finish reading the body by itself.
	_ = r.Body.Close()
}

// addFiles puts the same tree on both sides, so that the app has only to list it, and syncs.
func (d *countedDesktop) addFiles(ctx context.Context, name string, count int) error {
	onServer := d.r.path(0, name)
	if err := writeRandomTree(onServer, name, count, 1024, func(string, []byte) error { return nil }); err != nil {
		return err
	}
	onDesktop := filepath.Join(d.dir, folderName)
	if err := os.MkdirAll(onDesktop, 0o755); err != nil {
		return err
	}
	if err := run("cp", "-a", onServer, onDesktop); err != nil {
		return err
	}
	for _, depth := range editDepths {
		if err := d.edit(ctx, depth, name); err != nil {
			return err
		}
	}
	return d.sync(ctx, d.dir, d.proxy.URL)
}

func deepFile(depth int) string { return path.Join(strings.Repeat("deep/", depth), "notes.txt") }

// edit changes a file on the server.
func (d *countedDesktop) edit(ctx context.Context, depth int, text string) error {
	file := d.r.path(0, deepFile(depth))
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return err
	}
	return d.settle(ctx)
}

func (d *countedDesktop) measureEdit(ctx context.Context, depth int, suffix string) error {
	what := fmt.Sprintf("edit at depth %d%s", depth, suffix)
	if err := d.edit(ctx, depth, what); err != nil {
		return err
	}
	if err := d.measure(ctx, what); err != nil {
		return err
	}
	got, err := os.ReadFile(filepath.Join(d.dir, folderName, deepFile(depth)))
	if err == nil && string(got) != what {
		return fmt.Errorf("the %s has not arrived", what)
	}
	return err
}

// measure records the requests of one sync.
func (d *countedDesktop) measure(ctx context.Context, what string) error {
	d.requests.Store(0)
	if err := d.sync(ctx, d.dir, d.proxy.URL); err != nil {
		return err
	}
	d.r.add("W27", what, "requests", float64(d.requests.Load()))
	return nil
}

// appUploads sends one tree in several ways.
type appUploads struct {
	appAccount
	files *data
}

func compareAppUploads(ctx context.Context, r *runner) error {
	account, err := addApp(ctx, r)
	if err != nil {
		return err
	}
	files, err := r.b.tree5k()
	if err != nil {
		return err
	}
	u := appUploads{account, files}
	byDefault, err := u.rcloneToRclone(ctx, "rclone to rclone")
	if err != nil {
		return err
	}
	unpaced, err := u.rcloneToRclone(ctx, "unpaced rclone to rclone", rcloneUnpaced)
	if err != nil {
		return err
	}
	app, err := u.appToLockstep(ctx, "nextcloudcmd to Lockstep")
	if err != nil {
		return err
	}
	r.add("W28", "nextcloudcmd / rclone to rclone", "×", app/byDefault)
	r.add("W28", "nextcloudcmd / unpaced rclone to rclone", "×", app/unpaced)
	sameClient, err := u.rcloneToLockstep(ctx, "unpaced rclone to Lockstep")
	if err != nil {
		return err
	}
	r.add("W28", "unpaced rclone, to Lockstep / to rclone", "×", sameClient/unpaced)
	return nil
}

// measure records and returns the seconds that upload takes. It fails unless all files then appear in dir.
func (u appUploads) measure(ctx context.Context, name, dir string, upload func(context.Context) error) (float64, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, u.r.b.limit, errTimeLimit)
	defer cancel()
	if err := u.settle(ctx); err != nil {
		return 0, err
	}
	start := time.Now()
	if err := upload(ctx); err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	took := time.Since(start).Seconds()
	u.r.add("W28", name, "s", took)
	if err := u.settle(ctx); err != nil {
		return 0, err
	}
	return took, run("diff", "-r", u.files.path, dir)
}

func (u appUploads) rcloneCopy(ctx context.Context, address string, flags ...string) error {
	args := []string{"rclone", "copy", "--config=", "--transfers", strconv.Itoa(appTransfers), "--webdav-url", address}
	args = append(args, flags...)
	return new(commands).run(ctx, "", nil, append(args, u.files.path, ":webdav:rclone")...)
}

func (u appUploads) rcloneToRclone(ctx context.Context, name string, flags ...string) (float64, error) {
	dir, err := os.MkdirTemp(u.r.dir, "served")
	if err != nil {
		return 0, err
	}
	server, address, err := serveWithRclone(ctx, u.r, dir)
	defer server.stop()
	if err != nil {
		return 0, err
	}
	return u.measure(ctx, name, filepath.Join(dir, "rclone"), func(ctx context.Context) error {
		return u.rcloneCopy(ctx, address, flags...)
	})
}

func (u appUploads) appToLockstep(ctx context.Context, name string) (float64, error) {
	desktop := filepath.Join(u.r.dir, "desktop")
	if err := os.MkdirAll(filepath.Join(desktop, folderName), 0o755); err != nil {
		return 0, err
	}
	if err := run("cp", "-a", u.files.path, filepath.Join(desktop, folderName, "app")); err != nil {
		return 0, err
	}
	return u.measure(ctx, name, u.r.path(0, "app"), func(ctx context.Context) error {
		return u.sync(ctx, desktop, u.site.String())
	})
}

// rcloneToLockstep uses another tree, because the node would not store the same contents again.
func (u appUploads) rcloneToLockstep(ctx context.Context, name string) (_ float64, err error) {
	if u.files, err = u.r.b.randomTree("other thousands", 5000, 4096); err != nil {
		return 0, err
	}
	obscured, err := exec.CommandContext(ctx, "rclone", "obscure", u.password).Output()
	if err != nil {
		return 0, fmt.Errorf("encode the password for rclone: %w", err)
	}
	address := u.site.JoinPath("dav", folderName).String()
	return u.measure(ctx, name, u.r.path(0, "rclone"), func(ctx context.Context) error {
		return u.rcloneCopy(ctx, address, rcloneUnpaced, "--webdav-user", u.user, "--webdav-pass", strings.TrimSpace(string(obscured)))
	})
}
