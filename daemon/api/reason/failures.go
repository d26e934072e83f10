package reason

// Failures that have no advice of their own.
var (
	Failed         = define("failed", Message{})
	InvalidRequest = define("invalid_request", Message{Class: ClassUsage})
	TimedOut       = define("timed_out", Message{Class: ClassTimeout})
	// Explained takes the advice of its Cause.
	Explained = define("explained", Message{
		Advice:   "{cause:hint}",
		SetLater: []string{"cause"},
	})
)

// Failures that commands of any topic can have.
var (
	// NumberOutOfRange has the lowest and the highest number that is allowed.
	NumberOutOfRange = define2("number_out_of_range", count, total, Message{
		Class:  ClassUsage,
		Advice: "use a number from {count:plain} to {total:plain}",
	})
	WrongState = define("wrong_state", Message{Advice: "see `lockstep status`"})
	NotReady   = define("not_ready", Message{
		Class:  ClassTimeout,
		Advice: "try again when `lockstep status` shows that it is in sync",
	})
	// OtherPathNeeded is for an error whose text names the path to use.
	OtherPathNeeded    = define("other_path_needed", Message{Advice: "try again with that path"})
	OtherMachineNeeded = define("other_machine_needed", Message{Advice: "do this on another machine"})
	NotSyncedHere      = define("not_synced_here", Message{Advice: "run the command on a machine that syncs all of it"})
	UnsentChanges      = define("unsent_changes", Message{
		Advice: "see `lockstep status`, or use --force; the changes then stay only in the files here",
	})
)

// Failures of commands that read or rewind history.
var (
	InvalidTimeRange = define("invalid_time_range", Message{
		Class:  ClassUsage,
		Advice: "choose a start before the end, and at most 200 years before it",
	})
	InvalidCursor         = define("invalid_cursor", Message{Class: ClassUsage, Advice: "start again without a cursor"})
	UnknownAlert          = define("unknown_alert", Message{Advice: "see `lockstep alerts`"})
	UnknownConflict       = define("unknown_conflict", Message{Advice: "see `lockstep conflicts --all`"})
	ConflictNotResolvable = define1("conflict_not_resolvable", text("conflict"), Message{
		Advice: "see `lockstep conflicts show {conflict:plain}`",
	})
	EditUnavailable = define("edit_unavailable", Message{
		Advice: "try again later, name fewer paths, or use `lockstep restore` to copy what is available",
	})
	EditNeedsMachine = define1("edit_needs_machine", nodes, Message{
		Advice: "the folder's history is stored on {nodes}; try again when {nodes:any} can be reached, " +
			"or use `lockstep restore` to copy what is available",
	})
	NotInHistory  = define1("not_in_history", text("target"), Message{Advice: "see `lockstep log {target:plain}`"})
	ContentPurged = define1("content_purged", folder, Message{Advice: "see `lockstep history purge --list {folder}`"})
	UnknownSave   = define1("unknown_save", folder, Message{
		Advice: "it may be queued on another machine, or another machine committed the same change first; " +
			"see `lockstep log {folder}`",
	})
	UnknownCheckpoint = define("unknown_checkpoint", Message{
		Advice: "see `lockstep history checkpoints`, which shows the folders of each; each machine has its own",
	})
	FailedInCheckpoint = define1("failed_in_checkpoint", text("checkpoint"), Message{
		Advice: "see `lockstep log FOLDER --checkpoint {checkpoint:plain}`, or try another from `lockstep history checkpoints`",
	})
	MayBeInCheckpoint = define("may_be_in_checkpoint", Message{
		Advice: "if it was erased recently, this machine may still have it: see `lockstep history checkpoints`",
	})
	ContentNotInCheckpoint = define("content_not_in_checkpoint", Message{
		Advice: "run `lockstep history checkpoints` on your other machines",
	})
	ContentNotLocal = define("content_not_local", Message{
		Advice: "this machine has stopped syncing and cannot fetch it; see `lockstep status`",
	})
	NotAFile            = define("not_a_file", Message{Advice: "specify a file, or use `lockstep restore` for a directory"})
	UnknownRevisionName = define1("unknown_revision_name", folder, Message{
		Advice: "see `lockstep history tags {folder}`; a revision is a number, head, head~N, a tag, or a time such as \"2h ago\"",
	})
	AmbiguousTime    = define("ambiguous_time", Message{Advice: "choose one of these revisions by number"})
	PathNeverTracked = define1("path_never_tracked", folder, Message{
		Advice: "check that path, which is shown relative to the folder's root; `lockstep ls {folder}` lists what is there",
	})
	RollbackNotSent = define("rollback_not_sent", Message{
		Advice: "roll it back on a machine that sends changes to this folder",
	})
	RollbackParentChanged = define1("rollback_parent_changed", path, Message{Advice: "roll back {path:argument} instead"})
	RollbackIncomplete    = define("rollback_incomplete", Message{
		Advice: "roll back the other paths individually, or use `lockstep restore` to recover what is available",
	})
	TagOnPath  = define1("tag_on_path", path, Message{Class: ClassUsage, Advice: "omit the path {path}"})
	TagRefused = define1("tag_refused", folder, Message{Advice: "see `lockstep history tags {folder}`"})
	TagExists  = define2("tag_exists", folder, text("tag"), Message{
		Advice: "choose another name, or run `lockstep history tag --delete {tag:plain} {folder}` first",
	})
	DeletionNotCommitted = define2("deletion_not_committed", folder, path, Message{
		Advice: "see `lockstep why {path:plain}`; to undo held or local-only deletions, run `lockstep folder revert {folder}`",
	})
	NotDeleted = define1("not_deleted", path, Message{
		Advice: "`lockstep undo {path:plain}` takes back its last change; " +
			"for an earlier version, see `lockstep log {path:plain}` and use `lockstep restore` or `lockstep rollback`",
	})
	UndeleteObstructed = define("undelete_obstructed", Message{
		Advice: "move that file away, or get a copy with `lockstep restore`",
	})
	// target: PATH@REV before the change.
	UndoTooLarge = define1("undo_too_large", text("target"), Message{
		Advice: "undo one subdirectory at a time, or run `lockstep rollback {target:plain}`, " +
			"which also takes back later changes",
	})
	PathWasDeleted   = define1("path_was_deleted", text("target"), Message{Advice: "the previous version is {target:argument}"})
	PathIsGone       = define1("path_is_gone", text("target"), Message{Advice: "see `lockstep log {target:plain}`"})
	PathHadOtherName = define1("path_had_other_name", text("target"), Message{
		Advice: "use its earlier name, {target:argument}",
	})
	RollbackRenamed = define1("rollback_renamed", text("target"), Message{
		Advice: "roll back {target:argument} to restore it under that name",
	})
	RollbackPreviewStale = define("rollback_preview_stale", Message{
		Advice: "nothing was rolled back; preview the rollback again",
	})
	ContentOnOfflineKeeper = define2("content_on_offline_keeper", nodes, text("committer"), Message{
		Advice: "{committer:plain} committed this version, but it may now be stored only on a keeper; " +
			"start {nodes:or} and try again",
	})
	ContentInBackup = define1("content_in_bucket", text("committer"), Message{
		Advice: "{committer:plain} committed this version, but it may now be stored only in a backup; see `lockstep backup ls`",
	})
	AuthorRemoved = define1("author_removed", text("committer"), Message{
		Advice: "{committer:plain} committed this version but is no longer a member",
	})
	AuthorIsSelf = define("author_is_self", Message{
		Advice: "this machine committed this version; run `lockstep history verify` to check for corruption",
	})
	AuthorOnline = define1("author_online", text("committer"), Message{
		Advice: "{committer:plain} committed this version and is online; try again shortly, or run the command on that machine",
	})
	AuthorOffline = define1("author_offline", text("committer"), Message{
		Advice: "{committer:plain} committed this version; start that machine and try again",
	})
	ContentOnPausedMachine = define2("content_on_paused_machine", folder, nodes, Message{
		Advice: "run `lockstep folder resume {folder}` on {nodes:or} and try again",
	})
)

// Failures of setting up the web site on the sync port.
var (
	PublicHostInvalid = define("public_host_invalid", Message{
		Class: ClassUsage,
		Advice: "give a name such as files.example.com, which you can get from a dynamic DNS service; " +
			"for your home network only, run `lockstep public on --lan`",
	})
	PublicAddressUnconfirmed = define("public_address_unconfirmed", Message{
		Class: ClassUsage,
		Advice: "use a name from a dynamic DNS service, which follows your address when it changes, " +
			"or pass --fixed-address if it never does",
	})
	PublicTermsNotAccepted = define1("public_terms_not_accepted", text("url"), Message{
		Class:  ClassUsage,
		Advice: "read {url:plain} and pass --agree-tos",
	})
)

// Failures of commands that prune, purge, verify, back up or use a backup.
var (
	DataUnreadable = define("data_unreadable", Message{
		Advice: "try again, or run `lockstep history verify` to find the unreadable data",
	})
	ChunkListMissing = define1("chunk_list_missing", text("peers"), Message{
		Advice: "it will be repaired automatically from any member that has it ({peers:plain}); " +
			"if none does, run `lockstep history gc --accept-loss`",
	})
	HistoryBeingRead = define("history_being_read", Message{
		Advice: "try again when the restore, cat, bisect or backup on that machine has finished",
	})
	HolderUnresponsive = define1("holder_unresponsive", node, Message{
		Advice: "start that machine or, if it is gone for good, run `lockstep machine rm {node:plain}` first",
	})
	RepairPossible   = define("repair_possible", Message{Advice: "it will be repaired automatically; try again in a minute"})
	StoreQuarantined = define1("store_quarantined", path, Message{
		Advice: "remove {path:plain} once you no longer need anything from it",
	})
	FolderNotCompared = define1("folder_not_compared", folder, Message{
		Advice: "try again when `lockstep status {folder}` shows that it is in sync",
	})
	TrialPolicy = define2("trial_policy", folder, text("policy"), Message{
		Class:  ClassUsage,
		Advice: "set it first with `lockstep folder set {folder} retention={policy:plain}`",
	})
	PurgeWholeFolder = define1("purge_whole_folder", folder, Message{
		Class: ClassUsage,
		Advice: "name a path in it, or run `lockstep folder rm {folder} --everywhere` and then `lockstep folder destroy " +
			"{folder}`",
	})
	PurgeNoHistory   = define1("purge_no_history", folder, Message{Advice: "see `lockstep ls --deleted -R {folder}`"})
	PurgeStillExists = define("purge_still_exists", Message{
		Advice: "delete it or move it out of the folder first, or use --keep-current to purge only earlier content",
	})
	PreviewStale         = define("preview_stale", Message{Advice: "nothing was erased; try again"})
	UnknownRemovedFolder = define("unknown_removed_folder", Message{Advice: "use an ID from `lockstep folder ls --removed`"})
	RestoredNameTaken    = define("restored_name_taken", Message{Advice: "choose a new name with --as"})
	BackupExists         = define1("remote_exists", text("backup"), Message{
		Advice: "choose another, or run `lockstep backup rm {backup:plain}` first",
	})
	UnknownBackup     = define("unknown_remote", Message{Advice: "run the command on the machine that `lockstep backup ls` shows"})
	BackupHasOnlyCopy = define1("remote_has_only_copy", folder, Message{
		Advice: "run `lockstep folder set {folder} history=full` and `lockstep wait {folder} --copies 2` on a machine with " +
			"enough space, or use --force",
	})
	BackupIsOnlyCopy = define1("remote_is_only_copy", text("backup"), Message{
		Advice: "if this server has room for the files, run `lockstep backup add {backup:plain} --only-copy=false`, and try again " +
			"when it has fetched them; otherwise add another backup that is always reachable, and wait until it is current",
	})
	BackupTestFailed = define("backup_test_failed", Message{
		Advice: "try again when `lockstep backup ls` shows that the backup is current",
	})
	RecoverWrongKey    = define("recover_wrong_key", Message{Advice: "use the key that was shown when this backup was added"})
	RecoverUnreachable = define("recover_unreachable", Message{
		Advice: "check the network and the address of the server, and try again",
	})
	RecoverDenied = define("recover_denied", Message{
		Advice: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; if they only allow reading, add --read-only",
	})
	RecoverNoBucket = define("recover_no_bucket", Message{
		Advice: "check the name of the bucket and the address of its server",
	})
	RecoverBackupChanged = define("recover_bucket_changed", Message{
		Advice: "its cluster wrote it during the download; join that cluster, or add --read-only",
	})
	RecoverNotFound      = define("recover_not_found", Message{Advice: "check the location, and that its disk is plugged in"})
	RecoverTooEarly      = define("recover_too_early", Message{Advice: "give --before a later time; --list shows all snapshots"})
	RecoverNoDirectory   = define("recover_no_directory", Message{Advice: "choose a directory for the folders with --to"})
	RecoverClusterExists = define("recover_cluster_exists", Message{
		Advice: "on one of them, run `lockstep recover` if the server is lost, and then `lockstep invite`; " +
			"or switch them off to recover from the backup anyway, or add --read-only to test the recovery",
	})
	BackupOfOtherCluster = define("bucket_of_other_cluster", Message{
		Advice: "choose another location, or recover that cluster with `lockstep backup recover`",
	})
	BucketProfileInvalid = define("bucket_profile_invalid", Message{
		Advice: "check AWS_PROFILE and the ~/.aws files of the daemon's user",
	})
	BackupEmpty = define("bucket_empty", Message{
		Advice: "check the URL, and give a recovery key only for a location that is already in use",
	})
	BackupMisplaced   = define("remote_misplaced", Message{Advice: "choose a directory on another disk"})
	DirectoryUnusable = define("directory_unusable", Message{
		Advice: "check that the disk is plugged in and has room, and that the directory exists and may be written",
	})
	NoRoomForBackup = define("no_room_for_remote", Message{Advice: "free some space there or raise its quota, and try again"})
	BackupUnusable  = define("bucket_unusable", Message{Advice: "check the URL, --endpoint and --region"})
	RescueFailed    = define("rescue_failed", Message{
		Advice: "the backup is unchanged; try again, or keep it and back up elsewhere with `lockstep backup add NAME LOCATION`",
	})
)

// Failures of commands that add, configure or change a folder.
var (
	UnknownFolder    = define("unknown_folder", Message{Advice: "see `lockstep folder ls`"})
	DirectoryMissing = define("directory_missing", Message{
		Advice: "create the directory first, or use `lockstep up PATH`, which creates it; --name selects the folder to sync",
	})
	FolderNameTaken = define("folder_name_taken", Message{Advice: "see `lockstep folder ls`; choose another name with --name"})
	FilesMayBeOld   = define("files_may_be_old", Message{
		Advice: "move outdated files away, then choose --prefer cluster (your versions go to history), " +
			"mine (yours win) or both (create conflict copies); files that exist only here are synced in each case",
	})
	FilesDiffer = define("files_differ", Message{
		Advice: "if this is the right directory, choose --prefer cluster (your versions go to history), " +
			"mine (the cluster's stay in history) or both (create conflict copies)",
	})
	IgnoreFileChanged  = define("ignore_file_changed", Message{Advice: "load it again and repeat your edit"})
	InvalidIgnoreRules = define("invalid_ignore_rules", Message{
		Class:  ClassUsage,
		Advice: "correct the rules and save them again",
	})
	RootUnavailable        = define1("root_unavailable", path, Message{Advice: "check that {path:plain} is available"})
	StignoreUntranslatable = define("stignore_untranslatable", Message{
		Advice: "nothing was synced; correct or remove that rule, and add the folder again",
	})
	IgnoreFileNotRegular  = define("ignore_file_not_regular", Message{Advice: "remove it, or replace it with a regular file"})
	IgnoreFileNotEditable = define("ignore_file_not_editable", Message{Advice: "change it in a text editor"})
	RemoveNotLocal        = define("remove_not_local", Message{Advice: "use --everywhere to remove it from all machines"})
	HistoryNotMoved       = define("history_not_moved", Message{
		Advice: "free space there, wait until another machine or a backup has the history, " +
			"or use --everywhere if no machine needs the folder",
	})
	DirectoryNotMoved = define("directory_not_moved", Message{
		Advice: "move the directory first; this command only records its new location",
	})
	WrongDirectory = define("wrong_directory", Message{
		Advice: "move the hidden .lockstep directory too; " +
			"to sync a different directory, use `lockstep folder rm` and `lockstep folder add`",
	})
	DirectoryReadOnly = define("directory_read_only", Message{
		Advice: "repeat the command with --mode send to add it as send-only, or make it writable",
	})
	FolderReadOnly = define1("folder_read_only", folder, Message{
		Advice: "if it is writable now, run `lockstep folder rm {folder}` and add it again",
	})
	FolderPaused      = define1("folder_paused", folder, Message{Advice: "resume it with `lockstep folder resume {folder}`"})
	ForgetWholeFolder = define1("forget_whole_folder", folder, Message{
		Advice: "`lockstep folder rm {folder}` stops syncing it here",
	})
	UnknownSetting = define1("unknown_setting", list("settings"), Message{
		Class:  ClassUsage,
		Advice: "valid settings are {settings:plain}",
	})
	SettingsNotLocal = define1("settings_not_local", folder, Message{
		Advice: "add it with `lockstep folder add PATH --name {folder}`",
	})
	NeedsRoot = define("needs_root", Message{
		Advice:    "run this machine as root, or leave the setting off to sync everything except owners and privileged attributes",
		OnWindows: "leave the setting off, because Windows cannot sync owners and privileged attributes",
	})
	ExcludedNotStored = define1("excluded_not_stored", folder, Message{
		Advice: "do not delete excluded files until `lockstep status` shows that folder {folder:quoted} is syncing again",
	})
	NotHeldElsewhere = define1("not_held_elsewhere", folder, Message{
		Advice: "sync the whole folder on another machine first, or run `lockstep folder set {folder} history=full` there",
	})
	HolderUnavailable = define1("holder_unavailable", folder, Message{
		Advice: "try again when `lockstep status` shows that {folder} is syncing there",
	})
	HolderBehind = define1("holder_behind", folder, Message{
		Advice: "try again when `lockstep status` shows that the history of {folder} is stored there",
	})
	FewerCopies       = define("fewer_copies", Message{Advice: "add a machine or a backup first, or accept that with --yes"})
	SendOnlySelection = define1("send_only_selection", folder, Message{
		Advice: "run `lockstep folder set {folder} mode=both` first",
	})
	FreeUnfinished   = define("free_unfinished", Message{Advice: "nothing was lost; run `lockstep folder free` again to finish"})
	InvalidSetting   = define1("invalid_setting", text("advice"), Message{Class: ClassUsage, Advice: "{advice:worded}"})
	FolderOrFileName = define2("folder_or_file_name", folder, path, Message{
		Advice: "see `lockstep folder ls`; for a file of that name, write `./{folder}:{path}`",
	})
	PendingFilesDiffer = define("pending_files_differ", Message{
		Advice: "if this is the right directory, run `lockstep folder add` on it with --prefer both, mine or cluster; " +
			"otherwise give it another --name",
	})
	PendingAlready = define1("pending_already", folder, Message{
		Advice: "to add it with another path or mode, run `lockstep folder rm {folder}` first",
	})
	PendingNameTaken = define1("pending_name_taken", unworded(folder), Message{
		Advice: "adding the directory again merges the two; to keep them apart, give it another --name",
	})
	ForgetNotIgnored = define1("forget_not_ignored", text("rule"), Message{
		Advice: "add the line {rule:plain} to .lockstepignore at the folder's root first",
	})
	ForgetRuleNotCommitted = define("forget_rule_not_committed", Message{Advice: "wait for that file to sync, then try again"})
	TransactionNotBegun    = define("transaction_not_begun", Message{Advice: "the command was not run"})
	TransactionTimedOut    = define("transaction_timed_out", Message{
		Class:  ClassTimeout,
		Advice: "the command was not run; try a longer --timeout",
	})
	WaitTimedOut = define2("wait_timed_out", folder, cause, Message{
		Class: ClassTimeout,
		Text:  "timed out waiting for folder \"{folder}\": {cause:it}",
	})
)

const useOtherRelayPort = "use --listen :8443, which is enough for syncing but not for links"

const reachOneMember = "this machine must be able to connect to one member; " +
	"check that it is running and that its firewall allows the port; " +
	"if it is a cloud server or behind port forwarding, " +
	"run `lockstep machine set NAME address=PUBLIC-HOST:PORT` on it and create a new invite; " +
	"if only this machine accepts connections, " +
	"run `lockstep up` here and its join command on the other machine"

// Failures of commands that join a cluster or change its members.
var (
	InvalidAddress = define("invalid_address", Message{
		Class:  ClassUsage,
		Advice: "for example, nas.example.com:7417 or [2001:db8::1]:7417",
	})
	JoinUnconfirmed = define("join_unconfirmed", Message{
		Advice: "to finish, run the same command or `lockstep service daemon` before the token expires",
	})
	JoinUnavailable = define("join_unavailable", Message{
		Class:  ClassNoQuorum,
		Advice: "nothing was changed and the token is still valid",
		Retry:  true,
	})
	JoinUndecided = define1("join_undecided", path, Message{
		Class: ClassNoQuorum,
		Advice: "this machine will be admitted when enough machines are online, unless the token expires first; " +
			"to finish, run the same command again with the same home directory ({path:plain})",
	})
	CopyNotAdmitted = define1("copy_not_admitted", cause, Message{
		Class:  ClassNoQuorum,
		Text:   "the other machines cannot be reached, or too few of them are online to admit this one",
		Advice: "your files are untouched; run the command again when they are on",
	})
	JoinIncompatible = define("join_incompatible", Message{Advice: "install the same version of Lockstep on every machine"})
	JoinUnreachable  = define("join_unreachable", Message{
		Advice:  reachOneMember,
		OnMacOS: AdviceLocalNetwork + "; " + reachOneMember,
	})
	TokenNotValid = define("token_not_valid", Message{
		Advice: "a token works once and then expires; run `lockstep invite` on the other machine to get a new one",
	})
	InviterRemoved = define("inviter_removed", Message{
		Advice: "run `lockstep invite` on a machine that is still in the cluster (`lockstep machine ls`)",
	})
	JoinTimedOut = define1("join_timed_out", path, Message{
		Class: ClassTimeout,
		Advice: "the machine may have been admitted; " +
			"to finish, run the same command again with the same home directory ({path:plain})",
	})
	InAnotherCluster = define("in_another_cluster", Message{
		Advice: "to add the other machine to this cluster, run `lockstep invite` here and join there; " +
			"to move this machine, first remove the other members with `lockstep machine rm`, " +
			"or with `lockstep recover` if they are gone; to be in both clusters, use a different --home",
	})
	JoinFolderExists = define1("join_folder_exists", folder, Message{
		Advice: "to merge it, run the command again with that path; otherwise run `lockstep folder rm {folder}` first",
	})
	UnknownMember     = define1("unknown_member", list("members"), Message{Advice: "the other members are {members:plain}"})
	NodeChangeRefused = define("node_change_refused", Message{Advice: "see `lockstep machine ls`"})
	AmbiguousNode     = define("ambiguous_node", Message{
		Class:  ClassUsage,
		Advice: "choose one by its ID, or by a longer prefix of it",
	})
	NotLeader         = define1("not_leader", node, Message{Advice: "run this command on the leader, {node:plain}"})
	RecoveryNotNeeded = define("recovery_not_needed", Message{
		Advice: "to remove a lost machine, run `lockstep machine rm NAME`; if a stolen machine prevents that, add --remove-others",
	})
	AlreadyRecovered = define1("already_recovered", node, Message{
		Advice: "leave both machines on for a minute; if the lost machine was stolen, run `lockstep machine rm NAME` on " +
			"{node}; only if {node} itself was stolen, " +
			"run `lockstep recover --i-know-the-others-are-gone --remove-others` here",
	})
	RecoveryBehind = define1("recovery_behind", node, Message{
		Advice: "nothing was changed; try again, or recover on {node:plain} instead",
	})
	UnknownInvite     = define("unknown_invite", Message{Advice: "`lockstep invite ls` lists the unused ones"})
	InviteAlreadyUsed = define1("invite_already_used", node, Message{
		Advice: "to shut that machine out, run `lockstep machine rm {node:plain}`",
	})
	NothingToRejoin = define("nothing_to_rejoin", Message{
		Advice: "see `lockstep status`; if it was removed or has removed the others, " +
			"run `lockstep machine join TOKEN` with a new invite",
	})
	RejoinUnreachable = define1("rejoin_unreachable", nodes, Message{Advice: "try again when this machine can connect to {nodes:or}"})
	RejoinNoQuorum    = define1("rejoin_no_quorum", nodes, Message{
		Class:  ClassNoQuorum,
		Advice: "switch more of them on; or, to continue with this machine's history, run `lockstep machine rejoin` on {nodes:all}",
	})
	RejoinNeedsInvite = define1("rejoin_needs_invite", nodes, Message{
		Advice: "run `lockstep invite` on {nodes:or} and `lockstep machine join TOKEN` here, which keeps your files and edits",
	})
	RemoveSelf = define("remove_self", Message{
		Class:  ClassUsage,
		Advice: "run this command on another machine, or `lockstep machine leave` here",
	})
	LeaveCutOff = define("leave_cut_off", Message{
		Advice: "try again when `lockstep status` shows it in sync with them, or use --force to leave without telling them",
	})
	NodeHasOnlyCopy = define("node_has_only_copy", Message{
		Advice: "another machine must be online and have the whole folder, which `lockstep status` shows; " +
			"there, run `lockstep folder keep PATH` if it has freed a directory, " +
			"or `lockstep folder set FOLDER mode=both` if it is send-only; " +
			"or use --force, which deletes no files and leaves the history on the machines that store it",
	})
	LeaveLastMachine = define("leave_last_machine", Message{
		Advice: "add another machine with `lockstep invite` first, or use --force to end the cluster; " +
			"your files stay where they are",
	})
	NodeMakesSoleBackup = define("node_makes_sole_backup", Message{
		Advice: "first move the backup: on another server, run `lockstep backup add NAME LOCATION --only-copy`, and enter its recovery key",
	})
	NodeStoresOnlyCopy = define1("node_stores_only_copy", node, Message{
		Advice: "first sync those folders on another machine, or make one a server with " +
			"`lockstep machine set NAME server=true`, and leave {node:plain} on until that machine has the files; " +
			"or use --force, and lose the files that no backup has",
	})
	NodeHasOnlyHistory = define1("node_has_only_history", node, Message{
		Advice: "try again while {node:plain} and the other keepers are online (a keeper needs history=full, " +
			"or history=auto without only=), or use --force to remove it anyway and lose those versions",
	})
	StillVoter = define("still_voter", Message{
		Class:  ClassTimeout,
		Advice: "try again in a few seconds; `lockstep machine ls` shows the voters",
	})
	OnlyServerLeads = define1("only_server_leads", node, Message{
		Advice: "to let the others add to history while it is off, first run `lockstep machine set {node:plain} server=false`",
	})
	StillCommitting = define("still_committing", Message{
		Advice: "run `lockstep folder pause` on it and try again, or use --force to remove it anyway",
	})
	NoReplacementVoter = define("no_replacement_voter", Message{
		Advice: "start another machine, or let one vote with `lockstep machine set NAME vote=auto`; see `lockstep machine ls`",
	})
	UpgradeTooEarly = define1("upgrade_too_early", nodes, Message{
		Advice: "start the new version on {nodes:any} first; nothing was changed",
	})
	UpgradeUnfinished = define("upgrade_unfinished", Message{
		Advice: "run `lockstep machine upgrade finish`, which first says what that means for your other machines",
	})
	TokenMalformed  = define("token_malformed", Message{Advice: "copy the whole token that `lockstep invite` printed"})
	TokenIsForShare = define("token_is_for_share", Message{Advice: "accept it with `lockstep share accept TOKEN PATH`"})
	NoLongerMember  = define("no_longer_member", Message{
		Advice: "your files are untouched, but changes made here are no longer synced",
	})
	CommitNotProposed = define("commit_not_proposed", Message{
		Class:  ClassNoQuorum,
		Advice: "nothing was changed",
		Retry:  true,
	})
	CommitUnconfirmed = define1("commit_unconfirmed", text("advice"), Message{
		Class:  ClassNoQuorum,
		Advice: "{advice:plain}; see `lockstep machine ls`",
	})
	NodeRepairing = define("node_repairing", Message{Class: ClassNoQuorum, Advice: "see `lockstep status` for progress"})
)

// Failures of commands for a folder that someone else shares.
var (
	AcceptRefused     = define("accept_refused", Message{Advice: "ask the owner for a new invitation"})
	AcceptUnreachable = define("accept_unreachable", Message{
		Advice: "one of the owner's machines must be running, and reachable from this network; the invitation is still valid",
	})
	AcceptUndecided = define("accept_undecided", Message{Advice: "run the same command again"})
	OnlyOwner       = define("only_owner", Message{})
	GuestReadOnly   = define("guest_read_only", Message{
		Advice: "ask the owner for write access, or get a copy with `lockstep restore`",
	})
	ContentAtOwner = define1("content_at_owner", folder, Message{
		Advice: "only the owner's machines have this version; see `lockstep status {folder}`",
	})
)

// Failures to set up a home directory, or to reach its daemon.
var (
	HomeHasNoNode = define("home_has_no_node", Message{
		Advice: "run `lockstep up` to create a cluster or `lockstep up --join TOKEN` to join one",
	})
	HomeTooOld = define("home_too_old", Message{
		Advice: "run `lockstep up`, which converts it and keeps its history",
	})
	HomeTooNew = define("home_too_new", Message{
		Advice: "install the version that last used it, or a later one; nothing was changed",
	})
	HomeHasNode = define("home_has_node", Message{
		Advice: "run `lockstep service daemon`, or choose another directory with --home",
	})
	HomePartlyRestored = define("home_partly_restored", Message{
		Advice: "run `lockstep backup recover` again, or remove the directory",
	})
	HomeUnusable        = define("home_unusable", Message{Advice: "choose an empty or new directory with --home"})
	HomeLocked          = define("home_locked", Message{Advice: "stop it first, or choose another directory with --home"})
	LocationsUnreadable = define("locations_unreadable", Message{
		Advice: "if it is corrupt, remove it and run `lockstep folder add` for each folder (your files are not affected)",
	})
	SettingUnusable = define("setting_unusable", Message{
		Advice: "change it with `lockstep config set KEY VALUE` or `lockstep config unset KEY`",
	})
	ListenFailed     = define("listen_failed", Message{Advice: "choose another address with --listen"})
	HomeMissing      = define("home_missing", Message{Advice: "set it up with `lockstep up PATH`; if it was set up before, put that directory back if you can"})
	DaemonNotRunning = define("daemon_not_running", Message{
		Advice: "start it with `lockstep up --detach`, or as a service with `lockstep service install`",
	})
	DaemonUnresponsive = define("daemon_unresponsive", Message{
		Class:  ClassTimeout,
		Advice: "run `lockstep status` to check that enough machines are online",
	})
	// NotSetUp is the answer of a daemon whose machine belongs to no cluster.
	NotSetUp = define("not_set_up", Message{
		Class:  ClassNotRunning,
		Text:   "this machine is not set up yet",
		Advice: "run `lockstep ui` or `lockstep up PATH`",
	})
	UIOff = define("ui_off", Message{Advice: "run `lockstep config unset ui_listen` and `lockstep restart`"})
)

// Failures of commands that run or use a relay.
var (
	RelayTokenMalformed = define("relay_token_malformed", Message{
		Class:  ClassUsage,
		Advice: "copy the whole line that `lockstep relay token` prints on the relay",
	})
	RelayNotFound = define("relay_not_found", Message{
		Advice: "check that the relay is running and that its firewall lets that TCP port in; " +
			"if the address is wrong, start the relay with --advertise and use its new token",
	})
	RelayPortPrivileged = define("relay_port_privileged", Message{
		Advice: "run `sudo systemctl enable --now lockstep-relay` if you installed a package, " +
			"or " + useOtherRelayPort,
		OnWindows: useOtherRelayPort,
		OnMacOS:   useOtherRelayPort,
	})
	RelayCannotListen = define("relay_cannot_listen", Message{
		Advice: "choose another HOST:PORT with --listen; if the relay is already running, see `lockstep relay token`",
	})
	NoRelayHere = define("no_relay_here", Message{
		Advice: "run this where `lockstep relay serve` runs, as the same user and with the same --home",
	})
	RelayOfOtherUser = define("relay_of_other_user", Message{
		Advice:    "run the command again with sudo",
		OnWindows: "run the command again as the user who runs the relay",
	})
)

// Failures of commands that create, change or accept shares.
var (
	ShareHasFiles = define("share_has_files", Message{
		Advice: "choose a new directory, or use --yes to allow that; the invitation is still valid",
	})
	ShareInPlace = define1("share_in_place", folder, Message{
		Text: "that directory is already the shared folder {folder}",
		Advice: "choose another directory, or run `lockstep folder rm {folder}` and accept again; " +
			"your files stay, and if the invitation is for the same folder, only your own changes are sent",
	})
	AcceptJoinToken = define("accept_join_token", Message{
		Class: ClassUsage,
		Advice: "ask the owner for an invitation from `lockstep share add`, or if the machines are all yours, " +
			"use `lockstep up --join`",
	})
	NoSuchGuest    = define("no_such_guest", Message{Advice: "see `lockstep share ls`"})
	GuestNameTaken = define("guest_name_taken", Message{Advice: "choose another name"})
	GuestExists    = define2("guest_exists", folder, text("share"), Message{
		Advice: "each machine needs its own name; " +
			"to change this guest's rights, run `lockstep share set {folder} {share:plain}`, or to invite it again, " +
			"run `lockstep share rm {folder} {share:plain}` first",
	})
	ShareNameInUse = define2("share_name_in_use", folder, text("share"), Message{
		Advice: "choose another name, or first run `lockstep share rm {folder} {share:plain}`",
	})
	GatewayOff = define("gateway_off", Message{
		Text: "none of your machines serves links and WebDAV logins now",
		Advice: "on one that stays on, run `lockstep public on HOST`, or `lockstep public on --lan` for your " +
			"home network only; if you have done so, see `lockstep public status` there",
	})
	NoUploadDirectory = define1("no_upload_directory", text("target"), Message{
		Advice: "create that directory first; if it exists, `lockstep why {target:plain}` says why it does not sync",
	})
	GuestNeedsFolder = define2("guest_needs_folder", folder, text("share"), Message{
		Class: ClassUsage,
		Advice: "add --webdav to share only that directory, which then opens in a browser; " +
			"or share all of the folder with `lockstep share add {folder} {share:plain}`",
	})
	NoTrustedSite = define("no_trusted_site", Message{
		Advice: "on a machine that stays on, run `lockstep public on HOST`, " +
			"or `lockstep public on --lan` for your home network only",
	})
	DeviceExists = define1("device_exists", text("device"), Message{
		Advice: "to change its folders, run `lockstep device rm {device:plain}`, which also ends its links, " +
			"and pair it again; otherwise choose another name",
	})
	NoSuchDevice      = define("no_such_device", Message{Advice: "see `lockstep device ls`"})
	DeviceRightsFixed = define("device_rights_fixed", Message{
		Advice: "to choose other rights, run `lockstep device rm NAME` and pair it again",
	})
	WrongPairingCode = define("wrong_pairing_code", Message{
		Advice: "for a new one, run `lockstep device add NAME` on one of your machines",
	})
	TooManyLinks = define("too_many_links", Message{
		Advice: "on one of your machines, revoke some with `lockstep share rm FOLDER NAME`",
	})
	LinkTooEarly = define1("link_too_early", folder, Message{
		Advice: "check the path, and try again after `lockstep wait {folder}`",
	})
)
