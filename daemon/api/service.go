package api

import (
	"context"
	"io"
)

// Service is the control API of a running node.
//
// Methods may be called concurrently and must return when ctx is done. An error
// that is not an *Error has the class CodeFailed. If an emit callback fails, the
// method stops and returns that error.
type Service interface {
	StatusService
	FolderService
	HistoryService
	PurgeService
	ConflictService
	StorageService
	ClusterService
	RemoteService
}

// StatusService reports the state of the node.
type StatusService interface {
	Status(ctx context.Context, r StatusRequest) (Status, error)
	// Wait blocks until the folders are in sync. After r.Timeout it fails with CodeTimeout. If
	// user action is needed, it fails immediately with CodeFailed. Error.Paths lists the paths
	// concerned.
	Wait(ctx context.Context, r WaitRequest) (WaitResult, error)
	// Why explains the sync state of a path.
	Why(ctx context.Context, r WhyRequest) (WhyResult, error)
	// Trace returns the steps of a path's most recent sync, oldest first.
	Trace(ctx context.Context, r TraceRequest) ([]Step, error)
	// Events emits batches of events. It returns nil when ctx is done.
	Events(ctx context.Context, r EventsRequest, emit func([]Event) error) error
	// Doctor checks this machine and its connections, which can take several seconds.
	Doctor(ctx context.Context, r DoctorRequest) (DoctorReport, error)
}

// FolderService manages folders.
type FolderService interface {
	Folders(ctx context.Context) ([]Folder, error)
	FolderAdd(ctx context.Context, r FolderAddRequest) (FolderAddResult, error)
	FolderRemove(ctx context.Context, r FolderRemoveRequest) (FolderRemoveResult, error)
	// FolderForget stops tracking a path without deleting it on any node.
	FolderForget(ctx context.Context, r FolderForgetRequest) (FolderForgetResult, error)
	// BeginTransaction brings a path up to date and suspends its syncing. It needs a quorum. The
	// result only names the path.
	BeginTransaction(ctx context.Context, r TransactionRequest) (TransactionResult, error)
	// EndTransaction returns a transaction's outcome. An error means that the outcome is unknown.
	EndTransaction(ctx context.Context, r TransactionRequest) (TransactionResult, error)
	// FolderSet changes settings and returns all of them. The changes within each scope are
	// atomic.
	FolderSet(ctx context.Context, r FolderSetRequest) (FolderSettings, error)
	FolderPause(ctx context.Context, r FolderPauseRequest) (FolderPauseResult, error)
	FolderMove(ctx context.Context, r FolderMoveRequest) (FolderMoveResult, error)
	FolderAllow(ctx context.Context, r FolderAllowRequest) (FolderAllowResult, error)
	FolderRevert(ctx context.Context, r FolderRevertRequest) (FolderRevertResult, error)
	// Ignored emits the ignored paths on this node, folder by folder.
	Ignored(ctx context.Context, r IgnoredRequest, emit func(Ignored) error) error
	// IgnoreRules reads the ignore file in a folder's root. It fails if the file is not a regular
	// file with UTF-8 text.
	IgnoreRules(ctx context.Context, r IgnoreRulesRequest) (IgnoreRules, error)
	// SetIgnoreRules atomically replaces that file, which then syncs like any other edit. It fails
	// with CodeUsage if the rules are invalid, and with CodeFailed if the file has changed.
	SetIgnoreRules(ctx context.Context, r SetIgnoreRulesRequest) (IgnoreRules, error)
}

// HistoryService reads, tags and restores revisions.
type HistoryService interface {
	// Log emits entries newest first.
	Log(ctx context.Context, r LogRequest, emit func(LogEntry) error) (Freshness, error)
	// Activity counts a folder's revisions by time.
	Activity(ctx context.Context, r ActivityRequest) (Activity, error)
	// Cat calls start once and writes exactly CatInfo.Size bytes to the returned writer. It can
	// still fail after calling start.
	Cat(ctx context.Context, r CatRequest, start func(CatInfo) io.Writer) error
	// Show emits the commit, then its changes in path order.
	Show(ctx context.Context, r ShowRequest, emit func(ShowItem) error) error
	// Diff emits a DiffInfo and then each changed path. The paths are sorted if both sides have
	// the same root.
	Diff(ctx context.Context, r DiffRequest, emit func(DiffItem) error) error
	// Tree emits a TreeInfo and then the tree's entries.
	Tree(ctx context.Context, r TreeRequest, emit func(TreeItem) error) error
	// Rollback restores an earlier state as a new revision. In a dry run it emits the changes
	// in path order.
	Rollback(ctx context.Context, r RollbackRequest, emit func(RollbackChange) error) (RollbackResult, error)
	// List returns one page of a directory's existing or deleted entries.
	List(ctx context.Context, r ListRequest) (ListPage, error)
	// Undelete recovers deleted paths without changing existing ones. In a dry run it emits the
	// paths that it would create.
	Undelete(ctx context.Context, r UndeleteRequest, emit func(RollbackChange) error) (UndeleteResult, error)
	Tag(ctx context.Context, r TagRequest) (Tag, error)
	Tags(ctx context.Context, r TagsRequest) ([]Tag, error)
}

// ConflictService lists and resolves conflicts.
type ConflictService interface {
	// Conflicts emits records, newest first within a folder.
	Conflicts(ctx context.Context, r ConflictsRequest, emit func(Conflict) error) error
	ConflictShow(ctx context.Context, r ConflictRequest) (ConflictDetail, error)
	// ConflictResolve resolves a conflict. If r.With is set, it validates the request and then
	// reads exactly r.With.Size bytes from with.
	ConflictResolve(ctx context.Context, r ResolveRequest, with io.Reader) (ResolveResult, error)
}

// StorageService maintains the node's stored data.
type StorageService interface {
	// Space reports disk usage.
	Space(ctx context.Context, r SpaceRequest) (Space, error)
	// Retention previews or applies a policy. With r.Each it emits a decision for each
	// revision, newest first.
	Retention(ctx context.Context, r RetentionRequest, emit func(RevisionDecision) error) (RetentionResult, error)
	// GC frees data that no retained version needs. Canceling it does not undo its progress.
	GC(ctx context.Context, r GCRequest) (GCResult, error)
	// Verify checks the integrity of this node's data and emits progress and problems.
	Verify(ctx context.Context, r VerifyRequest, emit func(VerifyItem) error) (VerifyResult, error)
	// Backup calls start once and writes a consistent backup to the returned writer while the
	// node keeps running. After an error the output is unusable.
	Backup(ctx context.Context, r BackupRequest, start func(BackupInfo) io.Writer) (BackupResult, error)
}

// ClusterService manages cluster membership.
type ClusterService interface {
	Nodes(ctx context.Context) ([]ClusterMember, error)
	Invite(ctx context.Context, r InviteRequest) (Invite, error)
	// Join applies a token to this node. It returns before any restart that this requires.
	Join(ctx context.Context, r JoinRequest) (JoinResult, error)
	// NodeRemove removes another node from the cluster, after transferring its vote.
	NodeRemove(ctx context.Context, r NodeRemoveRequest) (NodeRemoveResult, error)
	// NodeSet changes a node's settings, and waits a few seconds for votes to move.
	NodeSet(ctx context.Context, r NodeSetRequest) (NodeSetResult, error)
	// NodeLead transfers this node's leadership.
	NodeLead(ctx context.Context, r NodeLeadRequest) (NodeLeadResult, error)
	// Recover makes this node the only member of its cluster. It returns before the node
	// restarts to do so.
	Recover(ctx context.Context, r RecoverRequest) (RecoverResult, error)
}
