package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/rewind"
)

func TestRollbackRefusesChangesAfterPreview(t *testing.T) {
	_, root, ctx, c, stop := startWithFolder(t)
	defer stop()
	file := filepath.Join(root, "f")
	commitEach(t, ctx, c, file, []byte("one"), []byte("two"))
	preview := func() api.RollbackRequest {
		r := api.RollbackRequest{Target: docs("f"), Rev: number(1), DryRun: true}
		res, err := api.OpRollback.Call(ctx, c, r, func(api.RollbackChange) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		r.DryRun, r.IfUnchangedSince = false, res.Previous
		return r
	}
	r := preview()
	if err := os.WriteFile(file, []byte("unseen"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpRollback.Call(ctx, c, r, nil); err == nil || !strings.Contains(err.Error(), "f changed in revision") {
		t.Errorf("rollback after an edit: %v", err)
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != "unseen" {
		t.Errorf("file contains %q, %v", text, err)
	}
	r = preview()
	commitEach(t, ctx, c, filepath.Join(root, "f2"), []byte("outside the target"))
	if res, err := api.OpRollback.Call(ctx, c, r, nil); err != nil || res.Changes != 1 || res.Notice != "" {
		t.Errorf("rollback after an unrelated edit: %+v, %v", res, err)
	}
	r.IfUnchangedSince = 1000
	if _, err := api.OpRollback.Call(ctx, c, r, nil); err == nil || !strings.Contains(err.Error(), "no revision 1000") {
		t.Errorf("rollback with a future preview: %v", err)
	}
}

// delayedQuorum calls meanwhile before it waits for a leader.
type delayedQuorum struct {
	author.Quorum
	meanwhile func()
}

func (q delayedQuorum) WaitLeader(ctx context.Context) error {
	q.meanwhile()
	return q.Quorum.WaitLeader(ctx)
}

func TestUndoKeepsEditCommittedDuringRollback(t *testing.T) {
	base, h := newHome(t)
	root, ctx, c := mkdir(t, base, "docs"), testContext(t), api.NewClient(h)
	var n *node
	defer startNode(t, ctx, h, func(x *node) { n = x })()
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(root, "f")
	commitEach(t, ctx, c, file, []byte("one"), []byte("two"))
	svc := rewind.New(rewind.Options{
		Views: n.history.Views(), Resolve: n.registry.Resolve, NodeName: n.members.NameInHistory, Checker: n.scrubber,
		HasCheckpoints: n.history.HasCheckpoints,
		Quorum:         delayedQuorum{n.quorum, func() { commitEach(t, ctx, c, file, []byte("concurrent")) }},
	})
	res, err := svc.Rollback(ctx, api.RollbackRequest{Target: docs(""), Rev: number(1)}, nil)
	if err != nil || !strings.Contains(res.Notice, "f changed in revision") {
		t.Errorf("rollback: %+v, %v", res, err)
	}
	if _, err := api.OpRollback.Call(ctx, c, api.RollbackRequest{Target: docs(""), Rev: number(res.Previous)}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpWait.Call(ctx, c, api.WaitRequest{Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != "concurrent" {
		t.Errorf("after the undo, the file contains %q, %v", text, err)
	}
}
