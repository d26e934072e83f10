package cli

import (
	"context"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestSyncActivity(t *testing.T) {
	t.Parallel()
	st := api.Status{Folders: []api.FolderStatus{
		{Name: "a", State: api.StateSyncing, PendingFiles: 2, PendingBytes: 5}, {Name: "b", State: api.StateScanning, Summary: "scanning", PendingBytes: 2},
		{Name: "c", State: api.StateIdle, Summary: "in sync"},
	}}
	for folder, want := range map[string]string{"": "a: receiving 2 paths; b: scanning for local changes", "a": "receiving 2 paths", "c": "", "d": ""} {
		if got, _ := syncActivity(st, folder); got != want {
			t.Errorf("%q: %q, want %q", folder, got, want)
		}
	}
	if _, left := syncActivity(st, ""); left != 7 {
		t.Errorf("left %d", left)
	}
}

func TestWaitKeepsNoticesBesideUnsettledFiles(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	folder := api.WaitFolder{
		Name: "docs", Revision: 7, Skipped: 2, Unsettled: []api.BlockedPath{{Path: "video"}},
		Nodes: []api.FolderNode{{Name: "a", Self: true, AppliedRevision: 7, Online: true, Skipped: 2}, {Name: "b", AppliedRevision: 6}},
	}
	api.OpWait.Handle(w.fake, func(context.Context, api.WaitRequest) (api.WaitResult, error) {
		return api.WaitResult{Folders: []api.WaitFolder{folder}}, nil
	})
	out := w.run(t, 0, "wait", "--all")
	for _, want := range []string{"still being written", "send-only", "reached 1 of 2 machines", `"b" is offline`} {
		if !strings.Contains(out, want) {
			t.Errorf("%q lacks %q", out, want)
		}
	}
	if strings.Contains(out, "in sync") {
		t.Errorf("%q claims to be in sync", out)
	}
}

func TestWaitPeersExplainsOmittedNodes(t *testing.T) {
	t.Parallel()
	folder := api.WaitFolder{Peers: []string{"b"}, Nodes: []api.FolderNode{
		{Name: "a", Self: true, Online: true, Skipped: 1}, {Name: "b", Online: true},
		{Name: "c", Online: true, Skipped: 2}, {Name: "d"},
	}, Unreported: []string{"e"}}
	const want = `this machine's saves have reached b; "c" is send-only and has skipped 2 changes; "d" and "e" are offline`
	if got := waitOutcome(folder, false); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestWaitAllCountsUnreportedMember(t *testing.T) {
	t.Parallel()
	for skipped, want := range map[int]string{
		0: `in sync at revision 7 on 1 of 2 machines; "b" is offline`,
		1: "this machine's committed changes have reached 1 of 2 machines",
	} {
		self := api.FolderNode{Name: "a", Self: true, Online: true, AppliedRevision: 7, Skipped: skipped}
		folder := api.WaitFolder{Revision: 7, Skipped: skipped, Nodes: []api.FolderNode{self}, Unreported: []string{"b"}}
		if got := waitOutcome(folder, true); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestWaitAllReportsNodesBehind(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	nodes := []api.FolderNode{{Name: "a", AppliedRevision: 7, Online: true}, {Name: "b", AppliedRevision: 6}, {Name: "c", AppliedRevision: 8, Online: true}}
	api.OpWait.Handle(w.fake, func(context.Context, api.WaitRequest) (api.WaitResult, error) {
		return api.WaitResult{Folders: []api.WaitFolder{{Name: "docs", Revision: 7, Nodes: nodes}}}, nil
	})
	if out := w.run(t, 0, "wait", "--all"); out != "docs: in sync at revision 7 on 2 of 3 machines; \"b\" is offline (0s)\n" {
		t.Errorf("%q", out)
	}
	nodes = nodes[:1]
	if out := w.run(t, 0, "wait", "--all"); out != "docs: in sync at revision 7 on this machine (0s)\n" {
		t.Errorf("%q", out)
	}
}
