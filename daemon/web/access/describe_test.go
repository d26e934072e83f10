package access

import (
	"slices"
	"testing"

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
