package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

const hintReadOnlyShare = "ask the owner for write access, or undo local changes with `lockstep folder revert {folder}`"

// guestMessages has the wording for folders that others share with this machine.
var guestMessages = table{
	reason.InSyncWithOwner: {text: "in sync with {nodes} at revision {revision}"},
	reason.AwaitingOwner:   {text: "checking {nodes} for changes"},
	reason.SendingToOwner: {
		text: "sending {count} local changes to the owner",
		one:  "sending 1 local change to the owner",
	},
	reason.OwnerUnreachable: {text: "{nodes} cannot be reached (last contact {time:date})"},
	reason.OwnerUnavailable: {
		text: "{nodes} cannot take changes until more of the owner's machines are online, " +
			"or the owner resumes the folder",
	},
	reason.OwnerOutOfSpace: {
		text: "the owner's machine is out of disk space",
		hint: "ask the owner to free some space; your changes stay on this machine and are then sent automatically",
	},
	reason.NoRoomForShare: {
		text: "the owner's changes are not received because the disk with Lockstep's home directory is nearly full",
		hint: "free some space, or lower `free_space_reserve` with `lockstep config set`; syncing then resumes",
	},
	reason.ReadOnlyShareChanges: {
		text: "{count} local changes are not sent because the share is read-only",
		one:  "1 local change is not sent because the share is read-only",
		hint: hintReadOnlyShare,
	},
	reason.CreatedByReader: {
		text: "it was created on this machine, and the share is read-only",
		hint: hintReadOnlyShare,
	},
	reason.ChangedByReader: {
		text: "it was changed on this machine, and the share is read-only",
		hint: hintReadOnlyShare,
	},
	reason.DeletedByReader: {
		text: "it was deleted on this machine, and the share is read-only",
		hint: hintReadOnlyShare,
	},
	reason.ContainsReaderFiles: {
		text: "the owner deleted it, but it contains files created on this machine, and the share is read-only",
		hint: hintReadOnlyShare,
	},
	reason.RefusedSavesKept: {
		text: "the owner refused some saves; {count} versions that you have since replaced or deleted are kept in {path}",
		one:  "the owner refused some saves; 1 version that you have since replaced or deleted is kept in {path}",
	},
	reason.LeftOutOfTree: {
		text: "{count} paths are left out, because symlinks, Git directories, " +
			"hooks and database journals from the folder's owner could do harm here",
		one: "1 path is left out, because symlinks, Git directories, " +
			"hooks and database journals from the folder's owner could do harm here",
	},
	reason.LeftToOwner: {
		text: "{count} paths are left alone, because only the owner's computers can change symlinks, ignore files, Git folders, " +
			"hooks or database journals, or remove a folder that has one: {detail}",
		one: "1 path is left alone, because only the owner's computers can change symlinks, ignore files, Git folders, " +
			"hooks or database journals, or remove a folder that has one: {detail}",
	},
	reason.NotSentToOwner: {
		text: "{count} local changes have not been sent (see `lockstep log {folder}`)",
		one:  "1 local change has not been sent (see `lockstep log {folder}`)",
	},
	reason.NotRestorable: {
		text: "{path} is withheld, because symlinks, Git directories, " +
			"hooks and database journals from the folder's owner could do harm here",
		hint: "`lockstep history cat` shows a file's content or a symlink's target",
	},
	reason.SharesLeftOut: {
		text: "some shared folders are left out: {detail:worded}",
		hint: "name one in the command to ask it without a time limit",
	},
	reason.OwnerIncompatible: {
		text: "{nodes} and this machine have versions of Lockstep that cannot share folders",
		hint: "upgrade both; the files stay on this machine",
	},
	reason.OwnerRevoked: {
		text: "{nodes} no longer shares this folder",
		hint: "the files stay on this machine; `lockstep folder rm {folder}` removes it from the list",
	},
	reason.OwnerShareExpired: {
		text: "the share from {nodes} has expired",
		hint: "the files stay on this machine, and syncing resumes if the owner extends the share",
	},
	reason.OwnerSuspended: {
		text: "{nodes} has suspended this share",
		hint: "the files stay on this machine, and syncing resumes when the owner resumes the share",
	},
	reason.OwnerRefuses: {
		text: "{nodes} no longer accepts this machine",
		hint: "the files stay on this machine; to go on, run `lockstep folder rm {folder}` and ask the owner for a new invitation",
	},
	reason.OwnerKeepsDiverging: {
		text: "the history on {nodes} has been replaced more than once",
		hint: "the files stay on this machine, and are compared with it again within about an hour",
	},
	reason.OwnerSentInvalid: {
		text: "{nodes} sent changes that are not valid, so they were not applied",
		hint: "the files stay on this machine; tell the owner, or run `lockstep folder rm {folder}`",
	},
}
