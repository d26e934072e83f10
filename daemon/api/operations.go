package api

import "time"

// Timeouts of operations.
const (
	quickTimeout = 30 * time.Second
	// waitGrace gives a wait that has timed out time to report why.
	waitGrace = 10 * time.Second
	// joinTimeout allows for asking every member that a token lists.
	joinTimeout = 3 * time.Minute
	// scanTimeout limits operations that may scan a whole folder.
	scanTimeout = 10 * time.Minute
	// storeTimeout limits operations that may copy or rewrite a whole folder.
	storeTimeout = 24 * time.Hour
)

// Operations that report the state of the node.
var (
	OpStatus = unary[StatusRequest, Status](Operation{
		Name: "status", Timeout: quickTimeout, Web: true,
		Summary: "Get the state of the node; with after, wait for it to change",
	})
	// OpWait blocks until the folders are in sync. After the request's Timeout it fails with
	// CodeTimeout. If user action is needed, it fails immediately with CodeFailed. Error.Paths lists
	// the paths concerned.
	OpWait = unary[WaitRequest, WaitResult](Operation{
		Name: "wait", Timeout: waitGrace,
		Summary: "Wait until folders are in sync",
	})
	OpWhy = unary[WhyRequest, WhyResult](Operation{
		Name: "why", Timeout: quickTimeout,
		Summary: "Explain the sync state of a path",
	})
	OpTrace = unary[TraceRequest, []Step](Operation{
		Name: "debug/trace", Timeout: quickTimeout,
		Summary: "List the steps of a path's most recent sync, oldest first",
	})
	OpEvents = list[EventsRequest, Event](Operation{
		Name: "events", Live: true,
		Summary: "Follow the node's events",
	})
	OpDismiss = unary[DismissRequest, DismissResult](Operation{
		Name: "alerts/dismiss", Timeout: quickTimeout, Web: true,
		Summary: "Dismiss alerts on this machine",
	})
	// OpDoctor can take several seconds.
	OpDoctor = unary[DoctorRequest, DoctorReport](Operation{
		Name: "doctor", Timeout: quickTimeout, Web: true,
		Summary: "Check this machine and its connections",
	})
)

// Operations that manage folders.
var (
	OpFolders = unary[FoldersRequest, []Folder](Operation{
		Name: "folders", Timeout: quickTimeout, Web: true,
		Summary: "List the cluster's folders",
	})
	// OpFolderAdd needs an existing directory. Only the web API creates it.
	OpFolderAdd = unary[FolderAddRequest, FolderAddResult](Operation{
		Name: "folder/add", Timeout: storeTimeout, Web: true,
		Summary: "Start syncing a directory, creating it if its parent exists",
	})
	OpFolderRemove = unary[FolderRemoveRequest, FolderRemoveResult](Operation{
		Name: "folder/rm", Timeout: scanTimeout, Web: true,
		Summary: "Stop syncing a folder",
	})
	OpFolderForget = unary[FolderForgetRequest, FolderForgetResult](Operation{
		Name: "folder/forget", Timeout: scanTimeout,
		Summary: "Stop tracking a path without deleting it on any node",
	})
	OpForgetIgnored = unary[ForgetIgnoredRequest, ForgetIgnoredResult](Operation{
		Name: "folder/forget-ignored", Timeout: scanTimeout, Web: true,
		Summary: "Stop tracking the paths that ignore rules match, without deleting them on any node",
	})
	OpFolderFree = unary[FolderFreeRequest, FolderFreeResult](Operation{
		Name: "folder/free", Timeout: storeTimeout, Web: true,
		Summary: "Take a path and its history off this machine, once another machine holds them",
	})
	OpFolderKeep = unary[FolderKeepRequest, FolderKeepResult](Operation{
		Name: "folder/keep", Timeout: scanTimeout, Web: true,
		Summary: "Sync a path on this machine again",
	})
	OpSelection = unary[SelectionRequest, Selection](Operation{
		Name: "folder/selection", Timeout: scanTimeout, Web: true,
		Summary: "Measure a directory's subdirectories, and how much of each this machine syncs",
	})
	OpExcluded = unary[ExcludedRequest, ExcludedResult](Operation{
		Name: "folder/excluded", Timeout: quickTimeout, Web: true,
		Summary: "Say which of some paths this machine does not sync",
	})
	// OpFolderSet returns all settings. The changes within each scope are atomic.
	OpFolderSet = unary[FolderSetRequest, FolderSettings](Operation{
		Name: "folder/set", Timeout: scanTimeout, Web: true,
		Summary: "Read or change a folder's settings",
	})
	OpFolderPause = unary[FolderPauseRequest, FolderPauseResult](Operation{
		Name: "folder/pause", Timeout: quickTimeout, Web: true,
		Summary: "Pause or resume a folder on this node",
	})
	OpFolderMove = unary[FolderMoveRequest, FolderMoveResult](Operation{
		Name: "folder/move", Timeout: scanTimeout, Web: true,
		Summary: "Record that a folder's directory has moved",
	})
	OpFolderAllow = unary[FolderAllowRequest, FolderAllowResult](Operation{
		Name: "folder/allow", Timeout: scanTimeout, Web: true,
		Summary: "Approve a held mass deletion, or send the state of a folder that was restored from a backup",
	})
	OpFolderRevert = unary[FolderRevertRequest, FolderRevertResult](Operation{
		Name: "folder/revert", Timeout: scanTimeout, Web: true,
		Summary: "Undo held deletions and local-only changes, or let a folder that was restored from a backup catch up",
	})
	// OpBeginTransaction needs a quorum. The result only names the path.
	OpBeginTransaction = unary[TransactionRequest, TransactionResult](Operation{
		Name: "transaction/begin", Timeout: quickTimeout,
		Summary: "Bring a path up to date and suspend its syncing",
	})
	// OpEndTransaction returns a transaction's outcome. An error means that the outcome is unknown.
	OpEndTransaction = unary[TransactionRequest, TransactionResult](Operation{
		Name: "transaction/end", Timeout: storeTimeout,
		Summary: "Commit or discard a transaction",
	})
	OpIgnored = list[IgnoredRequest, Ignored](Operation{
		Name:    "ignored",
		Summary: "List the ignored paths on this node, folder by folder",
	})
	// OpIgnoreRules fails if the file is not a regular file with UTF-8 text.
	OpIgnoreRules = unary[IgnoreRulesRequest, IgnoreRules](Operation{
		Name: "ignore/get", Timeout: quickTimeout, Web: true,
		Summary: "Read the ignore file in a folder's root",
	})
	// OpSetIgnoreRules replaces the file atomically, and it then syncs like any other edit. It fails
	// with CodeUsage if the rules are invalid, and with CodeFailed if the file has changed.
	OpSetIgnoreRules = unary[SetIgnoreRulesRequest, IgnoreRules](Operation{
		Name: "ignore/set", Timeout: quickTimeout, Web: true,
		Summary: "Replace a folder's ignore file, unless it has changed since it was read",
	})
)

// Operations that read, tag and restore revisions.
var (
	OpLog = stream[LogRequest, LogEntry, Freshness](Operation{
		Name: "log", Web: true,
		Summary: "List a folder's commits or a path's versions, newest first",
	})
	OpActivity = unary[ActivityRequest, Activity](Operation{
		Name: "activity", Timeout: quickTimeout, Web: true,
		Summary: "Count a folder's revisions by time",
	})
	OpCat = download[CatRequest](Operation{
		Name:    "cat",
		Summary: "Read the content of one version",
	})
	// OpShow emits the commit, then its changes in path order.
	OpShow = list[ShowRequest, ShowItem](Operation{
		Name: "show", Web: true,
		Summary: "Get a commit and its changes",
	})
	// OpDiff emits a DiffInfo and then each changed path. The paths are sorted if both sides have the
	// same root.
	OpDiff = list[DiffRequest, DiffItem](Operation{
		Name:    "diff",
		Summary: "List the paths that differ between two versions",
	})
	// OpTree emits a TreeInfo and then the tree's entries.
	OpTree = list[TreeRequest, TreeItem](Operation{
		Name:      "tree",
		Summary:   "List a path and its descendants at a revision",
		HoldAfter: func(item any) bool { return item.(*TreeItem).End },
	})
	OpList = unary[ListRequest, ListPage](Operation{
		Name: "list", Timeout: quickTimeout, Web: true,
		Summary: "List a directory's existing or deleted entries at a revision",
	})
	// OpRollback emits the changes in path order, if it is a dry run.
	OpRollback = stream[RollbackRequest, RollbackChange, RollbackResult](Operation{
		Name: "rollback", Timeout: storeTimeout, Web: true,
		Summary: "Restore an earlier state as a new revision, or preview that",
	})
	// OpUndo emits the paths that it leaves alone, and then those that it changes.
	OpUndo = stream[UndoRequest, RollbackChange, UndoResult](Operation{
		Name: "undo", Timeout: storeTimeout, Web: true,
		Summary: "Take back one change and keep the later ones, or preview that",
	})
	// OpUndelete changes no existing paths. In a dry run it emits the paths that it would create.
	OpUndelete = stream[UndeleteRequest, RollbackChange, UndeleteResult](Operation{
		Name: "undelete", Web: true,
		Summary: "Recover deleted paths, or preview that",
	})
	OpTag = unary[TagRequest, Tag](Operation{
		Name: "tag", Timeout: scanTimeout,
		Summary: "Create or remove a tag",
	})
	OpTags = unary[TagsRequest, []Tag](Operation{
		Name: "tags", Timeout: quickTimeout, Web: true,
		Summary: "List tags",
	})
	// OpCheckpoints returns the oldest checkpoint first.
	OpCheckpoints = unary[CheckpointsRequest, []Checkpoint](Operation{
		Name: "checkpoints", Timeout: scanTimeout, Web: true,
		Summary: "List the checkpoints in which this node holds back erased history",
	})
)

// Operations that destroy history, and restore folders that are not destroyed yet.
var (
	// OpPurge returns once the purge is committed. Nodes and buckets then erase the data in the
	// background.
	OpPurge = unary[PurgeRequest, PurgeResult](Operation{
		Name: "purge", Timeout: scanTimeout, Web: true,
		Summary: "Erase a path's content from all history, or preview that",
	})
	// OpPurges returns the oldest purge first.
	OpPurges = unary[PurgesRequest, []Purge](Operation{
		Name: "purges", Timeout: quickTimeout, Web: true,
		Summary: "List past purges",
	})
	// OpRemovedFolders returns the oldest removal first.
	OpRemovedFolders = unary[FoldersRequest, []RemovedFolder](Operation{
		Name: "folders/removed", Timeout: quickTimeout, Web: true,
		Summary: "List the removed folders that can be restored",
	})
	// OpFolderRestore does not start syncing any directory.
	OpFolderRestore = unary[RemovedFolderRequest, RemovedFolder](Operation{
		Name: "folder/restore", Timeout: quickTimeout, Web: true,
		Summary: "Undo the removal of a folder from the cluster",
	})
	OpFolderDestroy = unary[RemovedFolderRequest, RemovedFolder](Operation{
		Name: "folder/destroy", Timeout: quickTimeout, Web: true,
		Summary: "Erase the history of a removed folder",
	})
)

// Operations on conflicts.
var (
	// OpConflicts emits the newest records of each folder first.
	OpConflicts = list[ConflictsRequest, Conflict](Operation{
		Name: "conflicts", Web: true,
		Summary: "List conflicts",
	})
	OpConflictShow = unary[ConflictRequest, ConflictDetail](Operation{
		Name: "conflicts/show", Timeout: quickTimeout, Web: true,
		Summary: "Get a conflict and its versions",
	})
	// OpConflictResolve validates the request and then, if With is set, reads exactly With.Size bytes.
	// The web API does not accept such uploads.
	OpConflictResolve = upload[ResolveRequest, ResolveResult](Operation{
		Name: "conflicts/resolve", Web: true,
		Summary: "Resolve a conflict; keep is current, other or both",
	})
)

// Operations that maintain the node's stored data.
var (
	// OpSpace can be slow if the history is long.
	OpSpace = unary[SpaceRequest, Space](Operation{
		Name: "space", Timeout: scanTimeout, Web: true,
		Summary: "Report disk usage",
	})
	// OpRetention emits a decision for each revision, newest first, if the request has List.
	OpRetention = stream[RetentionRequest, RevisionDecision, RetentionResult](Operation{
		Name:    "retention",
		Summary: "Preview or apply a retention policy",
	})
	// OpGC keeps its progress if it is canceled.
	OpGC = unary[GCRequest, GCResult](Operation{
		Name:    "gc",
		Summary: "Free the data that no retained version needs",
	})
	// OpVerify emits progress and problems.
	OpVerify = stream[VerifyRequest, VerifyItem, VerifyResult](Operation{
		Name:    "verify",
		Summary: "Check the integrity of this node's data",
	})
	OpBackup = backup(Operation{
		Name:    "backup",
		Summary: "Write a consistent backup while the node keeps running",
	})
)

// Operations on the buckets that Status.Remotes lists. Their messages hold secrets, so the web API
// must not offer them.
var (
	// OpRemoteAdd replaces the credentials if the node already has this remote.
	OpRemoteAdd = unary[RemoteAddRequest, RemoteAddResult](Operation{
		Name: "remote/add", Timeout: scanTimeout,
		Summary: "Check access to a bucket and make this node its writer",
	})
	// OpRemoteRemove leaves the bucket's objects in place.
	OpRemoteRemove = unary[RemoteRemoveRequest, RemoteRemoveResult](Operation{
		Name: "remote/rm", Timeout: scanTimeout,
		Summary: "Stop using a bucket that this node writes",
	})
)

// Operations that manage cluster membership.
var (
	OpNodes = unary[NodesRequest, []ClusterMember](Operation{
		Name: "nodes", Timeout: quickTimeout,
		Summary: "List the members of the cluster",
	})
	OpInvite = unary[InviteRequest, Invite](Operation{
		Name: "invite", Timeout: quickTimeout, Web: true,
		Summary: "Create a single-use token for joining the cluster",
	})
	OpInvites = unary[InvitesRequest, []OpenInvite](Operation{
		Name: "invite/ls", Timeout: quickTimeout, Web: true,
		Summary: "List the invites that can still be used",
	})
	// OpInviteRevoke returns the invites that were usable until then.
	OpInviteRevoke = unary[InviteRevokeRequest, []OpenInvite](Operation{
		Name: "invite/revoke", Timeout: storeTimeout, Web: true,
		Summary: "Make one or all invites unusable",
	})
	// OpJoin returns before any restart that joining requires.
	OpJoin = unary[JoinRequest, JoinResult](Operation{
		Name: "join", Timeout: joinTimeout,
		Summary: "Apply a join token to this node",
	})
	// OpRejoin returns before the node restarts to rejoin.
	OpRejoin = unary[RejoinRequest, RejoinResult](Operation{
		Name: "rejoin", Timeout: joinTimeout, Web: true,
		Summary: "Bring this machine back into its cluster",
	})
	// OpNodeRemove first transfers the node's vote.
	OpNodeRemove = unary[NodeRemoveRequest, NodeRemoveResult](Operation{
		Name: "node/rm", Timeout: storeTimeout, Web: true,
		Summary: "Remove a node from the cluster",
	})
	// OpLeave returns before the daemon archives the node and waits for OpSetUp.
	OpLeave = unary[LeaveRequest, LeaveResult](Operation{
		Name: "leave", Timeout: storeTimeout, Web: true,
		Summary: "Take this machine out of its cluster",
	})
	// OpSetUp returns before the new node starts. Until then, other operations fail; see IsNotSetUp.
	OpSetUp = unary[SetUpRequest, SetUpResult](Operation{
		Name: "setup", Timeout: joinTimeout, Web: true,
		Summary: "Begin or join a cluster on a machine that is not set up",
	})
	// OpNodeSet waits a few seconds for votes to move.
	OpNodeSet = unary[NodeSetRequest, NodeSetResult](Operation{
		Name: "node/set", Timeout: 2 * quickTimeout, Web: true,
		Summary: "Change a node's settings",
	})
	OpNodeLead = unary[NodeLeadRequest, NodeLeadResult](Operation{
		Name: "node/lead", Timeout: quickTimeout,
		Summary: "Transfer this node's leadership",
	})
	// OpRecover returns before the node restarts to recover.
	OpRecover = unary[RecoverRequest, RecoverResult](Operation{
		Name: "recover", Timeout: quickTimeout,
		Summary: "Make this node the only member of its cluster",
	})
)

// Operations on the daemon's process, rather than on the node that it runs.
var (
	// OpStop returns without waiting for the exit.
	OpStop = unary[StopRequest, StopResult](Operation{
		Name: "stop", Timeout: quickTimeout,
		Summary: "Ask the daemon to exit",
	})
	OpUILogin = unary[UILoginRequest, UILogin](Operation{
		Name: "ui", Timeout: quickTimeout,
		Summary: "Get the web UI's address and token",
	})
)
