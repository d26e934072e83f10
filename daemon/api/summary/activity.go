package summary

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// IsActivity reports whether a notice, or the cause of an alert, only informs. It then belongs in the Activity list,
// and not in a banner. Other alerts can get there too; see api.Alert.Activity.
func IsActivity(r *reason.Reason) bool {
	switch r.Code {
	case reason.FolderProblem: // The notice comes from an accepted share.
		return IsActivity(r.Cause)
	// Access that a machine has granted. If that machine is removed, the access is suspended, with a notice of its own.
	case reason.FolderShared, reason.LoginAdded, reason.LinkAdded, reason.AccessAdded, reason.DeviceAdded:
		return true
	// Ordinary changes to the household's machines and folders.
	case reason.MachineLeft, reason.MachineRemoved, reason.LeftToServer, reason.HistoryLeft,
		reason.FolderRemoved, reason.FolderRestored:
		return true
	// What a finished recovery leaves behind.
	case reason.Rejoined, reason.VersionsArchived, reason.RecoveredAlone, reason.RecoveredWithout, reason.KeyReplaced,
		reason.FormerIdentity, reason.WentBackInTime, reason.LogLost, reason.SavesLeftOut, reason.AccessNarrowed:
		return true
	// Damage that Lockstep has dealt with.
	case reason.IndexQuarantined, reason.LocationsQuarantined, reason.MetadataQuarantined, reason.ChunksRepaired,
		reason.SnapshotReplaced:
		return true
	// Work that ends by itself.
	case reason.FolderPending, reason.ReceivingLog, reason.PurgePending:
		return true
	}
	return false
}
