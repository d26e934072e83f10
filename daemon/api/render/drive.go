package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

var driveMessages = table{
	reason.DriveNotFound:     {text: "{path} does not exist"},
	reason.DriveExists:       {text: "{path} already exists"},
	reason.DriveNotDirectory: {text: "{path} is not a directory"},
	reason.DriveIsDirectory:  {text: "{path} is a directory"},
	reason.DriveNotEmpty:     {text: "the directory {path} is not empty"},
	reason.DriveInvalidPath:  {text: "{path} is not a valid path for this change"},
	reason.DriveReadOnly:     {text: "{path} cannot be changed, because the folder is read-only here"},
	reason.DriveIgnored:      {text: "{path} cannot be saved, because the folder's rules ignore it"},
	reason.DriveTooMany: {
		text: "changing {path} would delete or create more than {count} entries at once",
		hint: "delete or copy the directory in parts",
	},
	reason.DriveNoSpace: {
		text: "{path} cannot be saved, because the disk that has the home directory is full",
		hint: "free some space and save it again",
	},
	reason.DriveSavesQueued: {
		text: "changes made through a mount of {folder} are waiting to be sent ({count} in the queue)",
	},
	reason.DriveSavesUncopied: {
		text: "changes made through a mount of {folder} have not been copied to another keeper yet",
		hint: "keep this machine online until they are",
	},
	reason.DriveSavesRefused: {
		text: "changes made through a mount of {folder} are only on this machine, because the cluster refuses them: {detail}",
		hint: "they are kept and sent again; if the folder was removed, restore it",
	},
	reason.DrivePaused: {text: "{path} cannot be read: {cause}", hint: "{cause:hint}"},
	reason.DrivePurged: {text: "the content of {path} was purged"},
	reason.DriveUnavailable: {
		text: "{path} cannot be read, because no machine that has it can be reached",
		hint: "turn on a machine that syncs the folder, or check the network",
	},
}
