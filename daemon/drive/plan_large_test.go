package drive

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestTreeLargerThanACommitCanOnlyBeMoved(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	fx := newPlanFixture(t)
	fx.must(api.DriveChange{Action: api.DriveMakeDirectory, Path: "0"})
	// Each round doubles the tree, until it is too large to copy.
	const tree = "0"
	for size := 1; size <= command.MaxChanges; size *= 2 {
		fx.must(api.DriveChange{Action: api.DriveCopy, From: tree, Path: "copy", Recursive: true})
		fx.must(api.DriveChange{Action: api.DriveRename, From: "copy", Path: api.RawPath(fmt.Sprintf("%s/%d", tree, size))})
	}
	for _, change := range []api.DriveChange{
		{Action: api.DriveCopy, From: tree, Path: "copy", Recursive: true},
		{Action: api.DriveRemove, Path: tree, Recursive: true},
		{Action: api.DriveRename, From: "d", Path: tree, Recursive: true},
	} {
		if _, err := fx.do(change); api.DriveCode(err) != reason.DriveTooMany.Code() {
			t.Errorf("%+v: got %v", change, err)
		}
	}
	fx.must(api.DriveChange{Action: api.DriveRename, From: tree, Path: "e/moved"})
}
