package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// Actions for a folder that has too few copies of its history.
var (
	addCountingBackup = action.AddBackup().If("to keep a copy in a bucket, or on a disk that stays attached")
	staysAttached     = action.TerminalAdvice("a disk counts only if you add it with --stays-attached")
)

const hintShrinkHistory = "free some space, or keep less history"

var seeSpace = action.ShowSpace().If("for what takes the space and what would help")

// The number of copies of a folder's history.
var (
	Replicated = define1("replicated", nodes, Message{
		Text:     "history is stored on {nodes}",
		Singular: "history is stored only on {nodes}",
	})
	UnderReplicated = define3("under_replicated", count, unworded(total), revision, Message{
		Text: "{revision:history} is {count:places}",
	})
	NoKeepers = define1("no_keepers", folder, Message{
		Text:    "no machine is set to store it",
		Actions: do(action.SetHistory("{folder}", "full").At("on a machine with room"), addCountingBackup, staysAttached),
	})
	// Its Since is nil or a CandidatesAway.
	TooFewKeepers = define2("too_few_keepers", folder, count, Message{
		Text:    "too few machines can store it",
		Advice:  "to add a copy, sync the whole folder on another machine",
		Actions: do(addCountingBackup, staysAttached, action.SetCopies("{folder}", "{count}").If("to accept fewer")),
	})
	CandidatesAway = define1("candidates_away", nodes, Message{
		Text:     "{nodes} are not connected",
		Singular: "{nodes} is not connected",
		Advice:   "if {nodes:any} is coming back and has the whole folder, wait for it; otherwise sync the whole folder on another machine",
		Actions:  do(addCountingBackup, staysAttached),
	})
	CopiesTooLow = define3("copies_too_low", folder, count, total, Message{
		Text:     "only {count} copies of the history of {folder} are planned",
		Singular: "only one copy of the history of {folder} is planned",
		Actions:  do(action.SetCopies("{folder}", "{total}")),
	})
	CopiesImpossible = define3("copies_impossible", folder, unworded(count), total, Message{
		Text:    "too few machines can store {total} copies of the history of {folder}",
		Advice:  "to add a copy, sync the whole folder on another machine",
		Actions: do(addCountingBackup, staysAttached, action.SetCopies("{folder}", "{total}").If("then")),
	})
	KeepersCopying = define1("keepers_copying", nodes, Message{Text: "copying it to {nodes}"})
	KeepersOffline = define1("keepers_offline", nodes, Message{
		Text:     "copying resumes when {nodes} are online",
		Singular: "copying resumes when {nodes} is online",
	})
	KeepersPaused = define1("keepers_suspended", nodes, Message{
		Text: "history is not copied while the folder is paused on {nodes}",
	})
	KeepersHalted = define1("keepers_halted", nodes, Message{
		Text: "history is not copied while the folder is halted on {nodes}",
	})
	KeepersGone = define1("keepers_gone", nodes, Message{
		Text:     "{nodes} have been unavailable for three days, so their copies of history do not count",
		Singular: "{nodes} has been unavailable for three days, so its copy of history does not count",
		Advice:   "reconnect or resume what is unavailable, or add a machine or a backup",
	})
	KeeperFailed     = define1("keeper_failed", text("error"), Message{Text: "this machine cannot store history: {error:worded}"})
	VersionsUnstored = define("versions_unstored", Message{
		Text:     "{count} versions ({bytes}), starting with {path}, have no stored copy and are lost if you overwrite them",
		Singular: "a version of {path} ({bytes}) has no stored copy and is lost if you overwrite it",
		SetLater: []string{"path", "count", "bytes"},
	})
	KeepersFull = define1("keepers_full", nodes, Message{
		Severity: SeverityError,
		Text:     "{nodes} have no room for history",
		Singular: "{nodes} has no room for history",
		Advice:   "free some space, or add a machine or a backup",
	})
	KeepersIncomplete = define2("keepers_incomplete", unworded(folder), nodes, Message{
		Severity: SeverityError,
		Text:     "{nodes} could not obtain some versions",
		Actions:  do(action.Verify().If("to list them")),
	})
)

// Reasons why a version that this node has committed is not stored.
var (
	VersionPending = define1("version_pending", path, Message{
		Text:    "{path} is still being copied into history",
		Actions: do(action.TerminalAdvice("run `lockstep wait` with a longer --timeout before you change it")),
	})
	VersionNoRoom = define1("version_no_room", path, Message{
		Text:    "there is no room to copy {path} into history, and no other machine has stored it, so this version is lost if you overwrite it",
		Advice:  "connect a machine that keeps this folder's history, or free some space",
		Actions: do(LowerReserve),
	})
	VersionOverwritten = define1("version_overwritten", path, Message{
		Text:   "{path} changed again before its committed version was copied into history, so that version cannot be restored",
		Advice: "run the command again when the file has stopped changing",
	})
	VersionNotStored = define2("version_not_stored", path, text("error"), Message{
		Text:   "{path} cannot be copied into history: {error}",
		Advice: "fix the cause before you change the file, and run the command again",
	})
)

// Notices about damage to this node's data. ChunksMissing may be the cause of
// VersionsAffected, and either may be the cause of GCBlocked.
var (
	// count: missing. total: missing and recovered.
	ChunksMissing = define2("chunks_missing", count, total, Message{
		Severity: SeverityError,
		Text: "corrupt packs were found: {count:plain} chunks are not on any online member, " +
			"and will be fetched when one that has them comes online ({total:rest} recovered)",
		Singular: "corrupt packs were found: {count:plain} chunk is not on any online member, " +
			"and will be fetched when one that has it comes online ({total:rest} recovered)",
	})
	VersionsAffected = define2("versions_affected", list("versions"), cause, Message{
		Text: "{cause}; affected versions include {versions:plain}",
	})
	GCBlocked = define1("gc_blocked", cause, Message{
		Text:    "{cause}; no space can be freed until then",
		Actions: do(action.AcceptLoss().If("if no machine has them")),
	})
	DiskError = define2("disk_error", text("error"), at, Message{
		Topic:  TopicFault,
		Text:   "{time}: a disk reported an error: {error:plain}",
		Advice: "failed operations are retried automatically; check the system log for signs of a failing disk",
	})
	SnapshotFailed = define1("snapshot_failed", text("error"), Message{
		Topic:  TopicFault,
		Text:   "the Raft log is growing because a snapshot cannot be written: {error:plain}",
		Advice: "it will be retried automatically",
	})
	// bytes: free. seconds: until the disk is full.
	HistoryFillsDisk = define2("history_fills_disk", bytes, seconds, Message{
		Topic:    TopicDiskLow,
		Severity: SeverityError,
		Text:     "the disk of {path:plain} has only {bytes} free, and history will fill it in about {seconds}",
		Advice:   hintShrinkHistory,
		Actions:  do(seeSpace),
		SetLater: []string{"path"},
	})
	// bytes: free. totalBytes: of history.
	HistoryCrowdsDisk = define2("history_crowds_disk", bytes, totalBytes, Message{
		Topic:    TopicDiskLow,
		Severity: SeverityError,
		Text:     "the disk of {path:plain} has only {bytes} free, and history takes {total_bytes} of it",
		Advice:   hintShrinkHistory,
		Actions:  do(seeSpace),
		SetLater: []string{"path"},
	})
	// bytes: of history.
	HistoryBlocksFiles = define2("history_blocks_files", folder, bytes, Message{
		Text:    "files of {folder} have no room on this machine, where history takes {bytes} of the same disk",
		Actions: do(seeSpace),
	})
	HistoryDiskFull = define1("history_disk_full", folder, Message{
		Topic:    TopicDiskFull,
		Severity: SeverityError,
		Text:     "there is no room for the history of {folder} on this machine, so a version that you overwrite is lost unless another machine has stored it",
		Advice:   "history will catch up once you free some space",
		Actions:  do(LowerReserve, seeSpace),
	})
	HistoryLeft = define2("history_left", folder, path, Message{
		Severity: SeverityInfo,
		Text:     "part of this machine's history of {folder} was left in {path:plain}, which is no longer synced",
		Advice:   "keep that directory if you may need the history; a purge erases data there only while it is available",
	})
	HistoryDetached = define1("history_detached", folder, Message{
		Text:   "part of this machine's history of {folder} is in that folder's .lockstep directory, which is not available",
		Advice: "mount its disk",
	})
	SnapshotDiskFull = define1("snapshot_disk_full", text("error"), Message{
		Topic:     TopicDiskFull,
		Text:      "the Raft log is growing because a snapshot cannot be written: {error:plain}",
		Advice:    "free some space (or inodes, if `df -i` shows none) and it will be retried",
		OnWindows: "free some space and it will be retried",
	})
	// path: the Git directory.
	GitRefsSaved = define2("git_refs_saved", folder, path, Message{
		Text:   "the Git repository {path} in folder {folder} changed on two machines at once, so some commits were saved under refs/lockstep",
		Advice: "list them with `git for-each-ref refs/lockstep`, merge what you need, and delete each with `git update-ref -d REF`",
	})
)

// Failures of a backup. The others are causes of BackupProblem, and on the writer they have the
// error as a parameter.
var (
	// node: its writer.
	BackupProblem = define3("remote_problem", node, text("backup"), cause, Message{
		Text: "backup {backup:plain} on {node}: {cause}",
	})
	BackupUnreachable = define("remote_unreachable", Message{
		Severity: SeverityWaiting,
		Text:     "the backup's server is not responding",
		Advice:   "check the network and the server",
	})
	BackupDenied = define("remote_denied", Message{
		Text:    "access to the backup was denied",
		Advice:  "add the backup again with the right access key",
		Actions: do(action.AddBackupAgain(), action.TerminalAdvice("first set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")),
	})
	BackupWrongKey = define("remote_wrong_key", Message{
		Text:   "the recovery key does not match the backup",
		Advice: "use the key that was shown when this backup was added",
	})
	BackupGone = define("remote_gone", Message{
		Text:    "the backup holds no Lockstep data",
		Actions: do(action.AddBackupAgain().If("to upload everything again")),
	})
	BackupCorrupt = define("remote_corrupt", Message{
		Text:    "data in the backup is corrupt or missing",
		Advice:  "the machine that makes the backup uploads lost content again",
		Actions: do(action.Repair().If("if this persists").At("on that machine")),
	})
	BackupAhead = define("remote_ahead", Message{
		Text: "the backup has history that this cluster lacks",
		Actions: do(
			action.Shell("lockstep --home ~/rescue-home backup recover LOCATION --read-only --to ~/Rescued").
				Called("use the command that Lockstep's status prints in a terminal").If("to get its files into ~/Rescued"),
			action.AddBackup().If("to have a backup again, in a new location"),
		),
	})
	BackupWriterLost = define2("remote_writer_lost", node, text("backup"), Message{
		Text:   "the backup {backup:plain} has stopped, because its settings were lost with {node}",
		Advice: "continue it on the machine that has its disk or stays on, by adding it there with the same name, location and recovery key",
		Actions: do(
			action.AddBackup("{backup}").If("if that is this one").Called("Reconnect {backup:plain}"),
			action.RemoveBackup("{backup}").If("to give it up"),
		),
	})
	BackupTakenOver = define("remote_taken_over", Message{
		Text:    "another machine has taken over the backup",
		Actions: do(action.RemoveBackup().At("on the machine that had it"), action.AddBackupAgain().If("to take it back instead")),
	})
	BackupInUse = define("remote_in_use", Message{
		Text:    "the location is already in use",
		Advice:  "give its recovery key, or choose another location",
		Actions: do(action.TerminalAdvice("the flag for the key is --key-file")),
	})
	BackupUnplugged = define("remote_unplugged", Message{
		Text:    "its disk is not there",
		Advice:  "plug it in and mount it; if it was erased or replaced, remove the backup and add it again",
		Actions: do(action.TerminalAdvice("for that, run `lockstep backup rm NAME`")),
	})
	// node: its writer. at: of its newest complete copy, or zero.
	BackupFull = define2("remote_full", node, at, Message{
		Text: "the backup storage is full, and {copy:newest}",
		Advice: "the backup continues by itself once there is room; free some space there, " +
			"or delete large files and purge them from history, which by default frees their space after a week",
		Actions: do(
			action.AddBackup().If("to use a larger place"),
			action.ShowSpace().If("for what old versions and deleted files take"),
			action.TerminalAdvice("to free it sooner, run `lockstep history purge PATH`, and `lockstep history gc --now` on {node}"),
		),
	})
	BackupLoginFailed = define("remote_login_failed", Message{
		Text:    "the SSH login failed",
		Advice:  "have your public key added on the server, and load the key with ssh-add",
		Actions: do(action.TerminalAdvice("then repeat `lockstep backup add` or `recover`, or name a key that has no passphrase with --ssh-key")),
	})
	BackupHostUnknown = define("remote_host_unknown", Message{
		Text: "the server's host key is not known",
		Advice: "connect once with `sftp USER@HOST` as the user who runs Lockstep, " +
			"and accept the key if the server's owner confirms its fingerprint",
	})
	BackupHostChanged = define("remote_host_changed", Message{
		Text: "the server's host key has changed",
		Advice: "someone may be posing as the server; if its owner confirms the new key, " +
			"run `sftp USER@HOST`, which says how to replace the old one",
	})
	BackupFailed = define("remote_failed", Message{
		Text:    "the backup cannot be updated",
		Actions: do(action.Diagnose().If("for details").At("on the machine that makes it")),
	})
)
