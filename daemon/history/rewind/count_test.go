package rewind

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestOneChangeHasOneCount(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put d/a 1", "put d/sub/b 2", "put d/c 3", "put notes 4", "put renamed 5")
	fx.Commit("mv d e", "put e/c 6", "put new/x 7", "put new/deep/y 8", "del notes", "mv renamed other")
	check := func(what string, got api.Tally, created, deleted uint64) {
		t.Helper()
		want := map[string]uint64{"rename": 4, "create": created, "delete": deleted}
		if got.Files != 7 || !maps.Equal(got.Actions, want) {
			t.Errorf("%s counts %+v, want 7 files: %v", what, got, want)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ignore := func(api.RollbackChange) error { return nil }

	rollback, err := fx.Rollback(t.Context(), api.RollbackRequest{Target: docs(""), Rev: number(1), DryRun: true}, ignore)
	must(err)
	check("the preview of the rollback", rollback.Tally, 1, 2)
	undo, err := fx.Undo(t.Context(), api.UndoRequest{Target: docs(""), Rev: new(number(2)), DryRun: true}, ignore)
	must(err)
	check("the preview of the undo", undo.Tally, 1, 2)

	v := fx.Machine.View()
	defer v.Close()
	first, _, err := v.In(fx.Folder).Commit(1)
	must(err)
	fx.Do(command.RollbackCmd{Folder: fx.Folder, Target: 1, TargetHash: first.Hash.Prefix()})
	must(fx.reading.Show(t.Context(), api.ShowRequest{Target: docs(""), Rev: number(3)}, func(it api.ShowItem) error {
		if it.Commit != nil {
			check("show", *it.Commit.Tally, 1, 2)
		}
		return nil
	}))
	_, err = fx.reading.Log(t.Context(), api.LogRequest{Target: docs(""), Sample: 1, Limit: 1}, func(e api.LogEntry) error {
		check("the log", *e.Commit.Tally, 1, 2)
		return nil
	})
	must(err)
}

func TestRollbackListsWhatItCounts(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put d/a 1", "put edited 2", "put first 3", "put replaced 4")
	fx.Commit("mv d e", "put edited 5", "put new 6", "del replaced")
	fx.Commit("mv first replaced")
	var got []string
	request := api.RollbackRequest{Target: docs(""), Rev: number(1), DryRun: true}
	_, err := fx.Rollback(t.Context(), request, func(c api.RollbackChange) error {
		got = append(got, fmt.Sprintf("%s %s %s<%s", c.Action, c.Kind, c.Path, c.From))
		return nil
	})
	want := []string{
		"rename directory d<e", "rename file d/a<e/a", "modify file edited<", "rename file first<replaced",
		"delete file new<", "create file replaced<",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestPreviewShowsTheEditOfAMovedFile(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put edited 1", "put same 2")
	fx.Commit("mv edited x", "put x 3", "mv same y")
	var got []string
	list := func(c api.RollbackChange) error {
		got = append(got, fmt.Sprintf("%s %s<%s edited=%t", c.Action, c.Path, c.From, c.Edited))
		return nil
	}
	want := []string{"rename edited<x edited=true", "rename same<y edited=false"}

	rollback, err := fx.Rollback(t.Context(), api.RollbackRequest{Target: docs(""), Rev: number(1), DryRun: true}, list)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the rollback lists %q, %v, want %q", got, err, want)
	}
	if rollback.Changes != 2 || rollback.Counts["rename"] != 2 || rollback.Counts["delete"] != 0 || rollback.Tally.Files != 2 {
		t.Errorf("the rollback counts %+v, want two renames", rollback)
	}

	got = nil
	undo, err := fx.Undo(t.Context(), api.UndoRequest{Target: docs(""), Rev: new(number(2)), DryRun: true}, list)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the undo lists %q, %v, want %q", got, err, want)
	}
	if undo.Changes != 2 || undo.Counts["rename"] != 2 || undo.Tally.Files != 2 {
		t.Errorf("the undo counts %+v, want two renames", undo)
	}
}
