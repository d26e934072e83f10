package reason

// Conditions of a mount.
const (
	MountStale   Code = "mount_stale"   // Path
	MountUnsaved Code = "mount_unsaved" // Folder, Count, Path (the directory that has the files)
	MountIgnored Code = "mount_ignored" // as MountUnsaved

	MountDisconnected  Code = "mount_disconnected"
	MountRequestFailed Code = "mount_request_failed" // Path, Detail (the error)
	MountNotSaved      Code = "mount_not_saved"      // Path, Detail (the file that has the data), Cause
	MountIncomplete    Code = "mount_incomplete"     // as MountNotSaved, and Folder
	MountWriteLost     Code = "mount_write_lost"     // Folder, Path, Cause
)
