package node

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// An undo changes the ignore file through the log, as another machine does.
func TestUnignoredFilesWaitForADecision(t *testing.T) {
	_, root, ctx, c, stop := startWithFolder(t)
	defer stop()
	commitEach(t, ctx, c, filepath.Join(root, "other"), []byte("other"))
	commitEach(t, ctx, c, filepath.Join(root, ".lockstepignore"), []byte("*.key\n"))
	putFile(t, root, "private.key", "secret")
	putFile(t, root, "public.key", "public")
	ignoreChange := func(api.RollbackChange) error { return nil }
	if _, err := api.OpUndo.Call(ctx, c, api.UndoRequest{Target: docs(".lockstepignore")}, ignoreChange); err != nil {
		t.Fatal(err)
	}
	wantNoFile(t, root, ".lockstepignore")

	decide := func(path, decision, version string) (api.UnignoredResult, error) {
		return api.OpUnignored.Call(ctx, c, api.UnignoredRequest{Target: docs(path), Decision: decision, Version: version})
	}
	both, err := decide("", "", "")
	if err != nil || both.Paths.Count != 2 {
		t.Fatalf("held: %+v, %v", both, err)
	}
	if _, err := decide("private.key", api.DecisionKeepPrivate, ""); err != nil {
		t.Fatal(err)
	}
	if _, err := decide("", api.DecisionSend, both.Version); err == nil || !strings.Contains(err.Error(), "has changed") {
		t.Errorf("a decision about an old list: %v", err)
	}
	if sent, err := decide("", api.DecisionSend, ""); err != nil || sent.Paths.Count != 1 {
		t.Fatalf("sent: %+v, %v", sent, err)
	}

	commitEach(t, ctx, c, filepath.Join(root, "other"), []byte("later"))
	page, err := api.OpList.Call(ctx, c, api.ListRequest{Target: docs("")})
	if err != nil || len(page.List) != 2 || page.List[1].Path != "public.key" {
		t.Errorf("committed %+v, %v; want other and public.key", page.List, err)
	}
}
