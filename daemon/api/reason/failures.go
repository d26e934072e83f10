package reason

// The codes in this file are for an Error. Their advice may name commands and flags.

// Failures that have no advice of their own.
var (
	Failed         = failure("failed", ClassFailed, "")
	InvalidRequest = failure("invalid_request", ClassUsage, "")
	TimedOut       = failure("timed_out", ClassTimeout, "")
	// Explained takes the advice of its Cause.
	Explained = failure("explained", ClassFailed, "{cause:hint}")
)

// Failures of commands that read or rewind history.
var (
	InvalidBucketCount = failure("invalid_bucket_count", ClassUsage,
		"use a number from 1 to {count:plain}")
	InvalidSampleSize = failure("invalid_sample_size", ClassUsage,
		"use a number from 0 to {count:plain}")
	InvalidTimeRange = failure("invalid_time_range", ClassUsage,
		"choose a start before the end, and at most 200 years before it")
	InvalidCursor = failure("invalid_cursor", ClassUsage,
		"start again without a cursor")
	UnknownAlert = failure("unknown_alert", ClassFailed,
		"see `lockstep alerts`")
	UnknownConflict = failure("unknown_conflict", ClassFailed,
		"see `lockstep conflicts --all`")
	ConflictNotResolvable = failure("conflict_not_resolvable", ClassFailed,
		"see `lockstep conflicts show {detail:plain}`")
	ConflictChanged = failure("conflict_changed", ClassFailed,
		"review it again with `lockstep conflicts show {detail:plain}`")
	EditUnavailable = failure("edit_unavailable", ClassFailed,
		"try again later, name fewer paths, or use `lockstep restore` to copy what is available")
	EditNeedsMachine = failure("edit_needs_machine", ClassFailed,
		"the folder's history is stored on {nodes}; try again when {nodes:any} can be reached, "+
			"or use `lockstep restore` to copy what is available")
	NotInHistory = failure("not_in_history", ClassFailed,
		"see `lockstep log {detail:plain}`")
	ContentPurged = failure("content_purged", ClassFailed,
		"see `lockstep history purge --list {folder}`")
	UnknownSave = failure("unknown_save", ClassFailed,
		"it may be queued on another machine, or another machine committed the same change first; "+
			"see `lockstep log {folder}`")
	UnknownCheckpoint = failure("unknown_checkpoint", ClassFailed,
		"see `lockstep history checkpoints`; each machine has its own")
	NotInCheckpoint = failure("not_in_checkpoint", ClassFailed,
		"`lockstep history checkpoints` shows the folders of each")
	FailedInCheckpoint = failure("failed_in_checkpoint", ClassFailed,
		"see `lockstep log FOLDER --checkpoint {detail:plain}`, or try another from `lockstep history checkpoints`")
	MayBeInCheckpoint = failure("may_be_in_checkpoint", ClassFailed,
		"if it was erased recently, this machine may still have it: see `lockstep history checkpoints`")
	ContentNotInCheckpoint = failure("content_not_in_checkpoint", ClassFailed,
		"run `lockstep history checkpoints` on your other machines")
	ContentNotLocal = failure("content_not_local", ClassFailed,
		"this machine has stopped syncing and cannot fetch it; see `lockstep status`")
	NotAFile = failure("not_a_file", ClassFailed,
		"specify a file, or use `lockstep restore` for a directory")
	UnknownRevisionName = failure("unknown_revision_name", ClassFailed,
		"see `lockstep history tags {folder}`; a revision is a number, head, head~N, a tag, or a time such as \"2h ago\"")
	AmbiguousTime = failure("ambiguous_time", ClassFailed,
		"choose one of these revisions by number")
	PathNeverTracked = failure("path_never_tracked", ClassFailed,
		"check that path, which is shown relative to the folder's root; `lockstep ls {folder}` lists what is there")
	RollbackNotSent = failure("rollback_not_sent", ClassFailed,
		"roll it back on a machine that sends changes to this folder")
	RollbackParentChanged = failure("rollback_parent_changed", ClassFailed,
		"roll back {path:argument} instead")
	RollbackIncomplete = failure("rollback_incomplete", ClassFailed,
		"roll back the other paths individually, or use `lockstep restore` to recover what is available")
	TagOnPath = failure("tag_on_path", ClassUsage,
		"omit the path {path}")
	TagRefused = failure("tag_refused", ClassFailed,
		"see `lockstep history tags {folder}`")
	TagExists = failure("tag_exists", ClassFailed,
		"choose another name, or run `lockstep history tag --delete {detail:plain} {folder}` first")
	DeletionNotCommitted = failure("deletion_not_committed", ClassFailed,
		"see `lockstep why {path:plain}`; to undo held or local-only deletions, run `lockstep folder revert {folder}`")
	NotDeleted = failure("not_deleted", ClassFailed,
		"`lockstep undo {path:plain}` takes back its last change; "+
			"for an earlier version, see `lockstep log {path:plain}` and use `lockstep restore` or `lockstep rollback`")
	UndeleteObstructed = failure("undelete_obstructed", ClassFailed,
		"move that file away, or get a copy with `lockstep restore`")
	// The Detail of UndoTooLarge is PATH@REV before the change.
	UndoTooLarge = failure("undo_too_large", ClassFailed,
		"undo one subdirectory at a time, or run `lockstep rollback {detail:plain}`, "+
			"which also takes back later changes")
	PathWasDeleted = failure("path_was_deleted", ClassFailed,
		"the previous version is {detail:argument}")
	PathIsGone = failure("path_is_gone", ClassFailed,
		"see `lockstep log {detail:plain}`")
	PathHadOtherName = failure("path_had_other_name", ClassFailed,
		"use its earlier name, {detail:argument}")
	RollbackRenamed = failure("rollback_renamed", ClassFailed,
		"roll back {detail:argument} to restore it under that name")
	RollbackPreviewStale = failure("rollback_preview_stale", ClassFailed,
		"nothing was rolled back; preview the rollback again")
	ContentOnOfflineKeeper = failure("content_on_offline_keeper", ClassFailed,
		"{detail:plain} committed this version, but it may now be stored only on a keeper; "+
			"start {nodes:or} and try again")
	ContentInBucket = failure("content_in_bucket", ClassFailed,
		"{detail:plain} committed this version, but it may now be stored only in a backup; see `lockstep backup ls`")
	AuthorRemoved = failure("author_removed", ClassFailed,
		"{detail:plain} committed this version but is no longer a member")
	AuthorIsSelf = failure("author_is_self", ClassFailed,
		"this machine committed this version; run `lockstep history verify` to check for corruption")
	AuthorOnline = failure("author_online", ClassFailed,
		"{detail:plain} committed this version and is online; try again shortly, or run the command on that machine")
	AuthorOffline = failure("author_offline", ClassFailed,
		"{detail:plain} committed this version; start that machine and try again")

	ContentOnPausedMachine = failure("content_on_paused_machine", ClassFailed,
		"run `lockstep folder resume {folder}` on {nodes:or} and try again")
)

// Failures of setting up the web site on the sync port.
var (
	PublicHostInvalid = failure("public_host_invalid", ClassUsage,
		"give a name such as files.example.com, which you can get from a dynamic DNS service; "+
			"for your home network only, run `lockstep public on --lan`")
	PublicAddressUnconfirmed = failure("public_address_unconfirmed", ClassUsage,
		"use a name from a dynamic DNS service, which follows your address when it changes, "+
			"or pass --fixed-address if it never does")
	PublicTermsNotAccepted = failure("public_terms_not_accepted", ClassUsage,
		"read {detail:plain} and pass --agree-tos")
)

// Failures of commands that prune, purge, verify, back up or use a bucket.
var (
	DataUnreadable = failure("data_unreadable", ClassFailed,
		"try again, or run `lockstep history verify` to find the unreadable data")
	ChunkListMissing = failure("chunk_list_missing", ClassFailed,
		"it will be repaired automatically from any member that has it ({detail:plain}); "+
			"if none does, run `lockstep history gc --accept-loss`")
	HistoryBeingRead = failure("history_being_read", ClassFailed,
		"try again when the restore, cat, bisect or backup on that machine has finished")
	HolderUnresponsive = failure("holder_unresponsive", ClassFailed,
		"start that machine or, if it is gone for good, run `lockstep machine rm {nodes:plain}` first")
	RepairPossible = failure("repair_possible", ClassFailed,
		"it will be repaired automatically; try again in a minute")
	StoreQuarantined = failure("store_quarantined", ClassFailed,
		"remove {path:plain} once you no longer need anything from it")
	LogNotCaughtUp = failure("log_not_caught_up", ClassTimeout,
		"try again when `lockstep status` shows that it is in sync")
	FolderNotCompared = failure("folder_not_compared", ClassFailed,
		"try again when `lockstep status {folder}` shows that it is in sync")
	PruneNotLocal = failure("prune_not_local", ClassFailed,
		"apply its retention policy on a machine that syncs it")
	TrialPolicy = failure("trial_policy", ClassUsage,
		"set it first with `lockstep folder set {folder} retention={detail:plain}`")
	PurgeWholeFolder = failure("purge_whole_folder", ClassUsage,
		"name a path in it, or run `lockstep folder rm {folder} --everywhere` and then `lockstep folder destroy "+
			"{folder}`")
	PurgeNoHistory = failure("purge_no_history", ClassFailed,
		"see `lockstep ls --deleted -R {folder}`")
	PurgeStillExists = failure("purge_still_exists", ClassFailed,
		"delete it or move it out of the folder first, or use --keep-current to purge only earlier content")
	PurgeCopyExists = failure("purge_copy_exists", ClassFailed,
		"purge that path instead")
	CheckpointsChanged = failure("checkpoints_changed", ClassFailed,
		"nothing was dropped; look at `lockstep history checkpoints` and try again")
	PurgePreviewStale = failure("purge_preview_stale", ClassFailed,
		"nothing was purged; try again")
	UnknownRemovedFolder = failure("unknown_removed_folder", ClassFailed,
		"see `lockstep folder ls --removed`")
	AmbiguousRemovedFolder = failure("ambiguous_removed_folder", ClassFailed,
		"use an ID from `lockstep folder ls --removed`")
	RestoredNameTaken = failure("restored_name_taken", ClassFailed,
		"choose a new name with --as")
	RemotesNotReady = failure("remotes_not_ready", ClassTimeout,
		"see `lockstep status`")
	RemoteExists = failure("remote_exists", ClassFailed,
		"choose another, or run `lockstep backup rm {detail:plain}` first")
	TooManyRemotes = failure("too_many_remotes", ClassFailed,
		"add this one on another machine")
	UnknownRemote = failure("unknown_remote", ClassFailed,
		"run the command on the machine that `lockstep backup ls` shows")
	RemoteHasOnlyCopy = failure("remote_has_only_copy", ClassFailed,
		"run `lockstep folder set {folder} history=full` and `lockstep wait {folder} --copies 2` on a machine with "+
			"enough space, or use --force")
	BackupTestFailed = failure("backup_test_failed", ClassFailed,
		"try again when `lockstep backup ls` shows that the backup is current")
	RecoverWrongKey = failure("recover_wrong_key", ClassFailed,
		"use the key that was shown when this backup was added")
	RecoverUnreachable = failure("recover_unreachable", ClassFailed,
		"check the network and the address of the server, and try again")
	RecoverDenied = failure("recover_denied", ClassFailed,
		"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; if they only allow reading, add --read-only")
	RecoverNoBucket = failure("recover_no_bucket", ClassFailed,
		"check the name of the bucket and the address of its server")
	RecoverBucketChanged = failure("recover_bucket_changed", ClassFailed,
		"its cluster wrote it during the download; join that cluster, or add --read-only")
	RecoverNotFound = failure("recover_not_found", ClassFailed,
		"check the location, and that its disk is plugged in")
	BackupIsInside = failure("backup_is_inside", ClassFailed,
		"choose that directory instead")
	RecoverTooEarly = failure("recover_too_early", ClassFailed,
		"give --before a later time; --list shows all snapshots")
	RecoverNoDirectory = failure("recover_no_directory", ClassFailed,
		"choose a directory for the folders with --to")
	RecoverClusterExists = failure("recover_cluster_exists", ClassFailed,
		"on one of them, run `lockstep recover` if the server is lost, and then `lockstep invite`; "+
			"or switch them off to recover from the backup anyway, or add --read-only to test the recovery")
	BucketOfOtherCluster = failure("bucket_of_other_cluster", ClassFailed,
		"choose another location, or recover that cluster with `lockstep backup recover`")
	BucketProfileInvalid = failure("bucket_profile_invalid", ClassFailed,
		"check AWS_PROFILE and the ~/.aws files of the daemon's user")
	BucketEmpty = failure("bucket_empty", ClassFailed,
		"check the URL, and give a recovery key only for a location that is already in use")
	RemoteMisplaced = failure("remote_misplaced", ClassFailed,
		"choose a directory on another disk")
	DirectoryUnusable = failure("directory_unusable", ClassFailed,
		"check that the disk is plugged in and has room, and that the directory exists and may be written")
	NoRoomForRemote = failure("no_room_for_remote", ClassFailed,
		"free some space there or raise its quota, and try again")
	BucketUnusable = failure("bucket_unusable", ClassFailed,
		"check the URL, --endpoint and --region")
	RescueFailed = failure("rescue_failed", ClassFailed,
		"the backup is unchanged; try again, or keep it and back up elsewhere with `lockstep backup add NAME LOCATION`")
)

// Failures of commands that add, configure or change a folder.
var (
	UnknownFolder = failure("unknown_folder", ClassFailed,
		"see `lockstep folder ls`")
	DirectoryMissing = failure("directory_missing", ClassFailed,
		"create the directory first, or use `lockstep up PATH`, which creates it; --name selects the folder to sync")
	FolderNameTaken = failure("folder_name_taken", ClassFailed,
		"see `lockstep folder ls`; choose another name with --name")
	FilesMayBeOld = failure("files_may_be_old", ClassFailed,
		"move outdated files away, then choose --prefer cluster (your versions go to history), "+
			"mine (yours win) or both (create conflict copies); files that exist only here are synced in each case")
	FilesDiffer = failure("files_differ", ClassFailed,
		"if this is the right directory, choose --prefer cluster (your versions go to history), "+
			"mine (the cluster's stay in history) or both (create conflict copies)")
	IgnoreFileChanged = failure("ignore_file_changed", ClassFailed,
		"load it again and repeat your edit")
	InvalidIgnoreRules = failure("invalid_ignore_rules", ClassUsage,
		"correct the rules and save them again")
	RootUnavailable = failure("root_unavailable", ClassFailed,
		"check that {path:plain} is available")
	StignoreUntranslatable = failure("stignore_untranslatable", ClassFailed,
		"nothing was synced; correct or remove that rule, and add the folder again")
	IgnoreFileNotRegular = failure("ignore_file_not_regular", ClassFailed,
		"remove it, or replace it with a regular file")
	IgnoreFileTooLarge = failure("ignore_file_too_large", ClassFailed,
		"shorten it in a text editor")
	IgnoreFileNotText = failure("ignore_file_not_text", ClassFailed,
		"change it in a text editor")
	RemoveNotLocal = failure("remove_not_local", ClassFailed,
		"use --everywhere to remove it from all machines")
	HistoryNotMoved = failure("history_not_moved", ClassFailed,
		"free space there, wait until another machine or a backup has the history, "+
			"or use --everywhere if no machine needs the folder")
	DirectoryNotMoved = failure("directory_not_moved", ClassFailed,
		"move the directory first; this command only records its new location")
	WrongDirectory = failure("wrong_directory", ClassFailed,
		"move the hidden .lockstep directory too; "+
			"to sync a different directory, use `lockstep folder rm` and `lockstep folder add`")
	DirectoryReadOnly = failure("directory_read_only", ClassFailed,
		"repeat the command with --mode send to add it as send-only, or make it writable")
	FolderReadOnly = failure("folder_read_only", ClassFailed,
		"if it is writable now, run `lockstep folder rm {folder}` and add it again")
	NothingHeld = failure("nothing_held", ClassFailed,
		"see `lockstep status`")
	FolderPaused = failure("folder_paused", ClassFailed,
		"resume it with `lockstep folder resume {folder}`")
	ForgetWholeFolder = failure("forget_whole_folder", ClassFailed,
		"`lockstep folder rm {folder}` stops syncing it here")
	UnknownSetting = failure("unknown_setting", ClassUsage,
		"valid settings are {detail:plain}")
	SettingsNotLocal = failure("settings_not_local", ClassFailed,
		"add it with `lockstep folder add PATH --name {folder}`")
	NeedsRoot = failure("needs_root", ClassFailed,
		"run this machine as root, or leave the setting off to sync everything except owners and privileged attributes")
	ExcludedNotStored = failure("excluded_not_stored", ClassFailed,
		"do not delete excluded files until `lockstep status` shows that folder {folder:quoted} is syncing again")
	NotHeldElsewhere = failure("not_held_elsewhere", ClassFailed,
		"sync the whole folder on another machine first, or run `lockstep folder set {folder} history=full` there")
	HolderUnavailable = failure("holder_unavailable", ClassFailed,
		"try again when `lockstep status` shows that {folder} is syncing there")
	HolderBehind = failure("holder_behind", ClassFailed,
		"try again when `lockstep status` shows that the history of {folder} is stored there")
	FewerCopies = failure("fewer_copies", ClassFailed,
		"add a machine or a backup first, or accept that with --yes")
	SendOnlySelection = failure("send_only_selection", ClassFailed,
		"run `lockstep folder set {folder} mode=both` first")
	FreeUnfinished = failure("free_unfinished", ClassFailed,
		"nothing was lost; run `lockstep folder free` again to finish")
	InvalidSetting = failure("invalid_setting", ClassUsage,
		"{detail:worded}")
	FolderOrFileName = failure("folder_or_file_name", ClassFailed,
		"see `lockstep folder ls`; for a file of that name, write `./{folder}:{path}`")
	PendingFilesDiffer = failure("pending_files_differ", ClassFailed,
		"if this is the right directory, run `lockstep folder add` on it with --prefer both, mine or cluster; "+
			"otherwise give it another --name")
	PendingAlready = failure("pending_already", ClassFailed,
		"to add it differently, run `lockstep folder rm {folder}` first")
	PendingNameTaken = failure("pending_name_taken", ClassFailed,
		"adding the directory again merges the two; to keep them apart, give it another --name")
	PendingReceiveOnly = failure("pending_receive_only", ClassFailed,
		"to send its files, run `lockstep folder rm {folder}` and add it again")
	ForgetChanged = failure("forget_changed", ClassFailed,
		"try again with that path")
	ForgetExcluded = failure("forget_excluded", ClassFailed,
		"run the command on a machine that syncs it")
	ForgetPartlyExcluded = failure("forget_partly_excluded", ClassFailed,
		"run the command on a machine that syncs all of it")
	ForgetNotIgnored = failure("forget_not_ignored", ClassFailed,
		"add the line {detail:plain} to .lockstepignore at the folder's root first")
	ForgetRuleNotCommitted = failure("forget_rule_not_committed", ClassFailed,
		"wait for that file to sync, then try again")
	TransactionNotBegun = failure("transaction_not_begun", ClassFailed,
		"the command was not run")
	TransactionTimedOut = failure("transaction_timed_out", ClassTimeout,
		"the command was not run; try a longer --timeout")
	WaitTimedOut = declare(Failure{
		Code: "wait_timed_out", Class: ClassTimeout,
		Message: "timed out waiting for folder \"{folder}\": {cause:it}",
	})
)

// Failures of commands that join a cluster or change its members.
var (
	InvalidAddress = failure("invalid_address", ClassUsage,
		"for example, nas.example.com:7417 or [2001:db8::1]:7417")
	JoinUnconfirmed = failure("join_unconfirmed", ClassFailed,
		"to finish, run the same command or `lockstep service daemon` before the token expires")
	JoinUnavailable = declare(Failure{
		Code: "join_unavailable", Class: ClassNoQuorum, Retry: true,
		Advice: "nothing was changed and the token is still valid",
	})
	JoinUndecided = failure("join_undecided", ClassNoQuorum,
		"this machine will be admitted when enough machines are online, unless the token expires first; "+
			"to finish, run the same command again with the same home directory ({path:plain})")
	CopyNotAdmitted = declare(Failure{
		Code: "copy_not_admitted", Class: ClassNoQuorum,
		Message: "the other machines cannot be reached, or too few of them are online to admit this one",
		Advice:  "your files are untouched; run the command again when they are on",
	})
	JoinIncompatible = failure("join_incompatible", ClassFailed,
		"install the same version of Lockstep on every machine")
	JoinUnreachable = failure("join_unreachable", ClassFailed,
		"this machine must be able to connect to one member; "+
			"check that it is running and that its firewall allows the port; "+
			"if it is a cloud server or behind port forwarding, "+
			"run `lockstep machine set NAME address=PUBLIC-HOST:PORT` on it and create a new invite; "+
			"if only this machine accepts connections, "+
			"run `lockstep up` here and its join command on the other machine")
	TokenNotValid = failure("token_not_valid", ClassFailed,
		"a token works once and then expires; run `lockstep invite` on the other machine to get a new one")
	InviterRemoved = failure("inviter_removed", ClassFailed,
		"run `lockstep invite` on a machine that is still in the cluster (`lockstep machine ls`)")
	JoinTimedOut = failure("join_timed_out", ClassTimeout,
		"the machine may have been admitted; "+
			"to finish, run the same command again with the same home directory ({path:plain})")
	AlreadyJoining = failure("already_joining", ClassFailed,
		"see `lockstep status`")
	InAnotherCluster = failure("in_another_cluster", ClassFailed,
		"to add the other machine to this cluster, run `lockstep invite` here and join there; "+
			"to move this machine, first remove the other members with `lockstep machine rm`, "+
			"or with `lockstep recover` if they are gone; to be in both clusters, use a different --home")
	JoinFolderExists = failure("join_folder_exists", ClassFailed,
		"to merge it, run the command again with that path; otherwise run `lockstep folder rm {folder}` first")
	CommitPaused = failure("commit_paused", ClassFailed,
		"resume it with `lockstep folder resume {folder}`")
	UnknownMember = failure("unknown_member", ClassFailed,
		"the other members are {detail:plain}")
	NodeChangeRefused = failure("node_change_refused", ClassFailed,
		"see `lockstep machine ls`")
	AmbiguousNode = failure("ambiguous_node", ClassUsage,
		"choose one by its ID, or by a longer prefix of it")
	NotLeader = failure("not_leader", ClassFailed,
		"run this command on the leader, {nodes:plain}")
	LeadNotTransferred = failure("lead_not_transferred", ClassFailed,
		"see `lockstep machine ls`, and try again")
	RecoveryNotNeeded = failure("recovery_not_needed", ClassFailed,
		"to remove a lost machine, run `lockstep machine rm NAME`; if a stolen machine prevents that, add --remove-others")
	AlreadyRecovered = failure("already_recovered", ClassFailed,
		"leave both machines on for a minute; if the lost machine was stolen, run `lockstep machine rm NAME` on "+
			"{nodes}; only if {nodes} itself was stolen, "+
			"run `lockstep recover --i-know-the-others-are-gone --remove-others` here")
	RecoveryBehind = failure("recovery_behind", ClassFailed,
		"nothing was changed; try again, or recover on {nodes:plain} instead")
	NothingToRecover = failure("nothing_to_recover", ClassFailed,
		"run it on another machine")
	UnknownInvite = failure("unknown_invite", ClassFailed,
		"`lockstep invite ls` lists the unused ones")
	InviteAlreadyUsed = failure("invite_already_used", ClassFailed,
		"to shut that machine out, run `lockstep machine rm {nodes:plain}`")
	NothingToRejoin = failure("nothing_to_rejoin", ClassFailed,
		"see `lockstep status`; if it was removed or has removed the others, "+
			"run `lockstep machine join TOKEN` with a new invite")
	RejoinUnreachable = failure("rejoin_unreachable", ClassFailed,
		"try again when this machine can connect to {nodes:or}")
	RejoinNoQuorum = failure("rejoin_no_quorum", ClassNoQuorum,
		"switch more of them on; or, to continue with this machine's history, run `lockstep machine rejoin` on {nodes:all}")
	RejoinNeedsInvite = failure("rejoin_needs_invite", ClassFailed,
		"run `lockstep invite` on {nodes:or} and `lockstep machine join TOKEN` here, which keeps your files and edits")
	RemoveSelf = failure("remove_self", ClassUsage,
		"run this command on another machine, or `lockstep machine leave` here")
	LeaveCutOff = failure("leave_cut_off", ClassFailed,
		"try again when `lockstep status` shows it in sync with them, or use --force to leave without telling them")
	LeaveUnsent = failure("leave_unsent", ClassFailed,
		"see `lockstep status`, or use --force to leave anyway; the changes then stay only in the files here")
	NodeHasOnlyCopy = failure("node_has_only_copy", ClassFailed,
		"another machine must be online and have the whole folder, which `lockstep status` shows; "+
			"there, run `lockstep folder keep PATH` if it has freed a directory, "+
			"or `lockstep folder set FOLDER mode=both` if it is send-only; "+
			"or use --force, which deletes no files and leaves the history on the machines that store it")
	LeaveLastMachine = failure("leave_last_machine", ClassFailed,
		"add another machine with `lockstep invite` first, or use --force to end the cluster; "+
			"your files stay where they are")
	NodeHasOnlyHistory = failure("node_has_only_history", ClassFailed,
		"try again while {nodes:plain} and the other keepers are online (a keeper needs history=full, "+
			"or history=auto without only=), or use --force to remove it anyway and lose those versions")
	StillVoter = failure("still_voter", ClassTimeout,
		"try again in a few seconds; `lockstep machine ls` shows the voters")
	OnlyServerLeads = failure("only_server_leads", ClassFailed,
		"to let the others add to history while it is off, first run `lockstep machine set {nodes:plain} server=false`")
	StillCommitting = failure("still_committing", ClassFailed,
		"run `lockstep folder pause` on it and try again, or use --force to remove it anyway")
	NoReplacementVoter = failure("no_replacement_voter", ClassFailed,
		"start another machine, or let one vote with `lockstep machine set NAME vote=auto`; see `lockstep machine ls`")
	UpgradeTooEarly = failure("upgrade_too_early", ClassFailed,
		"start the new version on {nodes:any} first; nothing was changed")
	UpgradeUnfinished = failure("upgrade_unfinished", ClassFailed,
		"run `lockstep machine upgrade finish`, which first says what that means for your other machines")
	TokenMalformed = failure("token_malformed", ClassFailed,
		"copy the whole token that `lockstep invite` printed")
	TokenIsForShare = failure("token_is_for_share", ClassFailed,
		"accept it with `lockstep share accept TOKEN PATH`")
	NoLongerMember = failure("no_longer_member", ClassFailed,
		"your files are untouched, but changes made here are no longer synced")
	CommitNotProposed = declare(Failure{
		Code: "commit_not_proposed", Class: ClassNoQuorum, Retry: true,
		Advice: "nothing was changed",
	})
	CommitUnconfirmed = failure("commit_unconfirmed", ClassNoQuorum,
		"{detail:plain}; see `lockstep machine ls`")
	NodeRepairing = failure("node_repairing", ClassNoQuorum,
		"see `lockstep status` for progress")
	NodeStopped = failure("node_stopped", ClassFailed,
		"see `lockstep status` for progress")
)

// Failures of commands for a folder that someone else shares.
var (
	AcceptRefused = failure("accept_refused", ClassFailed,
		"ask the owner for a new invitation")
	AcceptUnreachable = failure("accept_unreachable", ClassFailed,
		"one of the owner's machines must be running, and reachable from this network; the invitation is still valid")
	AcceptUndecided = failure("accept_undecided", ClassFailed,
		"run the same command again")
	OnlyOwner     = failure("only_owner", ClassFailed, "")
	GuestReadOnly = failure("guest_read_only", ClassFailed,
		"ask the owner for write access, or get a copy with `lockstep restore`")
	ContentAtOwner = failure("content_at_owner", ClassFailed,
		"only the owner's machines have this version; see `lockstep status {folder}`")
)

// Failures to set up a home directory, or to reach its daemon.
var (
	HomeHasNoNode = failure("home_has_no_node", ClassFailed,
		"run `lockstep up` to create a cluster or `lockstep up --join TOKEN` to join one")
	HomeTooOld = failure("home_too_old", ClassFailed,
		"convert it with `lockstep migrate` of version 0.2.0, or move it away to start anew")
	HomeTooNew = failure("home_too_new", ClassFailed,
		"install the version that last used it, or a later one; nothing was changed")
	HomeNotCreated = failure("home_not_created", ClassFailed,
		"choose another one with --home")
	HomeHasNode = failure("home_has_node", ClassFailed,
		"run `lockstep service daemon`, or choose another directory with --home")
	HomePartlyRestored = failure("home_partly_restored", ClassFailed,
		"run `lockstep backup recover` again, or remove the directory")
	HomeNotEmpty = failure("home_not_empty", ClassFailed,
		"choose an empty or new directory with --home")
	HomeLocked = failure("home_locked", ClassFailed,
		"stop it first, or choose another directory with --home")
	LocationsUnreadable = failure("locations_unreadable", ClassFailed,
		"if it is corrupt, remove it and run `lockstep folder add` for each folder (your files are not affected)")
	SettingUnusable = failure("setting_unusable", ClassFailed,
		"change it with `lockstep config set KEY VALUE` or `lockstep config unset KEY`")
	ListenFailed = failure("listen_failed", ClassFailed,
		"choose another address with --listen")
	HomeMissing = failure("home_missing", ClassFailed,
		"set it up with `lockstep up PATH`")
	DaemonNotRunning = failure("daemon_not_running", ClassFailed,
		"start it with `lockstep up --detach`, or as a service with `lockstep service install`")
	DaemonUnresponsive = failure("daemon_unresponsive", ClassTimeout,
		"run `lockstep status` to check that enough machines are online")
	// NotSetUp is the answer of a daemon whose machine belongs to no cluster.
	NotSetUp = declare(Failure{
		Code: "not_set_up", Class: ClassNotRunning,
		Message: "this machine is not set up yet",
		Advice:  "run `lockstep ui` or `lockstep up PATH`",
	})
	UIOff = failure("ui_off", ClassFailed,
		"run `lockstep config unset ui_listen` and `lockstep restart`")
)

// Failures of commands that run or use a relay.
var (
	RelayTokenMalformed = failure("relay_token_malformed", ClassUsage,
		"copy the whole line that `lockstep relay token` prints on the relay")
	RelayNotFound = failure("relay_not_found", ClassFailed,
		"check that the relay is running and that its firewall lets that TCP port in; "+
			"if the address is wrong, start the relay with --advertise and use its new token")
	RelayPortPrivileged = failure("relay_port_privileged", ClassFailed,
		"run `sudo systemctl enable --now lockstep-relay` if you installed a package, "+
			"or use --listen :8443, which is enough for syncing but not for links")
	RelayCannotListen = failure("relay_cannot_listen", ClassFailed,
		"choose another HOST:PORT with --listen; if the relay is already running, see `lockstep relay token`")
	NoRelayHere = failure("no_relay_here", ClassFailed,
		"run this where `lockstep relay serve` runs, as the same user and with the same --home")
	RelayOfOtherUser = failure("relay_of_other_user", ClassFailed,
		"run the command again with sudo")
)

// Failures of commands that create, change or accept shares.
var (
	ShareHasFiles = failure("share_has_files", ClassFailed,
		"choose a new directory, or use --yes to allow that; the invitation is still valid")
	ShareInPlace = declare(Failure{
		Code: "share_in_place", Class: ClassFailed,
		Message: "that directory is already the shared folder {folder}",
		Advice: "choose another directory, or run `lockstep folder rm {folder}` and accept again; " +
			"your files stay, and if the invitation is for the same folder, only your own changes are sent",
	})
	ShareUnsent = failure("share_unsent", ClassFailed,
		"see `lockstep status`, or use --force to stop anyway; your files stay either way")
	AcceptJoinToken = failure("accept_join_token", ClassUsage,
		"ask the owner for an invitation from `lockstep share add`, or if the machines are all yours, "+
			"use `lockstep up --join`")
	NoSuchGuest = failure("no_such_guest", ClassFailed,
		"see `lockstep share ls`")
	GuestNameTaken = failure("guest_name_taken", ClassFailed,
		"choose another name")
	// The Detail of GuestExists and ShareNameInUse is the name.
	GuestExists = failure("guest_exists", ClassFailed,
		"each machine needs its own name; "+
			"to change this guest's rights, run `lockstep share set {folder} {detail:plain}`, or to invite it again, "+
			"run `lockstep share rm {folder} {detail:plain}` first")
	ShareNameInUse = failure("share_name_in_use", ClassFailed,
		"choose another name, or first run `lockstep share rm {folder} {detail:plain}`")
	GatewayOff = declare(Failure{
		Code: "gateway_off", Class: ClassFailed,
		Message: "none of your machines serves links and WebDAV logins now",
		Advice: "on one that stays on, run `lockstep public on HOST`, or `lockstep public on --lan` for your " +
			"home network only; if you have done so, see `lockstep public status` there",
	})
	GatewayUnknown = declare(Failure{
		Code: "gateway_unknown", Class: ClassFailed,
		Message: "this machine does not serve links and WebDAV logins, " +
			"and cannot make them for another one until the upgrade is finished",
		Advice: "use a machine that serves them, or run `lockstep public on HOST` here, " +
			"or `lockstep public on --lan` for your home network only",
	})
	NoUploadDirectory = failure("no_upload_directory", ClassFailed,
		"create that directory first; if it exists, `lockstep why {detail:plain}` says why it does not sync")
	// The Detail of GuestNeedsFolder is the guest's name.
	GuestNeedsFolder = failure("guest_needs_folder", ClassUsage,
		"add --webdav to share only that directory, which then opens in a browser; "+
			"or share all of the folder with `lockstep share add {folder} {detail:plain}`")
	NoTrustedSite = failure("no_trusted_site", ClassFailed,
		"on a machine that stays on, run `lockstep public on HOST`; without a public name, "+
			"a login from `lockstep share add FOLDER NAME --webdav` opens one folder on your home network")
	DeviceExists = failure("device_exists", ClassFailed,
		"to change its folders, run `lockstep device rm {detail:plain}`, which also ends its links, "+
			"and pair it again; otherwise choose another name")
	NoSuchDevice = failure("no_such_device", ClassFailed,
		"see `lockstep device ls`")
	DeviceRightsFixed = failure("device_rights_fixed", ClassFailed,
		"to choose other rights, run `lockstep device rm NAME` and pair it again")
	WrongPairingCode = failure("wrong_pairing_code", ClassFailed,
		"for a new one, run `lockstep device add NAME` on one of your machines")
	TooManyLinks = failure("too_many_links", ClassFailed,
		"on one of your machines, revoke some with `lockstep share rm FOLDER NAME`")
	LinkTooEarly = failure("link_too_early", ClassFailed,
		"check the path, and try again after `lockstep wait {folder}`")
)
