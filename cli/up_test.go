package cli

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

// upFixture fakes creating and running a node, and records the calls in steps. Its working
// directory is also $HOME.
type upFixture struct {
	*fixture
	home, wd string
	steps    []string
	folders  []api.Folder
	state    api.FolderStatus
}

func newUpFixture(t *testing.T) *upFixture {
	w := &upFixture{fixture: newFixture(t), wd: t.TempDir()}
	w.home = w.env["LOCKSTEP_HOME"]
	w.env["HOME"] = w.wd
	w.Getwd = func() (string, error) { return w.wd, nil }
	addStep := func(s string) { w.steps = append(w.steps, s) }
	w.Node.Init = func(o node.InitOptions) error {
		addStep("init " + o.Name)
		return os.WriteFile(filepath.Join(o.Home, "node.json"), nil, 0o600)
	}
	w.Node.Join = func(_ context.Context, o node.JoinOptions) error {
		addStep("join " + o.Token)
		return os.WriteFile(filepath.Join(o.Home, "node.json"), nil, 0o600)
	}
	running := false
	w.Node.Run = func(ctx context.Context, o node.RunOptions) error {
		addStep("run")
		running = true
		o.Ready("192.0.2.1:7417")
		<-ctx.Done()
		running = false
		return nil
	}
	api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) {
		if !running {
			return api.Status{}, api.Errorf(api.CodeNotRunning, "not running")
		}
		st := api.Status{Node: api.NodeStatus{Name: "desk", Address: "192.0.2.1:7417", Listen: "0.0.0.0:7417"}}
		for _, f := range w.folders {
			fs := w.state
			fs.Name, fs.Path = f.Name, f.Path
			st.Folders = append(st.Folders, fs)
		}
		return st, nil
	})
	w.state = api.FolderStatus{State: api.StateIdle, HeadRevision: 3, AppliedRevision: 3, Files: 2, Bytes: 7}
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) { return w.folders, nil })
	api.OpFolderAdd.Handle(w.fake, func(_ context.Context, r api.FolderAddRequest) (api.FolderAddResult, error) {
		addStep("add " + strings.TrimPrefix(string(r.Path), w.wd) + " " + r.Name)
		name := r.Name
		if name == "" {
			name = filepath.Base(string(r.Path))
		}
		if st, err := os.Stat(string(r.Path)); err != nil || !st.IsDir() {
			t.Errorf("the folder was added before its directory existed: %v", err)
		}
		w.folders = append(w.folders, api.Folder{Name: name, Path: string(r.Path), Subscribed: true})
		return api.FolderAddResult{Name: name, Path: string(r.Path)}, nil
	})
	api.OpInvite.Handle(w.fake, func(_ context.Context, r api.InviteRequest) (api.Invite, error) {
		addStep("invite " + r.Role + " " + r.TTL.String())
		return api.Invite{Token: "lockstep1-T", Expires: time.Date(2026, 11, 23, 11, 0, 0, 0, time.Local)}, nil
	})
	return w
}

// up runs `lockstep up` until it exits or reports that the folder is in sync.
func (w *upFixture) up(t *testing.T, want int, args ...string) {
	t.Helper()
	w.out.Reset()
	w.err.Reset()
	w.steps = nil
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	out := &stopWriter{buf: &w.out, at: "in sync at revision", stop: cancel}
	d := w.Deps
	d.Out = out
	if code := Main(ctx, d, append([]string{"up"}, args...)); code != want {
		t.Errorf("up %q: exit %d, want %d: %s", args, code, want, w.err.String())
	}
}

type stopWriter struct {
	buf  interface{ Write([]byte) (int, error) }
	at   string
	stop func()
}

func (w *stopWriter) Write(b []byte) (int, error) {
	if strings.Contains(string(b), w.at) {
		w.stop()
	}
	return w.buf.Write(b)
}

func (w *upFixture) checkSteps(t *testing.T, want ...string) {
	t.Helper()
	if got := strings.Join(w.steps, ", "); got != strings.Join(want, ", ") {
		t.Errorf("steps = %s; want %s", got, strings.Join(want, ", "))
	}
}

func TestUpFirstMachine(t *testing.T) {
	t.Parallel()
	w := newUpFixture(t)
	w.up(t, 0, "My Notes", "--name", "notes", "--node-name", "desk")
	w.checkSteps(t, "init desk", "run", "add /My Notes notes", "invite auto 1h0m0s")
	for _, want := range []string{
		"created a new cluster with machine desk\nhome directory: ", "created folder notes at ", "works once, until 11:00", "can read and change every folder",
		"\nlockstep up --join lockstep1-T --name notes ~/'My Notes'\n", "notes: in sync at revision 3: 2 files, 7 B\n",
	} {
		if !strings.Contains(w.out.String(), want) {
			t.Errorf("stdout does not contain %q:\n%s", want, w.out.String())
		}
	}
	if !strings.Contains(w.err.String(), "ready on 192.0.2.1:7417") || strings.Contains(w.err.String(), "warning") {
		t.Errorf("stderr %q", w.err.String())
	}
	// Repeating the command starts the node without adding the folder again.
	w.up(t, 0, "My Notes", "--name", "notes")
	w.checkSteps(t, "run")
	// A restart creates no invite, but says how to get one.
	w.up(t, 0)
	w.checkSteps(t, "run")
	if !strings.Contains(w.out.String(), "to add another machine: lockstep invite\n") {
		t.Errorf("stdout %s", w.out.String())
	}
}

func TestUpNextMachine(t *testing.T) {
	t.Parallel()
	w := newUpFixture(t)
	w.folders = []api.Folder{{Name: "photos"}}
	w.up(t, 0, "--join", "lockstep1-T", "--name", "sync", "a/Sync")
	w.checkSteps(t, "join lockstep1-T", "run", "add /a/Sync sync") // a joining node creates no invite
	for _, want := range []string{"joined the cluster as machine desk", "not on this machine: photos", "lockstep up --name photos ~/photos", "lockstep invite"} {
		if !strings.Contains(w.out.String(), want) {
			t.Errorf("stdout does not contain %q:\n%s", want, w.out.String())
		}
	}
	// An existing node rejects a malformed token, and does not start.
	w.up(t, 1, "--join", "lockstep1-T")
	w.checkSteps(t)
	if !strings.Contains(w.err.String(), w.home) {
		t.Errorf("stderr %q", w.err.String())
	}
}

// Without a terminal, joining creates a folder beside the cluster's own only if it is named.
func TestUpJoinOffersFolders(t *testing.T) {
	t.Parallel()
	w := newUpFixture(t)
	w.folders = []api.Folder{{Name: "notes"}, {Name: "photos"}}
	w.up(t, exitUsage, "--join", "lockstep1-T", "Pictures")
	w.checkSteps(t, "join lockstep1-T", "run")
	for _, name := range []string{"notes", "photos", "pictures"} {
		if want := "  lockstep up --name " + name + " ~/Pictures\n"; !strings.Contains(w.err.String(), want) {
			t.Errorf("stderr does not contain %q:\n%s", want, w.err.String())
		}
	}

	for _, folders := range [][]api.Folder{nil, {{Name: "notes"}, {Name: "photos"}}} {
		w := newUpFixture(t)
		w.folders = folders
		w.up(t, 0, "--join", "lockstep1-T", "photos")
		w.checkSteps(t, "join lockstep1-T", "run", "add /photos ")
	}
}

func TestUpValidatesBeforeJoining(t *testing.T) {
	t.Parallel()
	w := newUpFixture(t)
	if err := os.WriteFile(filepath.Join(w.wd, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	elsewhere := filepath.Join(t.TempDir(), "no", "where")
	for _, path := range []string{elsewhere, "file"} {
		w.up(t, 1, "--join", "lockstep1-T", path)
		w.checkSteps(t)
		if !strings.Contains(w.err.String(), path) {
			t.Errorf("stderr %q", w.err.String())
		}
	}
	if err := os.Symlink(filepath.Dir(w.home), filepath.Join(w.wd, "link")); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{w.home, filepath.Dir(w.home), filepath.Join(w.home, "new"), "link", "link/" + filepath.Base(w.home)} {
		w.up(t, 1, "--join", "lockstep1-T", path)
		w.checkSteps(t)
		if !strings.Contains(w.err.String(), "Lockstep's home") {
			t.Errorf("%s: stderr %q", path, w.err.String())
		}
	}
	w.up(t, 2, "--name", "n/o", "file")
	w.up(t, 2, "--prefer", "both")
	w.checkSteps(t)
}

// The directory of an existing folder is never recreated, because its disk may be unmounted.
func TestUpUnmounted(t *testing.T) {
	t.Parallel()
	w := newUpFixture(t)
	w.up(t, 0, "sync")
	if err := os.Remove(filepath.Join(w.wd, "sync")); err != nil {
		t.Fatal(err)
	}
	w.up(t, 0, "sync")
	w.checkSteps(t, "run")
	if _, err := os.Stat(filepath.Join(w.wd, "sync")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the missing directory was recreated: %v", err)
	}
}

func TestUpWithRunningDaemon(t *testing.T) {
	t.Parallel()
	w := newUpFixture(t)
	if err := os.WriteFile(filepath.Join(w.home, "node.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	node := api.NodeStatus{Name: "desk", Address: "127.0.0.1:7417", Listen: "127.0.0.1:7417"}
	api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) { return api.Status{Node: node}, nil })
	w.up(t, 0, "more", "--listen", ":1")
	w.checkSteps(t, "add /more ") // Another folder makes no invite.
	for _, want := range []string{"loopback only (127.0.0.1:7417)", "--listen and --advertise are ignored", "lockstep config set listen"} {
		if !strings.Contains(w.err.String(), want) {
			t.Errorf("stderr does not contain %q: %s", want, w.err.String())
		}
	}
	// --json prints one document that includes the folder's fields.
	for range 2 {
		w.up(t, 0, "other", "--json")
		var res struct {
			api.FolderAddResult
			Home, Node  string
			JoinCommand string `json:"join_command"`
		}
		if err := json.Unmarshal(w.out.Bytes(), &res); err != nil || res.Path != filepath.Join(w.wd, "other") || res.Home != w.home ||
			res.JoinCommand != "" {
			t.Errorf("up --json: %+v, %v", res, err)
		}
	}
}

func TestUpOnlyWarnsIfItCannotInvite(t *testing.T) {
	t.Parallel()
	w := newUpFixture(t)
	api.OpInvite.Handle(w.fake, func(context.Context, api.InviteRequest) (api.Invite, error) {
		return api.Invite{}, api.Errorf(api.CodeNoQuorum, "too few machines are online")
	})
	w.up(t, 0, "third")
	if !strings.Contains(w.err.String(), "could not create a join command: too few machines are online; run `lockstep invite` later") {
		t.Errorf("stderr %s", w.err.String())
	}
}

// A daemon from before an upgrade rejects every request. up must pass on its advice, and not start
// a second daemon.
func TestUpWithEarlierDaemon(t *testing.T) {
	t.Parallel()
	w := newUpFixture(t)
	if err := os.WriteFile(filepath.Join(w.home, "node.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, op := range api.Operations() {
		w.fake[op] = func(context.Context, *api.Call) error { return api.Errorf(api.CodeUsage, "restart the daemon") }
	}
	w.up(t, exitUsage, "more")
	w.checkSteps(t)
	if !strings.Contains(w.err.String(), "restart the daemon") {
		t.Errorf("stderr %s", w.err.String())
	}
}
