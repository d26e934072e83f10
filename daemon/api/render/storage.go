package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

const hintShrinkHistory = "free some space, or see what takes it and what would help with `lockstep status --space`"

// storageMessages describes the copies of history, buckets and damaged data.
var storageMessages = table{
	reason.RemoteProblem:     {text: "backup {detail:plain} on {nodes}: {cause}"},
	reason.RemoteUnreachable: {text: "the backup's server is not responding", hint: "check the network and the server"},
	reason.RemoteDenied: {
		text: "access to the backup was denied",
		hint: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and run `lockstep backup add` again",
	},
	reason.RemoteUnplugged: {
		text: "its disk is not there",
		hint: "plug it in and mount it; if it was erased or replaced, run `lockstep backup rm NAME` and add it again",
	},
	reason.RemoteFull: {
		text: "the backup storage is full, and {copy:newest}",
		hint: "the backup continues by itself once there is room; free some space there, or delete large files, " +
			"erase them with `lockstep history purge PATH`, and run `lockstep history gc --now` on {nodes}",
	},
	reason.RemoteLoginFailed: {
		text: "the SSH login failed",
		hint: "have your public key added on the server; then load the key with ssh-add and repeat " +
			"`lockstep backup add` or `recover`, or name a key that has no passphrase with --ssh-key",
	},
	reason.RemoteHostUnknown: {
		text: "the server's host key is not known",
		hint: "connect once with `sftp USER@HOST` as the user who runs Lockstep, " +
			"and accept the key if the server's owner confirms its fingerprint",
	},
	reason.RemoteHostChanged: {
		text: "the server's host key has changed",
		hint: "someone may be posing as the server; if its owner confirms the new key, " +
			"run `sftp USER@HOST`, which says how to replace the old one",
	},
	reason.RemoteWrongKey: {text: "the recovery key does not match the backup", hint: "use the key that was shown when this backup was added"},
	reason.RemoteGone:     {text: "the backup holds no Lockstep data", hint: "to upload everything again, run `lockstep backup add` again"},
	reason.RemoteCorrupt: {
		text: "data in the backup is corrupt or missing",
		hint: "the machine that makes the backup uploads lost content again; if this persists, run `lockstep history verify --repair` there",
	},
	reason.RemoteAhead: {
		text: "the backup has history that this cluster lacks",
		hint: "to get its files, run `lockstep --home ~/rescue-home backup recover LOCATION --read-only --to ~/Rescued` " +
			"and copy what you miss from ~/Rescued; to have a backup again, run `lockstep backup add NAME NEW-LOCATION`",
	},
	reason.ArchivesEnded: {
		text: "nothing is being backed up: a command on this machine asked for a backup file, which Lockstep no longer writes",
		hint: "add a backup with `lockstep backup add NAME LOCATION`, and remove the old command from any scheduled job",
	},
	reason.RemoteWriterLost: {
		text: "the backup {detail:plain} has stopped, because its settings were lost with {nodes}",
		hint: "continue it with `lockstep backup add {detail:plain} LOCATION` on the machine that has its disk or stays on, " +
			"or give it up with `lockstep backup rm {detail:plain}`",
	},
	reason.RemoteTakenOver: {text: "another machine has taken over the backup", hint: "run `lockstep backup rm` on the machine that had it, or `lockstep backup add` to take it back"},
	reason.RemoteInUse:     {text: "the location is already in use", hint: "give its recovery key with --key-file, or choose another location"},
	reason.RemoteFailed:    {text: "the backup cannot be updated", hint: "run `lockstep doctor` on the machine that makes it for details"},

	reason.Replicated: {
		text: "history is stored on {nodes}",
		one:  "history is stored only on {nodes}",
	},
	reason.SavingHistory:   {text: "saving history…"},
	reason.UnderReplicated: {text: "history from revision {revision} on has {count} of {total} confirmed copies"},
	reason.NoKeepers: {
		text: "no machine is set to store it",
		hint: "run `lockstep folder set {folder} history=full` on a machine with room, " +
			"or add a backup with `lockstep backup add`",
	},
	reason.TooFewKeepers: {
		text: "too few machines can store it",
		hint: "to add a copy, sync the whole folder on another machine or add a backup with `lockstep backup add`; " +
			"to accept fewer, run `lockstep folder set {folder} copies={count:plain}`",
	},
	reason.CandidatesAway: {
		text: "{nodes} are not connected",
		one:  "{nodes} is not connected",
		hint: "if {nodes:any} is coming back and has the whole folder, wait for it; " +
			"otherwise sync the whole folder on another machine, or add a backup with `lockstep backup add`",
	},
	reason.CopiesImpossible: {
		text: "too few machines can store {total} copies of the history of {folder}",
		hint: "to add a copy, sync the whole folder on another machine or run `lockstep backup add`; " +
			"then run `lockstep folder set {folder} copies={total}`",
	},
	reason.CopiesTooLow: {
		text: "only {count} copies of the history of {folder} are planned",
		one:  "only one copy of the history of {folder} is planned",
		hint: "run `lockstep folder set {folder} copies={total}`",
	},
	reason.KeepersCopying: {text: "copying it to {nodes}"},
	reason.KeepersOffline: {
		text: "copying resumes when {nodes} are online",
		one:  "copying resumes when {nodes} is online",
	},
	reason.KeepersPaused: {text: "history is not copied while the folder is paused on {nodes}"},
	reason.KeepersHalted: {text: "history is not copied while the folder is halted on {nodes}"},
	reason.KeepersGone: {
		text: "{nodes} have been unavailable for three days, so their copies of history do not count",
		one:  "{nodes} has been unavailable for three days, so its copy of history does not count",
		hint: "reconnect or resume what is unavailable, or add a machine or a backup",
	},
	reason.KeeperFailed: {text: "this machine cannot store history: {detail:worded}"},
	reason.VersionsUnstored: {
		text: "{count} versions ({bytes}), starting with {path}, have no stored copy and are lost if you overwrite them",
		one:  "a version of {path} ({bytes}) has no stored copy and is lost if you overwrite it",
	},
	reason.KeepersFull: {
		text: "{nodes} have no room for history",
		one:  "{nodes} has no room for history",
		hint: "free some space, or add a machine or a backup",
	},
	reason.KeepersIncomplete: {
		text: "{nodes} could not obtain some versions",
		hint: "list them with `lockstep history verify {folder}`",
	},

	reason.IndexQuarantined:     {text: "{time:date}: the local index was corrupt and is rebuilt from the files on disk; uncommitted edits are committed in their current state (you can delete the corrupt copy at {path:plain})"},
	reason.LocationsQuarantined: {text: "{time:date}: the backup copy of the folder locations was corrupt and was rewritten; nothing was lost (you can delete the corrupt copy at {path:plain})"},
	reason.MetadataQuarantined:  {text: "{time:date}: the metadata store was corrupt and is rebuilt from the Raft log and other members (you can delete the corrupt copy at {path:plain})"},
	reason.ChunksRepaired:       {text: "corrupt packs were repaired: all {count:plain} affected chunks were recovered from local files and other members"},
	reason.ChunksMissing:        {text: "corrupt packs were found: {total:rest} chunks were recovered and {count:plain} are not on any online member; they will be fetched when a member that has them comes online"},
	reason.VersionsAffected:     {text: "{cause}; affected versions include {detail:plain}"},
	reason.GCBlocked:            {text: "{cause}; no space can be freed until then unless you run `lockstep history gc --accept-loss`"},
	reason.DiskError: {
		text: "{time}: a disk reported an error: {detail:plain}",
		hint: "failed operations are retried automatically; check the system log for signs of a failing disk",
	},
	reason.SnapshotCorrupt:  {text: "{time:date}: a Raft snapshot was corrupt and is being replaced"},
	reason.SnapshotReplaced: {text: "{time:date}: a Raft snapshot was corrupt and has been replaced; nothing was lost"},
	reason.SnapshotFailed: {
		text: "the Raft log is growing because a snapshot cannot be written: {detail:plain}",
		hint: "it will be retried automatically",
	},
	reason.GitRefsSaved: {
		text: "the Git repository {path} in folder {folder} changed on two machines at once, so some commits were saved under refs/lockstep",
		hint: "list them with `git for-each-ref refs/lockstep`, merge what you need, and delete each with `git update-ref -d REF`",
	},
	reason.HistoryDiskFull: {
		text: "there is no room for the history of {folder} on this machine, so a version that you overwrite is lost unless another machine has stored it",
		hint: "free some space, or lower free_space_reserve with `lockstep config set`, and history will catch up; " +
			"`lockstep status --space` says what can go",
	},
	reason.HistoryBlocksFiles: {
		text: "files of {folder} have no room on this machine, where history takes {bytes} of the same disk",
		hint: "`lockstep status --space` says how to free that",
	},
	reason.HistoryFillsDisk: {
		text: "the disk of {path:plain} has only {bytes} free, and history will fill it in about {seconds}",
		hint: hintShrinkHistory,
	},
	reason.HistoryCrowdsDisk: {
		text: "the disk of {path:plain} has only {bytes} free, and history takes {total_bytes} of it",
		hint: hintShrinkHistory,
	},
	reason.VersionPending: {
		text: "{path} is still being copied into history",
		hint: "run `lockstep wait` with a longer --timeout before you change it",
	},
	reason.VersionNoRoom: {
		text: "there is no room to copy {path} into history, and no other machine has stored it, so this version is lost if you overwrite it",
		hint: "free some space, lower free_space_reserve with `lockstep config set`, " +
			"or connect a machine that keeps this folder's history",
	},
	reason.VersionOverwritten: {
		text: "{path} changed again before its committed version was copied into history, so that version cannot be restored",
		hint: "run the command again when the file has stopped changing",
	},
	reason.VersionNotStored: {
		text: "{path} cannot be copied into history: {detail}",
		hint: "fix the cause before you change the file, and run the command again",
	},
	reason.StoppedDiskFull: {
		text: "this machine has stopped syncing because a disk is full: {detail:plain}",
		hint: "free some space on the disk that holds {path:plain}, and syncing resumes by itself; your files and history are safe",
	},
	reason.HistoryLeft: {
		text: "part of this machine's history of {folder} was left in {path:plain}, which is no longer synced",
		hint: "keep that directory if you may need the history; a purge erases data there only while it is available",
	},
	reason.HistoryDetached: {
		text: "part of this machine's history of {folder} is in that folder's .lockstep directory, which is not available",
		hint: "mount its disk",
	},
	reason.SnapshotDiskFull: {
		text: "the Raft log is growing because a snapshot cannot be written: {detail:plain}",
		hint: "free some space (or inodes, if `df -i` shows none) and it will be retried",
	},

	reason.CorruptOrEdited: {
		text: "it is corrupt, or was edited without changing its size and time; touch it to sync it, or replace it with `lockstep restore --force`",
	},
	reason.HistoryRepairable: {
		text: "run `lockstep history verify --repair` to fetch the history from the other members, which need a quorum without this machine",
	},
	reason.HistoryRefetching: {
		text: "after this check the machine will rejoin and fetch the history from the other members; " +
			"its files and queued changes are preserved, and the old history is kept in a checkpoint. " +
			"Verify again when `lockstep status` shows that it has rejoined",
	},
	reason.DatabaseRebuilding: {
		text: "the machine is quarantining and rebuilding it; verify again when `lockstep status` shows that it has finished",
	},
	reason.RemoteUnchecked: {text: "see `lockstep backup ls`"},
}
