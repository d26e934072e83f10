package cli

import (
	"context"
	"maps"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestFolderSet(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var req api.FolderSetRequest
	api.OpFolderSet.Handle(w.fake, func(_ context.Context, r api.FolderSetRequest) (api.FolderSettings, error) {
		req = r
		return api.FolderSettings{Name: r.Name, Settings: []api.FolderSetting{
			{Key: "conflicts", Value: "copy", Scope: api.ScopeCluster, Values: "copy|history"},
			{Key: "mode", Value: "receive", Scope: api.ScopeNode, Values: "both|send|receive"},
		}}, nil
	})
	out := w.run(t, 0, "folder", "set", "docs", "mode=receive", "conflicts=a=b")
	if want := (map[string]string{"mode": "receive", "conflicts": "a=b"}); req.Name != "docs" || !maps.Equal(req.Set, want) {
		t.Errorf("unexpected request %+v", req)
	}
	if !strings.Contains(out, "mode       receive  this machine  both|send|receive") {
		t.Errorf("printed:\n%s", out)
	}
	w.run(t, 0, "folder", "set", "docs", "only=a,b")
	if want := (map[string]string{"only": "a,b"}); !maps.Equal(req.Set, want) {
		t.Errorf("unexpected request %+v", req)
	}
	w.run(t, 0, "folder", "set", "docs", "only=")
	if v, is := req.Set["only"]; v != "" || !is {
		t.Errorf("unexpected request %+v", req)
	}
	w.run(t, 2, "folder", "set", "docs", "mode=")
	if out := w.run(t, 0, "folder", "set", "docs", "--json"); len(req.Set) != 0 || !strings.Contains(out, `"key":"mode","value":"receive","scope":"node"`) {
		t.Errorf("request %+v, output %s", req, out)
	}
}

func TestFolderLsShowsSettings(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs", Subscribed: true, State: api.StateIdle, Settings: map[string]string{"mode": "receive"}}}, nil
	})
	if out := w.run(t, 0, "folder", "ls"); !strings.Contains(out, "idle (receive only)") || strings.Contains(out, "only=") {
		t.Errorf("printed:\n%s", out)
	}
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs", Path: "/w/d", Subscribed: true, Settings: map[string]string{"only": "*,!big"}}}, nil
	})
	if out := w.run(t, 0, "folder", "ls"); !strings.Contains(out, "/w/d  only=*,!big\n") {
		t.Errorf("printed:\n%s", out)
	}
}

func TestFolderForget(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpFolderForget.Handle(w.fake, func(_ context.Context, r api.FolderForgetRequest) (api.FolderForgetResult, error) {
		if r.Target.Folder != "docs" || r.Target.Rel != "out\n" {
			t.Errorf("request %+v", r)
		}
		res := api.FolderForgetResult{Folder: "docs", Path: "out\n", Paths: 1, DryRun: true}
		if !r.DryRun {
			res.Paths, res.Revision, res.DryRun = 1200, 7, false
		}
		return res, nil
	})
	if got := w.run(t, 0, "folder", "forget", "docs:out\n"); got != "stopped tracking docs:out\\n (1,200 paths) in revision 7; every machine keeps its copy\n" {
		t.Errorf("got %q", got)
	}
	if got := w.run(t, 0, "folder", "forget", "--dry-run", "docs:out\n"); got != "would stop tracking docs:out\\n (1 path); no files would be deleted\n" {
		t.Errorf("got %q", got)
	}
	if got := w.run(t, 0, "folder", "forget", "--json", "docs:out\n"); got != `{"folder":"docs","path":"out\n","revision":7,"paths":1200,"dry_run":false}`+"\n" {
		t.Errorf("got %q", got)
	}
	api.OpFolderForget.Handle(w.fake, func(context.Context, api.FolderForgetRequest) (api.FolderForgetResult, error) {
		return api.FolderForgetResult{}, api.Errorf(api.CodeFailed, "forget docs:x: no ignore rule matches it").WithHint("add the line /x")
	})
	w.run(t, 1, "folder", "forget", "docs:x")
	if got := w.err.String(); got != "lockstep: forget docs:x: no ignore rule matches it; add the line /x\n" {
		t.Errorf("stderr %q", got)
	}
	w.run(t, 2, "folder", "forget")
}

func TestFolderOperations(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpFolderPause.Handle(w.fake, func(_ context.Context, r api.FolderPauseRequest) (api.FolderPauseResult, error) {
		return api.FolderPauseResult{Name: r.Name, Paused: r.Paused}, nil
	})
	api.OpFolderMove.Handle(w.fake, func(_ context.Context, r api.FolderMoveRequest) (api.FolderMoveResult, error) {
		return api.FolderMoveResult{Name: r.Name, Path: string(r.Path), Previous: "/old", PreviousExists: true}, nil
	})
	api.OpFolderAllow.Handle(w.fake, func(_ context.Context, r api.FolderAllowRequest) (api.FolderAllowResult, error) {
		if r.User == "" {
			t.Error("the allow request has no user name")
		}
		return api.FolderAllowResult{Name: r.Name, Deletes: 812, DryRun: r.DryRun}, nil
	})
	api.OpFolderRevert.Handle(w.fake, func(_ context.Context, r api.FolderRevertRequest) (api.FolderRevertResult, error) {
		return api.FolderRevertResult{Name: r.Name, Restored: 1, Displaced: 2, DisplacedDir: "/w/.lockstep/reverted/x", DryRun: r.DryRun}, nil
	})
	for _, c := range []struct{ args, want string }{
		{"pause docs", "paused docs on this machine; run `lockstep folder resume docs` to continue\n"},
		{"pause docs --json", `{"name":"docs","id":"","paused":true}` + "\n"},
		{"resume docs", "resumed docs\n"},
		{"move docs new", "docs is now at /w/new\n/old still exists but is no longer synced\n"},
		{"move docs new --json", `{"name":"docs","id":"","path":"/w/new","previous":"/old","previous_exists":true}` + "\n"},
		{"allow docs", "docs: deleted 812 files on all machines (still available in history)\n"},
		{"allow docs --dry-run", "docs: would delete 812 files on all machines (still available in history)\n"},
		{"allow docs --json", `{"name":"docs","id":"","deletes":812,"restored":0,"dry_run":false}` + "\n"},
		{"revert docs", "docs: 1 file is back\ndocs: moved 2 paths with local changes to /w/.lockstep/reverted/x\n" + setAsideNote + "\n"},
		{"revert docs --dry-run", "docs: would restore 1 file from history\ndocs: would move 2 paths with local changes to .lockstep/reverted\n" + setAsideNote + "\n"},
		{"revert docs --json", `{"name":"docs","id":"","restored":1,"displaced":2,"displaced_dir":"/w/.lockstep/reverted/x","dry_run":false}` + "\n"},
	} {
		if got := w.run(t, 0, append([]string{"folder"}, strings.Fields(c.args)...)...); got != c.want {
			t.Errorf("folder %s printed:\n%swant:\n%s", c.args, got, c.want)
		}
	}
}
