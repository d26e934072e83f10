package alerts

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
)

var sinceRevoked = reason.Saying("it has since been revoked, but may have been used")

// since says what has happened since the alert was raised, judging by the current state v: for example, that the action
// was undone or the folder was removed. The result becomes reason.Reason.Since, and replaces the alert's usual advice.
// It is nil while that advice still applies.
func (a alert) since(v *meta.View, now time.Time) (*reason.Reason, error) {
	switch a.Cause.Code {
	case reason.MachineJoined.Code(), reason.CopyJoined.Code(), reason.KeyReplaced.Code():
		return a.sinceAdmission(v)
	case reason.FilesRewritten.Code(), reason.GuestDeletedFiles.Code(), reason.MountDeletedFiles.Code(), reason.TagDeleted.Code(), reason.RetentionShortened.Code(),
		reason.CopiesLowered.Code(), reason.RemovedEverywhere.Code(), reason.FolderShared.Code(), reason.LoginAdded.Code(), reason.LinkAdded.Code(), reason.AccessAdded.Code(),
		reason.LeftToServer.Code(), reason.DeviceAdded.Code(), reason.ServerMarked.Code(), reason.ServerUnmarked.Code(),
		reason.PersonAdded.Code(), reason.FolderGiven.Code():
	default:
		return nil, nil // The hint does not depend on the state.
	}
	applied, err := v.AppliedIndex()
	if err != nil || applied < a.Index {
		// An alert is raised just before its action is applied. Until then, v would wrongly suggest that the action has
		// been undone.
		return nil, err
	}
	if a.Cause.Is(reason.ServerMarked) || a.Cause.Is(reason.ServerUnmarked) {
		return a.sinceServerChange(v)
	}
	if a.Cause.Is(reason.DeviceAdded) || a.Cause.Is(reason.PersonAdded) || a.Cause.Is(reason.FolderGiven) {
		// outcome looks for a name in a folder. But a device belongs to no single folder, and a guest may have the name
		// of a person.
		remaining, err := a.revocable(v, now)
		if err != nil || len(remaining) > 0 {
			return nil, err
		}
		return sinceRevoked, nil
	}
	return a.outcome(v)
}

// outcome does the work of since for an alert about a folder.
func (a alert) outcome(v *meta.View) (*reason.Reason, error) {
	grantsAccess := a.isAboutLoginOrLink() || a.Cause.Code == reason.AccessAdded.Code() || a.Cause.Code == reason.FolderShared.Code()
	f, exists, err := v.Folder(a.Folder)
	switch {
	case err != nil:
		return nil, err
	case !exists, f.Destroyed():
		return reason.Saying("the folder has since been destroyed").
			WithActions(reason.FindInCheckpoints), nil
	case f.Removed && a.Cause.Code == reason.RemovedEverywhere.Code():
		return nil, nil
	case f.Removed && grantsAccess:
		return reason.Saying("that access ended when the folder was removed, but may have been used"), nil
	case f.Removed:
		return reason.Saying("the folder has since been removed").
			WithActions(action.RestoreFolder(a.Cause.Folder).If("if that was not intended")), nil
	}

	switch a.Cause.Code {
	case reason.RemovedEverywhere.Code():
		return reason.SinceUndone(), nil
	case reason.AccessAdded.Code():
		return nil, nil
	case reason.FolderShared.Code(), reason.LoginAdded.Code(), reason.LinkAdded.Code():
		shares, err := v.Shares().All()
		stillShared := slices.ContainsFunc(shares, func(s meta.Share) bool {
			return s.Folder == f.ID && s.Name == a.Cause.Detail && !s.Revoked
		})
		if err != nil || stillShared {
			return nil, err
		}
		if a.isAboutLoginOrLink() {
			// Do not call this undone, because a thief would revoke a link after using it.
			return sinceRevoked, nil
		}
		return reason.SinceUndone(), nil
	case reason.LeftToServer.Code():
		r, err := v.Keepers(f.ID).Replication()
		if err != nil || r.Copies == 1 {
			return nil, err
		}
		return reason.SinceUndone(), nil
	case reason.CopiesLowered.Code():
		if copiesLowered(a.Cause.Total, f.Options[meta.OptionCopies]) != nil {
			return nil, nil
		}
		return reason.SinceUndone(), nil
	case reason.RetentionShortened.Code():
		if retentionShortened(a.Cause.Detail, f.Options[meta.OptionRetention]) != nil {
			return nil, nil
		}
		pruned, err := countPruned(v.In(f.ID))
		if pruned > a.Pruned {
			// Revisions were pruned in the meantime, and restoring the policy does not bring them back.
			return reason.Saying("the policy has since been put back").
				WithActions(action.ShowCheckpoints().If("for anything that was pruned meanwhile")), err
		}
		return reason.SinceUndone(), err
	}
	return a.revisionOutcome(v.In(a.Folder))
}

// notResumed is for an alert about a removed folder that has since been restored. If this machine has not begun to sync
// the folder again, it returns a reason that says how to resume. Otherwise it returns nil.
func (s *Service) notResumed(a alert) *reason.Reason {
	root := s.opts.StoppedAt(a.Folder)
	if root == "" {
		return nil
	}
	return reason.FolderRestored(a.Cause.Folder, root)
}

// countPruned returns how many of a folder's revisions have been pruned.
func countPruned(folder *meta.FolderView) (count uint64, err error) {
	pruned, err := folder.PrunedRanges()
	for _, run := range pruned {
		count += uint64(run.Last-run.First) + 1
	}
	return count, err
}

// revisionOutcome is like outcome, for an alert whose advice is to go back to a revision: one about a mass rewrite or a
// deleted tag.
func (a alert) revisionOutcome(folder *meta.FolderView) (*reason.Reason, error) {
	retained, _, _, err := folder.Retained(a.base())
	switch {
	case err != nil:
		return nil, err
	case a.Harm.Undone:
		return reason.SinceUndone(), nil
	case !retained:
		return reason.Sayingf("revision %d has since been pruned", a.Cause.Revision).
			WithActions(reason.FindInCheckpoints), nil
	case a.OthersCommitted:
		return reason.SinceOthersCommitted(a.Cause.Folder, a.Cause.Revision), nil
	case a.Cause.Code != reason.TagDeleted.Code():
		return nil, nil
	}
	tag, exists, err := folder.Tag(a.Cause.Detail)
	switch {
	case err != nil || !exists:
		return nil, err
	case tag.Revision == a.base():
		return reason.SinceUndone(), nil
	}
	return reason.Sayingf("it exists again, so it was moved from revision %d", a.Cause.Revision).
		WithActions(
			action.DeleteTag(a.Cause.Detail, a.Cause.Folder).If("to move it back"),
			action.Tag(a.Cause.Detail, a.Cause.Folder, fmt.Sprint(a.Cause.Revision)).If("then"),
		), nil
}
