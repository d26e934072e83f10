package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

func TestUsageErrorsAreJSON(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, line := range []string{
		"--json", "--json nothing", "nothing --json", "folder --json", "folder nothing --json", "--nothing --json status",
		"status --nothing --json", "status --json --nothing", "status -x --json=true", "log -n many --json",
		"status a b --json", "status --watch --check --json", "log --json --since", "history cat --json docs@1",
	} {
		out := w.run(t, 2, strings.Fields(line)...)
		var e api.Error
		if err := json.Unmarshal(w.err.Bytes(), &e); err != nil || e.Code != api.CodeUsage || e.Message == "" || out != "" {
			t.Errorf("%s: stdout %q, stderr %q", line, out, w.err.String())
		}
	}
	for _, line := range []string{"status --nothing -- --json", "status --nothing --json --json=false"} {
		w.run(t, 2, strings.Fields(line)...)
		if !strings.HasPrefix(w.err.String(), "lockstep: ") {
			t.Errorf("%s: stderr %q", line, w.err.String())
		}
	}
}

func TestFailuresAreJSON(t *testing.T) {
	t.Parallel()
	stopped := api.Errorf(api.CodeNotRunning, "it is\nstopped").WithHint("start it")
	blocked := api.Errorf(api.CodeFailed, "blocked").WithPaths([]api.BlockedPath{{Path: "x", Reason: "denied"}})
	for _, c := range []struct {
		err  error
		exit int
		want string
	}{
		{stopped, 3, `{"code":"not_running","message":"it is\nstopped","hint":"start it"}`},
		{fmt.Errorf("ask: %w", stopped), 3, `{"code":"not_running","message":"ask: it is\nstopped","hint":"start it"}`},
		{blocked, 1, `{"code":"failed","message":"blocked","paths":[{"path":"x","reason":"denied"}]}`},
		{context.Canceled, 1, `{"code":"failed","message":"interrupted"}`},
		{node.ErrUsage, 2, fmt.Sprintf(`{"code":"usage","message":%q}`, node.ErrUsage)},
	} {
		w := newFixture(t)
		api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) { return api.Status{}, c.err })
		w.run(t, c.exit, "status", "--json")
		if got := w.err.String(); got != c.want+"\n" {
			t.Errorf("got %s, want %s", got, c.want)
		}
		if got, want := reportedFailure(`{"notice":"first"}`+"\n"+w.err.String()), errorObject(c.err); got != want.Error() {
			t.Errorf("a parent process reads %q, want %q", got, want.Error())
		}
	}
}

func TestWarningsAndLogsAreJSON(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	if err := node.Init(node.InitOptions{Home: w.env["LOCKSTEP_HOME"], Name: "a", Listen: "127.0.0.1:0"}); err != nil {
		t.Fatal(err)
	}
	w.Node.Run = func(_ context.Context, o node.RunOptions) error {
		o.Log.Warn("careful")
		o.Ready("here")
		return api.Errorf(api.CodeFailed, "broken")
	}
	w.run(t, 1, "daemon", "--json")
	var keys []string
	for line := range strings.Lines(w.err.String()) {
		var object map[string]any
		if err := json.Unmarshal([]byte(line), &object); err != nil {
			t.Errorf("%q: %v", line, err)
		}
		for _, key := range []string{"level", "notice", "code"} {
			if object[key] != nil {
				keys = append(keys, key)
			}
		}
	}
	if got := strings.Join(keys, " "); got != "level notice code" {
		t.Errorf("lines have the keys %q:\n%s", got, w.err.String())
	}
}
