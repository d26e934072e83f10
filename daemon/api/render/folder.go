package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// folderMessages describes the state of a folder, and why it is halted or a wait for it failed.
var folderMessages = table{
	reason.InSync:          {text: "in sync at revision {revision} on {count} of {total} machines"},
	reason.InSyncAlone:     {text: "in sync at revision {revision} on this machine only"},
	reason.AllCommitted:    {text: "all local changes are committed"},
	reason.Propagating:     {text: "revision {revision} has reached {count} of {total} machines"},
	reason.OutOfSync:       {text: "out of sync at revision {revision}"},
	reason.AwaitingLog:     {text: "checking the cluster for newer revisions"},
	reason.Scanning:        {text: "scanning for local changes"},
	reason.TransactionOpen: {text: "a transaction is open on {path}"},
	// The count includes paths that the daemon has just written, until it has checked them for edits.
	reason.Ingesting: {
		text: "processing {count} changed paths",
		one:  "processing 1 changed path",
	},
	reason.Receiving: {
		text: "receiving {count} paths",
		one:  "receiving 1 path",
	},
	reason.NewestLost: {
		text: "no machine has the newest version of {count} files, such as {path}",
		one:  "no machine has the newest version of {path}",
		hint: "`lockstep status` shows how to go back",
	},
	reason.Applying: {text: "applying revision {revision}"},
	reason.ChangesQueued: {
		text: "{count} local changes are queued because {cause}",
		one:  "1 local change is queued because {cause}",
	},
	reason.CannotCommit: {text: "changes cannot be committed because {cause}"},
	reason.ChangesStranded: {
		text: "{count} local changes cannot be committed because {cause}",
		one:  "1 local change cannot be committed because {cause}",
	},
	reason.Paused: {
		text: "syncing is paused on this machine{pause:end}",
		hint: "resume it with {pause:resume}",
	},
	reason.AllPaused: {text: "all folders are paused"},
	reason.Metered:   {text: "the connection is metered"},
	reason.Halted:    {text: "halted: {cause}"},

	reason.DatabaseBusy:    {text: "a program keeps this database locked or changing, so no consistent copy can be made; close the program, or use WAL mode"},
	reason.DatabaseOpen:    {text: "a program has a database open here; close it to receive the change"},
	reason.AwaitingClose:   {text: "{path} is out of date until you close the program that is using it"},
	reason.DatabaseDamaged: {text: "the SQLite database {path} is damaged and syncs as it is ({detail}); find an intact version with: lockstep log"},
	reason.DatabaseSidecar: {text: "it is part of the SQLite database {path}, which syncs as one file"},

	reason.BytesLeft: {text: "{bytes} left"},
	reason.BytesDone: {text: "{bytes} of {total_bytes} done"},
	reason.TimeLeft:  {text: "about {seconds} to go at {rate}"},
	reason.NoSources: {text: "no other machine with this folder is online, so downloads wait for {nodes:or}"},
	reason.Sources:   {text: "downloading from {nodes}"},
	reason.SourcesPaused: {
		text: "downloads wait because the folder is paused on {nodes}",
		hint: "run `lockstep folder resume {folder}` there",
	},
	reason.ReceivingLog: {
		text: "receiving the list of files and their history from the other machines ({bytes} so far)",
	},

	reason.FetchingFile:    {text: "now downloading {path}"},
	reason.FetchingHistory: {text: "copying the history of {path} from {nodes}"},
	reason.SendingFile:     {text: "sending {path} to {nodes}"},
	reason.SendingHistory:  {text: "copying the history of {path} to {nodes}"},
	reason.FileDeleted:     {text: "the file has since been deleted"},

	reason.Uncommitted: {
		text: "{count} local changes are not committed",
		one:  "1 local change is not committed",
	},
	reason.DeletionsHeld: {
		text: "{count} deletions are held for approval",
		one:  "1 deletion is held for approval",
		hint: "to bring the files back, run `lockstep folder revert {folder}`; to delete them everywhere, run `lockstep folder allow {folder}`",
	},
	reason.SuspectFiles: {
		text: "{count} files are not committed because a power loss may have damaged them",
		one:  "1 file is not committed because a power loss may have damaged it",
		hint: "run `lockstep folder allow {folder}` or `lockstep folder revert {folder}`",
	},
	reason.LocalOnlyChanges: {
		text: "{count} local changes are not committed because this machine is receive-only",
		one:  "1 local change is not committed because this machine is receive-only",
		hint: "to undo local changes, run `lockstep folder revert {folder}`",
	},
	reason.RemoteChangesSkipped: {
		text: "{count} incoming changes are not applied because this machine is send-only",
		one:  "1 incoming change is not applied because this machine is send-only",
	},
	reason.PathsBlocked: {
		text: "{count} paths are blocked",
		one:  "1 path is blocked",
	},
	reason.PathsNeverSynced: {
		text: "{count} special files or mount points are never synced",
		one:  "1 special file or mount point is never synced",
	},
	reason.SpaceNeeded: {
		text: "a disk is full",
		hint: "free some space and syncing will resume",
	},
	reason.StillSynced: {
		text: "{count} paths match ignore rules but still sync",
		one:  "1 path matches an ignore rule but still syncs",
		hint: "to stop that without deleting anything, run `lockstep folder forget --ignored {folder}`",
	},
	reason.IgnoredHere: {
		text: "{count} paths of the folder are not synced on this machine, because .lockstep/ignore matches them",
		one:  "1 path of the folder is not synced on this machine, because .lockstep/ignore matches it",
	},
	reason.PathsWithheld: {
		text: "{count} symlinks, Git directories, " +
			"hooks or database journals of the folder's owner are not installed on this machine",
		one: "1 symlink, Git directory, " +
			"hook or database journal of the folder's owner is not installed on this machine",
	},
	reason.FilesStranded: {
		text: "{count} files on this machine do not sync, because they are in freed or excluded places such as {path}",
		one:  "1 file on this machine does not sync, because {path} is freed or excluded",
		hint: "move or ignore what you saved there, or sync that place again with `lockstep folder keep {folder}:{path}`",
	},
	reason.Unwatched: {
		text: "{count} directories cannot be watched and are scanned periodically",
		one:  "1 directory cannot be watched and is scanned periodically",
		hint: "see `lockstep doctor`",
	},
	reason.Rescanning: {text: "the system dropped file events at {time}, so the folder is being rescanned"},
	reason.Rescanned:  {text: "the system dropped file events at {time}, so the folder was rescanned"},
	reason.ConflictsOpen: {
		text: "{count} conflicts are open",
		one:  "1 conflict is open",
		hint: "see `lockstep conflicts`",
	},

	reason.AwaitingRoom: {text: "waiting for room on the full disk"},
	reason.DiskFull: {
		text: "a disk is full: {detail}",
		hint: "free some space (or inodes, if `df -i` shows none) and syncing will resume",
	},
	reason.RootMissing: {
		text: "the directory {path} is missing: it was moved or deleted, or its disk is not mounted",
		hint: "no files are deleted on other machines, and syncing resumes when the folder is back; if you moved it, run `lockstep folder move NAME NEWPATH`",
	},
	reason.RootEmpty: {
		text: "the directory {path} is empty and has no folder marker: its disk is not mounted, or it was moved or emptied",
		hint: "no files are deleted on other machines, and syncing resumes when the folder is back; if you moved it, run `lockstep folder move NAME NEWPATH`",
	},
	reason.RootUnreadable: {
		text: "the directory {path} cannot be read: {detail}",
		hint: "no files are deleted on other machines, and syncing resumes when the folder is back",
	},
	reason.MarkerMissing: {
		text: "the directory {path} has no folder marker: another disk is mounted there, or its .lockstep directory was deleted",
		hint: "no files are deleted on other machines, and syncing resumes when the folder is back; if only .lockstep was deleted, run `lockstep folder rm` and then `lockstep folder add`, which leaves identical files untouched",
	},
	reason.MarkerUnreadable: {
		text: "the folder marker {path} cannot be read: {detail}",
		hint: "no files are deleted on other machines, and syncing resumes when the folder is back",
	},
	reason.ReadOnlyEmpty: {
		text: "the read-only directory {path} is empty: its disk is not mounted, or it was erased",
		hint: readOnlyHint,
	},
	reason.ReadOnlyReplaced: {
		text: "the read-only directory {path} lacks most of the files that were synced from it: another disk is mounted there, or it was erased",
		hint: readOnlyHint,
	},
	reason.RootRestored: {
		text: "the directory {path} was restored from an older backup or snapshot, so it waits for your choice",
		hint: "catch up and keep your new edits with `lockstep folder revert {folder}`, or send the old state to all machines with `lockstep folder allow {folder}`",
	},
	reason.MarkerMismatch: {
		text: "the marker {path} belongs to another folder ({detail}): another disk is mounted there, or that folder was copied there with its .lockstep directory",
		hint: "no files are deleted on other machines, and syncing resumes when the folder is back; if it is a copy, delete the marker, then run `lockstep folder rm` and `lockstep folder add`",
	},

	reason.FolderNotLocal: {
		text: "folder \"{folder}\" is not on this machine",
		hint: "add it with `lockstep folder add PATH --name {folder}`",
	},
	reason.WaitFailed: {text: "folder \"{folder}\" cannot finish syncing: {cause:it}"},
	reason.PeersPending: {
		text: "revision {revision} has not reached {nodes} yet",
		hint: "run `lockstep status` there for details",
	},
	reason.NoPeers: {
		text: "no other machine that syncs it is reachable",
		hint: "switch one on, or run `lockstep doctor` to check the connections",
	},
	reason.ReceiverNeeded: {text: "{cause}; switch on a machine that receives the folder, or run `lockstep doctor`"},
	reason.SavesPending: {
		text: "this machine's saves have not all reached {nodes} yet",
		hint: "run `lockstep status` there for details",
	},
	reason.SavesNeedQuorum: {
		text: "some saves cannot be passed to {nodes} directly",
		hint: "they are kept here, and sync when enough machines are online",
	},
	reason.PeerQueueFull: {
		text: "too many saves are waiting to be added to history on {nodes}",
		hint: "the others are kept here, and sync when enough machines are online",
	},
	reason.PeerNoRoom: {
		text: "there is no room for the saves on {nodes}",
		hint: "free some disk space there",
	},
	reason.PeerHalted: {
		text: "the folder is halted on {nodes}",
		hint: "run `lockstep status` there for details",
	},
	reason.PeerPaused: {
		text: "it is paused on {nodes}",
		hint: "run `lockstep folder resume {folder}` there",
	},
	reason.PeerBlocked: {
		text: "{count} paths are blocked on {nodes}",
		one:  "1 path is blocked on {nodes}",
		hint: "run `lockstep status` there for details",
	},
}

const readOnlyHint = "no files are deleted on other machines, and syncing resumes when the disk is back; " +
	"to send what is there now instead, run `lockstep folder rm {folder}` and then `lockstep folder add PATH --name {folder} --mode send`"
