package cli

import (
	"context"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestQuestionsBeforeLargeChanges(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ command, answer, shown string }{
		{"rollback docs:d@3", "n", "d/a"},
		{"rollback docs:d@3", "y", "Roll back to revision 3"},
		{"rollback docs:d@3 --yes", "", ""},
		{"rollback docs:d/a@3", "", ""},
		{"rollback docs:.lockstepignore@3", "n", "warning: secrets"},
		{"rollback docs:.lockstepignore@3 --yes", "", "warning: secrets"},
		{"undo docs:.lockstepignore", "n", "warning: secrets"},
		{"undo docs:.lockstepignore --yes", "", "warning: secrets"},
		{"machine rm laptop", "n", "would remove machine laptop"},
		{"machine rm laptop", "y", "Remove laptop?"},
		{"machine rm laptop --yes", "", ""},
		{"undo docs", "n", "2 files deleted"},
		{"undo docs", "y", "Undo revision 7"},
		{"undo docs --yes", "", ""},
		{"folder destroy docs", "n", "backup"},
		{"folder destroy docs --yes", "", ""},
	} {
		w := newFixture(t)
		done := false
		api.OpRollback.Handle(w.fake, func(_ context.Context, r api.RollbackRequest, emit func(api.RollbackChange) error) (api.RollbackResult, error) {
			res := api.RollbackResult{Folder: "docs", Path: string(r.Target.Rel), Target: 3, Previous: 7}
			if r.Target.Rel == ".lockstepignore" {
				res.Warning = "secrets"
			}
			if r.DryRun {
				return res, emit(api.RollbackChange{Action: "modify", Path: "d/a"})
			}
			done = true
			if c.answer != "" && r.IfUnchangedSince != 7 {
				t.Errorf("%s: the rollback is not limited to its preview", c.command)
			}
			return res, nil
		})
		api.OpUndo.Handle(w.fake, func(_ context.Context, r api.UndoRequest, _ func(api.RollbackChange) error) (api.UndoResult, error) {
			done = !r.DryRun
			if r.Target.Rel == ".lockstepignore" {
				return api.UndoResult{Undone: 7, Changes: 1, Warning: "secrets"}, nil
			}
			deleted := map[string]uint64{"delete": 2}
			return api.UndoResult{Undone: 7, Changes: 2, Counts: deleted, Tally: api.Tally{Files: 2, Actions: deleted}}, nil
		})
		api.OpNodeRemove.Handle(w.fake, func(_ context.Context, r api.NodeRemoveRequest) (api.NodeRemoveResult, error) {
			done = !r.DryRun
			return api.NodeRemoveResult{Name: r.Name, DryRun: r.DryRun}, nil
		})
		api.OpFolderDestroy.Handle(w.fake, func(_ context.Context, r api.RemovedFolderRequest) (api.RemovedFolder, error) {
			done = !r.DryRun
			return api.RemovedFolder{Name: r.Name}, nil
		})
		s := newScreen(t, 80)
		w.In = s.tty
		w.Err = s.tty
		if _, err := s.ptmx.WriteString(c.answer + "\n"); err != nil {
			t.Fatal(err)
		}
		code := Main(t.Context(), w.Deps, strings.Fields(c.command))
		shown := s.remaining()
		if want := c.answer != "n"; done != want || (code == 0) != want {
			t.Errorf("%s, answer %q: done %t, exit %d: %s", c.command, c.answer, done, code, shown)
		}
		if !strings.Contains(shown, c.shown) || strings.Contains(shown, "[y/N]") != (c.answer != "") {
			t.Errorf("%s: the terminal shows %q", c.command, shown)
		}
	}
}

func TestUndoOnTerminalListsOnceAndWraps(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	undo := func(_ context.Context, _ api.UndoRequest, emit func(api.RollbackChange) error) (api.UndoResult, error) {
		res := api.UndoResult{Undone: 7, Changes: 1, Counts: map[string]uint64{"delete": 1}}
		return res, emit(api.RollbackChange{Action: "delete", Path: "plan.txt"})
	}
	api.OpUndo.Handle(w.fake, undo)
	s := newScreen(t, 80)
	w.In, w.Out, w.Err = s.tty, s.tty, s.tty
	if _, err := s.ptmx.WriteString("y\n"); err != nil {
		t.Fatal(err)
	}
	code := Main(t.Context(), w.Deps, []string{"undo", "docs"})
	shown := s.remaining()
	if code != 0 || strings.Count(shown, "plan.txt") != 1 {
		t.Errorf("exit %d, want one list: %q", code, shown)
	}
	if !strings.Contains(shown, "deletes\n  that") {
		t.Errorf("the note is not wrapped: %q", shown)
	}
}
