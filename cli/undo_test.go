package cli

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestSummaryOfTheUndoOfAMove(t *testing.T) {
	var r undoReport
	r.Move = &api.FolderMove{From: "sam", To: "family", Back: true}
	r.Tally.Add("rename", false)
	for want, counts := range map[string]map[string]uint64{
		"1 file moved back":                          {"create": 1, "delete": 1},
		"1 file removed from sam, already in family": {"delete": 1},
	} {
		r.Counts = counts
		if got := r.summary(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
