package summary_test

import (
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func TestSummaryNamesTheFileOnTheLine(t *testing.T) {
	f := api.FolderStatus{State: api.StateIdle}
	f.Transfers = []api.Transfer{{Path: "film.mov", Node: "nas", Sending: true, History: true, Deleted: true}}
	const want = `; copying the history of "film.mov" to "nas" (the file has since been deleted)`
	if got := render.Text(summary.Folder(f, api.ClusterStatus{}, time.Now())...); !strings.HasSuffix(got, want) {
		t.Errorf("got %q", got)
	}
	if got := render.Text(summary.Stable(f, api.ClusterStatus{})...); strings.Contains(got, "film.mov") {
		t.Errorf("the stable summary is %q", got)
	}
}
