package cli

import (
	"context"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/cli/filemanager"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

// scriptedDialogs gives one answer to questions, and closes every other dialog.
type scriptedDialogs struct {
	agrees bool
	shown  []string
}

func (d *scriptedDialogs) Show(_ context.Context, m filemanager.Message) (bool, error) {
	if m.Kind != filemanager.Working && m.Text != "" {
		d.shown = append(d.shown, m.Text+" ["+m.Button+"]")
	}
	return d.agrees && m.Kind == filemanager.Question, nil
}

func TestMenuUndoShowsSentencesAndButtons(t *testing.T) {
	t.Parallel()
	for _, agrees := range []bool{false, true} {
		svc := api.Handlers{}
		undone := false
		api.OpUndo.Handle(svc, func(_ context.Context, r api.UndoRequest, _ func(api.RollbackChange) error) (api.UndoResult, error) {
			if !r.DryRun {
				undone = r.IfUnchangedSince == 7
			}
			counts := map[string]uint64{"delete": 1}
			return api.UndoResult{Folder: "docs", Previous: 7, Revision: api.FirstQueued, Changes: 1, Counts: counts, OnDisk: true}, nil
		})
		dialogs := &scriptedDialogs{agrees: agrees}
		action := &menuAction{dialogs: dialogs, svc: svc, path: "/docs/plan"}
		action.startWorking(t.Context())
		result, err := action.undo(t.Context())
		action.stopWorking()
		if err != nil || undone != agrees {
			t.Fatalf("the user agrees: %v, but undone: %v, %v", agrees, undone, err)
		}
		_, _ = dialogs.Show(t.Context(), result.Message)
		want := []string{"Undoing the last change to “plan” deletes 1 item on every machine. " +
			"You can get deleted files back from History. [Undo and delete 1 item]"}
		if agrees {
			want = append(want, "The last change to “plan” was undone. [Open History]")
		}
		if !slices.Equal(dialogs.shown, want) {
			t.Errorf("got %q, want %q", dialogs.shown, want)
		}
	}
}

func TestMenuAsksBeforeLinkingADirectory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ isFile, agrees bool }{{false, false}, {false, true}, {true, false}} {
		svc := api.Handlers{}
		made := false
		api.OpShareLink.Handle(svc, func(_ context.Context, r api.ShareLinkRequest) (api.ShareLink, error) {
			made = made || !r.DryRun
			return api.ShareLink{File: c.isFile, Shows: &api.LinkContent{Files: 324, Bytes: 500}}, nil
		})
		dialogs := &scriptedDialogs{agrees: c.agrees}
		action := &menuAction{dialogs: dialogs, svc: svc, path: "/docs/trip"}
		action.startWorking(t.Context())
		_, err := action.makeLink(t.Context())
		action.stopWorking()
		var want []string
		if !c.isFile {
			want = []string{"Anyone with this link can see all of “trip”: 324 files (500 B). [Make the link]"}
		}
		if err != nil || made != (c.isFile || c.agrees) || !slices.Equal(dialogs.shown, want) {
			t.Errorf("%+v: made a link: %v, after %q, with the error %v", c, made, dialogs.shown, err)
		}
	}
}
