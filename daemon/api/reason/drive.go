package reason

// Failures of a drive that file systems and HTTP have names for. Each has Path.
const (
	DriveNotFound     Code = "drive_not_found"
	DriveExists       Code = "drive_exists"
	DriveNotDirectory Code = "drive_not_directory"
	DriveIsDirectory  Code = "drive_is_directory"
	DriveNotEmpty     Code = "drive_not_empty"
	// DriveTooMany means that one commit cannot delete or copy a tree. Count is the limit.
	DriveTooMany Code = "drive_too_many"
	// DriveInvalidPath is also for moving a directory into itself.
	DriveInvalidPath Code = "drive_invalid_path"
	DriveReadOnly    Code = "drive_read_only"
	// DriveIgnored means that the folder's rules keep a new path out of history.
	DriveIgnored Code = "drive_ignored"
	DriveNoSpace Code = "drive_no_space"
	// DriveSavesRefused has Folder and Detail instead. It is a notice, not the failure of a request.
	DriveSavesRefused Code = "drive_saves_refused"
	// DriveSavesQueued and DriveSavesUncopied are notices too, about a Folder that this machine does not sync.
	// The first has Count. The second means that no other keeper has the content of committed saves.
	DriveSavesQueued   Code = "drive_saves_queued"
	DriveSavesUncopied Code = "drive_saves_uncopied"
	// DriveUnavailable means that content is neither on this machine nor reachable.
	DriveUnavailable Code = "drive_unavailable"
	// DrivePaused replaces DriveUnavailable if a pause is in the way. Its Cause is a Paused or a SourcesPaused.
	DrivePaused Code = "drive_paused"
	// DrivePurged means that a version has been purged since it was opened.
	DrivePurged Code = "drive_purged"
)
