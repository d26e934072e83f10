package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func TestStatusShowsCommandsForLostFiles(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	st := api.Status{
		Cluster: api.ClusterStatus{HasQuorum: true},
		Folders: []api.FolderStatus{{
			Name: "docs", State: api.StateSyncing, PendingFiles: 3, PendingBytes: 4 << 20,
			Lost: []api.LostFile{
				{Path: "it's $(x)", Revision: 9, Previous: 7},
				{Path: "new", Revision: 5, Previous: 4, Deletes: true, MayBeOn: "laptop"},
				{Path: "oldest", Revision: 1, Deletes: true},
			},
		}},
	}
	summary.CompleteStatus(&st, time.Now())
	api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) { return st, nil })
	out := w.run(t, 0, "status")
	for _, want := range []string{
		"no machine has the newest version",
		`to go back to the previous version: lockstep rollback 'docs:it'\''s $(x)@7'` + "\n",
		"  new\n    laptop saved it, but no longer syncs this folder",
		"add that directory again on that machine: lockstep up --name docs PATH\n",
		"to delete the file: lockstep rollback docs:new@4\n",
		"to delete the file: lockstep undo docs:oldest@1\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
	if strings.Contains(out, "receiving") || len(st.Problems) != 1 {
		t.Errorf("got the problems %v and the output:\n%s", st.Problems, out)
	}
}
