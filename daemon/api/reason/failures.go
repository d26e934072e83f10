package reason

// The codes in this file are for an Error. They select advice and an exit status, and are not sent
// to clients.

// Failures that have no advice of their own.
const (
	Failed         Code = "failed"
	InvalidRequest Code = "invalid_request"
	TimedOut       Code = "timed_out"
	Explained      Code = "explained" // Cause, whose advice applies
)

// Failures of commands that read or rewind history.
const (
	InvalidBucketCount     Code = "invalid_bucket_count" // Count
	InvalidSampleSize      Code = "invalid_sample_size"  // Count
	InvalidTimeRange       Code = "invalid_time_range"
	InvalidCursor          Code = "invalid_cursor"
	UnknownAlert           Code = "unknown_alert"
	UnknownConflict        Code = "unknown_conflict"
	ConflictNotResolvable  Code = "conflict_not_resolvable" // Detail
	ConflictChanged        Code = "conflict_changed"        // Detail
	EditUnavailable        Code = "edit_unavailable"
	NotInHistory           Code = "not_in_history" // Detail
	ContentPurged          Code = "content_purged" // Folder
	UnknownSave            Code = "unknown_save"   // Folder
	UnknownCheckpoint      Code = "unknown_checkpoint"
	NotInCheckpoint        Code = "not_in_checkpoint"
	FailedInCheckpoint     Code = "failed_in_checkpoint" // Detail
	MayBeInCheckpoint      Code = "may_be_in_checkpoint"
	ContentNotInCheckpoint Code = "content_not_in_checkpoint"
	ContentNotLocal        Code = "content_not_local"
	NotAFile               Code = "not_a_file"
	UnknownRevisionName    Code = "unknown_revision_name" // Folder
	AmbiguousTime          Code = "ambiguous_time"
	PathNeverTracked       Code = "path_never_tracked"
	RollbackNotSent        Code = "rollback_not_sent"
	RollbackParentChanged  Code = "rollback_parent_changed" // Path
	RollbackIncomplete     Code = "rollback_incomplete"
	TagOnPath              Code = "tag_on_path"            // Path
	TagRefused             Code = "tag_refused"            // Folder
	TagExists              Code = "tag_exists"             // Detail, Folder
	DeletionNotCommitted   Code = "deletion_not_committed" // Path, Folder
	NotDeleted             Code = "not_deleted"            // Path
	UndeleteObstructed     Code = "undelete_obstructed"
	UndoTooLarge           Code = "undo_too_large"      // Detail (PATH@REV before the change)
	PathWasDeleted         Code = "path_was_deleted"    // Detail
	PathHadOtherName       Code = "path_had_other_name" // Detail
	RollbackRenamed        Code = "rollback_renamed"    // Detail
	RollbackPreviewStale   Code = "rollback_preview_stale"
	ContentOnOfflineKeeper Code = "content_on_offline_keeper" // Detail, Nodes
	ContentInBucket        Code = "content_in_bucket"         // Detail
	AuthorRemoved          Code = "author_removed"            // Detail
	AuthorIsSelf           Code = "author_is_self"
	AuthorOnline           Code = "author_online"  // Detail
	AuthorOffline          Code = "author_offline" // Detail

	ContentOnPausedMachine Code = "content_on_paused_machine" // Nodes, Folder
)

// Failures of commands that prune, purge, verify, back up or use a bucket.
const (
	OriginalStillRunning   Code = "original_still_running"
	ClusterStillExists     Code = "cluster_still_exists"
	BackupNotMember        Code = "backup_not_member" // Nodes
	BackupIncomplete       Code = "backup_incomplete"
	DataUnreadable         Code = "data_unreadable"
	ChunkListMissing       Code = "chunk_list_missing" // Detail
	HistoryBeingRead       Code = "history_being_read"
	HolderUnresponsive     Code = "holder_unresponsive" // Nodes
	RepairPossible         Code = "repair_possible"
	StoreQuarantined       Code = "store_quarantined" // Path
	LogNotCaughtUp         Code = "log_not_caught_up"
	FolderNotCompared      Code = "folder_not_compared" // Folder
	PruneNotLocal          Code = "prune_not_local"
	TrialPolicy            Code = "trial_policy"       // Folder, Detail
	PurgeWholeFolder       Code = "purge_whole_folder" // Folder
	PurgeNoHistory         Code = "purge_no_history"   // Folder
	PurgeStillExists       Code = "purge_still_exists"
	PurgeCopyExists        Code = "purge_copy_exists"
	CheckpointsChanged     Code = "checkpoints_changed"
	PurgePreviewStale      Code = "purge_preview_stale"
	UnknownRemovedFolder   Code = "unknown_removed_folder"
	AmbiguousRemovedFolder Code = "ambiguous_removed_folder"
	RestoredNameTaken      Code = "restored_name_taken"
	RemotesNotReady        Code = "remotes_not_ready"
	RemoteExists           Code = "remote_exists" // Detail
	TooManyRemotes         Code = "too_many_remotes"
	UnknownRemote          Code = "unknown_remote"
	RemoteHasOnlyCopy      Code = "remote_has_only_copy" // Folder
	BackupTooOld           Code = "backup_too_old"
	BackupCorrupt          Code = "backup_corrupt"
	RecoverWrongKey        Code = "recover_wrong_key"
	RecoverUnreachable     Code = "recover_unreachable"
	RecoverDenied          Code = "recover_denied"
	RecoverNoBucket        Code = "recover_no_bucket"
	RecoverBucketChanged   Code = "recover_bucket_changed"
	RecoverNotFound        Code = "recover_not_found"
	RecoverTooEarly        Code = "recover_too_early"
	RecoverNoDirectory     Code = "recover_no_directory"
	RecoverClusterExists   Code = "recover_cluster_exists"
	BucketOfOtherCluster   Code = "bucket_of_other_cluster"
	BucketProfileInvalid   Code = "bucket_profile_invalid"
	BucketEmpty            Code = "bucket_empty"
	BucketUnusable         Code = "bucket_unusable"
)

// Failures of commands that add, configure or change a folder.
const (
	UnknownFolder          Code = "unknown_folder"
	DirectoryMissing       Code = "directory_missing"
	FolderNameTaken        Code = "folder_name_taken"
	FilesMayBeOld          Code = "files_may_be_old"
	FilesDiffer            Code = "files_differ"
	IgnoreFileChanged      Code = "ignore_file_changed"
	InvalidIgnoreRules     Code = "invalid_ignore_rules"
	RootUnavailable        Code = "root_unavailable" // Path
	StignoreUntranslatable Code = "stignore_untranslatable"
	IgnoreFileNotRegular   Code = "ignore_file_not_regular"
	IgnoreFileTooLarge     Code = "ignore_file_too_large"
	IgnoreFileNotText      Code = "ignore_file_not_text"
	RemoveNotLocal         Code = "remove_not_local"
	HistoryNotMoved        Code = "history_not_moved"
	DirectoryNotMoved      Code = "directory_not_moved"
	WrongDirectory         Code = "wrong_directory"
	DirectoryReadOnly      Code = "directory_read_only"
	FolderReadOnly         Code = "folder_read_only" // Folder
	NothingHeld            Code = "nothing_held"
	FolderPaused           Code = "folder_paused"       // Folder
	ForgetWholeFolder      Code = "forget_whole_folder" // Folder
	UnknownSetting         Code = "unknown_setting"     // Detail
	SettingsNotLocal       Code = "settings_not_local"  // Folder
	NeedsRoot              Code = "needs_root"
	ExcludedNotStored      Code = "excluded_not_stored" // Folder
	NotHeldElsewhere       Code = "not_held_elsewhere"  // Folder
	HolderUnavailable      Code = "holder_unavailable"  // Folder
	HolderBehind           Code = "holder_behind"       // Folder
	FewerCopies            Code = "fewer_copies"
	SendOnlySelection      Code = "send_only_selection" // Folder
	FreeUnfinished         Code = "free_unfinished"
	InvalidSetting         Code = "invalid_setting"     // Detail
	FolderOrFileName       Code = "folder_or_file_name" // Folder, Path
	PendingFilesDiffer     Code = "pending_files_differ"
	PendingAlready         Code = "pending_already"      // Folder
	PendingNameTaken       Code = "pending_name_taken"   // Folder
	PendingReceiveOnly     Code = "pending_receive_only" // Folder
	ForgetChanged          Code = "forget_changed"
	ForgetExcluded         Code = "forget_excluded"
	ForgetPartlyExcluded   Code = "forget_partly_excluded"
	ForgetNotIgnored       Code = "forget_not_ignored" // Detail
	ForgetRuleNotCommitted Code = "forget_rule_not_committed"
	TransactionNotBegun    Code = "transaction_not_begun"
	TransactionTimedOut    Code = "transaction_timed_out"
)

// Failures of commands that join a cluster or change its members.
const (
	InvalidAddress     Code = "invalid_address"
	JoinUnconfirmed    Code = "join_unconfirmed"
	JoinUnavailable    Code = "join_unavailable"
	JoinUndecided      Code = "join_undecided" // Path
	JoinIncompatible   Code = "join_incompatible"
	JoinUnreachable    Code = "join_unreachable"
	TokenNotValid      Code = "token_not_valid"
	InviterRemoved     Code = "inviter_removed"
	JoinTimedOut       Code = "join_timed_out" // Path
	AlreadyJoining     Code = "already_joining"
	InAnotherCluster   Code = "in_another_cluster"
	JoinFolderExists   Code = "join_folder_exists" // Folder
	CommitPaused       Code = "commit_paused"
	UnknownMember      Code = "unknown_member" // Detail
	NodeChangeRefused  Code = "node_change_refused"
	AmbiguousNode      Code = "ambiguous_node"
	NotLeader          Code = "not_leader" // Nodes
	LeadNotTransferred Code = "lead_not_transferred"
	RecoveryNotNeeded  Code = "recovery_not_needed"
	NothingToRecover   Code = "nothing_to_recover"
	UnknownInvite      Code = "unknown_invite"
	InviteAlreadyUsed  Code = "invite_already_used" // Nodes
	NothingToRejoin    Code = "nothing_to_rejoin"
	RejoinUnreachable  Code = "rejoin_unreachable"  // Nodes
	RejoinNoQuorum     Code = "rejoin_no_quorum"    // Nodes
	RejoinNeedsInvite  Code = "rejoin_needs_invite" // Nodes
	RemoveSelf         Code = "remove_self"
	LeaveCutOff        Code = "leave_cut_off"
	LeaveUnsent        Code = "leave_unsent"
	NodeHasOnlyCopy    Code = "node_has_only_copy"
	LeaveLastMachine   Code = "leave_last_machine"
	NodeHasOnlyHistory Code = "node_has_only_history" // Nodes
	StillVoter         Code = "still_voter"
	StillCommitting    Code = "still_committing"
	NoReplacementVoter Code = "no_replacement_voter"
	TokenMalformed     Code = "token_malformed"
	TokenIsForShare    Code = "token_is_for_share"
	NoLongerMember     Code = "no_longer_member"
	CommitNotProposed  Code = "commit_not_proposed"
	CommitUnconfirmed  Code = "commit_unconfirmed" // Detail
	NodeRepairing      Code = "node_repairing"
	NodeStopped        Code = "node_stopped"
)

// Failures of commands for a folder that someone else shares.
const (
	AcceptRefused     Code = "accept_refused"
	AcceptUnreachable Code = "accept_unreachable"
	AcceptUndecided   Code = "accept_undecided"
	OnlyOwner         Code = "only_owner"
	GuestReadOnly     Code = "guest_read_only"
	ContentAtOwner    Code = "content_at_owner" // Folder
)

// Failures to set up a home directory, or to reach its daemon.
const (
	HomeHasNoNode       Code = "home_has_no_node"
	HomeTooOld          Code = "home_too_old"
	HomeNotCreated      Code = "home_not_created"
	HomeHasNode         Code = "home_has_node"
	HomePartlyRestored  Code = "home_partly_restored"
	HomeNotEmpty        Code = "home_not_empty"
	HomeLocked          Code = "home_locked"
	LocationsUnreadable Code = "locations_unreadable"
	ListenFailed        Code = "listen_failed"
	HomeMissing         Code = "home_missing"
	DaemonNotRunning    Code = "daemon_not_running"
	DaemonUnresponsive  Code = "daemon_unresponsive"
	UIOff               Code = "ui_off"
)

// Failures of commands that create, change or accept shares.
const (
	ShareHasFiles   Code = "share_has_files"
	ShareInPlace    Code = "share_in_place" // Folder
	ShareUnsent     Code = "share_unsent"
	AcceptJoinToken Code = "accept_join_token"
	NoSuchGuest     Code = "no_such_guest"
	GuestNameTaken  Code = "guest_name_taken"
	GuestExists     Code = "guest_exists"      // Folder, Detail (the guest's name)
	ShareNameInUse  Code = "share_name_in_use" // Folder, Detail (the name)
	GatewayOff      Code = "gateway_off"
)
