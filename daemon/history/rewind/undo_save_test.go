package rewind

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestUndoOfSeveralRevisions(t *testing.T) {
	t.Parallel()
	const (
		sed = "put tmp 2; del tmp, put f 2"
		vim = "put 4913 0; del 4913; mv f f~; put f 2"
	)
	// Each history starts with f=1. Its steps are revisions through a mount, or pauses.
	for _, c := range []struct{ name, history, undo, want string }{
		{"temporary file", sed, "f", "f=1"},
		{"temporary file, by folder", sed, "", "f=1"},
		{"temporary file, by revision", sed, "@3", "f=1"},
		{"temporary file, by its name", sed, "tmp", "f=2 tmp=2"},
		{"older source", "put g 2; 1m; del g, put f 2", "f", "f=1 g=2"},
		{"older source, just edited", "put g 3; 1m; put g 2; del g, put f 2", "f", "f=1 g=2"},
		{"new file deleted", "put g 2; del g", "", "f=1 g=2"},
		{"backup deleted", vim + "; del f~", "f", "f=1"},
		{"backup deleted, by folder", vim + "; del f~", "", "f=1"},
		{"backup deleted, by revision", vim + "; del f~", "@5", "f=1"},
		{"backup kept", vim, "f", "f=1"},
		{"backup ignored", "del f; put f 2", "f", "f=1"},
		{"new file from a draft", "put g.tmp 2; mv g.tmp g", "", "f=1"},
		{"new file renamed", "put g 2; mv g h", "", "f=1 g=2"},
		{"older file moved in", "put g 2; 1m; del f; mv g f", "f", "g=2"},
		{"other file deleted", "put g 3; put f 2; del g", "", "f=2 g=3"},
		{"backup replaced", "put f~ 0; 1m; del f, put f~ 1; put f 2", "", "f=1 f~=0"},
		{"swap file, by its name", "put .f.swp 2; del .f.swp", ".f.swp", ".f.swp=2 f=1"},
		{"renamed for good", "mv f g; put f 2", "f", "g=1"},
		{"made again later", "del f; 1m; put f 2", "f", ""},
		{"new directory deleted", "dir d; put d/g 2; put d/g 3; del d/g; del d", "", "d/ d/g=3 f=1"},
		{"slow deletion", "dir d, dir d/e, put d/a 1, put d/e/b 2; del d/a; 50s; del d/e/b; 50s; del d/e; del d", "", "d/ d/a=1 d/e/ d/e/b=2 f=1"},
		{"deletion after a pause", "dir d, put d/a 1, put d/b 2; del d/a; 50s; put f 2; 50s; del d/b; del d", "d", "d/ d/b=2 f=2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			fx := newFixture(t)
			fx.Commit("put f 1")
			fx.CommitSteps(api.ThroughMount, c.history)
			fx.wantAfterUndo(c.undo, c.want)
		})
	}
}

func (fx *fixture) wantAfterUndo(arg, want string) {
	fx.T.Helper()
	plan, err := fx.planUndo(arg)
	if err != nil {
		fx.T.Fatal(err)
	}
	changes := plan.changes(entry.TimeOf(fx.Now))
	fx.Do(command.CommitCmd{Folder: fx.Folder, Origin: command.OriginTransaction, Changes: changes})
	if got := formatFiles(fx.files()); got != want {
		fx.T.Errorf("after undoing %q: got %q, want %q", arg, got, want)
	}
}

func TestSaveIsUndoneAsOneChange(t *testing.T) {
	t.Parallel()
	for name, steps := range historytest.Programs {
		for _, target := range []string{"d/f", "d", ""} {
			t.Run(name+" "+target, func(t *testing.T) {
				fx := newFixture(t)
				fx.SaveThrice(steps)
				fx.wantAfterUndo(target, "d/ d/f=3")
			})
		}
	}
}

// A save can be undone by the revision under which the log lists it.
func TestUndoOfListedSave(t *testing.T) {
	t.Parallel()
	for name, steps := range historytest.Programs {
		for _, target := range []string{"d/f", "d", ""} {
			t.Run(name+" "+target, func(t *testing.T) {
				fx := newFixture(t)
				fx.SaveThrice(steps)
				listed := fx.newestListed(target)
				undo := api.UndoRequest{Target: docs(target), Rev: new(number(listed)), DryRun: true}
				res, err := fx.Undo(t.Context(), undo, func(api.RollbackChange) error { return nil })
				if err != nil || res.Undone != listed {
					t.Errorf("undoing revision %d took back %d: %v", listed, res.Undone, err)
				}
				fx.wantAfterUndo(fmt.Sprintf("%s@%d", target, listed), "d/ d/f=3")
			})
		}
	}
}

// newestListed returns the first revision in the log of path.
func (fx *fixture) newestListed(path string) (revision uint64) {
	fx.T.Helper()
	_, err := fx.reading.Log(fx.T.Context(), api.LogRequest{Target: docs(path), Limit: 1}, func(e api.LogEntry) error {
		if e.Commit != nil {
			revision = e.Commit.Revision
		} else {
			revision = e.Version.Revision
		}
		return nil
	})
	if err != nil {
		fx.T.Fatal(err)
	}
	return revision
}

func TestUndoSkipsScratchFilesOfASyncedDirectory(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.CommitSteps("", "put f 1; put .f.swp a; put f 2, put .f.swp b; del .f.swp")
	fx.wantAfterUndo("", "f=1")
}
