package cli

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// After committing, rollback waits for the local files only while they make progress.
func TestRollbackWaitsForLocalFiles(t *testing.T) {
	t.Parallel()
	syncing := func(left int64) api.FolderStatus {
		return api.FolderStatus{Name: "docs", State: api.StateSyncing, AppliedRevision: 11, PendingFiles: 5, PendingBytes: left, Summary: "receiving 5 paths"}
	}
	for name, c := range map[string]struct {
		status func(n int, cancel func()) api.FolderStatus
		out    string
		most   time.Duration
	}{
		"progressing": {func(n int, _ func()) api.FolderStatus {
			if n > 120 {
				return api.FolderStatus{Name: "docs", State: api.StateIdle, AppliedRevision: 13}
			}
			return syncing(int64(1000 - n))
		}, "the local files are up to date\n", 3 * time.Minute},
		"stalled": {func(int, func()) api.FolderStatus { return syncing(1000) },
			"the update has made no progress for a minute; syncing continues in the background (see `lockstep wait docs`)\n",
			62 * time.Second},
		"send-only": {func(int, func()) api.FolderStatus {
			return api.FolderStatus{Name: "docs", Mode: "send", AppliedRevision: 12, Skipped: 2}
		}, "the local files were not updated because this machine is send-only (2 paths differ)\n", time.Second},
		"paused": {func(int, func()) api.FolderStatus {
			return api.FolderStatus{Name: "docs", State: api.StatePaused, AppliedRevision: 11}
		}, "the folder is paused; the local files will be updated after `lockstep folder resume docs`\n", time.Second},
		"halted": {func(int, func()) api.FolderStatus {
			return api.FolderStatus{Name: "docs", State: api.StateHalted, Error: "no disk"}
		}, "the local files cannot be updated while the folder is halted: no disk\n", time.Second},
		"receive-only": {func(int, func()) api.FolderStatus {
			return api.FolderStatus{Name: "docs", Mode: "receive", AppliedRevision: 12, LocalOnly: make([]api.BlockedPath, 1)}
		}, "the local files were updated, except those with local-only changes; see `lockstep status`\n", time.Second},
		"held": {func(int, func()) api.FolderStatus {
			return api.FolderStatus{Name: "docs", AppliedRevision: 12, Held: make([]api.Held, 1)}
		}, "the local files were updated, except for held deletions; see `lockstep status`\n", time.Second},
		"gone": {func(int, func()) api.FolderStatus { return api.FolderStatus{Name: "other"} },
			"the local files are not updated yet; syncing continues in the background (see `lockstep wait docs`)\n", time.Second},
		"interrupted": {func(n int, cancel func()) api.FolderStatus {
			if n == 3 {
				cancel()
			}
			return syncing(1000)
		}, "stopped waiting, but revision 12 is committed; syncing continues in the background (see `lockstep wait docs`)\n", time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newFixture(t)
				w.Deps.Now = time.Now
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				api.OpRollback.Handle(w.fake, func(context.Context, api.RollbackRequest, func(api.RollbackChange) error) (api.RollbackResult, error) {
					return api.RollbackResult{Folder: "docs", Target: 3, Previous: 11, Revision: 12, Changes: 9, Tally: api.Tally{Files: 9}}, nil
				})
				n := 0
				api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) {
					if n++; n > 1 {
						time.Sleep(time.Second)
					}
					return api.Status{Folders: []api.FolderStatus{c.status(n, cancel)}}, nil
				})
				start := time.Now()
				if code := Main(ctx, w.Deps, []string{"rollback", "docs@3"}); code != 0 {
					t.Errorf("exit %d", code)
				}
				const done = "rolled back docs to revision 3: 9 files changed in revision 12\nundo: lockstep rollback docs@11\n"
				if got := w.out.String(); got != done+c.out {
					t.Errorf("got %q", got)
				}
				if got := w.err.String(); got != "" {
					t.Errorf("stderr %q", got)
				}
				if took := time.Since(start); took > c.most {
					t.Errorf("waited %s", took)
				}
			})
		})
	}
}

// An interrupted rollback must warn that it may have been committed.
func TestRollbackInterrupted(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpRollback.Handle(w.fake, func(context.Context, api.RollbackRequest, func(api.RollbackChange) error) (api.RollbackResult, error) {
		return api.RollbackResult{}, context.Canceled
	})
	w.run(t, 1, "rollback", "docs@3")
	if got := w.err.String(); got != "lockstep: roll back docs: interrupted, but the rollback may already be committed; check `lockstep log`\n" {
		t.Errorf("%q", got)
	}
}
