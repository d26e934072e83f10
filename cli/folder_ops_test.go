package cli

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

func TestFolderOperations(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.fake.OnFolderPause = func(r control.FolderPauseRequest) (control.FolderPauseResult, error) {
		return control.FolderPauseResult{Name: r.Name, Paused: r.Paused}, nil
	}
	w.fake.OnFolderMove = func(r control.FolderMoveRequest) (control.FolderMoveResult, error) {
		return control.FolderMoveResult{Name: r.Name, Path: string(r.Path), Previous: "/old", Left: true}, nil
	}
	w.fake.OnFolderAllow = func(r control.FolderAllowRequest) (control.FolderAllowResult, error) {
		if r.By == "" {
			t.Error("the allow request has no user name")
		}
		return control.FolderAllowResult{Name: r.Name, Deletes: 812, DryRun: r.DryRun}, nil
	}
	w.fake.OnFolderRevert = func(r control.FolderRevertRequest) (control.FolderRevertResult, error) {
		return control.FolderRevertResult{Name: r.Name, Restored: 1, SetAside: 2, Where: "/w/.lockstep/reverted/x", DryRun: r.DryRun}, nil
	}
	for _, c := range []struct{ args, want string }{
		{"pause docs", "paused docs on this node; run `lockstep folder resume docs` to continue\n"},
		{"pause docs --json", `{"name":"docs","id":"","paused":true}` + "\n"},
		{"resume docs", "resumed docs\n"},
		{"move docs new", "docs is now at /w/new\n/old still exists but is no longer synced\n"},
		{"move docs new --json", `{"name":"docs","id":"","path":"/w/new","previous":"/old","left":true}` + "\n"},
		{"allow docs", "docs: deleted 812 files on all nodes (still available in history)\n"},
		{"allow docs --dry-run", "docs: would delete 812 files on all nodes (still available in history)\n"},
		{"allow docs --json", `{"name":"docs","id":"","deletes":812,"stay":0,"dry_run":false}` + "\n"},
		{"revert docs", "docs: restored 1 path from history\ndocs: moved 2 paths with local changes to /w/.lockstep/reverted/x\n"},
		{"revert docs --dry-run", "docs: would restore 1 path from history\ndocs: would move 2 paths with local changes to .lockstep/reverted\n"},
		{"revert docs --json", `{"name":"docs","id":"","restored":1,"set_aside":2,"where":"/w/.lockstep/reverted/x","dry_run":false}` + "\n"},
	} {
		if got := w.run(t, 0, append([]string{"folder"}, strings.Fields(c.args)...)...); got != c.want {
			t.Errorf("folder %s printed:\n%swant:\n%s", c.args, got, c.want)
		}
	}
}

// At 80 columns a phrase goes on in the next line, and a command stays in one piece.
func TestStatusWraps(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.fake.OnStatus = func(control.StatusRequest) (control.Status, error) {
		return control.Status{Folders: []control.FolderStatus{{
			Name: "docs", State: control.StateIdle, Path: "/d",
			Summary: "in sync at revision 7 on 2 of 2 nodes; 12 deletions are held: `lockstep folder allow docs` or `revert docs`",
		}}}, nil
	}
	const want = "docs  in sync at revision 7 on 2 of 2 nodes; 12 deletions are held:\n      `lockstep folder allow docs` or `revert docs`\n      0 files"
	if out := w.run(t, 0, "status"); !strings.Contains(out, want) {
		t.Errorf("got\n%s", out)
	}
}
