package cli

import (
	"maps"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

func TestFolderSet(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var req control.FolderSetRequest
	w.fake.OnFolderSet = func(r control.FolderSetRequest) (control.FolderSettings, error) {
		req = r
		return control.FolderSettings{Name: r.Name, Settings: []control.FolderSetting{
			{Key: "conflicts", Value: "copy", Scope: control.ScopeCluster, Values: "copy|history"},
			{Key: "mode", Value: "receive", Scope: control.ScopeNode, Values: "both|send|receive"},
		}}, nil
	}
	out := w.run(t, 0, "folder", "set", "docs", "mode=receive", "conflicts=a=b")
	if want := (map[string]string{"mode": "receive", "conflicts": "a=b"}); req.Name != "docs" || !maps.Equal(req.Set, want) {
		t.Errorf("unexpected request %+v", req)
	}
	if !strings.Contains(out, "mode       receive  this node  both|send|receive") {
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
	w := newWorld(t)
	w.fake.OnFolders = func() ([]control.Folder, error) {
		return []control.Folder{{Name: "docs", Subscribed: true, State: control.StateIdle, Settings: map[string]string{"mode": "receive"}}}, nil
	}
	if out := w.run(t, 0, "folder", "ls"); !strings.Contains(out, "idle (receive only)") || strings.Contains(out, "only=") {
		t.Errorf("printed:\n%s", out)
	}
	w.fake.OnFolders = func() ([]control.Folder, error) {
		return []control.Folder{{Name: "docs", Path: "/w/d", Subscribed: true, Settings: map[string]string{"only": "*,!big"}}}, nil
	}
	if out := w.run(t, 0, "folder", "ls"); !strings.Contains(out, "/w/d  only=*,!big\n") {
		t.Errorf("printed:\n%s", out)
	}
}

func TestFolderForget(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.fake.OnFolderForget = func(r control.FolderForgetRequest) (control.FolderForgetResult, error) {
		if r.Target.Folder != "docs" || r.Target.Rel != "out\n" {
			t.Errorf("request %+v", r)
		}
		res := control.FolderForgetResult{Folder: "docs", Path: "out\n", Paths: 1, DryRun: true}
		if !r.DryRun {
			res.Paths, res.Revision, res.DryRun = 1200, 7, false
		}
		return res, nil
	}
	if got := w.run(t, 0, "folder", "forget", "docs:out\n"); got != "stopped tracking docs:out\\n (1,200 paths) in revision 7; every node keeps its copy\n" {
		t.Errorf("got %q", got)
	}
	if got := w.run(t, 0, "folder", "forget", "--dry-run", "docs:out\n"); got != "would stop tracking docs:out\\n (1 path); no files would be deleted\n" {
		t.Errorf("got %q", got)
	}
	if got := w.run(t, 0, "folder", "forget", "--json", "docs:out\n"); got != `{"folder":"docs","path":"out\n","revision":7,"paths":1200,"dry_run":false}`+"\n" {
		t.Errorf("got %q", got)
	}
	w.fake.OnFolderForget = func(control.FolderForgetRequest) (control.FolderForgetResult, error) {
		return control.FolderForgetResult{}, control.Errorf(control.CodeFailed, "forget docs:x: no ignore rule matches it").WithHint("add the line /x")
	}
	w.run(t, 1, "folder", "forget", "docs:x")
	if got := w.err.String(); got != "lockstep: forget docs:x: no ignore rule matches it; add the line /x\n" {
		t.Errorf("stderr %q", got)
	}
	w.run(t, 2, "folder", "forget")
}
