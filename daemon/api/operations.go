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
		Name: "status", Timeout: quickTimeout,
		Summary: "Get the state of the node; with after, wait for it to change",
		Web:     true, Guest: GuestAdapted,
	})
	// OpWait blocks until the folders are in sync. After the request's Timeout it fails with
	// CodeTimeout. If user action is needed, it fails immediately with CodeFailed. Error.Paths lists
	// the paths concerned.
	OpWait = unary[WaitRequest, WaitResult](Operation{
		Name: "wait", Timeout: waitGrace,
		Summary: "Wait until folders are in sync",
		Route:   ByFolder, Guest: GuestAdapted,
	})
	OpWhy = unary[WhyRequest, WhyResult](Operation{
		Name: "why", Timeout: quickTimeout,
		Summary: "Explain the sync state of a path",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	OpTrace = unary[TraceRequest, []Step](Operation{
		Name: "debug/trace", Timeout: quickTimeout,
		Summary: "List the steps of a path's most recent sync, oldest first",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	OpEvents = list[EventsRequest, Event](Operation{
		Name: "events", Live: true,
		Summary: "Follow the node's events",
		Guest:   GuestAdapted,
	})
	OpDismiss = unary[DismissRequest, DismissResult](Operation{
		Name: "alerts/dismiss", Timeout: quickTimeout,
		Summary: "Dismiss alerts on this machine",
		Web:     true, Guest: GuestAllowed,
	})
	// OpDoctor can take several seconds.
	OpDoctor = unary[DoctorRequest, DoctorReport](Operation{
		Name: "doctor", Timeout: quickTimeout,
		Summary: "Check this machine and its connections",
		Web:     true, Guest: GuestAllowed,
	})
)

// Operations that manage folders.
var (
	OpFolders = unary[FoldersRequest, []Folder](Operation{
		Name: "folders", Timeout: quickTimeout,
		Summary: "List the cluster's folders",
		Web:     true, Guest: GuestAdapted,
	})
	// OpFolderAdd needs an existing directory. Only the web API creates it.
	OpFolderAdd = unary[FolderAddRequest, FolderAddResult](Operation{
		Name: "folder/add", Timeout: storeTimeout,
		Summary: "Start syncing a directory, creating it if its parent exists",
		Web:     true,
	})
	OpFolderRemove = unary[FolderRemoveRequest, FolderRemoveResult](Operation{
		Name: "folder/rm", Timeout: scanTimeout,
		Summary: "Stop syncing a folder",
		Web:     true, Route: ByName, Guest: GuestAdapted,
	})
	OpFolderForget = unary[FolderForgetRequest, FolderForgetResult](Operation{
		Name: "folder/forget", Timeout: scanTimeout,
		Summary: "Stop tracking a path without deleting it on any node",
		Route:   ByFolder, OwnerOnly: "forget its paths",
	})
	OpForgetIgnored = unary[ForgetIgnoredRequest, ForgetIgnoredResult](Operation{
		Name: "folder/forget-ignored", Timeout: scanTimeout,
		Summary: "Stop tracking the paths that ignore rules match, without deleting them on any node",
		Web:     true, Route: ByFolder, OwnerOnly: "forget its paths",
	})
	OpFolderFree = unary[FolderFreeRequest, FolderFreeResult](Operation{
		Name: "folder/free", Timeout: storeTimeout,
		Summary: "Take a path and its history off this machine, once another machine holds them",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpFolderKeep = unary[FolderKeepRequest, FolderKeepResult](Operation{
		Name: "folder/keep", Timeout: scanTimeout,
		Summary: "Sync a path on this machine again",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpSelection = unary[SelectionRequest, Selection](Operation{
		Name: "folder/selection", Timeout: scanTimeout,
		Summary: "Measure a directory's subdirectories, and how much of each this machine syncs",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpExcluded = unary[ExcludedRequest, ExcludedResult](Operation{
		Name: "folder/excluded", Timeout: quickTimeout,
		Summary: "Say which of some paths this machine does not sync",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpFolderSet returns all settings. The changes within each scope are atomic.
	OpFolderSet = unary[FolderSetRequest, FolderSettings](Operation{
		Name: "folder/set", Timeout: scanTimeout,
		Summary: "Read or change a folder's settings",
		Web:     true, Route: ByName, Guest: GuestAdapted,
	})
	OpFolderPause = unary[FolderPauseRequest, FolderPauseResult](Operation{
		Name: "folder/pause", Timeout: quickTimeout,
		Summary: "Pause or resume a folder on this node",
		Web:     true, Route: ByName, Guest: GuestAllowed,
	})
	OpFolderMove = unary[FolderMoveRequest, FolderMoveResult](Operation{
		Name: "folder/move", Timeout: scanTimeout,
		Summary: "Record that a folder's directory has moved",
		Web:     true, Route: ByName, Guest: GuestAdapted,
	})
	OpFolderAllow = unary[FolderAllowRequest, FolderAllowResult](Operation{
		Name: "folder/allow", Timeout: scanTimeout,
		Summary: "Approve a held mass deletion, or send the state of a folder that was restored from a backup",
		Web:     true, Route: ByName, Guest: GuestAllowed,
	})
	OpFolderRevert = unary[FolderRevertRequest, FolderRevertResult](Operation{
		Name: "folder/revert", Timeout: scanTimeout,
		Summary: "Undo held deletions and local-only changes, or let a folder that was restored from a backup catch up",
		Web:     true, Route: ByName, Guest: GuestAllowed,
	})
	// OpBeginTransaction needs a quorum. The result only names the path.
	OpBeginTransaction = unary[TransactionRequest, TransactionResult](Operation{
		Name: "transaction/begin", Timeout: quickTimeout,
		Summary: "Bring a path up to date and suspend its syncing",
		Route:   ByFolder, OwnerOnly: "run transactions in it",
	})
	// OpEndTransaction returns a transaction's outcome. An error means that the outcome is unknown.
	OpEndTransaction = unary[TransactionRequest, TransactionResult](Operation{
		Name: "transaction/end", Timeout: storeTimeout,
		Summary: "Commit or discard a transaction",
		Route:   ByFolder, OwnerOnly: "run transactions in it",
	})
	OpIgnored = list[IgnoredRequest, Ignored](Operation{
		Name:    "ignored",
		Summary: "List the ignored paths on this node, folder by folder",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpIgnoreRules fails if the file is not a regular file with UTF-8 text.
	OpIgnoreRules = unary[IgnoreRulesRequest, IgnoreRules](Operation{
		Name: "ignore/get", Timeout: quickTimeout,
		Summary: "Read the ignore file in a folder's root",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpSetIgnoreRules replaces the file atomically, and it then syncs like any other edit. It fails
	// with CodeUsage if the rules are invalid, and with CodeFailed if the file has changed.
	OpSetIgnoreRules = unary[SetIgnoreRulesRequest, IgnoreRules](Operation{
		Name: "ignore/set", Timeout: quickTimeout,
		Summary: "Replace a folder's ignore file, unless it has changed since it was read",
		Web:     true, Route: ByFolder, OwnerOnly: "change its ignore rules",
	})
)

// Operations that read, tag and restore revisions.
var (
	OpLog = stream[LogRequest, LogEntry, Freshness](Operation{
		Name:    "log",
		Summary: "List a folder's commits or a path's versions, newest first",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpActivity = unary[ActivityRequest, Activity](Operation{
		Name: "activity", Timeout: quickTimeout,
		Summary: "Count a folder's revisions by time",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpCat = download[CatRequest](Operation{
		Name:    "cat",
		Summary: "Read the content of one version",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpShow emits the commit, then its changes in path order.
	OpShow = list[ShowRequest, ShowItem](Operation{
		Name:    "show",
		Summary: "Get a commit and its changes",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpDiff emits a DiffInfo and then each changed path. The paths are sorted if both sides have the
	// same root.
	OpDiff = list[DiffRequest, DiffItem](Operation{
		Name:    "diff",
		Summary: "List the paths that differ between two versions",
		Route:   ByFolder, Guest: GuestAllowed,
	})
	// OpTree emits a TreeInfo and then the tree's entries.
	OpTree = list[TreeRequest, TreeItem](Operation{
		Name:    "tree",
		Summary: "List a path and its descendants at a revision",
		Route:   ByFolder, Guest: GuestAllowed,
		HoldAfter: func(item any) bool { return item.(*TreeItem).End },
	})
	OpList = unary[ListRequest, ListPage](Operation{
		Name: "list", Timeout: quickTimeout,
		Summary: "List a directory's existing or deleted entries at a revision",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpRollback emits the changes in path order, if it is a dry run.
	OpRollback = stream[RollbackRequest, RollbackChange, RollbackResult](Operation{
		Name: "rollback", Timeout: storeTimeout,
		Summary: "Restore an earlier state as a new revision, or preview that",
		Web:     true, Route: ByFolder, Guest: GuestEdits,
		IsPreview: func(request any) bool { return request.(*RollbackRequest).DryRun },
	})
	// OpUndo emits the paths that it leaves alone, and then those that it changes.
	OpUndo = stream[UndoRequest, RollbackChange, UndoResult](Operation{
		Name: "undo", Timeout: storeTimeout,
		Summary: "Take back one change and keep the later ones, or preview that",
		Web:     true, Route: ByFolder, Guest: GuestEdits,
		IsPreview: func(request any) bool { return request.(*UndoRequest).DryRun },
	})
	// OpUndelete changes no existing paths. In a dry run it emits the paths that it would create.
	OpUndelete = stream[UndeleteRequest, RollbackChange, UndeleteResult](Operation{
		Name:    "undelete",
		Summary: "Recover deleted paths, or preview that",
		Web:     true, Route: ByFolder, Guest: GuestEdits,
		IsPreview: func(request any) bool { return request.(*UndeleteRequest).DryRun },
	})
	OpTag = unary[TagRequest, Tag](Operation{
		Name: "tag", Timeout: scanTimeout,
		Summary: "Create or remove a tag",
		Route:   ByFolder, OwnerOnly: "tag its revisions",
	})
	OpTags = unary[TagsRequest, []Tag](Operation{
		Name: "tags", Timeout: quickTimeout,
		Summary: "List tags",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpCheckpoints returns the oldest checkpoint first.
	OpCheckpoints = unary[CheckpointsRequest, []Checkpoint](Operation{
		Name: "checkpoints", Timeout: scanTimeout,
		Summary: "List the checkpoints in which this node holds back erased history",
		Web:     true, Guest: GuestAllowed,
	})
)

// Operations that destroy history, and restore folders that are not destroyed yet.
var (
	// OpPurge returns once the purge is committed. Nodes and buckets then erase the data in the
	// background.
	OpPurge = unary[PurgeRequest, PurgeResult](Operation{
		Name: "purge", Timeout: scanTimeout,
		Summary: "Erase a path's content from all history, or preview that",
		Web:     true, Route: ByFolder, OwnerOnly: "purge its history",
	})
	// OpPurges returns the oldest purge first.
	OpPurges = unary[PurgesRequest, []Purge](Operation{
		Name: "purges", Timeout: quickTimeout,
		Summary: "List past purges",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpRemovedFolders returns the oldest removal first.
	OpRemovedFolders = unary[FoldersRequest, []RemovedFolder](Operation{
		Name: "folders/removed", Timeout: quickTimeout,
		Summary: "List the removed folders that can be restored",
		Web:     true, Guest: GuestAllowed,
	})
	// OpFolderRestore does not start syncing any directory.
	OpFolderRestore = unary[RemovedFolderRequest, RemovedFolder](Operation{
		Name: "folder/restore", Timeout: quickTimeout,
		Summary: "Undo the removal of a folder from the cluster",
		Web:     true,
	})
	OpFolderDestroy = unary[RemovedFolderRequest, RemovedFolder](Operation{
		Name: "folder/destroy", Timeout: quickTimeout,
		Summary: "Erase the history of a removed folder",
		Web:     true,
	})
)

// Operations on conflicts.
var (
	// OpConflicts emits the newest records of each folder first.
	OpConflicts = list[ConflictsRequest, Conflict](Operation{
		Name:    "conflicts",
		Summary: "List conflicts",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	OpConflictShow = unary[ConflictRequest, ConflictDetail](Operation{
		Name: "conflicts/show", Timeout: quickTimeout,
		Summary: "Get a conflict and its versions",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpConflictResolve validates the request and then, if With is set, reads exactly With.Size bytes.
	// The web API does not accept such uploads.
	OpConflictResolve = upload[ResolveRequest, ResolveResult](Operation{
		Name:    "conflicts/resolve",
		Summary: "Resolve a conflict; keep is current, other or both",
		Web:     true, Route: ByFolder, Guest: GuestEdits,
	})
)

// Operations that maintain the node's stored data.
var (
	// OpSpace can be slow if the history is long.
	OpSpace = unary[SpaceRequest, Space](Operation{
		Name: "space", Timeout: scanTimeout,
		Summary: "Report disk usage",
		Web:     true, Route: ByFolder, Guest: GuestAllowed,
	})
	// OpRetention emits a decision for each revision, newest first, if the request has List.
	OpRetention = stream[RetentionRequest, RevisionDecision, RetentionResult](Operation{
		Name:    "retention",
		Summary: "Preview or apply a retention policy",
		Route:   ByFolder, OwnerOnly: "prune its history",
	})
	// OpGC keeps its progress if it is canceled.
	OpGC = unary[GCRequest, GCResult](Operation{
		Name:    "gc",
		Summary: "Free the data that no retained version needs",
		Guest:   GuestAllowed,
	})
	// OpVerify emits progress and problems.
	OpVerify = stream[VerifyRequest, VerifyItem, VerifyResult](Operation{
		Name:    "verify",
		Summary: "Check the integrity of this node's data",
		Route:   ByFolder, Guest: GuestAllowed,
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
		Name: "invite", Timeout: quickTimeout,
		Summary: "Create a single-use token for joining the cluster",
		Web:     true,
	})
	OpInvites = unary[InvitesRequest, []OpenInvite](Operation{
		Name: "invite/ls", Timeout: quickTimeout,
		Summary: "List the invites that can still be used",
		Web:     true,
	})
	// OpInviteRevoke returns the invites that were usable until then.
	OpInviteRevoke = unary[InviteRevokeRequest, []OpenInvite](Operation{
		Name: "invite/revoke", Timeout: storeTimeout,
		Summary: "Make one or all invites unusable",
		Web:     true,
	})
	// OpJoin returns before any restart that joining requires.
	OpJoin = unary[JoinRequest, JoinResult](Operation{
		Name: "join", Timeout: joinTimeout,
		Summary: "Apply a join token to this node",
	})
	// OpRejoin returns before the node restarts to rejoin.
	OpRejoin = unary[RejoinRequest, RejoinResult](Operation{
		Name: "rejoin", Timeout: joinTimeout,
		Summary: "Bring this machine back into its cluster",
		Web:     true,
	})
	// OpNodeRemove first transfers the node's vote.
	OpNodeRemove = unary[NodeRemoveRequest, NodeRemoveResult](Operation{
		Name: "node/rm", Timeout: storeTimeout,
		Summary: "Remove a node from the cluster",
		Web:     true,
	})
	// OpLeave returns before the daemon archives the node and waits for OpSetUp.
	OpLeave = unary[LeaveRequest, LeaveResult](Operation{
		Name: "leave", Timeout: storeTimeout,
		Summary: "Take this machine out of its cluster",
		Web:     true,
	})
	// OpSetUp returns before the new node starts. Until then, other operations fail; see IsNotSetUp.
	OpSetUp = unary[SetUpRequest, SetUpResult](Operation{
		Name: "setup", Timeout: joinTimeout,
		Summary: "Begin or join a cluster on a machine that is not set up",
		Web:     true,
	})
	// OpNodeSet waits a few seconds for votes to move.
	OpNodeSet = unary[NodeSetRequest, NodeSetResult](Operation{
		Name: "node/set", Timeout: 2 * quickTimeout,
		Summary: "Change a node's settings",
		Web:     true,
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
