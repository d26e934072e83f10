package accepted

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestCallsGoToTheNodeThatHasTheFolder(t *testing.T) {
	t.Parallel()
	w := newGuestWorld(t)
	why := func(target api.Target) *api.Call {
		c := api.NewCall(api.OpWhy.Operation)
		c.Request = &api.WhyRequest{Target: target}
		return c
	}
	call := func(op *api.Operation, request any) *api.Call {
		c := api.NewCall(op)
		c.Request = request
		return c
	}
	for name, tt := range map[string]struct {
		call *api.Call
		want *scripted
	}{
		"name":                 {why(api.Target{Folder: "trip"}), w.guest},
		"path":                 {why(api.Target{Local: w.path("trip/a/b")}), w.guest},
		"file in the share":    {why(api.Target{Folder: "plan", Local: w.path("trip/plan")}), w.guest},
		"folder before a file": {why(api.Target{Folder: "docs", Local: w.path("trip/docs")}), w.own},
		"share before a file":  {why(api.Target{Folder: "trip", Local: w.path("docs/trip")}), w.guest},
		"similar path":         {why(api.Target{Local: w.path("trip2/a")}), w.own},
		"unknown folder":       {why(api.Target{Folder: "other"}), w.own},
		"field Name":           {call(api.OpFolderPause.Operation, &api.FolderPauseRequest{Name: "trip"}), w.guest},
		"another kind of name": {call(api.OpTag.Operation, &api.TagRequest{Name: "trip", Target: api.Target{Folder: "docs"}}), w.own},
		"embedded field": {
			call(api.OpConflictResolve.Operation, &api.ResolveRequest{ConflictRequest: api.ConflictRequest{Folder: "trip"}}), w.guest,
		},
		"two nodes":       {call(api.OpDiff.Operation, &api.DiffRequest{Old: api.Target{Folder: "docs"}, New: api.Target{Folder: "trip"}}), nil},
		"add inside":      {call(api.OpFolderAdd.Operation, &api.FolderAddRequest{Path: w.path("trip/sub")}), nil},
		"add around":      {call(api.OpFolderAdd.Operation, &api.FolderAddRequest{Path: w.path("")}), nil},
		"add by its name": {call(api.OpFolderAdd.Operation, &api.FolderAddRequest{Path: w.path("other/trip")}), nil},
		"add beside":      {call(api.OpFolderAdd.Operation, &api.FolderAddRequest{Path: w.path("trip2")}), w.own},
		"move into":       {call(api.OpFolderMove.Operation, &api.FolderMoveRequest{Name: "docs", Path: w.path("trip/docs")}), nil},
		"move to home":    {call(api.OpFolderMove.Operation, &api.FolderMoveRequest{Name: "trip", Path: w.path("home/trip")}), nil},
	} {
		err := w.service.Do(t.Context(), tt.call)
		own := w.own.got(tt.call.Op)
		guest := w.guest.got(tt.call.Op)
		if own != (tt.want == w.own) || guest != (tt.want == w.guest) || (err != nil) != (tt.want == nil) {
			t.Errorf("%s: own node called: %t, share called: %t, error: %v", name, own, guest, err)
		}
	}
}

func TestMergedAnswers(t *testing.T) {
	t.Parallel()
	w := newGuestWorld(t)
	w.guest.change(func(st *api.Status) { st.Folders[0].ConflictsOpen = 1 })
	alone, _ := w.guest.read()
	w.own.change(func(st *api.Status) {
		st.Unsubscribed = []string{"trip"}
		st.Cluster.Superseded = "bucket"
	})

	st := w.status(0)
	if len(st.Folders) != 2 || st.Folders[1].Summary != alone.Folders[0].Summary {
		t.Fatalf("folders: %+v", st.Folders)
	}
	if !slices.ContainsFunc(st.Problems, func(p *reason.Reason) bool { return p.Folder == "trip" && p.Is(reason.ConflictsOpen) }) {
		t.Errorf("the share's conflict is not among %v", st.Problems)
	}
	if len(st.Unsubscribed) != 0 || len(st.Notices) != 1 {
		t.Errorf("the cluster's folder of the same name: unsubscribed %v, notices %v", st.Unsubscribed, st.Notices)
	}

	var ids []string
	must(t, api.OpConflicts.Call(t.Context(), w.service, api.ConflictsRequest{}, func(c api.Conflict) error {
		ids = append(ids, c.ID)
		return nil
	}))
	if !slices.Equal(ids, []string{"docs#1", "trip#1"}) {
		t.Errorf("conflicts: %v", ids)
	}
	waited, err := api.OpWait.Call(t.Context(), w.service, api.WaitRequest{Timeout: time.Minute})
	if err != nil || len(waited.Folders) != 2 {
		t.Errorf("wait: %+v, %v", waited, err)
	}
}

func TestLongPollEndsWithAnyChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		accept := func() {
			_, err := w.accept(w.request("trip", "trip"))
			must(t, err)
		}
		for i, change := range []func(){
			accept,
			func() { w.guest.change(func(*api.Status) {}) },
			func() { w.own.change(func(*api.Status) {}) },
			func() { w.guest.crash <- errors.New("crash") },
		} {
			before := w.status(0).Change
			answer := make(chan api.Status, 1)
			go func() { answer <- w.status(before) }()
			synctest.Wait()
			if len(answer) > 0 {
				t.Fatalf("poll %d did not wait", i)
			}
			change()
			if st := <-answer; st.Change == before || len(st.Folders) != 2 {
				t.Errorf("poll %d returned %+v", i, st)
			}
		}
	})
}

func TestHungShareIsReportedAndRestarted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newGuestWorld(t)
		w.guest.hung.Store(true)
		w.status(0)

		began := time.Now()
		st := w.status(0)
		folders, err := api.OpFolders.Call(t.Context(), w.service, api.FoldersRequest{})
		if err != nil || len(folders) != 2 || time.Since(began) > 0 {
			t.Errorf("after %s: folders %+v, %v", time.Since(began), folders, err)
		}
		if st.Folders[1].InSync || len(st.Problems) != 1 || !st.Problems[0].Is(reason.ShareUnresponsive) {
			t.Errorf("status: %+v", st)
		}

		time.Sleep(hangTimeout + time.Second)
		if st := w.status(0); w.guest.runs.Load() != 2 || len(st.Problems) > 0 {
			t.Errorf("after %d runs: problems %v", w.guest.runs.Load(), st.Problems)
		}
	})
}

func TestCrashingShareBacksOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newGuestWorld(t)
		began := time.Now()
		for range 20 {
			w.guest.crash <- errors.New("broken")
		}
		synctest.Wait()
		if took := time.Since(began); took < 5*maxBackoff {
			t.Errorf("20 runs took only %s", took)
		}
		if st := w.status(0); len(st.Problems) != 1 || !st.Problems[0].Is(reason.ShareProcessFailed) {
			t.Errorf("problems: %v", st.Problems)
		}
		if _, err := api.OpWait.Call(t.Context(), w.service, api.WaitRequest{Timeout: time.Minute}); err == nil {
			t.Error("wait succeeded")
		}
		if _, err := api.OpWait.Call(t.Context(), w.service, api.WaitRequest{Folder: "docs", Timeout: time.Minute}); err != nil {
			t.Errorf("wait for the machine's own folder: %v", err)
		}
	})
}
