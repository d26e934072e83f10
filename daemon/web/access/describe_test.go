package access

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestProblemsNameOnlyOwnFolders(t *testing.T) {
	halted := &reason.Reason{Code: reason.Halted.Code(), Path: "/home/me/private"}
	got := problemsIn([]*reason.Reason{
		reason.FolderProblem("taxes", halted),
		reason.UrgentAlert("taxes", nil),
		reason.FolderProblem("docs", halted),
		reason.FolderProblem("docs", reason.PathsBlocked(0)),
		{Code: reason.Corruption.Code(), Detail: "taxes"},
	}, []Folder{{Name: "docs"}})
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
