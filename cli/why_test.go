package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func TestWhy(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	since := w.Now().Add(-2 * time.Minute)
	var target api.Target
	api.OpWhy.Handle(w.fake, func(_ context.Context, r api.WhyRequest) (api.WhyResult, error) {
		target = r.Target
		return api.WhyResult{
			Folder: "docs", WhyPath: api.WhyPath{Path: "d", Step: "in_sync", Kind: "dir", Revision: 3, Node: "a"}, Waiting: 3,
			WaitingPaths: []api.WhyPath{{Path: "d/x\n", Step: "queued", Since: &since}},
		}, nil
	})
	const want = "docs:d  in sync at revision 3, committed by \"a\"\n  d/x\\n  the change is queued; this started 2 min ago\n  and 2 more\n"
	if got := w.run(t, 0, "why", "docs:d"); got != want || target.Folder != "docs" || target.Rel != "d" {
		t.Errorf("got %q of %+v, want %q", got, target, want)
	}
	if got := w.run(t, 0, "why", "docs:d", "--json"); !strings.Contains(got, `"step":"in_sync"`) || !strings.Contains(got, `"waiting":3`) {
		t.Errorf("json: %s", got)
	}
	w.run(t, 2, "why")
	w.run(t, 2, "why", "a", "b")
}

func TestWhyTellsOnlyOfProblemsThatConcernThePath(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	st := api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Folders: []api.FolderStatus{{Name: "docs", ConflictsOpen: 1}}}
	st.Scrub.Problems = 1
	step := "in_sync"
	api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) {
		summary.CompleteStatus(&st, w.Now())
		return st, nil
	})
	api.OpWhy.Handle(w.fake, func(_ context.Context, r api.WhyRequest) (api.WhyResult, error) {
		return api.WhyResult{Folder: "docs", WhyPath: api.WhyPath{Path: string(r.Target.Rel), Step: step}}, nil
	})
	api.OpConflicts.Handle(w.fake, func(_ context.Context, _ api.ConflictsRequest, send func(api.Conflict) error) error {
		return send(api.Conflict{ID: "docs#7", Folder: "docs", Path: "d/plan", CopyPath: "d/plan.copy"})
	})
	for _, path := range []string{"docs:d/plan", "docs:d/plan.copy", "docs:d"} {
		if got := w.run(t, 0, "why", path); !strings.Contains(got, "a conflict is open") || !strings.Contains(got, "docs#7") {
			t.Errorf("%s: %s", path, got)
		}
		if got := w.run(t, 0, "why", path, "--json"); !strings.Contains(got, `"conflicts":[{"id":"docs#7"`) {
			t.Errorf("%s in JSON: %s", path, got)
		}
	}
	if got := w.run(t, 0, "why", "docs:d/plans", "--json"); strings.Contains(got, "conflicts") {
		t.Errorf("an unrelated path in JSON: %s", got)
	}
	step = "queued"
	if got := w.run(t, 0, "why", "docs:d/plans"); got != "docs:d/plans  the change is queued\n" {
		t.Errorf("an unrelated path: %s", got)
	}
	st.Cluster = api.ClusterStatus{Nodes: []api.ClusterMember{{Name: "nas", Role: "voter"}}}
	if got := w.run(t, 0, "why", "docs:d/plans"); !strings.Contains(got, `"nas" is out of reach`) {
		t.Errorf("without the server: %s", got)
	}
}
