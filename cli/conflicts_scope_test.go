package cli

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestConflictsWithinAPath(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	conflicts := []api.Conflict{
		{ID: "docs#1", Folder: "docs", Path: "work/a", CopyPath: "work/a (copy)", State: "open"},
		{ID: "docs#2", Folder: "docs", Path: "workshop/b", State: "open"},
		{ID: "docs#3", Folder: "docs", Path: "work/c", State: "resolved"},
		{ID: "show#1", Folder: "show", Path: "work/a", State: "open"},
	}
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs"}, {Name: "show"}}, nil
	})
	api.OpConflicts.Handle(w.fake, func(_ context.Context, r api.ConflictsRequest, emit func(api.Conflict) error) error {
		for _, c := range conflicts {
			inFolder := r.Folder == "" || r.Folder == c.Folder
			isWanted := r.All || c.State == "open"
			if !inFolder || !isWanted {
				continue
			}
			if err := emit(c); err != nil {
				return err
			}
		}
		return nil
	})
	api.OpWhy.Handle(w.fake, func(context.Context, api.WhyRequest) (api.WhyResult, error) {
		return api.WhyResult{Folder: "docs", WhyPath: api.WhyPath{Path: "work"}}, nil
	})
	api.OpLog.Handle(w.fake, func(_ context.Context, r api.LogRequest, _ func(api.LogEntry) error) (api.Freshness, error) {
		if r.Target.Rel == "typo" {
			return api.Freshness{}, api.Errorf(api.CodeFailed, "no history")
		}
		return api.Freshness{}, nil
	})
	for _, c := range []struct {
		args []string
		want string
	}{
		{nil, "docs#1 docs#2 show#1"},
		{[]string{"docs"}, "docs#1 docs#2"},
		{[]string{"Docs:work/"}, "docs#1"},
		{[]string{"docs:work", "--all", "--folder", "docs"}, "docs#1 docs#3"},
		{[]string{"docs:work/a (copy)"}, "docs#1"},
		{[]string{"docs:calm"}, ""},
		{[]string{"./work"}, "docs#1"},
		{[]string{"work"}, "docs#1"},
		{[]string{"show:"}, "show#1"},
		{[]string{"ls", "show"}, "show#1"},
		{[]string{"--folder", "show"}, "show#1"},
	} {
		var list []api.Conflict
		out := w.run(t, 0, append([]string{"--json", "conflicts"}, c.args...)...)
		if err := json.Unmarshal([]byte(out), &list); err != nil {
			t.Errorf("%q: %v", c.args, err)
		}
		var ids []string
		for _, conflict := range list {
			ids = append(ids, conflict.ID)
		}
		if got := strings.Join(ids, " "); got != c.want {
			t.Errorf("%q lists %q, want %q", c.args, got, c.want)
		}
	}
	if out := w.run(t, 0, "conflicts", "docs:workshop"); strings.Contains(out, "docs#1") || !strings.Contains(out, "docs#2") {
		t.Error(out)
	}
	w.run(t, 1, "conflicts", "docs:typo")
	w.run(t, 2, "conflicts", "docs", "--folder", "show")
	w.run(t, 2, "conflicts", "docs", "show")
	w.run(t, 2, "conflicts", "resolv", "docs#1")
	if !strings.Contains(w.err.String(), "did you mean `lockstep conflicts resolve`") {
		t.Error(w.err.String())
	}
}
