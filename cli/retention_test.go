package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// The text output summarizes each rule, and the JSON output lists each revision.
func TestFolderRetention(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpRetention.Handle(w.fake, func(_ context.Context, r api.RetentionRequest, emit func(api.RevisionDecision) error) (api.RetentionResult, error) {
		if r.Folder != "docs" || r.Policy != "last=2" || r.Apply {
			t.Errorf("%+v", r)
		}
		if r.List {
			if err := emit(api.RevisionDecision{Revision: 9, KeptBy: []string{"head", "last=2"}}); err != nil {
				return api.RetentionResult{}, err
			}
		}
		return api.RetentionResult{Folder: "docs", Policy: "last=2", Head: 9, Kept: 2, Pruned: 4, AlreadyPruned: 3, DryRun: true,
			Rules: []api.RetentionRule{{Rule: "head", Kept: 1, Oldest: 9}, {Rule: "last=2", Kept: 2, Oldest: 8}}}, nil
	})
	out := w.run(t, 0, "folder", "retention", "docs", "--policy", "last=2", "--apply", "--dry-run")
	if !strings.Contains(out, "last=2          2       8  ") || !strings.HasSuffix(out, "\ndocs, retention=last=2: 2 revisions retained, 4 would be pruned, 3 pruned earlier\n") {
		t.Errorf("%s", out)
	}
	if out := w.run(t, 0, "folder", "retention", "docs", "--policy", "last=2", "--json"); !strings.Contains(out, `"revisions":[{"revision":9,`) {
		t.Errorf("%s", out)
	}
}

// Consecutive revisions with the same rules share a row, but a row never spans revisions that
// were already pruned.
func TestFolderRetentionList(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	at := func(r uint64) time.Time { return time.Date(2026, 12, int(r), 10, 0, 0, 0, time.Local) }
	api.OpRetention.Handle(w.fake, func(_ context.Context, r api.RetentionRequest, emit func(api.RevisionDecision) error) (api.RetentionResult, error) {
		for _, x := range []api.RevisionDecision{
			{Revision: 12, KeptBy: []string{"head", "last=3"}}, {Revision: 11, KeptBy: []string{"last=3"}}, {Revision: 10, KeptBy: []string{"last=3"}},
			{Revision: 9}, {Revision: 8}, {Revision: 7, KeptBy: []string{"tag a\nb"}}, {Revision: 6}, {Revision: 2},
		} {
			if x.Time = at(x.Revision); !r.List {
				t.Error("the request does not set Each")
			} else if err := emit(x); err != nil {
				return api.RetentionResult{}, err
			}
		}
		return api.RetentionResult{Folder: "docs", Policy: "last=3", Head: 12, Kept: 4, Pruned: 4, AlreadyPruned: 4, DryRun: true,
			Rules: []api.RetentionRule{{Rule: "last=3", Kept: 3, Oldest: 10, OldestTime: at(10)}}}, nil
	})
	want := `REVISIONS  FROM                 TO                   RETAINED BY
12         2026-12-12 10:00:00  2026-12-12 10:00:00  head, last=3
10-11      2026-12-10 10:00:00  2026-12-11 10:00:00  last=3
8-9        2026-12-08 10:00:00  2026-12-09 10:00:00  no rule
7          2026-12-07 10:00:00  2026-12-07 10:00:00  tag a\nb
6          2026-12-06 10:00:00  2026-12-06 10:00:00  no rule
2          2026-12-02 10:00:00  2026-12-02 10:00:00  no rule

RULE    REVISIONS  OLDEST  OLDEST DATE
last=3          3      10  2026-12-10 10:00:00
docs, retention=last=3: 4 revisions retained, 4 would be pruned, 4 pruned earlier
`
	if out := w.run(t, 0, "folder", "retention", "docs", "--list"); out != want {
		t.Errorf("%s\nwant\n%s", out, want)
	}
}
