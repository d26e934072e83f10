package cli

import (
	"context"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestDryRunsShowTheEditOfAMovedFile(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	moved := api.RollbackChange{Action: "rename", Kind: "file", From: "new", Path: "old", Edited: true}
	api.OpRollback.Handle(w.fake, func(_ context.Context, _ api.RollbackRequest, emit func(api.RollbackChange) error) (api.RollbackResult, error) {
		return api.RollbackResult{Folder: "docs", DryRun: true, Changes: 1}, emit(moved)
	})
	api.OpUndo.Handle(w.fake, func(_ context.Context, _ api.UndoRequest, emit func(api.RollbackChange) error) (api.UndoResult, error) {
		return api.UndoResult{Folder: "docs", DryRun: true, Changes: 1}, emit(moved)
	})
	for _, command := range []string{"rollback", "undo"} {
		if out := w.run(t, 0, command, "docs@1", "--dry-run"); !strings.Contains(out, "new -> old (edited)\n") {
			t.Errorf("%s does not show the edit:\n%s", command, out)
		}
	}
}
