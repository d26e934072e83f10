package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func TestFindSaysHowToRecover(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpFind.Handle(w.fake, func(_ context.Context, r api.FindRequest) (api.FindResult, error) {
		gone := api.ListEntry{Path: r.Query, Deleted: &api.Deletion{}}
		return api.FindResult{Items: []api.Found{{Folder: "docs", ListEntry: gone, EarlierPath: "scan"}}}, nil
	})
	if out := w.run(t, 0, "find", "tax", "2025"); !strings.Contains(out, "docs:tax 2025 (was scan) (deleted ") {
		t.Errorf("stdout %q", out)
	}
	if got := w.err.String(); !strings.Contains(got, "lockstep undo --deleted "+shell.Quote("docs:tax 2025")) {
		t.Errorf("stderr %q", got)
	}
}

func TestLogSpansFolders(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "a", Subscribed: true}, {Name: "b"}, {Name: "empty", Subscribed: true}}, nil
	})
	times := map[string][]int64{"a": {4, 1}, "b": {5, 3, 2}}
	log := func(_ context.Context, r api.LogRequest, emit func(api.LogEntry) error) (api.Freshness, error) {
		for _, n := range times[r.Target.Folder] {
			commit := api.LogCommit{Revision: uint64(n), Time: time.Unix(n, 0)}
			if err := emit(api.LogEntry{Commit: &commit}); err != nil {
				return api.Freshness{}, err
			}
		}
		return api.Freshness{}, nil
	}
	api.OpLog.Handle(w.fake, log)
	var got []struct {
		Folder   string
		Revision int
	}
	err := json.Unmarshal([]byte(w.run(t, 0, "log", "-n", "4", "--json")), &got)
	if err != nil || fmt.Sprint(got) != "[{b 5} {a 4} {b 3} {b 2}]" {
		t.Errorf("log: %v, %v", got, err)
	}
	if out := w.run(t, 0, "log"); !strings.HasPrefix(out, "b  revision 5") {
		t.Errorf("log: %q", out)
	}
	w.run(t, 2, "log", "--before", "3")
}
