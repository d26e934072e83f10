package summary

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// IsActivity reports whether a notice, or the cause of an alert, only informs. It then belongs in the Activity list,
// and not in a banner. Other alerts can get there too; see api.Alert.Activity.
func IsActivity(r *reason.Reason) bool {
	switch r.Code {
	case reason.FolderProblem.Code(): // The notice comes from an accepted share.
		return IsActivity(r.Cause)
	// Access that a machine has granted. If that machine is removed, the access is suspended, with a notice of its own.
	case reason.FolderShared.Code(), reason.LoginAdded.Code(), reason.LinkAdded.Code(), reason.AccessAdded.Code(), reason.DeviceAdded.Code(),
		reason.PersonAdded.Code(), reason.FolderGiven.Code():
		return true
	// Ordinary changes to the household's machines and folders.
	case reason.MachineLeft.Code(), reason.MachineRemoved.Code(), reason.LeftToServer.Code(), reason.HistoryLeft.Code(),
		reason.FolderRemoved.Code(), reason.FolderRestored.Code():
		return true
	// What a finished recovery leaves behind.
	case reason.Rejoined.Code(), reason.VersionsArchived.Code(), reason.RecoveredAlone.Code(), reason.RecoveredWithout.Code(), reason.KeyReplaced.Code(),
		reason.FormerIdentity.Code(), reason.WentBackInTime.Code(), reason.LogLost.Code(), reason.SavesLeftOut.Code(), reason.AccessNarrowed.Code():
		return true
	// Damage that Lockstep has dealt with.
	case reason.IndexQuarantined.Code(), reason.LocationsQuarantined.Code(), reason.MetadataQuarantined.Code(), reason.ChunksRepaired.Code(),
		reason.SnapshotReplaced.Code():
		return true
	// Work that ends by itself.
	case reason.FolderPending.Code(), reason.ReceivingLog.Code(), reason.PurgePending.Code():
		return true
	}
	return false
}
