package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

// serveExchange makes the fake daemon report a folder that syncs with a laptop while "nas" is off.
func (w *fixture) serveExchange(change func(*api.Status)) {
	nas := []string{"nas"}
	st := api.Status{
		Cluster: api.ClusterStatus{
			Nodes:   []api.ClusterMember{{Name: "nas", Role: "voter", Connection: &api.Connection{Route: api.RouteUnreachable}}},
			Reasons: []*reason.Reason{reason.VotersUnreachable(nas)},
		},
		Folders: []api.FolderStatus{{
			Name: "docs", State: api.StateOffline, Nodes: []api.FolderNode{{Name: "laptop", Online: true}},
			Tentative: &api.Tentative{OwnSaves: 2, Peers: []api.TentativePeer{{Name: "laptop", Exchanged: true}}},
			Replication: &api.Replication{Reasons: []*reason.Reason{
				reason.UnderReplicated(0, 2, 2), reason.KeepersOffline(nas),
			}},
		}},
	}
	change(&st)
	summary.CompleteStatus(&st, time.Now())
	api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) { return st, nil })
}

func TestStatusLeadsWithExchange(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.serveExchange(func(*api.Status) {})
	calm := w.run(t, 0, "status")
	if !strings.HasPrefix(calm, `docs  synced with "laptop"`) || !strings.Contains(calm, "0 B (not counting queued saves) at") {
		t.Error(calm)
	}
	w.serveExchange(func(st *api.Status) {
		st.Folders[0].Tentative = nil
		st.Folders[0].LocalChanges = 2
	})
	alone := w.run(t, 0, "status")
	if !strings.HasPrefix(alone, "docs  2 local changes are waiting\n") {
		t.Error(alone)
	}
	for _, out := range []string{calm, alone} {
		if strings.Count(out, `"nas" is out of reach`) != 1 {
			t.Errorf("the status should say once what is out of reach:\n%s", out)
		}
		for _, repetition := range []string{"stay queued", "not safely stored", "is unreachable", "is offline", "too few", "recover"} {
			if strings.Contains(out, repetition) {
				t.Errorf("the status has %q:\n%s", repetition, out)
			}
		}
	}
	w.serveExchange(func(st *api.Status) { st.Folders[0].Replication.Reasons[1].Code = reason.KeepersGone.Code() })
	if out := w.run(t, 0, "status"); !strings.Contains(out, "not safely stored") {
		t.Errorf("a lasting lack of copies is hidden:\n%s", out)
	}
}

func TestConflictsMentionsEditsOnBothSides(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpConflicts.Handle(w.fake, func(context.Context, api.ConflictsRequest, func(api.Conflict) error) error { return nil })
	w.serveExchange(func(st *api.Status) {
		st.Folders[0].Tentative.EditedOnBothSides = 3
		st.Folders[0].Tentative.Waiting = []api.BlockedPath{
			{Path: ".git", Cause: reason.InGitDirectory()}, {Path: "both.txt", Cause: reason.EditedOnBothSides()},
		}
	})
	if out := w.run(t, 0, "conflicts"); !strings.Contains(out, ":\n  docs:both.txt\n  and 2 more in docs\n") {
		t.Error(out)
	}
	if out := w.run(t, 0, "conflicts", "--folder", "pics"); out != "no open conflicts\n" {
		t.Error(out)
	}
}

func TestDiffContinuesPastOfflineContent(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpDiff.Handle(w.fake, func(_ context.Context, _ api.DiffRequest, emit func(api.DiffItem) error) error {
		err := emit(api.DiffItem{Info: &api.DiffInfo{Folder: "docs", NewFolder: "docs"}})
		for _, path := range []string{"away.txt", "here.txt"} {
			if err == nil {
				err = emit(api.DiffItem{Change: &api.PathChange{Path: path, New: &api.PathState{Kind: "file", Revision: 1}}})
			}
		}
		return err
	})
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		if r.Target.Rel == "away.txt" {
			return api.NewError(reason.ContentUnavailable()).
				WithHint("desk committed this version, but it may now be stored only on a keeper; start nas and try again")
		}
		_, err := io.WriteString(start(api.CatInfo{Size: 2}), "x\n")
		return err
	})
	if out := w.run(t, 1, "history", "diff", "docs:@2", "--stat"); !strings.Contains(out, "unavailable") || !strings.Contains(out, "+1 -0") {
		t.Error(out)
	}
	if got := w.err.String(); !strings.Contains(got, "away.txt@1") || !strings.Contains(got, "nas") {
		t.Error(got)
	}
}
