package cli

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

// A long wait shows progress. A short one does not even poll for it.
func TestWaitShowsProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.Deps.Now = time.Now
		took := 100 * time.Millisecond
		w.fake.OnWait = func(context.Context, control.WaitRequest) (control.WaitResult, error) {
			time.Sleep(took)
			return control.WaitResult{Folders: []control.WaitFolder{{Name: "docs", Revision: 3}}}, nil
		}
		left, polls := int64(100), 0
		w.fake.OnStatus = func(r control.StatusRequest) (control.Status, error) {
			if polls++; r.After != uint64(polls-1) {
				t.Errorf("After = %d, want %d", r.After, polls-1)
			}
			time.Sleep(time.Second)
			left -= 10
			return control.Status{Change: uint64(polls), Folders: []control.FolderStatus{
				{Name: "docs", State: control.StateSyncing, Summary: "receiving", PendingBytes: left}, {Name: "pics", State: control.StateIdle, Summary: "in sync"},
			}}, nil
		}
		if w.run(t, 0, "wait", "docs"); w.err.Len() > 0 || polls > 0 {
			t.Errorf("a short wait polled %d times and printed %q", polls, w.err.String())
		}
		took = 8 * time.Second
		if got := w.run(t, 0, "wait", "docs"); !strings.HasPrefix(got, "docs: in sync at revision 3 on this node") {
			t.Errorf("got %q", got)
		}
		if got := w.err.String(); got != "wait: 33% receiving\n" {
			t.Errorf("progress %q", got)
		}
	})
}

func TestSyncActivity(t *testing.T) {
	t.Parallel()
	st := control.Status{Folders: []control.FolderStatus{
		{Name: "a", State: control.StateSyncing, Summary: "receiving", PendingBytes: 5}, {Name: "b", State: control.StateScanning, Summary: "scanning", PendingBytes: 2},
		{Name: "c", State: control.StateIdle, Summary: "in sync"},
	}}
	for folder, want := range map[string]string{"": "a: receiving; b: scanning", "a": "receiving", "c": "", "d": ""} {
		if got, _ := syncActivity(st, folder); got != want {
			t.Errorf("%q: %q, want %q", folder, got, want)
		}
	}
	if _, left := syncActivity(st, ""); left != 7 {
		t.Errorf("left %d", left)
	}
}

func TestWaitAllReportsNodesBehind(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	nodes := []control.FolderNode{{Name: "a", AppliedRevision: 7, Online: true}, {Name: "b", AppliedRevision: 6}, {Name: "c", AppliedRevision: 8, Online: true}}
	w.fake.OnWait = func(context.Context, control.WaitRequest) (control.WaitResult, error) {
		return control.WaitResult{Folders: []control.WaitFolder{{Name: "docs", Revision: 7, Nodes: nodes}}}, nil
	}
	if out := w.run(t, 0, "wait", "--all"); out != "docs: in sync at revision 7 on 2 of 3 nodes; \"b\" is offline (0s)\n" {
		t.Errorf("%q", out)
	}
	nodes = nodes[:1]
	if out := w.run(t, 0, "wait", "--all"); out != "docs: in sync at revision 7 on this node (0s)\n" {
		t.Errorf("%q", out)
	}
}
