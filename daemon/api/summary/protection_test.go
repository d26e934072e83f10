package summary

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestNoticesOfBrokenProtectionAreProblems(t *testing.T) {
	t.Parallel()
	missing := reason.ChunksMissing(1, 2)
	for notice, want := range map[*reason.Reason]int{
		missing: 1,
		reason.GCBlocked(reason.VersionsAffected([]string{"docs:a@1"}, missing)): 1,
		reason.HistoryDiskFull("docs"):                                           1,
		reason.AppFilesLost("sam", 2):                                            1,
		reason.DriveSavesRefused("docs", "no"):                                   1,
		reason.SiteUnaware("nas"):                                                1,
		reason.Note("corrupt packs were repaired"):                               0,
		reason.Saying("people's apps are paused"):                                0,
		reason.OwnFolderNotBackedUp("sam"):                                       0,
	} {
		st := api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, NoticeReasons: []*reason.Reason{notice}}
		if got := AllProblems(st, time.Now()).Failing().Reasons(); len(got) != want {
			t.Errorf("the notice %v gives the problems %v, want %d", notice, got, want)
		}
	}
}

// The first revision of a folder can be committed before any machine has offered to store its history.
func TestANewFolderWithoutKeepersIsNoProblem(t *testing.T) {
	t.Parallel()
	copies := &api.Replication{Reasons: []*reason.Reason{reason.NoKeepers("docs")}}
	folder := api.FolderStatus{Name: "docs", HeadRevision: 1, Replication: copies}
	st := api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Folders: []api.FolderStatus{folder}}
	if got := AllProblems(st, time.Now()).Failing().Reasons(); len(got) > 0 {
		t.Errorf("got the problems %v", got)
	}
}
