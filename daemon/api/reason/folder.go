package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// Actions that several reasons share.
var (
	seeStatusThere = do(action.ShowStatus().On("{nodes}").If("for details"))
	undoLocally    = do(action.Revert("{folder}").If("to undo local changes"))
	sendOrRestore  = do(
		action.Approve("{folder}").If("to keep what is there now"),
		action.Revert("{folder}").If("to restore the committed version"),
	)
	restoreOrDelete = do(
		action.Revert("{folder}").If("to bring the files back"),
		action.Approve("{folder}").If("to delete them everywhere"),
	)
)

// The activity of a folder. A folder's summary starts with one of these codes.
var (
	InSync = define3("in_sync", count, total, revision, Message{
		Text: "in sync at revision {revision} on {count} of {total} machines",
	})
	InSyncAlone  = define1("in_sync_alone", revision, Message{Text: "in sync at revision {revision} on this machine only"})
	AllCommitted = define("all_committed", Message{Text: "all local changes are committed"})
	Propagating  = define3("propagating", count, total, revision, Message{
		Text: "revision {revision} has reached {count} of {total} machines",
	})
	// count: nodes in sync.
	OutOfSync = define3("out_of_sync", unworded(count), unworded(total), revision, Message{Text: "out of sync at revision {revision}"})
	Scanning  = define("scanning", Message{Text: "scanning for local changes"})
	// The count includes paths that the daemon has just written, until it has checked them for edits.
	Ingesting = define1("ingesting", count, Message{
		Text:     "processing {count} changed paths",
		Singular: "processing 1 changed path",
	})
	Receiving = define1("receiving", count, Message{Text: "receiving {count} paths", Singular: "receiving 1 path"})
	// path: the first.
	NewestLost = define3("newest_lost", unworded(folder), path, count, Message{
		Text:     "no machine has the newest version of {count} files, such as {path}",
		Singular: "no machine has the newest version of {path}",
		Actions:  do(action.TerminalAdvice("`lockstep status` shows how to go back")),
	})
	ChangesQueued = define2("changes_queued", count, cause, Message{
		Text:     "{count} local changes are queued because {cause}",
		Singular: "1 local change is queued because {cause}",
	})
	CannotCommit = define1("cannot_commit", cause, Message{Text: "changes cannot be committed because {cause}"})
	// at: its end, if any. cause: none, AllPaused or Metered, for which package render resumes all folders instead.
	Paused = define2("paused", folder, at, Message{
		Severity: SeverityPaused,
		Text:     "syncing is paused on this machine{pause:end}",
		Actions:  do(action.ResumeFolder("{folder}")),
	})
	AllPaused = define("all_paused", Message{Text: "all folders are paused"})
	Metered   = define("metered", Message{Text: "the connection is metered"})
	Halted    = define1("halted", cause, Message{Text: "halted: {cause}"})
)

// The states of SQLite databases.
var (
	Placeholder = define("placeholder", Message{
		Text: "another sync program has left only a placeholder for this file; have that program download the file",
	})
	DatabaseBusy = define("database_busy", Message{
		Text: "a program keeps this database locked or changing, so no consistent copy can be made; close the program, or use WAL mode",
	})
	DatabaseOpen = define("database_open", Message{Text: "a program has a database open here; close it to receive the change"})
	// path: it may also be an ordinary file.
	AwaitingClose = define1("awaiting_close", path, Message{
		Text: "{path} is out of date until you close the program that is using it",
	})
	DatabaseDamaged = define2("database_damaged", path, text("error"), Message{
		Text:    "the SQLite database {path} is damaged and syncs as it is ({error})",
		Actions: do(action.ShowPathHistory("{folder}", "{path}").If("to find an intact version")),
	})
	DatabaseSidecar = define1("database_sidecar", path, Message{
		Text: "it is part of the SQLite database {path}, which syncs as one file",
	})
)

// The progress of a transfer.
var (
	SourcesPaused = define2("sources_paused", folder, nodes, Message{
		Text:    "downloads wait because the folder is paused on {nodes}",
		Actions: do(action.ResumeFolder("{folder}").On("{nodes}")),
	})
	ReceivingLog = define1("receiving_log", bytes, Message{
		Severity: SeverityInfo,
		Text:     "receiving the list of files and their history from the other machines ({bytes} so far)",
	})
)

// Conditions that a folder's summary reports in addition to its activity.
var (
	DeletionsHeld = define2("deletions_held", folder, count, Message{
		Topic:    TopicHeld,
		Text:     "{count} deletions need approval",
		Singular: "1 deletion needs approval",
		Actions:  restoreOrDelete,
	})
	SuspectFiles = define2("suspect_files", folder, count, Message{
		Text:     "{count} files are not committed because a power loss may have damaged them",
		Singular: "1 file is not committed because a power loss may have damaged it",
		Actions:  sendOrRestore,
	})
	LocalOnlyChanges = define2("local_only_changes", folder, count, Message{
		Text:     "{count} local changes are not committed because this machine is receive-only",
		Singular: "1 local change is not committed because this machine is receive-only",
		Actions:  undoLocally,
	})
	RemoteChangesSkipped = define1("remote_changes_skipped", count, Message{
		Text:     "{count} incoming changes are not applied because this machine is send-only",
		Singular: "1 incoming change is not applied because this machine is send-only",
	})
	PathsBlocked = define1("paths_blocked", count, Message{Text: "{count} paths are blocked", Singular: "1 path is blocked"})
	StillSynced  = define2("still_synced", folder, count, Message{
		Text:     "{count} paths match ignore rules but still sync",
		Singular: "1 path matches an ignore rule but still syncs",
		Actions:  do(action.ForgetIgnored("{folder}").If("to stop that without deleting anything")),
	})
	IgnoredHere = define1("ignored_here", count, Message{
		Text:     "{count} paths of the folder are not synced on this machine, because .lockstep/ignore matches them",
		Singular: "1 path of the folder is not synced on this machine, because .lockstep/ignore matches it",
	})
	FilesStranded = define3("files_stranded", folder, path, count, Message{
		Text:     "{count} files on this machine do not sync, because they are in freed or excluded places such as {path}",
		Singular: "1 file on this machine does not sync, because {path} is freed or excluded",
		Advice:   "move or ignore what you saved there",
		Actions:  do(action.KeepPath("{folder}", "{path}").If("to sync that place again")),
	})
	ConflictsOpen = define1("conflicts_open", count, Message{
		Severity: SeverityChoice,
		Text:     "{count} conflicts are open",
		Singular: "1 conflict is open",
		Advice:   "both versions are kept until you choose",
		Actions:  do(action.ShowConflicts().Called("Resolve")),
	})
)

// Causes of a halted folder.
var (
	DiskFull = define1("disk_full", text("error"), Message{
		Topic:     TopicDiskFull,
		Text:      "a disk is full: {error}",
		Advice:    "free some space (or inodes, if `df -i` shows none) and syncing will resume",
		OnWindows: "free some space and syncing will resume",
	})
	// RootUnusable means that the directory or its marker is missing or unreadable, or belongs to something else.
	RootUnusable = worded("root_unusable", SeverityError)
	RootDenied   = define1("root_denied", path, Message{
		Text:      "Lockstep is not allowed to read the directory {path}",
		Advice:    "no files are deleted on other machines; give the daemon's user access to it with chmod or chown",
		OnWindows: "no files are deleted on other machines; " + windowsAccess,
		OnMacOS:   "no files are deleted on other machines; " + macOSAccess,
	})
	// at: of the backup's last change, if known.
	RootRestored = define1("root_restored", path, Message{
		Topic: TopicHeld,
		Text:  "the directory {path} was restored from an older backup or snapshot, so it waits for your choice",
		Actions: do(
			action.Revert("{folder}").If("to get the newer files back and keep your new edits").Called("Catch up"),
			action.Approve("{folder}").If("to send the old state to all machines").Called("Send the old state"),
		),
	})
)

// Causes of a failed request.
var (
	WaitFailed = define2("wait_failed", folder, cause, Message{Text: "folder \"{folder}\" cannot finish syncing: {cause:it}"})
	PeerHalted = define2("peer_halted", node, unworded(text("error")), Message{
		Text:    "the folder is halted on {node}",
		Actions: seeStatusThere,
	})
	PeerPaused = define1("peer_paused", node, Message{
		Text:    "it is paused on {node}",
		Actions: do(action.ResumeFolder("{folder}").On("{node}")),
	})
	PeerBlocked = define2("peer_blocked", nodes, count, Message{
		Text:     "{count} paths are blocked on {nodes}",
		Singular: "1 path is blocked on {nodes}",
		Actions:  seeStatusThere,
	})
)

// Reasons why other machines do not have this machine's saves.
var (
	NoPeers = define("no_peers", Message{
		Text:    "no other machine that syncs it is reachable",
		Advice:  "switch one on",
		Actions: do(action.Diagnose().If("to check the connections")),
	})
	SavesNeedQuorum = define1("saves_need_quorum", nodes, Message{
		Text:   "some saves cannot be passed to {nodes} directly",
		Advice: "they are kept here, and sync when enough machines are online",
	})
	PeerQueueFull = define1("peer_queue_full", nodes, Message{
		Text:   "too many saves are waiting to be added to history on {nodes}",
		Advice: "the others are kept here, and sync when enough machines are online",
	})
	PeerNoRoom = define1("peer_no_room", nodes, Message{
		Text:   "there is no room for the saves on {nodes}",
		Advice: "free some disk space there",
	})
)
