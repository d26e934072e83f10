package alerts

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
)

// since returns the value of reason.Reason.Since for an alert, given the current state v. It is nil
// while the alert's own hint is right.
func (a alert) since(v *meta.View, now time.Time) (*reason.Reason, error) {
	switch a.Cause.Code {
	case reason.MachineJoined, reason.CopyJoined, reason.KeyReplaced:
		return a.sinceAdmission(v)
	case reason.FilesRewritten, reason.GuestDeletedFiles, reason.MountDeletedFiles, reason.TagDeleted, reason.RetentionShortened,
		reason.CopiesLowered, reason.RemovedEverywhere, reason.FolderShared, reason.LoginAdded, reason.LinkAdded, reason.AccessAdded,
		reason.LeftToServer, reason.DeviceAdded, reason.ServerMarked, reason.ServerUnmarked:
	default:
		return nil, nil // The hint does not depend on the state.
	}
	applied, err := v.AppliedIndex()
	if err != nil || applied < a.Index { // An action is reported before it takes effect.
		return nil, err
	}
	if a.Cause.Is(reason.ServerMarked) || a.Cause.Is(reason.ServerUnmarked) {
		return a.sinceServerChange(v)
	}
	if a.Cause.Code == reason.DeviceAdded { // It has no folder.
		remaining, err := a.revocable(v, now)
		if err != nil || len(remaining) > 0 {
			return nil, err
		}
		return reason.New(reason.SinceRevoked), nil
	}
	code, err := a.outcome(v)
	if err != nil || code == "" {
		return nil, err
	}
	return &reason.Reason{Code: code, Folder: a.Cause.Folder, Revision: a.Cause.Revision, Detail: a.Cause.Detail}, nil
}

// outcome returns the code for since, or "" if there is none.
func (a alert) outcome(v *meta.View) (reason.Code, error) {
	grantsAccess := a.isAboutLoginOrLink() || a.Cause.Code == reason.AccessAdded || a.Cause.Code == reason.FolderShared
	f, exists, err := v.Folder(a.Folder)
	switch {
	case err != nil:
		return "", err
	case !exists, f.Destroyed():
		return reason.SinceDestroyed, nil
	case f.Removed && a.Cause.Code == reason.RemovedEverywhere:
		return "", nil
	case f.Removed && grantsAccess:
		return reason.SinceAccessEnded, nil
	case f.Removed:
		return reason.SinceRemoved, nil
	}

	switch a.Cause.Code {
	case reason.RemovedEverywhere:
		return reason.SinceUndone, nil
	case reason.AccessAdded:
		return "", nil
	case reason.FolderShared, reason.LoginAdded, reason.LinkAdded:
		shares, err := v.Shares().All()
		stillShared := slices.ContainsFunc(shares, func(s meta.Share) bool {
			return s.Folder == f.ID && s.Name == a.Cause.Detail && !s.Revoked
		})
		if err != nil || stillShared {
			return "", err
		}
		if a.isAboutLoginOrLink() { // The alert stays, because a thief would revoke a link after using it.
			return reason.SinceRevoked, nil
		}
		return reason.SinceUndone, nil
	case reason.LeftToServer:
		r, err := v.Keepers(f.ID).Replication()
		if err != nil || r.Copies == 1 {
			return "", err
		}
		return reason.SinceUndone, nil
	case reason.CopiesLowered:
		if copiesLowered(a.Cause.Total, f.Options[meta.OptionCopies]) != nil {
			return "", nil
		}
		return reason.SinceUndone, nil
	case reason.RetentionShortened:
		if retentionShortened(a.Cause.Detail, f.Options[meta.OptionRetention]) != nil {
			return "", nil
		}
		pruned, err := countPruned(v.In(f.ID))
		if pruned > a.Pruned { // The shorter policy may have done its harm.
			return reason.SincePolicyRestored, err
		}
		return reason.SinceUndone, err
	}
	return a.revisionOutcome(v.In(a.Folder))
}

// notResumed returns the value of reason.Reason.Since for a removed folder that has been restored, but that this
// machine has not begun to sync again. Otherwise it returns nil.
func (s *Service) notResumed(a alert) *reason.Reason {
	root := s.opts.StoppedAt(a.Folder)
	if root == "" {
		return nil
	}
	return &reason.Reason{Code: reason.FolderRestored, Folder: a.Cause.Folder, Path: root}
}

// countPruned returns how many of a folder's revisions have been pruned.
func countPruned(folder *meta.FolderView) (count uint64, err error) {
	pruned, err := folder.PrunedRanges()
	for _, run := range pruned {
		count += uint64(run.Last-run.First) + 1
	}
	return count, err
}

// revisionOutcome is like outcome for an alert whose hint names a revision.
func (a alert) revisionOutcome(folder *meta.FolderView) (reason.Code, error) {
	retained, _, _, err := folder.Retained(a.base())
	switch {
	case err != nil:
		return "", err
	case a.Harm.Undone:
		return reason.SinceUndone, nil
	case !retained:
		return reason.SincePruned, nil
	case a.OthersCommitted:
		return reason.SinceOthersCommitted, nil
	case a.Cause.Code != reason.TagDeleted:
		return "", nil
	}
	tag, exists, err := folder.Tag(a.Cause.Detail)
	switch {
	case err != nil || !exists:
		return "", err
	case tag.Revision == a.base():
		return reason.SinceUndone, nil
	}
	return reason.SinceTagMoved, nil
}
