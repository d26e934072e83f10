package meta

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Command is an operation on the state machine. Only the types in this package implement it.
type Command interface{ kind() commandKind }

// commandKind identifies a command type in the encoding. Values must never be reused, and 10 and 12
// are retired.
type commandKind uint8

const (
	kindSession  commandKind = 1
	kindCommit   commandKind = 2
	kindRollback commandKind = 3
	kindResolve  commandKind = 4
	kindFolder   commandKind = 5
	kindNode     commandKind = 6
	kindInvite   commandKind = 7
	kindCluster  commandKind = 8
	kindTag      commandKind = 9
	kindPrune    commandKind = 11
	kindRecover  commandKind = 13
	kindKeeper   commandKind = 14
	kindPurge    commandKind = 15

	kindShare       commandKind = 16
	kindGuestCommit commandKind = 17
	kindMirror      commandKind = 18
)

// Session starts a new session for the proposing node. A daemon proposes it at startup, and
// from then on proposals from the node's earlier sessions are refused. It is proposed in the
// cluster lane with sequence number 0.
type Session struct{}

// CommitCmd commits an atomic set of changes to one folder. It is proposed in
// that folder's lane.
type CommitCmd struct {
	Folder  id.Folder
	Origin  Origin
	Message string
	// Changes has at most one change per entry and at most MaxChanges in all, in any order.
	Changes []entry.Change
	// Acked lets the state machine delete the author's outcomes up to this sequence number.
	Acked id.Sequence
	// Undoes, if not zero, is the revision that the changes take back. Origin must be OriginTransaction.
	// The commit then has OriginUndo, and reopens conflicts as RollbackCmd.Reopen does.
	Undoes id.Revision
	// KeepLastEdit is described at rules.Commit. Commits from before rules version 16 lack it.
	KeepLastEdit bool
	// Portable lets any member propose the commit. The state machine records its ID for good, unless it
	// refuses it, and a repeat is Unchanged. It must not be set on a transaction.
	Portable bool
	// Author and Signature are zero in the author's own queue. Signed sets them when the commit is
	// handed to a peer, and every carrier keeps them.
	Author    id.Node
	Signature []byte
	// AuthorName should be set before Signed. It names conflict copies if the author has been removed.
	AuthorName string
}

// Edits returns the changes of cmd that are already in its author's synced tree. If there are any and
// cmd is refused, the author must propose it again.
func Edits(cmd Command) []entry.Change {
	if commit, ok := cmd.(CommitCmd); ok && commit.Origin != OriginTransaction {
		return commit.Changes
	}
	return nil
}

// RollbackCmd creates a revision that restores Path to its state at revision Target. An empty
// Path means the whole folder. The command is refused unless TargetHash is the prefix of
// Target's hash. Entries get their old IDs back, except those that now live outside Path.
//
// If Path did not exist at Target because its entry has since been moved there, a file or symlink is
// restored in place, and a directory is refused.
//
// A file whose version at Target is purged keeps its current content, or stays absent.
type RollbackCmd struct {
	Folder     id.Folder
	Path       id.Path
	Target     id.Revision
	TargetHash [8]byte
	Message    string
	// Undelete, if not empty, is used instead of Path and makes the command create paths only. Each
	// listed path is restored with its missing parents but without its descendants. It is skipped if
	// it exists or if a parent is not a directory.
	Undelete []id.Path
	// Reopen makes the command reopen each resolved conflict whose copy it puts back. Always set it:
	// it is false only so that entries from before rules version 15 keep their effect.
	Reopen bool
}

// Keep selects how a conflict is resolved. The values are part of the stored format.
type Keep uint8

// Conflict resolutions:
//
//   - KeepWinner removes the conflict copy.
//   - KeepLoser replaces the original with the conflict copy.
//   - KeepBoth closes the record and leaves both files.
//   - KeepWith replaces the original with a given entry and removes the copy.
//   - KeepMerged is KeepWith for an automatic merge. Its commit has OriginMerge.
const (
	KeepWinner Keep = 1
	KeepLoser  Keep = 2
	KeepBoth   Keep = 3
	KeepWith   Keep = 4
	KeepMerged Keep = 5
)

// String returns the name used by `lockstep conflicts --json`.
func (k Keep) String() string {
	switch k {
	case KeepWinner:
		return "current"
	case KeepLoser:
		return "other"
	case KeepBoth:
		return "both"
	case KeepWith:
		return "with"
	case KeepMerged:
		return "merge"
	}
	return "unknown"
}

// ResolveCmd closes an open conflict.
type ResolveCmd struct {
	Folder   id.Folder
	Conflict uint64
	Keep     Keep
	// Seen is the head at which the user inspected the conflict. The command is refused if the
	// path or its conflict copy has changed since.
	Seen    Base
	Entry   entry.Entry // KeepWith and KeepMerged only
	Message string
}

// FolderOp is the operation of a FolderCmd. The values are part of the stored format.
type FolderOp uint8

// Folder operations.
const (
	FolderCreate FolderOp = 1
	FolderRemove FolderOp = 2
	FolderSet    FolderOp = 3
	// FolderRestore undoes FolderRemove. FolderDestroy makes it final, and releases the content.
	FolderRestore FolderOp = 4
	FolderDestroy FolderOp = 5
)

// FolderCmd creates, removes or updates a folder. It is refused if another folder has the same
// name. Options are merged into the existing ones, and an empty value removes an option.
type FolderCmd struct {
	Op      FolderOp
	ID      id.Folder
	Name    string
	Options map[string]string
	// RemovedAt must match the folder's record in FolderDestroy, so that a delayed command does not
	// apply to a later removal.
	RemovedAt time.Time
}

// NodeOp is the operation of a NodeCmd. The values are part of the stored format.
type NodeOp uint8

// Membership operations.
const (
	NodeAdmit  NodeOp = 1
	NodeUpdate NodeOp = 2
	NodeRemove NodeOp = 3
	// NodeReplace removes the member Old and admits Record in its place.
	NodeReplace NodeOp = 4
	// NodeSetRole sets a member's role, even to RoleAuto.
	NodeSetRole NodeOp = 5
	// NodeAdmitCopy admits Record without an invite, as a copy of the member Old.
	NodeAdmitCopy NodeOp = 6
)

// NodeCmd admits, updates, removes or replaces a member.
//
// NodeAdmit consumes Invite, which must be the hash of an unused invite that has not expired at
// the log entry's timestamp. If Old is set, it is the removed key of the same machine, whose lanes the
// new one inherits; the proposer must verify that it signed for that.
//
// NodeUpdate copies the non-zero values of Name, Address and Role.
//
// NodeReplace gives an existing machine a new key. The new record inherits the old one's name,
// role and lanes, so queued proposals keep their sequence numbers.
// The proposer must verify that the old key authorized the replacement, and that the new key is unknown.
//
// NodeAdmitCopy refuses a key that the cluster has ever known. The proposer must verify that Old
// authorized it.
//
// NodeAdmit, NodeAdmitCopy and NodeReplace are idempotent.
type NodeCmd struct {
	Op     NodeOp
	Record NodeRecord
	Invite id.Digest
	Old    id.Node // not for NodeUpdate, NodeSetRole and NodeRemove
	// Limit, if non-zero, makes NodeRemove conditional. The removal is refused with
	// ReasonProposedSince if View.Proposals for the node has reached Limit.
	Limit id.Sequence
}

// InviteOp is the operation of an InviteCmd. The values are part of the stored format.
type InviteOp uint8

// Invite operations.
const (
	InviteAdd    InviteOp = 1
	InviteRevoke InviteOp = 2
)

// InviteCmd adds or revokes an invite. Only the hash of the invite's secret is stored.
type InviteCmd struct {
	Op      InviteOp
	Hash    id.Digest
	Role    Role
	Expires time.Time
}

// ClusterCmd initializes a cluster with its ID and first member. It is proposed with sequence
// number 0 and is refused if the cluster already exists.
type ClusterCmd struct {
	ID    id.Cluster
	First NodeRecord
}

// RecoverCmd makes its author the only member after the user has declared the others lost. A
// lost member that returns can rejoin through NodeReplace. Only the recovery procedure writes
// this command to the log, with sequence number 0.
type RecoverCmd struct {
	// Recoveries must be ClusterInfo.Recoveries plus one, so that a duplicate entry has no
	// effect.
	Recoveries uint64
}

// TagCmd tags a revision, or deletes the tag if Remove is set.
type TagCmd struct {
	Folder   id.Folder
	Name     string
	Revision id.Revision
	Remove   bool
}

// RevisionRange is an inclusive range of revisions.
type RevisionRange struct{ First, Last id.Revision }

// PruneCmd prunes revisions from a folder's history, leaving only their headers. It skips the
// head, the revisions needed by tags and open conflicts, View.RevisionsBeforeGuests and View.LinkedRevisions. It is
// proposed in the folder's lane.
//
// Applying it takes time proportional to the number of versions created between each pruned
// revision and the next retained one. The proposer must bound that work.
type PruneCmd struct {
	Folder id.Folder
	Drop   []RevisionRange
	// Policy is the value of OptionRetention for which the prune was planned. The command is
	// refused if the policy changed while it was queued.
	Policy string
	// DeferSweep marks the revisions as pruned but leaves their versions for later commands to
	// delete, because one revision can have too many for a single entry.
	DeferSweep bool
	// SweepUntil continues a deferred sweep up to, but not including, this position; see
	// View.Unswept.
	SweepUntil Position
}

func (Session) kind() commandKind     { return kindSession }
func (CommitCmd) kind() commandKind   { return kindCommit }
func (RollbackCmd) kind() commandKind { return kindRollback }
func (ResolveCmd) kind() commandKind  { return kindResolve }
func (FolderCmd) kind() commandKind   { return kindFolder }
func (NodeCmd) kind() commandKind     { return kindNode }
func (InviteCmd) kind() commandKind   { return kindInvite }
func (ClusterCmd) kind() commandKind  { return kindCluster }
func (TagCmd) kind() commandKind      { return kindTag }
func (PruneCmd) kind() commandKind    { return kindPrune }
func (RecoverCmd) kind() commandKind  { return kindRecover }
