package summary

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// IsActivity is the counterpart of api.Alert.Activity for a notice about the cluster or this machine's data.
// It reports whether the notice only tells what Lockstep has done or is doing by itself.
func IsActivity(notice *reason.Reason) bool {
	switch notice.Code {
	case reason.FolderProblem: // The notice comes from an accepted share.
		return IsActivity(notice.Cause)
	case reason.Rejoined, reason.VersionsArchived, reason.RecoveredAlone, reason.RecoveredWithout:
		return true
	case reason.FolderPending, reason.FolderRemoved, reason.FolderRestored, reason.HistoryLeft:
		return true
	case reason.IndexQuarantined, reason.LocationsQuarantined, reason.MetadataQuarantined, reason.ChunksRepaired,
		reason.SnapshotReplaced:
		return true
	case reason.ReceivingLog, reason.PurgePending:
		return true
	}
	return false
}
