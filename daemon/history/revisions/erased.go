package revisions

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
)

// PurgedError reports that the content of x, in the folder with the given name, was purged.
func PurgedError(folder string, x meta.Version) error {
	return reason.Errorf(reason.ContentPurged(folder), "the content of %s at revision %d was purged",
		api.DisplayPath(x.Path), x.Revision)
}

// NotePurged adds the number of skipped files to a notice, and that a checkpoint may still have them. It also returns
// the actions that go with that.
func NotePurged(notice string, files int, hasCheckpoints func() bool) (string, []action.Action) {
	if files == 0 {
		return notice, nil
	}
	notice = JoinNotices(notice, fmt.Sprintf("files skipped because their content was purged: %d", files))
	if !hasCheckpoints() {
		return notice, nil
	}
	return JoinNotices(notice, "this machine may still have them in a checkpoint"), []action.Action{action.ShowCheckpoints()}
}

// PointToCheckpoints adds to err that a checkpoint may have what the current history lacks, if that is so.
func PointToCheckpoints(err error, hasCheckpoints func() bool) error {
	if MayBeErased(err) && hasCheckpoints() {
		return api.Failf("%w", err).
			WithHint("if it was erased recently, this machine may still have it").
			WithActions(action.ShowCheckpoints())
	}
	return err
}

// MayBeErased reports whether err can result from a purge, a prune, or the removal of a tag or a folder.
func MayBeErased(err error) bool {
	failure, ok := errors.AsType[*reason.Error](err)
	if !ok {
		return false
	}
	switch failure.Reason.Code {
	case reason.ContentPurged.Code(), reason.NotInHistory.Code(), reason.PathNeverTracked.Code(), reason.UnknownFolder.Code():
		return true
	}
	return false
}
