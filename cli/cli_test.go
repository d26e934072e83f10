package cli

import (
	"bytes"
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

// fixture runs commands in process against a fake daemon and captures their output.
type fixture struct {
	Deps
	fake     api.Handlers
	env      map[string]string
	out, err bytes.Buffer
}

func newFixture(t *testing.T) *fixture {
	w := &fixture{fake: api.Handlers{}, env: map[string]string{"LOCKSTEP_HOME": t.TempDir()}}
	w.Deps = Deps{
		Out: &w.out, Err: &w.err,
		Getenv:  func(k string) string { return w.env[k] },
		Getwd:   func() (string, error) { return "/w", nil },
		Now:     func() time.Time { return time.Date(2026, 11, 23, 10, 0, 0, 0, time.UTC) },
		Service: func(string) api.Service { return w.fake },
		Node: Node{
			Version: "1.2.3",
			Init:    func(node.InitOptions) error { return errors.New("unexpected init") },
			Join:    func(context.Context, node.JoinOptions) error { return errors.New("unexpected join") },
			Run:     func(context.Context, node.RunOptions) error { return errors.New("unexpected run") },
		},
	}
	return w
}

// run runs a command, checks its exit code and returns its stdout.
func (w *fixture) run(t *testing.T, want int, args ...string) string {
	t.Helper()
	w.out.Reset()
	w.err.Reset()
	if got := Main(t.Context(), w.Deps, args); got != want {
		t.Errorf("%q: exit %d, want %d; stderr: %s", args, got, want, w.err.String())
	}
	return w.out.String()
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for code, exit := range map[api.Code]int{
		api.CodeFailed: 1, api.CodeUsage: 2, api.CodeNotRunning: 3,
		api.CodeTimeout: 4, api.CodeNoQuorum: 4, api.CodeProblems: 5, "unheard-of": 1,
	} {
		api.OpNodes.Handle(w.fake, func(context.Context, api.NodesRequest) ([]api.ClusterMember, error) {
			return nil, api.Errorf(code, "list machines: it\nbroke").WithHint("fix it")
		})
		out := w.run(t, exit, "machine", "ls")
		if got := w.err.String(); out != "" || got != "lockstep: list machines: it; broke; fix it\n" {
			t.Errorf("%s: stdout %q, stderr %q", code, out, got)
		}
	}
}

func TestUsageErrors(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, args := range [][]string{
		{}, {"nothing"}, {"folder"}, {"folder", "nothing"}, {"machine"}, {"history", "cat"}, {"history", "cat", "docs"}, {"history", "cat", "docs@head", "x"},
		{"rollback", "docs"}, {"rollback", "docs:../x@1"}, {"status", "--nothing"}, {"status", "--watch", "--check"},
		{"wait", "--timeout", "soon"}, {"wait", "--timeout", "0s"}, {"wait", "/a/b"}, {"machine", "join"}, {"invite", "--role", "king"},
		{"invite", "--ttl", "1y"}, {"invite", "--ttl", "0s"}, {"folder", "add"}, {"folder", "add", ""},
		{"folder", "add", "x", "--prefer", "all"}, {"folder", "add", "x", "--name", "n/o"}, {"folder", "rm"},
		{"log", "docs", "-n", "-1"}, {"log", "docs", "--since", "whenever"}, {"up", "--name", "x"}, {"conflicts", "nothing", "more"},
		{"conflicts", "show"}, {"conflicts", "show", "docs"}, {"conflicts", "show", "docs#x"}, {"conflicts", "show", "#0"}, {"conflicts", "show", "Docs#1"},
		{"conflicts", "show", "docs#1", "--side", "mine"}, {"conflicts", "resolve", "docs#1"}, {"conflicts", "resolve", "docs#1", "--keep", "mine"},
		{"conflicts", "resolve", "docs#1", "--keep", "both", "--with", "x"}, {"conflicts", "resolve", "--keep", "both"},
		{"history", "bisect", "docs", "--good", "1"}, {"history", "bisect", "docs", "--", "true"}, {"history", "bisect", "docs", "true", "--good", "1"}, {"history", "bisect", "docs", "--good", "1", "--", "no-such-program"},
		{"machine", "init", "extra"}, {"version", "extra"}, {"demo", "a", "b"},
		{"folder", "set"}, {"folder", "set", "docs", "mode"}, {"folder", "set", "docs", "mode="}, {"folder", "set", "docs", "mode=send", "mode=both"},
	} {
		out := w.run(t, 2, args...)
		lines := strings.Split(strings.TrimSuffix(w.err.String(), "\n"), "\n")
		if last := lines[len(lines)-1]; out != "" || !strings.HasPrefix(last, "lockstep: ") {
			t.Errorf("%q: stdout %q, last line of stderr %q", args, out, last)
		}
	}
}

func TestHome(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		flag string
		env  map[string]string
		want string
	}{
		{"flag first", "/f", map[string]string{"LOCKSTEP_HOME": "/e", "HOME": "/h"}, "/f"},
		{"relative flag", "f/../g", nil, "/w/g"},
		{"variable", "", map[string]string{"LOCKSTEP_HOME": "/e", "XDG_DATA_HOME": "/x", "HOME": "/h"}, "/e"},
		{"xdg", "", map[string]string{"XDG_DATA_HOME": "/x", "HOME": "/h"}, "/x/lockstep"},
		{"relative xdg is ignored", "", map[string]string{"XDG_DATA_HOME": "x", "HOME": "/h"}, "/h/.local/share/lockstep"},
		{"none", "", nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			env := &environment{
				homeFlag: c.flag,
				getenv:   func(k string) string { return c.env[k] },
				getwd:    func() (string, error) { return "/w", nil },
			}
			got, err := env.home()
			if got != c.want || (err != nil) != (c.want == "") {
				t.Errorf("got %q, %v, want %q", got, err, c.want)
			}
		})
	}
}

func TestJSONIsOneDocument(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) { return api.Status{}, nil })
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs", Subscribed: true}}, nil
	})
	api.OpNodes.Handle(w.fake, func(context.Context, api.NodesRequest) ([]api.ClusterMember, error) {
		return []api.ClusterMember{{Name: "a"}}, nil
	})
	api.OpLog.Handle(w.fake, func(_ context.Context, r api.LogRequest, emit func(api.LogEntry) error) (api.Freshness, error) {
		if r.Target.Folder != "docs" {
			return api.Freshness{}, errors.New("wrong folder")
		}
		return api.Freshness{}, errors.Join(emit(api.LogEntry{Commit: &api.LogCommit{Revision: 2}}),
			emit(api.LogEntry{Commit: &api.LogCommit{Revision: 1}}))
	})
	api.OpConflicts.Handle(w.fake, func(context.Context, api.ConflictsRequest, func(api.Conflict) error) error { return nil })
	api.OpWait.Handle(w.fake, func(_ context.Context, r api.WaitRequest) (api.WaitResult, error) {
		return api.WaitResult{Folders: []api.WaitFolder{{Name: r.Folder}}}, nil
	})
	api.OpRollback.Handle(w.fake, func(_ context.Context, r api.RollbackRequest, emit func(api.RollbackChange) error) (api.RollbackResult, error) {
		if err := emit(api.RollbackChange{Path: "a"}); err != nil {
			return api.RollbackResult{}, err
		}
		return api.RollbackResult{Folder: "docs", DryRun: r.DryRun}, nil
	})
	api.OpInvite.Handle(w.fake, func(context.Context, api.InviteRequest) (api.Invite, error) { return api.Invite{Token: "t"}, nil })
	api.OpFolderAdd.Handle(w.fake, func(_ context.Context, r api.FolderAddRequest) (api.FolderAddResult, error) {
		return api.FolderAddResult{Path: string(r.Path)}, nil
	})
	api.OpFolderRemove.Handle(w.fake, func(context.Context, api.FolderRemoveRequest) (api.FolderRemoveResult, error) {
		return api.FolderRemoveResult{}, nil
	})
	for _, args := range [][]string{
		{"status"}, {"folder", "ls"}, {"folder", "add", "x"}, {"folder", "rm", "docs"}, {"machine", "ls"}, {"log"}, {"log", "docs"},
		{"conflicts"}, {"conflicts", "ls", "--all"}, {"wait", "docs"}, {"rollback", "docs@1"}, {"rollback", "docs@1", "--dry-run"},
		{"invite"}, {"version"},
	} {
		out := w.run(t, 0, append(args, "--json")...)
		var v any
		if err := json.Unmarshal([]byte(out), &v); err != nil {
			t.Errorf("%q: %v in %q", args, err, out)
		}
		if plain := w.run(t, 0, args...); plain == "" {
			t.Errorf("%q: nothing printed", args)
		}
	}
	if out := w.run(t, 0, "invite"); out != "t\n" {
		t.Errorf("the token is not alone on stdout: %q", out)
	}
	var log []map[string]any
	if err := json.Unmarshal([]byte(w.run(t, 0, "log", "--json")), &log); err != nil || len(log) != 2 || log[0]["revision"] != 2.0 {
		t.Errorf("log: %v, %v", log, err)
	}
}

func TestErrorListsPaths(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpWait.Handle(w.fake, func(context.Context, api.WaitRequest) (api.WaitResult, error) {
		p := api.NewBlockedPath("x", "permission denied")
		p.Folder = "docs"
		return api.WaitResult{}, api.Errorf(api.CodeFailed, "wait: 1 path cannot be synced").WithPaths([]api.BlockedPath{p})
	})
	w.run(t, 1, "wait")
	if got := w.err.String(); got != "lockstep: wait: 1 path cannot be synced\n  docs:x: permission denied\n" {
		t.Errorf("stderr %q", got)
	}
	for state, advice := range map[string]string{
		"paused": "docs does not sync until you resume it with `lockstep folder resume docs`",
		"held":   "docs holds these deletions until you commit them with `lockstep folder allow docs`, or restore the files with `lockstep folder revert docs`",
	} {
		api.OpWait.Handle(w.fake, func(context.Context, api.WaitRequest) (api.WaitResult, error) {
			err := api.Errorf(api.CodeFailed, "wait: stopped").WithHint("the same advice")
			return api.WaitResult{}, err.WithPaths([]api.BlockedPath{{Folder: "docs", Reason: state}})
		})
		w.run(t, 1, "wait")
		if got := w.err.String(); got != "lockstep: wait: stopped\n  "+advice+"\n" {
			t.Errorf("stderr %q", got)
		}
	}
}

func TestDaemon(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.run(t, 1, "daemon")
	if !strings.Contains(w.err.String(), "lockstep up") {
		t.Errorf("stderr %q", w.err.String())
	}
	home := w.env["LOCKSTEP_HOME"]
	if err := os.WriteFile(filepath.Join(home, "node.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	l, sock := notifySocket(t)
	w.env["NOTIFY_SOCKET"] = sock
	w.run(t, 2, "daemon", "--log-level", "loud")

	ctx, cancel := context.WithCancel(t.Context())
	w.Node.Run = func(ctx context.Context, o node.RunOptions) error {
		o.Ready("127.0.0.1:1")
		<-ctx.Done()
		return ctx.Err()
	}
	done := make(chan int, 1)
	go func() { done <- Main(ctx, w.Deps, []string{"daemon"}) }()
	buf := make([]byte, 64)
	n, err := l.Read(buf)
	if err != nil || string(buf[:n]) != "READY=1" {
		t.Errorf("systemd received %q, %v; want READY=1", buf[:n], err)
	}
	cancel()
	if code := <-done; code != 0 {
		t.Errorf("stopped by a signal: exit %d", code)
	}
	w.Node.Run = func(context.Context, node.RunOptions) error { return errors.New("lock home: taken") }
	w.run(t, 1, "daemon")
}
