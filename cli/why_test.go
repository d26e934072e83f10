package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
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
