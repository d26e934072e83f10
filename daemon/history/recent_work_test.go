package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
)

// commitEach makes one commit for each number from first up to end, which it puts into the format.
func (fx *fixture) commitEach(format string, first, end int) {
	for i := first; i < end; i++ {
		fx.Commit(fmt.Sprintf(format, i))
	}
}

func (fx *fixture) workOfRecent(want string) uint64 {
	fx.T.Helper()
	return historytest.Work(func() { fx.wantRecent(api.RecentRequest{}, want) })
}

func TestRecentExaminesFewOfManyCommits(t *testing.T) {
	fx := newFixture(t)
	fx.Commit("put letter 1")
	fx.Now = fx.Now.Add(time.Hour)

	fx.commitEach("put photos/%d.jpg 1", 0, maxBurstCommits)
	examined := fx.workOfRecent("create photos (500), create letter")

	fx.commitEach("put photos/%d.jpg 1", maxBurstCommits, 3*maxBurstCommits)
	// The estimate includes the directory.
	withUploads := fx.workOfRecent("mixed / (1501), create letter")
	if withUploads > 2*examined {
		t.Errorf("three times the uploads take %d allocations instead of %d", withUploads, examined)
	}
	res, err := fx.Recent(t.Context(), api.RecentRequest{})
	if err != nil || !res.Items[0].IsEstimate || res.Items[0].FirstRevision != 2 {
		t.Errorf("the recent changes are %+v, %v; want an estimate from revision 2 on", res, err)
	}

	fx.commitEach("put notes v%d", 0, maxExaminedCommits)
	withSaves := fx.workOfRecent("modify notes, mixed / (1501), create letter")
	if withSaves-withUploads > examined {
		t.Errorf("saves of one file take %d allocations, and half as many uploads %d", withSaves-withUploads, examined)
	}

	fx.commitEach("put .git/index v%d", 0, maxExaminedCommits-1)
	fx.Commit("put notes last")
	fx.wantRecent(api.RecentRequest{}, "modify notes, more")
}
