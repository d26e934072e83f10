package access

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func TestProblemsNameOnlyOwnFolders(t *testing.T) {
	st := api.Status{
		Cluster: api.ClusterStatus{HasQuorum: true},
		Folders: []api.FolderStatus{
			{Name: "taxes", State: api.StateHalted},
			{Name: "docs", State: api.StateHalted, Cause: reason.RootUnusable("/home/me/private is missing"), Blocked: make([]api.BlockedPath, 1)},
		},
		Alerts: []api.Alert{{ID: 1, Urgent: true, Cause: reason.Other("erased").InFolder("taxes")}},
		Mounts: []api.Mount{{Unsaved: 1, UnsavedDir: "taxes"}},
	}
	got := problemsIn(summary.AllProblems(st, time.Now()), []Folder{{Name: "docs"}})
	want := []Problem{
		{Message: "docs is not in sync on all of your computers.", Hint: hintOpenOnComputer},
		{Message: "The computer that serves your files needs attention.", Hint: hintOpenOnComputer},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWarningsNeedNoMachine(t *testing.T) {
	var serving api.Serving
	serving.Warn(reason.SiteOffline("nas"))
	serving.Warn(reason.SiteUnaware("nas"))
	serving.Warn(reason.SiteLostRelay("nas"))
	serving.Warn(reason.SiteLacksFolder("docs", []string{"nas"}))
	serving.Warn(reason.SiteOnlyMachine("http://127.0.0.1"))
	for _, warning := range withoutAdvice(serving).Warnings {
		namesMachine := strings.Contains(warning.Message, "nas") || strings.Contains(warning.Message, "machine")
		if namesMachine || warning.Hint != "" {
			t.Errorf("got %+v", warning)
		}
	}
}
