package node

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func wantAbsent(t *testing.T, root, name string) {
	t.Helper()
	if _, err := os.Lstat(filepath.Join(root, name)); err == nil {
		t.Errorf("%s exists", filepath.Join(root, name))
	}
}

func TestGuestHistoryLeavesTheOwnersPathsAlone(t *testing.T) {
	t.Parallel()
	owner := newHostFixture(t)
	owner.save(owner.root, "plan")
	putFile(t, owner.root, "HEAD", "withheld")
	putFile(t, mkdir(t, owner.root, "old"), ".lockstepignore", "*.tmp\n")
	owner.settle()
	g := newGuestFixture(t).join(owner.invite("friend", true))
	g.wait()
	first := g.status().Folders[0].HeadRevision
	g.must(nil, os.Remove(filepath.Join(owner.root, "HEAD")))
	g.must(nil, os.Remove(filepath.Join(owner.root, "old", ".lockstepignore")))
	putFile(t, mkdir(t, owner.root, "repo"), "readme", "text")
	owner.settle()
	putFile(t, owner.root, ".lockstepignore", "*.env\n")
	owner.settle()
	g.wait()
	putFile(t, g.root, "secret.env", "private")

	var why api.SkipReason
	undone, err := api.OpUndo.Call(g.ctx, g.client, api.UndoRequest{Target: docs(".lockstepignore")}, func(c api.RollbackChange) error {
		why = c.Why
		return nil
	})
	if err != nil || undone.Changes != 0 || why != api.SkipOwnerOnly {
		t.Errorf("undo: got %+v, %q, %v", undone, why, err)
	}
	undeleted, err := api.OpUndelete.Call(g.ctx, g.client, api.UndeleteRequest{Target: docs(""), All: true}, ignoreChange)
	if err != nil || undeleted.Changes != 0 || !strings.HasSuffix(undeleted.Notice, ": HEAD, old/.lockstepignore") {
		t.Errorf("undelete: got %+v, %v", undeleted, err)
	}

	git := mkdir(t, filepath.Join(g.root, "repo"), ".git")
	for _, dryRun := range []bool{true, false} {
		res, err := api.OpRollback.Call(g.ctx, g.client, api.RollbackRequest{Target: docs(""), Rev: number(first), DryRun: dryRun}, ignoreChange)
		named := strings.HasSuffix(res.Notice, ": .lockstepignore, HEAD, old/.lockstepignore, repo")
		if err != nil || res.Changes != 1 || res.Warning != "" || !named {
			t.Errorf("rollback (dry run: %t): got %+v, %v", dryRun, res, err)
		}
	}
	g.must(nil, os.Remove(git))
	waitUntil(t, "the rollback is sent", func() bool { return g.tryWait() == nil })
	owner.settle()
	wantFile(t, g.root, ".lockstepignore", "*.env\n")
	wantAbsent(t, g.root, "HEAD")
	wantAbsent(t, g.root, "old/.lockstepignore")
	wantAbsent(t, owner.root, "repo/readme")
	wantAbsent(t, owner.root, "secret.env")
}

func TestExpiredGuestReportsUnsentChanges(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	owner := newHostFixture(t)
	owner.save(owner.root, "plan")
	g := newGuestFixture(t).join(owner.invite("friend", true))
	g.wait()

	// The advice for a path that a guest cannot send works.
	putFile(t, g.root, "HEAD", "mine")
	wantText(t, g.tryWait(), "1 path is blocked")
	g.must(nil, os.Rename(filepath.Join(g.root, "HEAD"), filepath.Join(g.root, "..", "HEAD")))
	waitUntil(t, "moving it out ends the block", func() bool { return g.tryWait() == nil })
	putFile(t, g.root, "HEAD", "mine")
	wantText(t, g.tryWait(), "1 path is blocked")
	putFile(t, filepath.Join(g.root, ".lockstep"), "ignore", "HEAD\n")
	for _, paused := range []bool{true, false} {
		g.must(api.OpFolderPause.Call(g.ctx, g.client, api.FolderPauseRequest{Name: "docs", Paused: paused}))
	}
	waitUntil(t, "the rule ends the block", func() bool { return g.tryWait() == nil })

	owner.setShare(api.ShareSetRequest{Expires: time.Now().Add(2 * time.Second)})
	g.await(reason.OwnerShareExpired.Code())
	putFile(t, g.root, "plan", "edited")
	waitUntil(t, "the edit is queued and reported", func() bool {
		f := g.status().Folders[0]
		return f.QueuedSaves == 1 && strings.Contains(f.Summary, "1 local change has not been sent")
	})
	isNamed := func() bool {
		folders := g.status().Folders
		return len(folders) == 1 && slices.Equal(folders[0].UnsentPaths, []string{"plan"})
	}
	waitUntil(t, "the edit is named", isNamed)
	g.restart()
	waitUntil(t, "the edit is named after a restart", isNamed)
	var newest api.LogEntry
	g.must(api.OpLog.Call(g.ctx, g.client, api.LogRequest{Target: docs("plan"), Limit: 1}, func(e api.LogEntry) error {
		newest = e
		return nil
	}))
	if newest.Version == nil || newest.Version.Queued == "" {
		t.Errorf("the log starts with %+v, want the unsent edit", newest.Version)
	}
}
