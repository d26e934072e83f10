package summary

import (
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// guestActivity is activity for a folder that someone else shares. This machine's own cluster has no
// bearing on that.
func guestActivity(f api.FolderStatus, now time.Time) (out reasonList) {
	owner := []string{f.Share.Owner}
	isReceiving := f.PendingFiles > len(f.Blocked)
	switch {
	case f.State == api.StatePaused:
	case f.Share.Cause != nil && sendableChanges(f) > 0:
		out.add(*reason.ChangesQueued(sendableChanges(f), f.Share.Cause))
		return out
	case f.Share.Cause != nil:
		return reasonList{f.Share.Cause}
	case f.Share.State != api.LinkConnected && !isReceiving:
		out.addNodes(reason.AwaitingOwner.Code(), owner)
		return out
	}
	out = activity(f, api.ClusterStatus{HasQuorum: true}, now)
	for i, r := range out {
		switch {
		case r.Code == reason.InSyncAlone.Code():
			out[i] = reason.InSyncWithOwner(owner, r.Revision)
		case r.Code == reason.Ingesting.Code() && f.QueuedSaves > 0:
			out[i] = reason.Saying("sending " + english.Plural(r.Count, "local change", "") + " to the owner")
		}
	}
	return out
}

// isReader reports whether f is a share that this machine may not change.
func isReader(f api.FolderStatus) bool {
	if f.Share == nil {
		return false
	}
	return !f.Share.Write || f.Share.Cause.Is(reason.OwnerRevoked)
}

// readerWords has a reader's wording for the changes of a receive-only machine.
var readerWords = map[reason.Code]string{
	reason.CreatedLocally.Code():     "it was created on this machine",
	reason.ChangedLocally.Code():     "it was changed on this machine",
	reason.DeletedLocally.Code():     "it was deleted on this machine",
	reason.ContainsLocalFiles.Code(): "the owner deleted it, but it contains files created on this machine",
}

// PathCause returns the reason to show for a path of f. That is cause, which may be nil, unless a
// reader needs other words for it.
func PathCause(f api.FolderStatus, cause *reason.Reason) *reason.Reason {
	switch {
	case cause == nil, !isReader(f), readerWords[cause.Code] == "":
		return cause
	case f.Share.Cause.Is(reason.OwnerRevoked):
		return f.Share.Cause
	}
	return reason.Saying(readerWords[cause.Code] + ", and the share is read-only").
		WithHint("ask the owner for write access").
		WithActions(action.Revert(f.Name).If("to undo local changes"))
}
