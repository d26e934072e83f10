package conflicts

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// leaderless is a quorum that commits nothing.
type leaderless struct{ author.Quorum }

func (leaderless) Leader() id.Node { return id.Node{} }

var firstConflict = api.ConflictRequest{Folder: "docs", Number: 1}

// newConflict returns a Service over a history in which two edits of plan.txt conflict.
func newConflict(t *testing.T) (*historytest.Fixture, *Service) {
	fx := historytest.New(t)
	fx.Commit("put plan.txt base")
	concurrent := fx.PlanLines("put plan.txt other")
	fx.Commit("put plan.txt current")
	fx.Do(concurrent)
	views := revisions.NewViews(fx.Self, fx.Machine, fx.Local, func() bool { return false })
	t.Cleanup(views.Close)
	return fx, New(Options{Views: views, Members: fx.Members, Folders: fx.Folders, Quorum: leaderless{}})
}

func TestListOmitsClosedConflicts(t *testing.T) {
	t.Parallel()
	fx, s := newConflict(t)
	list := func(all bool) (found []api.Conflict) {
		err := s.List(t.Context(), api.ConflictsRequest{All: all}, func(c api.Conflict) error {
			found = append(found, c)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	open := list(false)
	if len(open) != 1 || open[0].ID != "docs#1" || open[0].Path != "plan.txt" {
		t.Fatalf("got %+v, want the conflict of plan.txt", open)
	}
	fx.Edit(func(e *pathedit.Editor) { e.Remove(id.Path(open[0].CopyPath)) })
	if got := list(false); len(got) != 0 {
		t.Errorf("open after the copy was deleted: %+v", got)
	}
	if got := list(true); len(got) != 1 {
		t.Errorf("got %+v, want the closed conflict", got)
	}
}

func TestResolutionAsEdits(t *testing.T) {
	t.Parallel()
	fx, s := newConflict(t)
	shown, err := s.Show(t.Context(), firstConflict)
	if err != nil {
		t.Fatal(err)
	}
	copyPath := id.Path(shown.CopyPath)
	for _, c := range []struct {
		keep   command.Keep
		edited []id.Path
		moveTo id.Path
	}{
		{command.KeepWinner, []id.Path{copyPath}, ""},
		{command.KeepLoser, []id.Path{"plan.txt", copyPath}, ""},
		{command.KeepBoth, nil, "plan (other).txt"},
	} {
		cmd := command.ResolveCmd{Folder: fx.Folder, Conflict: 1, Keep: c.keep}
		plan, err := s.planEdits(meta.Folder{ID: fx.Folder}, api.ResolveRequest{ConflictRequest: firstConflict}, cmd)
		if err != nil {
			t.Fatal(err)
		}
		var edited []id.Path
		for _, x := range plan.edits {
			edited = append(edited, x.Path)
		}
		if !slices.Equal(edited, c.edited) || plan.moveTo != c.moveTo {
			t.Errorf("%+v: edits %q, and moves the copy to %q", c, edited, plan.moveTo)
		}
	}
}

func TestStrictResolutionRefusesUnseenChange(t *testing.T) {
	t.Parallel()
	fx, s := newConflict(t)
	if _, err := s.Show(t.Context(), firstConflict); err != nil {
		t.Fatal(err)
	}
	fx.Commit("put plan.txt unseen")
	request := api.ResolveRequest{ConflictRequest: firstConflict, Strict: true}
	cmd := command.ResolveCmd{Folder: fx.Folder, Conflict: 1, Keep: command.KeepLoser}
	_, err := s.planEdits(meta.Folder{ID: fx.Folder}, request, cmd)
	if err == nil || !strings.Contains(err.Error(), "after you viewed the conflict") {
		t.Errorf("got %v, want a refusal", err)
	}
}
