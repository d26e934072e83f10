package alerts

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
)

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
		return reason.SinceRevoked(), nil
	}
	code, err := a.outcome(v)
	if err != nil || code == "" {
		return nil, err
	}
	return &reason.Reason{Code: code, Folder: a.Cause.Folder, Revision: a.Cause.Revision, Detail: a.Cause.Detail}, nil
}

// outcome does the work of since for an alert about a folder. It returns the code of what has happened since the alert,
// or "" if the alert's advice still applies.
func (a alert) outcome(v *meta.View) (reason.Code, error) {
	grantsAccess := a.isAboutLoginOrLink() || a.Cause.Code == reason.AccessAdded.Code() || a.Cause.Code == reason.FolderShared.Code()
	f, exists, err := v.Folder(a.Folder)
	switch {
	case err != nil:
		return "", err
	case !exists, f.Destroyed():
		return reason.SinceDestroyed.Code(), nil
	case f.Removed && a.Cause.Code == reason.RemovedEverywhere.Code():
		return "", nil
	case f.Removed && grantsAccess:
		return reason.SinceAccessEnded.Code(), nil
	case f.Removed:
		return reason.SinceRemoved.Code(), nil
	}

	switch a.Cause.Code {
	case reason.RemovedEverywhere.Code():
		return reason.SinceUndone.Code(), nil
	case reason.AccessAdded.Code():
		return "", nil
	case reason.FolderShared.Code(), reason.LoginAdded.Code(), reason.LinkAdded.Code():
		shares, err := v.Shares().All()
		stillShared := slices.ContainsFunc(shares, func(s meta.Share) bool {
			return s.Folder == f.ID && s.Name == a.Cause.Detail && !s.Revoked
		})
		if err != nil || stillShared {
			return "", err
		}
		if a.isAboutLoginOrLink() {
			// Do not call this undone, because a thief would revoke a link after using it.
			return reason.SinceRevoked.Code(), nil
		}
		return reason.SinceUndone.Code(), nil
	case reason.LeftToServer.Code():
		r, err := v.Keepers(f.ID).Replication()
		if err != nil || r.Copies == 1 {
			return "", err
		}
		return reason.SinceUndone.Code(), nil
	case reason.CopiesLowered.Code():
		if copiesLowered(a.Cause.Total, f.Options[meta.OptionCopies]) != nil {
			return "", nil
		}
		return reason.SinceUndone.Code(), nil
	case reason.RetentionShortened.Code():
		if retentionShortened(a.Cause.Detail, f.Options[meta.OptionRetention]) != nil {
			return "", nil
		}
		pruned, err := countPruned(v.In(f.ID))
		if pruned > a.Pruned {
			// Revisions were pruned in the meantime, and restoring the policy does not bring them back.
			return reason.SincePolicyRestored.Code(), err
		}
		return reason.SinceUndone.Code(), err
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
func (a alert) revisionOutcome(folder *meta.FolderView) (reason.Code, error) {
	retained, _, _, err := folder.Retained(a.base())
	switch {
	case err != nil:
		return "", err
	case a.Harm.Undone:
		return reason.SinceUndone.Code(), nil
	case !retained:
		return reason.SincePruned.Code(), nil
	case a.OthersCommitted:
		return reason.SinceOthersCommitted.Code(), nil
	case a.Cause.Code != reason.TagDeleted.Code():
		return "", nil
	}
	tag, exists, err := folder.Tag(a.Cause.Detail)
	switch {
	case err != nil || !exists:
		return "", err
	case tag.Revision == a.base():
		return reason.SinceUndone.Code(), nil
	}
	return reason.SinceTagMoved.Code(), nil
}
