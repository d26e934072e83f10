package cli

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func planPaths(n int, first ...string) (out api.PlanPaths) {
	out.Count = n
	for _, p := range first {
		text, b64 := api.EncodePath(p)
		out.Sample = append(out.Sample, api.PlanPath{Path: text, PathB64: b64})
	}
	return out
}

func TestFolderAddPlan(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var req api.FolderAddRequest
	plan := api.FolderPlan{
		Equal: planPaths(9200, "e"), Outdated: planPaths(1, "o\nld"), Different: planPaths(150, "x", "y"), LocalOnly: planPaths(0), Limit: 100, NeedsPreference: true,
	}
	api.OpFolderAdd.Handle(w.fake, func(_ context.Context, r api.FolderAddRequest) (api.FolderAddResult, error) {
		req = r
		p := plan
		p.Prefer, p.NeedsPreference = r.Prefer, r.Prefer == ""
		res := api.FolderAddResult{Name: "docs", Path: string(r.Path), Joined: true, DryRun: r.DryRun, Plan: &p}
		if r.Prefer == "cluster" && !r.DryRun {
			res.Saved = &api.SavedFiles{Path: "aside-r7", FirstRevision: 7, Revision: 7, Files: 150}
		}
		return res, nil
	})
	got := w.run(t, 0, "folder", "add", "d", "--dry-run")
	want := `would join folder docs at /w/d
FILES  STATUS              ACTION
9,200  identical           none
    1  outdated            update
    0  deleted in cluster  delete locally (still available in history)
    0  cluster only        download
    0  local only          upload
  150  different           more than 100: choose with --prefer

outdated:
  o\nld

different:
  x
  y
  and 148 more
`
	if got != want || !req.DryRun || req.Path != "/w/d" {
		t.Errorf("request %+v, got:\n%s\nwant:\n%s", req, got, want)
	}
	got = w.run(t, 0, "folder", "add", "d", "--prefer", "cluster")
	want = `joined folder docs at /w/d
FILES  STATUS     ACTION
9,200  identical  none
    1  outdated   update
  150  different  use the cluster's version; save yours in history

to update here:
  o\nld

to replace with the cluster's version:
  x
  y
  and 148 more
saved your version of 150 files in history; to use it on all machines, run:
  lockstep undo docs@7
`
	if got != want || req.DryRun || req.Prefer != "cluster" {
		t.Errorf("request %+v, got:\n%s\nwant:\n%s", req, got, want)
	}
	for _, l := range strings.Split(got, "\n") {
		if len(l) > 80 {
			t.Errorf("a long line: %s", l)
		}
	}
	var res api.FolderAddResult
	if err := json.Unmarshal([]byte(w.run(t, 0, "folder", "add", "d", "--prefer", "mine", "--json")), &res); err != nil {
		t.Fatal(err)
	}
	if res.Plan == nil || res.Plan.Equal.Count != 9200 || res.Plan.Prefer != "mine" || res.Plan.NeedsPreference {
		t.Errorf("json: %+v", res)
	}
	// An empty plan prints no table.
	plan = api.FolderPlan{}
	if got := w.run(t, 0, "folder", "add", "d"); got != "joined folder docs at /w/d\n" {
		t.Errorf("got %q", got)
	}
}

func TestUpPrintsJoinPlan(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	rep := upReport{out: &out}
	err := rep.printFolder(api.FolderAddResult{
		Name: "docs", Path: "/w/d", Joined: true,
		Plan: &api.FolderPlan{Different: planPaths(1, "x"), Prefer: "cluster"}, Saved: &api.SavedFiles{Path: "aside-r7", FirstRevision: 7, Revision: 7, Files: 1},
	}, false)
	want := `joined folder docs at /w/d
FILES  STATUS     ACTION
    1  different  use the cluster's version; save yours in history

to replace with the cluster's version:
  x
saved your version of 1 file in history; to use it on all machines, run:
  lockstep undo docs@7
`
	if err != nil || out.String() != want {
		t.Errorf("%v, got:\n%s", err, out.String())
	}
}

func TestFolderAddSaysWhatItNeedsFirst(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	estimate := api.FolderEstimate{Download: 7, FilesFit: true, HistoryFits: true, Summary: "the need"}
	api.OpFolderEstimate.Handle(w.fake, func(context.Context, api.FolderAddRequest) (api.FolderEstimate, error) {
		return estimate, nil
	})
	var before string
	api.OpFolderAdd.Handle(w.fake, func(context.Context, api.FolderAddRequest) (api.FolderAddResult, error) {
		before = w.out.String() + w.err.String()
		return api.FolderAddResult{Name: "docs"}, nil
	})
	w.run(t, 0, "folder", "add", "d")
	if before != "the need\n" {
		t.Errorf("before adding, it printed %q", before)
	}
	estimate.FilesFit = false
	var res api.FolderAddResult
	if err := json.Unmarshal([]byte(w.run(t, 0, "folder", "add", "d", "--json")), &res); err != nil {
		t.Fatal(err)
	}
	if before != `{"notice":"warning: the need"}`+"\n" || res.Space == nil || res.Space.Download != 7 {
		t.Errorf("it printed %q, and then %+v", before, res.Space)
	}
}
