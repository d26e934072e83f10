package history

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestLogListsWhatWasSetAside(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.SetAside("put d/a 0")
	fx.Commit("put d/a 1")
	fx.SetAside("put d/a 2", "put d/new 3", "put other 4")
	fx.Commit("put d/a 5")
	for _, c := range []struct {
		path    string
		request api.LogRequest
		want    []string
	}{
		{"d/a", api.LogRequest{}, []string{"4 modify d/a", "3 set-aside aside-r3/d/a", "2 create d/a", "1 set-aside aside-r1/d/a"}},
		{"d/a", api.LogRequest{Limit: 2}, []string{"4 modify d/a", "3 set-aside aside-r3/d/a"}},
		{"d/a", api.LogRequest{Before: 3, Limit: 1}, []string{"2 create d/a"}},
		{"d/a", api.LogRequest{Through: 1}, []string{"1 set-aside aside-r1/d/a"}},
		{"d/new", api.LogRequest{}, []string{"3 set-aside aside-r3/d/new"}},
		{"d", api.LogRequest{Limit: 3}, []string{"4 modify d/a", "3 set-aside aside-r3/d/a", "3 set-aside aside-r3/d/new"}},
		{"d", api.LogRequest{Match: []api.RawPath{"new"}}, []string{"3 set-aside aside-r3/d/new"}},
		{"", api.LogRequest{Through: 1}, []string{"1 set-aside aside-r1/d/a"}},
	} {
		got, err := fx.log(c.path, c.request)
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("log of %q with %+v: got %q, %v; want %q", c.path, c.request, got, err, c.want)
		}
	}
}

// The browser looks a version up like this before it shows or downloads it.
func TestListFindsAVersionThatWasSetAside(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.SetAside("put d/a 0")
	fx.Commit("put d/a 1")
	r := api.ListRequest{Target: docs("aside-r1/d/a"), Rev: api.Rev{Kind: api.RevNumber, Number: 1}}
	page, err := fx.List(t.Context(), r)
	if err != nil || len(page.List) != 1 || page.List[0].Kind != "file" {
		t.Errorf("got %+v, %v", page, err)
	}
}

func TestLogListsTheOtherVersionOfAnOpenConflict(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put d/a 0")
	late := fx.PlanLines("put d/a late")
	late.Changes[0].Version[0]++ // Otherwise it would repeat the ID of the next version.
	fx.Commit("put d/a first")
	fx.Do(late)
	fx.Commit("mv d e")
	var aside []api.LogVersion
	_, err := fx.Log(t.Context(), api.LogRequest{Target: docs("e/a")}, func(e api.LogEntry) error {
		if e.Version.Action == actionSetAside {
			aside = append(aside, *e.Version)
		}
		return nil
	})
	if err != nil || len(aside) != 1 {
		t.Fatalf("got %+v, %v", aside, err)
	}
	x := aside[0]
	if x.Revision != 3 || x.Size != int64(len("late")) || x.Conflict != "docs#1" {
		t.Errorf("got %+v", x)
	}
	page, err := fx.List(t.Context(), api.ListRequest{Target: docs(x.Path), Rev: api.Rev{Kind: api.RevNumber, Number: x.Revision}})
	if err != nil || len(page.List) != 1 {
		t.Errorf("%q has %+v, %v", x.Path, page, err)
	}
}
