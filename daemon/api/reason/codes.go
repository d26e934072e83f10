package reason

// The activity of a folder. A folder's summary starts with one of these codes.
const (
	InSync          Code = "in_sync"       // Revision, Count, Total
	InSyncAlone     Code = "in_sync_alone" // Revision
	AllCommitted    Code = "all_committed"
	Propagating     Code = "propagating" // Revision, Count, Total
	OutOfSync       Code = "out_of_sync" // Revision, Count (nodes in sync), Total
	AwaitingLog     Code = "awaiting_log"
	Scanning        Code = "scanning"
	TransactionOpen Code = "transaction_open" // Path
	Ingesting       Code = "ingesting"        // Count
	Receiving       Code = "receiving"        // Count
	NewestLost      Code = "newest_lost"      // Folder, Path (the first), Count
	Applying        Code = "applying"         // Revision
	ChangesQueued   Code = "changes_queued"   // Cause, Count
	CannotCommit    Code = "cannot_commit"    // Cause
	ChangesStranded Code = "changes_stranded" // Cause, Count
	Paused          Code = "paused"           // Folder, Time (its end, if any), Cause (none, AllPaused or Metered)
	AllPaused       Code = "all_paused"
	Metered         Code = "metered"
	Halted          Code = "halted" // Cause
)

// States of a folder that someone else shares. Nodes has the owner's machine.
const (
	InSyncWithOwner      Code = "in_sync_with_owner" // Nodes, Revision
	AwaitingOwner        Code = "awaiting_owner"     // Nodes
	SendingToOwner       Code = "sending_to_owner"   // Count
	OwnerUnreachable     Code = "owner_unreachable"  // Nodes, Time
	OwnerUnavailable     Code = "owner_unavailable"  // Nodes
	OwnerOutOfSpace      Code = "owner_out_of_space" // Nodes
	NoRoomForShare       Code = "no_room_for_share"
	ReadOnlyShareChanges Code = "read_only_share_changes" // Count, Folder
	CreatedByReader      Code = "created_by_reader"
	ChangedByReader      Code = "changed_by_reader"
	DeletedByReader      Code = "deleted_by_reader"
	ContainsReaderFiles  Code = "contains_reader_files"
	RefusedSavesKept     Code = "refused_saves_kept"    // Path, Count
	LeftOutOfTree        Code = "left_out_of_tree"      // Count
	LeftToOwner          Code = "left_to_owner"         // Count, Detail (the first paths)
	NotSentToOwner       Code = "not_sent_to_owner"     // Count, Folder
	NotRestorable        Code = "not_restorable"        // Path
	SharesLeftOut        Code = "shares_left_out"       // Detail
	OwnerIncompatible    Code = "owner_incompatible"    // Nodes
	OwnerRevoked         Code = "owner_revoked"         // Nodes, Folder
	OwnerShareExpired    Code = "owner_share_expired"   // Nodes
	OwnerSuspended       Code = "owner_suspended"       // Nodes
	OwnerRefuses         Code = "owner_refuses"         // Nodes, Folder
	OwnerKeepsDiverging  Code = "owner_keeps_diverging" // Nodes
	OwnerSentInvalid     Code = "owner_sent_invalid"    // Nodes, Folder
)

// The state of a folder that syncs without a quorum.
const (
	SyncedWith         Code = "synced_with"          // Nodes
	Exchanging         Code = "exchanging"           // Nodes
	SomeFilesDiffer    Code = "some_files_differ"    // Nodes
	FormerMachinesWait Code = "former_machines_wait" // Count
	PathsWaitOnPeer    Code = "paths_wait_on_peer"   // Nodes, Count
	BothSidesWait      Code = "both_sides_wait"      // Count
	GitDirectoriesWait Code = "git_directories_wait" // Count
	ExchangeFull       Code = "exchange_full"
	NotInHistoryYet    Code = "not_in_history_yet"
	PathWaiting        Code = "path_waiting"       // Cause
	CarriedSaveWaits   Code = "carried_save_waits" // Nodes: the author, Cause

	// The cause of these is one of the next three.
	SavesAwaitHistory    Code = "saves_await_history"     // Count, Cause
	NewSavesAwaitHistory Code = "new_saves_await_history" // Cause
	PathAwaitsHistory    Code = "path_awaits_history"     // Cause

	VotersBack     Code = "voters_back"      // Nodes, Count
	SomeVotersBack Code = "some_voters_back" // Nodes, Count (how many of them are needed)
	MachinesAgree  Code = "machines_agree"
)

// The states of SQLite databases.
const (
	DatabaseBusy    Code = "database_busy"
	DatabaseOpen    Code = "database_open"
	AwaitingClose   Code = "awaiting_close"   // Path, which may also be an ordinary file
	DatabaseDamaged Code = "database_damaged" // Path, Detail
	DatabaseSidecar Code = "database_sidecar" // Path
)

// The progress of a transfer.
const (
	BytesLeft Code = "bytes_left" // Bytes
	BytesDone Code = "bytes_done" // Bytes, TotalBytes
	TimeLeft  Code = "time_left"  // Seconds, Rate
	NoSources Code = "no_sources" // Nodes that are offline

	SourcesPaused Code = "sources_paused" // Nodes, Folder
	ReceivingLog  Code = "receiving_log"  // Bytes
	Sources       Code = "sources"        // Nodes

	// These name a file that is using the network. They have Path, Nodes, and perhaps FileDeleted as Since.
	FetchingFile    Code = "fetching_file"
	FetchingHistory Code = "fetching_history"
	SendingFile     Code = "sending_file"
	SendingHistory  Code = "sending_history"
	FileDeleted     Code = "file_deleted"
)

// Conditions that a folder's summary reports in addition to its activity.
const (
	Uncommitted          Code = "uncommitted"            // Count
	DeletionsHeld        Code = "deletions_held"         // Count, Folder
	SuspectFiles         Code = "suspect_files"          // Count, Folder
	LocalOnlyChanges     Code = "local_only_changes"     // Count, Folder
	RemoteChangesSkipped Code = "remote_changes_skipped" // Count
	PathsBlocked         Code = "paths_blocked"          // Count
	PathsNeverSynced     Code = "paths_never_synced"     // Count
	SpaceNeeded          Code = "space_needed"
	StillSynced          Code = "still_synced"   // Folder, Count
	IgnoredHere          Code = "ignored_here"   // Count
	PathsWithheld        Code = "paths_withheld" // Count
	FilesStranded        Code = "files_stranded" // Folder, Path, Count
	Unwatched            Code = "unwatched"      // Count
	Rescanning           Code = "rescanning"     // Time
	Rescanned            Code = "rescanned"      // Time
	ConflictsOpen        Code = "conflicts_open" // Count
)

// The state of other nodes.
const (
	NodesOffline    Code = "nodes_offline"     // Nodes
	NodeLastSeen    Code = "node_last_seen"    // Nodes, Seconds
	NodesBehind     Code = "nodes_behind"      // Nodes
	NodeStalled     Code = "node_stalled"      // Nodes, Seconds
	NodesUnknown    Code = "nodes_unknown"     // Nodes
	NodesPartial    Code = "nodes_partial"     // Nodes
	PeerSkipped     Code = "peer_skipped"      // Nodes, Count
	PeerHeld        Code = "peer_held"         // Nodes, Count
	PeerLocalOnly   Code = "peer_local_only"   // Nodes, Count
	PeerNeverSynced Code = "peer_never_synced" // Nodes, Count
	PausedOnNodes   Code = "paused_on_nodes"   // Nodes
)

// Causes of a missing direct connection. Detail is the underlying error.
const (
	Connecting       Code = "connecting"
	NoAddress        Code = "no_address"        // Detail
	NameNotResolved  Code = "name_not_resolved" // Detail
	NoRoute          Code = "no_route"          // Detail
	NoResponse       Code = "no_response"       // Detail
	ProxyFailed      Code = "proxy_failed"      // Detail
	PortClosed       Code = "port_closed"       // Detail
	ConnectionClosed Code = "connection_closed" // Detail
	NotAtRelay       Code = "not_at_relay"      // Detail
	OwnAddress       Code = "own_address"       // Detail
	WrongNode        Code = "wrong_node"        // Detail
	Incompatible     Code = "incompatible"      // Detail
	OlderVersion     Code = "older_version"     // Detail
	NewerVersion     Code = "newer_version"     // Detail
	NotRecognized    Code = "not_recognized"    // Detail
)

// The number of copies of a folder's history.
const (
	Replicated        Code = "replicated" // Nodes
	SavingHistory     Code = "saving_history"
	UnderReplicated   Code = "under_replicated"   // Revision, Count, Total
	NoKeepers         Code = "no_keepers"         // Folder
	TooFewKeepers     Code = "too_few_keepers"    // Folder, Count; Since is nil or a CandidatesAway
	CandidatesAway    Code = "candidates_away"    // Nodes
	CopiesTooLow      Code = "copies_too_low"     // Folder, Count, Total
	CopiesImpossible  Code = "copies_impossible"  // Folder, Count, Total
	KeepersCopying    Code = "keepers_copying"    // Nodes
	KeepersOffline    Code = "keepers_offline"    // Nodes
	KeepersPaused     Code = "keepers_suspended"  // Nodes
	KeepersHalted     Code = "keepers_halted"     // Nodes
	KeepersGone       Code = "keepers_gone"       // Nodes
	KeeperFailed      Code = "keeper_failed"      // Detail
	VersionsUnstored  Code = "versions_unstored"  // Count, Bytes, Path
	KeepersFull       Code = "keepers_full"       // Nodes
	KeepersIncomplete Code = "keepers_incomplete" // Folder, Nodes
)

// The ability of the cluster to commit.
const (
	FaultTolerant   Code = "fault_tolerant"  // Count, Total
	VotersRequired  Code = "voters_required" // Nodes
	ServerRequired  Code = "server_required" // Nodes
	NoQuorum        Code = "no_quorum"
	StartVoters     Code = "start_voters"      // Nodes, Count
	StartSomeVoters Code = "start_some_voters" // Nodes, Count
	VotersAwaited   Code = "voters_awaited"    // like those two, while a recovery is not advisable
	HeadUnknown     Code = "head_unknown"      // Cause
	NoLeader        Code = "no_leader"
	NodeRemoved     Code = "node_removed" // Nodes (the one that removed it; optional)
	NodeHalted      Code = "node_halted"
)

// Problems that fail "status --check", in addition to NoQuorum and NodeRemoved.
const (
	FolderProblem Code = "folder_problem" // Folder, Cause
	Corruption    Code = "corruption"     // Count
)

// Recent interruptions of this node.
const (
	DaemonFailed    Code = "daemon_failed" // Detail
	DaemonLostPower Code = "daemon_lost_power"
	DaemonKilled    Code = "daemon_killed"
	Recovering      Code = "recovering"
	MachineSlept    Code = "machine_slept"    // Seconds, Time
	DaemonSuspended Code = "daemon_suspended" // Seconds, Time
	DaemonStarved   Code = "daemon_starved"   // Seconds, Time
	Disconnected    Code = "disconnected"     // Nodes, Seconds, Time
	CatchingUp      Code = "catching_up"
	CaughtUp        Code = "caught_up"
)

// Causes of a halted folder.
const (
	AwaitingRoom     Code = "awaiting_room"
	DiskFull         Code = "disk_full"          // Detail
	RootMissing      Code = "root_missing"       // Path
	RootEmpty        Code = "root_empty"         // Path
	RootUnreadable   Code = "root_unreadable"    // Path, Detail
	MarkerMissing    Code = "marker_missing"     // Path
	MarkerUnreadable Code = "marker_unreadable"  // Path, Detail
	MarkerMismatch   Code = "marker_mismatch"    // Path, Detail
	ReadOnlyEmpty    Code = "read_only_empty"    // Path, Folder
	ReadOnlyReplaced Code = "read_only_replaced" // Path, Folder
	RootRestored     Code = "root_restored"      // Path, Folder, Time (of the backup's last change, if known)
)

// Causes of a blocked path, which needs action from the user. DiskFull is also
// one.
const (
	NeverSynced        Code = "never_synced" // Detail
	ScanFailed         Code = "scan_failed"  // Detail
	Inaccessible       Code = "inaccessible"
	ReadFailed         Code = "read_failed"    // Detail
	WriteFailed        Code = "write_failed"   // Detail
	StageFailed        Code = "stage_failed"   // Detail
	NotOwner           Code = "not_owner"      // Detail
	ParentMode         Code = "parent_mode"    // Path, Detail
	ParentBlocked      Code = "parent_blocked" // Path, Cause
	ChildBlocked       Code = "child_blocked"  // Path, Cause
	GitLocked          Code = "git_locked"     // Path
	SpecialFileInWay   Code = "special_file_in_way"
	IgnoredFilesInWay  Code = "ignored_files_in_way"
	ExcludedFilesInWay Code = "excluded_files_in_way"
	NameCollision      Code = "name_collision"   // Path
	NameUnsupported    Code = "name_unsupported" // Detail
	SymlinkUnsupported Code = "symlink_unsupported"
	Rejected           Code = "rejected"            // Detail
	IgnoreFileBlocked  Code = "ignore_file_blocked" // Path, Cause

	IgnoredPathInWay     Code = "ignored_path_in_way"
	RenameExposesIgnored Code = "rename_exposes_ignored" // Path
	RulesExposeIgnored   Code = "rules_expose_ignored"   // Path
	PrivateEdit          Code = "private_edit"

	// These are causes on a guest.
	GuestMayNotChange Code = "guest_may_not_change" // Folder
	HookNotAllowed    Code = "hook_not_allowed"     // Folder
	NamedLikeSidecar  Code = "named_like_sidecar"
	ExceedsQuota      Code = "exceeds_quota"
	OwnerRefused      Code = "owner_refused"
	InLocalRepository Code = "in_local_repository"
)

// Causes of a deliberate difference between the disk and the head revision.
const (
	MassDelete          Code = "mass_delete"          // Count, Total, Folder
	DeletionHeld        Code = "deletion_held"        // Folder
	CreatedLocally      Code = "created_locally"      // Folder
	ChangedLocally      Code = "changed_locally"      // Folder
	DeletedLocally      Code = "deleted_locally"      // Folder
	ContainsLocalFiles  Code = "contains_local_files" // Folder
	SendOnly            Code = "send_only"
	EmptyAfterPowerLoss Code = "empty_after_power_loss" // Folder
	ZerosAfterPowerLoss Code = "zeros_after_power_loss" // Folder
)

// Causes of a delay that normally ends without action from the user.
const (
	InTransaction           Code = "in_transaction"
	TransactionFailed       Code = "transaction_failed" // Path, Detail
	AwaitingCommit          Code = "awaiting_commit"
	GitCheckFailed          Code = "git_check_failed" // Cause, Path: the Git directory
	EditedOnBothSides       Code = "edited_on_both_sides"
	ByFormerMachine         Code = "by_former_machine"
	InGitDirectory          Code = "in_git_directory"
	InGitWorkTree           Code = "in_git_work_tree"
	AwaitingPull            Code = "awaiting_pull"
	ChangedDuringPull       Code = "changed_during_pull"
	DirectoryNotEmpty       Code = "directory_not_empty"
	FileBusy                Code = "file_busy"
	ContentUnavailable      Code = "content_unavailable"
	IgnoreFileUnavailable   Code = "ignore_file_unavailable"
	IgnoreUpdateUnavailable Code = "ignore_update_unavailable"
)

// Causes of an ignored path.
const (
	IgnoreRule          Code = "ignore_rule"         // Detail
	IgnoreFileInvalid   Code = "ignore_file_invalid" // Path, Detail
	PathWithheld        Code = "path_withheld"
	IgnoredLocally      Code = "ignored_locally"
	OnlyIgnoredContents Code = "only_ignored_contents"
	Excluded            Code = "excluded"      // Detail
	PathStranded        Code = "path_stranded" // Folder, Path, Detail
)

// The state of one path, as reported by "why".
const (
	PathInSync      Code = "path_in_sync"
	PathCurrent     Code = "path_current" // Revision, Nodes
	PathDeleted     Code = "path_deleted" // Revision, Nodes
	PathHere        Code = "path_here"    // Revision, Nodes
	PathUnchanged   Code = "path_unchanged"
	PathOnPeer      Code = "path_on_peer"     // Nodes, Path, Detail
	PathUnconfirmed Code = "path_unconfirmed" // Cause
	PathUnknown     Code = "path_unknown"
	PathOpen        Code = "path_open"
	PathSettling    Code = "path_settling"
	PathHashing     Code = "path_hashing"
	PathHashed      Code = "path_hashed"
	PathQueued      Code = "path_queued"
	PathMissing     Code = "path_missing"   // Nodes
	PathReceiving   Code = "path_receiving" // Revision, Nodes
	PathDeleting    Code = "path_deleting"  // Revision, Nodes
	PathStaging     Code = "path_staging"   // Revision, Nodes
	PathStaged      Code = "path_staged"    // Revision, Nodes
	PathIgnored     Code = "path_ignored"   // Cause
	PathBlocked     Code = "path_blocked"   // Cause
	Elapsed         Code = "elapsed"        // Seconds
)

// Causes of a failed request.
const (
	FolderNotLocal Code = "folder_not_local" // Folder
	WaitFailed     Code = "wait_failed"      // Folder, Cause
	PeersPending   Code = "peers_pending"    // Revision, Nodes
	PeerHalted     Code = "peer_halted"      // Nodes, Detail
	PeerPaused     Code = "peer_paused"      // Nodes, Folder
	PeerBlocked    Code = "peer_blocked"     // Nodes, Count
)

// Reasons why other machines do not have this machine's saves.
const (
	NoPeers         Code = "no_peers"
	SavesPending    Code = "saves_pending"     // Nodes
	SavesNeedQuorum Code = "saves_need_quorum" // Nodes
	PeerQueueFull   Code = "peer_queue_full"   // Nodes
	PeerNoRoom      Code = "peer_no_room"      // Nodes
	RestFollows     Code = "rest_follows"      // Cause
	ReceiverNeeded  Code = "receiver_needed"   // Cause
)

// Reasons why a version that this node has committed is not stored.
const (
	VersionPending     Code = "version_pending"     // Path
	VersionNoRoom      Code = "version_no_room"     // Path
	VersionOverwritten Code = "version_overwritten" // Path
	VersionNotStored   Code = "version_not_stored"  // Path, Detail
)

// Notices about the cluster, in addition to NodeRemoved.
const (
	VotersUnreachable   Code = "voters_unreachable" // Nodes
	Rejoined            Code = "rejoined"           // Time, Detail
	VersionsArchived    Code = "versions_archived"
	ServerAbsent        Code = "server_absent"         // Detail (its name), Time, Nodes (all that are unreachable)
	RecoveredAlone      Code = "recovered_alone"       // Time, Detail
	FollowingRecovery   Code = "following_recovery"    // Nodes
	RecoveredWithout    Code = "recovered_without"     // Nodes
	FolderRestored      Code = "folder_restored"       // Folder, Path
	PurgePending        Code = "purge_pending"         // Detail
	FolderRemoved       Code = "folder_removed"        // Folder, Path
	FolderPending       Code = "folder_pending"        // Folder
	FolderAwaitsQuorum  Code = "folder_awaits_quorum"  // Folder
	FolderPendingFailed Code = "folder_pending_failed" // Folder, Detail
)

// Where purged content remains. Detail names the machine or bucket.
const (
	ContentRemains         Code = "content_remains"           // Nodes
	ContentRemainsInBucket Code = "content_remains_in_bucket" // Nodes
	HolderErasing          Code = "holder_erasing"            // Detail
	HolderHolds            Code = "holder_holds"              // Detail, Time
	HolderWillHold         Code = "holder_will_hold"          // Detail, Time
	HolderHoldsForever     Code = "holder_holds_forever"      // Detail
	HolderOffline          Code = "holder_offline"            // Detail
	HolderOfflineUntil     Code = "holder_offline_until"      // Detail, Time
	HolderOfflineThenHolds Code = "holder_offline_then_holds" // Detail, Seconds
)

// The state of a node that has stopped syncing. Detail says why it stopped.
const (
	StoppedPreparing         Code = "stopped_preparing"          // Detail
	StoppedRecovering        Code = "stopped_recovering"         // Detail
	StoppedGivingWay         Code = "stopped_giving_way"         // Detail, Nodes (the witness)
	StoppedRejoining         Code = "stopped_rejoining"          // Detail
	StoppedAwaitingAdmission Code = "stopped_awaiting_admission" // Detail, Nodes
	StoppedUnreachable       Code = "stopped_unreachable"        // Detail, Nodes
	StoppedIncompatible      Code = "stopped_incompatible"       // Detail, Cause (optional)
	StoppedRemoved           Code = "stopped_removed"            // Detail
	StoppedDiskFull          Code = "stopped_disk_full"          // Path, Detail
	StoppedBadEntry          Code = "stopped_bad_entry"          // Detail
	StoppedDuplicate         Code = "stopped_duplicate"          // Detail
)

// Copies of a machine. The first two are notices on the other machines, and the rest say why a halted
// copy cannot rejoin.
const (
	CopyRefused         Code = "copy_refused"          // Nodes, Time, Detail (its IP address)
	CopyRefusedRelayed  Code = "copy_refused_relayed"  // Nodes, Time
	CopyOriginalRunning Code = "copy_original_running" // Nodes
	CopyNotMember       Code = "copy_not_member"
)

// Notices about damage to this node's data. ChunksMissing may be the cause of
// VersionsAffected, and either may be the cause of GCBlocked.
const (
	IndexQuarantined     Code = "index_quarantined"     // Time, Path
	LocationsQuarantined Code = "locations_quarantined" // Time, Path
	MetadataQuarantined  Code = "metadata_quarantined"  // Time, Path
	ChunksRepaired       Code = "chunks_repaired"       // Count
	ChunksMissing        Code = "chunks_missing"        // Count (missing), Total (missing and recovered)
	VersionsAffected     Code = "versions_affected"     // Cause, Detail
	GCBlocked            Code = "gc_blocked"            // Cause
	DiskError            Code = "disk_error"            // Time, Detail
	SnapshotCorrupt      Code = "snapshot_corrupt"      // Time
	SnapshotReplaced     Code = "snapshot_replaced"     // Time
	SnapshotFailed       Code = "snapshot_failed"       // Detail
	HistoryFillsDisk     Code = "history_fills_disk"    // Path, Bytes (free), Seconds (until the disk is full)
	HistoryCrowdsDisk    Code = "history_crowds_disk"   // Path, Bytes (free), TotalBytes (of history)
	HistoryBlocksFiles   Code = "history_blocks_files"  // Folder, Bytes (of history)
	HistoryDiskFull      Code = "history_disk_full"     // Folder
	HistoryLeft          Code = "history_left"          // Folder, Path
	HistoryDetached      Code = "history_detached"      // Folder
	SnapshotDiskFull     Code = "snapshot_disk_full"    // Detail
	GitRefsSaved         Code = "git_refs_saved"        // Folder, Path: the Git directory
)

// Failures of a bucket. The others are causes of RemoteProblem, and on the writer they have the
// error as their Detail.
const (
	RemoteProblem     Code = "remote_problem" // Detail (the remote's name), Nodes (its writer), Cause
	RemoteUnreachable Code = "remote_unreachable"
	RemoteDenied      Code = "remote_denied"
	RemoteWrongKey    Code = "remote_wrong_key"
	RemoteGone        Code = "remote_gone"
	RemoteCorrupt     Code = "remote_corrupt"
	RemoteAhead       Code = "remote_ahead"
	RemoteWriterLost  Code = "remote_writer_lost"
	RemoteTakenOver   Code = "remote_taken_over"
	ArchivesEnded     Code = "archives_ended" // an alert: something still runs "backup FILE"
	RemoteInUse       Code = "remote_in_use"
	RemoteUnplugged   Code = "remote_unplugged"
	RemoteFull        Code = "remote_full" // Nodes (its writer), Time (of its newest complete copy, or zero)
	RemoteLoginFailed Code = "remote_login_failed"
	RemoteHostUnknown Code = "remote_host_unknown"
	RemoteHostChanged Code = "remote_host_changed"
	RemoteFailed      Code = "remote_failed"
)

// An upgrade is under way. None of these fails "status --check".
const (
	UpgradeAwaitsOlder   Code = "upgrade_awaits_older"   // Nodes
	UpgradeAwaitsUnheard Code = "upgrade_awaits_unheard" // Nodes
	UpgradeGracePeriod   Code = "upgrade_grace_period"   // Count (days left)
	UpgradeLeftOut       Code = "upgrade_left_out"       // Nodes
)

// Machines cannot sync because they have no level in common. The first two fail "status --check".
const (
	UpgradeThisNode   Code = "upgrade_this_node"   // Nodes (the newer ones)
	UpgradeOtherNodes Code = "upgrade_other_nodes" // Nodes (the older ones)
	JoinNeedsUpgrade  Code = "join_needs_upgrade"  // Cause (OlderVersion or NewerVersion)
)

// The cluster was replaced by one that was recovered from a bucket. ClusterSuperseded fails "status --check".
const (
	ClusterSuperseded Code = "cluster_superseded" // Detail (the remote's name)
	FolderSuperseded  Code = "folder_superseded"
)

// A recovery has split the cluster in two. Nodes are on the other side. The first two fail "status --check".
const (
	SplitRecoveredHere  Code = "split_recovered_here"  // Nodes
	SplitRecoveredThere Code = "split_recovered_there" // Nodes
	FolderSplit         Code = "folder_split"          // Nodes
)

// HistoriesDiffer is like the reasons for a split, for online members whose histories contradict each other because
// one of them went back in time. It fails "status --check", and normally ends by itself.
const HistoriesDiffer Code = "histories_differ" // Nodes

// RemovalUnwanted follows NodeRemoved among the notices about the cluster.
const RemovalUnwanted Code = "removal_unwanted" // Nodes (as for NodeRemoved)

// Causes of a command that could not commit. Detail names the attempted action.
const (
	CommitNoQuorum Code = "commit_no_quorum" // Detail, Nodes, Cause
	CommitTimedOut Code = "commit_timed_out" // Detail
)

// Why a checkpoint was taken. Nodes has the machine that caused it.
const (
	CheckpointPurge     Code = "checkpoint_purge"      // Nodes, Folder, Path
	CheckpointPrune     Code = "checkpoint_prune"      // Nodes, Folder
	CheckpointDestroy   Code = "checkpoint_destroy"    // Nodes, Folder
	CheckpointKeeperEnd Code = "checkpoint_keeper_end" // Nodes, Folder
	CheckpointRemoved   Code = "checkpoint_removed"    // Nodes
	CheckpointRecover   Code = "checkpoint_recover"    // Nodes
	CheckpointSnapshot  Code = "checkpoint_snapshot"
	CheckpointRejoin    Code = "checkpoint_rejoin"
	CheckpointOther     Code = "checkpoint_other"
)

// Alerts. Time is when the action happened. Nodes names the machine that took it, if that is known.
const (
	FilesRewritten     Code = "files_rewritten"     // Folder, Count, Total, Revision (the last one before)
	GuestDeletedFiles  Code = "guest_deleted_files" // as FilesRewritten
	MountDeletedFiles  Code = "mount_deleted_files" // as FilesRewritten
	HistoryPurged      Code = "history_purged"      // Folder, Path (the first), Count (above 1 if there are others)
	HistoryPruned      Code = "history_pruned"      // Folder
	HistoryReplaced    Code = "history_replaced"    // Folder
	HistoryDestroyed   Code = "history_destroyed"   // Folder
	TagDeleted         Code = "tag_deleted"         // Folder, Detail (the tag), Revision
	RetentionShortened Code = "retention_shortened" // Folder, Detail (the former policy)
	CopiesLowered      Code = "copies_lowered"      // Folder, Count, Total (the former number)
	LeftToServer       Code = "left_to_server"      // Folder, Detail (its name)
	RemovedEverywhere  Code = "removed_everywhere"  // Folder
	MachineRemoved     Code = "machine_removed"     // Detail (its name)
	MachineLeft        Code = "machine_left"        // Detail (its name)
	RelayDropped       Code = "relay_dropped"       // Detail (its address)
	SiteAdded          Code = "site_added"          // Detail (the machine's name)
	ServerMarked       Code = "server_marked"       // Detail (its name)
	ServerUnmarked     Code = "server_unmarked"     // Detail (its name)
	MachineJoined      Code = "machine_joined"      // Nodes (the inviter), Detail (the new machine's name)
	CopyJoined         Code = "copy_joined"         // Nodes (the original), Detail (the copy's name)
	KeyReplaced        Code = "key_replaced"        // Detail (the machine's name)
	RemovedAuthor      Code = "removed_author"      // Folder, Count (of revisions), Revision (the newest)
	FormerIdentity     Code = "former_identity"     // as RemovedAuthor
	FolderShared       Code = "folder_shared"       // Folder, Detail (the guest's name)
	LoginAdded         Code = "login_added"         // Folder, Detail (the login's name)
	LinkAdded          Code = "link_added"          // Folder, Detail (the link's name)
	DeviceAdded        Code = "device_added"        // Detail (the device's name)
	AccessAdded        Code = "access_added"        // Folder, Count (logins and links), Detail (the name of the last)
	KeeperEnded        Code = "keeper_ended"        // Folder
	AlertsFolded       Code = "alerts_folded"       // Cause (the newest alert of a kind), Count (those left out)
	UrgentAlert        Code = "urgent_alert"        // Folder, Cause
)

// Alerts about what happened when this machine gave up its history for another.
const (
	WentBackInTime   Code = "went_back_in_time"  // Detail (the machine or remote that had the forgotten history), Time
	LogLost          Code = "log_lost"           // Time
	SavesLeftOut     Code = "saves_left_out"     // Nodes (the names of their authors)
	AccessNarrowed   Code = "access_narrowed"    // Nodes (the names of machines and shares)
	AccessNotKept    Code = "access_not_kept"    // as AccessNarrowed
	AccessInDoubt    Code = "access_in_doubt"    // Nodes
	PurgeNotRepeated Code = "purge_not_repeated" // Folder, Path, Time
)

// Values of Reason.Since. Folder, Revision and Detail are those of the alert.
const (
	SinceUndone          Code = "since_undone"
	SinceAccessEnded     Code = "since_access_ended" // by the removal of the folder
	SinceRevoked         Code = "since_revoked"
	SinceMachineRemoved  Code = "since_machine_removed"
	SincePolicyRestored  Code = "since_policy_restored"
	SinceTagMoved        Code = "since_tag_moved"
	SinceOthersCommitted Code = "since_others_committed"
	SinceCheckpoint      Code = "since_checkpoint" // Time (when it expires)
	SinceTakenOver       Code = "since_taken_over" // Time (as above)
	SinceNameGone        Code = "since_name_gone"
	SincePruned          Code = "since_pruned"
	SinceRemoved         Code = "since_removed"
	SinceDestroyed       Code = "since_destroyed"
)

// Notices in the results of commands.
const (
	CheckpointsExist   Code = "checkpoints_exist"
	IgnoreFileReverted Code = "ignore_file_reverted" // Path
	RollbackHeld       Code = "rollback_held"        // Folder
	ClockAhead         Code = "clock_ahead"          // Count (days), Seconds (until the clock is trusted), Time (the last trusted one)
	SavedBeforeJoining Code = "saved_before_joining"
	RecoverRequested   Code = "recover_requested"
)

// Notes on the problems that "verify" finds.
const (
	CorruptOrEdited    Code = "corrupt_or_edited"
	HistoryRepairable  Code = "history_repairable"
	HistoryRefetching  Code = "history_refetching"
	DatabaseRebuilding Code = "database_rebuilding"
	RemoteUnchecked    Code = "remote_unchecked"
)

// The state of the connection to the relay, and what a removal leaves to do there. Detail is the relay's address.
const (
	RelayConnecting  Code = "relay_connecting"
	RelayRegistered  Code = "relay_registered"
	RelayUnreachable Code = "relay_unreachable" // Detail also has the error.
	RelayWrongKey    Code = "relay_wrong_key"
	RelayWrongSecret Code = "relay_wrong_secret"
	RelayFull        Code = "relay_full"
	RelaySecretKnown Code = "relay_secret_known" // Nodes (the removed machine)
	RelayWebKept     Code = "relay_web_kept"     // Nodes (the removed machine)
)

// The state of port mapping, and why machines on other networks may be unable to connect.
const (
	NoPublicAddress       Code = "no_public_address"
	MappingPending        Code = "mapping_pending"
	PortMapped            Code = "port_mapped"             // Detail (the external address)
	MappingUnneeded       Code = "mapping_unneeded"        // Detail (the machine's public IP address)
	MappingWrongInterface Code = "mapping_wrong_interface" // Detail (the IP address that the machine listens on)
	RouterSilent          Code = "router_silent"
	RouterRefused         Code = "router_refused" // Detail
	RouterNotPublic       Code = "router_not_public"
	CarrierNAT            Code = "carrier_nat" // Detail (the router's IP address)
	DoubleNAT             Code = "double_nat"  // Detail (the router's IP address)
)

// States of the web site on the sync port, and why it has no certificate.
const (
	SiteOff        Code = "site_off"
	SiteOnInternet Code = "site_on_internet" // Detail (the URL)
	SiteOnLAN      Code = "site_on_lan"      // Detail (the URL)
	SiteOnLoopback Code = "site_on_loopback" // Detail (the URL)
	SiteWithoutLAN Code = "site_without_lan"
	SiteUnreadable Code = "site_unreadable"  // Detail
	SiteNotRenewed Code = "site_not_renewed" // Detail (the host), Time (the expiry), Cause
	SiteExpired    Code = "site_expired"     // Detail (the host), Time, Cause
	SiteRenewing   Code = "site_renewing"
	SiteCutOff     Code = "site_cut_off"   // Detail (the URL), Cause
	SiteRelayOff   Code = "site_relay_off" // Detail (the host)

	AuthorityUnreachable Code = "authority_unreachable" // Detail
	AuthorityRefused     Code = "authority_refused"     // Detail
	AuthorityRateLimit   Code = "authority_rate_limit"  // Detail, Time (when it ends, if that is known)
	AuthorityForbidden   Code = "authority_forbidden"   // Detail
	ValidationFailed     Code = "validation_failed"     // Detail
)

// States of the listener for WebDAV logins and links.
const (
	WebDAVCannotListen       Code = "webdav_cannot_listen"       // Detail
	WebDAVNotEncrypted       Code = "webdav_not_encrypted"       // Detail (the address)
	WebDAVSharesOrigin       Code = "webdav_shares_origin"       // Detail (the address)
	WebDAVBadCertificate     Code = "webdav_bad_certificate"     // Detail
	WebDAVCertificateExpired Code = "webdav_certificate_expired" // Path, Time
)

// Machines that may not know of a revocation.
const (
	SiteUnaware Code = "site_unaware" // Nodes
	SiteLapsed  Code = "site_lapsed"
)

// What may keep a link or a login from working. Nodes is the machine that serves it.
const (
	SiteOnlyMachine  Code = "site_only_machine"  // Detail (the URL)
	SiteOnlyNetwork  Code = "site_only_network"  // Detail (the URL)
	SiteOffline      Code = "site_offline"       // Nodes
	SiteLostRelay    Code = "site_lost_relay"    // Nodes
	SiteBehind       Code = "site_behind"        // Nodes
	SiteStillCopying Code = "site_still_copying" // Nodes, Folder
	SiteLacksFolder  Code = "site_lacks_folder"  // Nodes, Folder
	LinkLacksChanges Code = "link_lacks_changes" // Folder
)

// Causes of a refused command that concern the command line itself.
const (
	InvalidPreference Code = "invalid_preference" // Detail
	InvalidAdvertise  Code = "invalid_advertise"  // Detail
	InvalidListen     Code = "invalid_listen"     // Path (the address), Detail
	VerifyRunning     Code = "verify_running"
)

// Conditions of the process that syncs a folder that someone else shares.
const (
	ShareProcessFailed Code = "share_process_failed" // Detail
	ShareUnresponsive  Code = "share_unresponsive"
	ShareHidesFolder   Code = "share_hides_folder" // Folder
)

// Other is a condition that has no code of its own. Detail describes it.
const (
	Other Code = "other" // Detail
)

// Notices for the owner of a shared folder. Detail is the guest's name.
const (
	DeviceSuspended    Code = "device_suspended"     // Detail, and one Folder of the device; Count is 1
	SharesSuspended    Code = "shares_suspended"     // Count, and the first one's Folder and Detail
	ShareReplaced      Code = "share_replaced"       // Folder, Detail, Path
	ShareDirectoryGone Code = "share_directory_gone" // Folder, Detail, Path
	GuestNearQuota     Code = "guest_near_quota"     // Folder, Detail, Bytes, TotalBytes
	GuestNeedsAddress  Code = "guest_needs_address"  // Cause
	GuestCannotReach   Code = "guest_cannot_reach"   // Cause
	GuestOnlyLoopback  Code = "guest_only_loopback"
)
