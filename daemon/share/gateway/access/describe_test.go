package access

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestProblemsNameOnlyOwnFolders(t *testing.T) {
	halted := &reason.Reason{Code: reason.Halted, Path: "/home/me/private"}
	got := problemsIn([]*reason.Reason{
		{Code: reason.FolderProblem, Folder: "taxes", Cause: halted},
		{Code: reason.UrgentAlert, Folder: "taxes"},
		{Code: reason.FolderProblem, Folder: "docs", Cause: halted},
		{Code: reason.FolderProblem, Folder: "docs", Cause: reason.New(reason.PathsBlocked)},
		{Code: reason.Corruption, Detail: "taxes"},
	}, []Folder{{Name: "docs"}})
	want := []Problem{
		{Message: "docs is not in sync on all of your computers.", Hint: hintOpenOnComputer},
		{Message: "The computer that serves your files needs attention.", Hint: hintOpenOnComputer},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
