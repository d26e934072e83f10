package meta

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Commit is the header of one revision of a folder. Headers are never pruned.
type Commit struct {
	Folder   id.Folder
	Revision id.Revision
	Time     time.Time // from the leader's clock; may go backwards between revisions
	Saved    time.Time // from the author's clock, or zero; hashed only as part of the versions; see SavedAt
	Node     id.Node   // the author
	// Carrier is the member that proposed the commit, or zero if that is the author.
	Carrier id.Node
	// ID is that of the command, if it was Portable. It is not hashed.
	ID       command.CommitID
	Sequence id.Sequence // in the folder's lane of the Proposer; 0 for a guest's save
	Origin   command.Origin
	Message  string
	// Target is the revision that a rollback restored, or that an undo took back.
	Target id.Revision
	// Move links the revision to a move between folders; see FolderView.MoveCommits. It is zero in a mirror.
	Move command.Move
	// Changes is the number of versions that this revision created, apart from DirTimes. Those only
	// set the time of a directory and accompany other changes, or are the directories of files that were set aside.
	Changes, DirTimes uint64
	// Effects is the digest of those versions, and Records is the running digest of all
	// conflict records. Hash covers the whole header and the previous revision's hash.
	Effects id.Digest
	Records id.Digest
	Hash    id.Digest
}

// Base returns a Base that refers to this revision.
func (c Commit) Base() command.Base { return command.Base{Revision: c.Revision, Hash: c.Hash.Prefix()} }

// Version is the state that one revision gave to one path.
type Version struct {
	ID        entry.ID
	VersionID entry.VersionID
	Path      id.Path
	// Revision is when Path got this state, which may be when a parent directory was moved.
	Revision id.Revision
	// Entry has no location, so a move does not change it. It is zero if nothing is at Path.
	Entry entry.Entry
	// AfterGap is true if the entry's previous version has been pruned.
	AfterGap bool
	// Purged is true if the file's content has been removed from history; see PurgeCmd.
	Purged bool
	// From is the previous path if this version was created by a move or is a conflict copy. It is
	// set only by the methods that list changes, such as History and Log.
	From id.Path
	// To is the destination if this version is the tombstone left by a move.
	To id.Path
	// Lost holds the losing side of a conflict in a folder with conflicts=history. Such a
	// hidden version is stored under the name that the conflict copy would have had. Its Entry
	// is Absent, so no node writes it to disk. Lost also holds content that was set aside, and is Absent in
	// all other versions.
	Lost entry.Entry
	// SetAside is true if Lost was stored by a commit that has command.OriginSetAside.
	SetAside bool
}

// ConflictState is the resolution state of a conflict. The values are part of the stored
// format.
type ConflictState uint8

// Conflict states. An automatic conflict was resolved by the rules and needs no user action.
const (
	ConflictOpen      ConflictState = 1
	ConflictResolved  ConflictState = 2
	ConflictAutomatic ConflictState = 3
)

// String returns the name used by `lockstep conflicts --json`.
func (s ConflictState) String() string {
	switch s {
	case ConflictOpen:
		return "open"
	case ConflictResolved:
		return "resolved"
	case ConflictAutomatic:
		return "automatic"
	}
	return "unknown"
}

// Conflict is the record of one conflict. Users refer to it as FOLDER#Number.
type Conflict struct {
	Folder id.Folder
	Number uint64
	// ID is the entry that won or survived, and CopyID is the conflict copy, if there is one.
	ID, CopyID entry.ID
	// The paths follow moves while the conflict is open.
	Path       id.Path
	CopyPath   id.Path // path of the conflict copy; empty if there is none
	Hidden     bool    // the copy exists only in history; see Version.Lost
	Kind       command.ConflictKind
	State      ConflictState
	Base       id.Revision // 0 if there is no common ancestor
	Winner     id.Revision
	Loser      id.Revision
	WinnerNode id.Node
	LoserNode  id.Node
	Time       time.Time
	ResolvedBy id.Node
	ResolvedAt id.Revision
	Resolution string

	frozenAt id.Revision // the revision at which to read the paths and sides; 0 while open
}

// OutcomeKind is the result of a proposal. The values are part of the
// stored format.
type OutcomeKind uint8

// Outcome kinds.
const (
	// Accepted means that the command was applied. Its changes may have lost conflicts.
	Accepted OutcomeKind = 1
	// Unchanged means that the command was valid but changed no entry or setting.
	Unchanged OutcomeKind = 2
	// Refused means that the command was invalid and had no effect. Outcome.Reason gives the
	// cause.
	Refused OutcomeKind = 7
)

// Outcome is the stored result of one proposal.
type Outcome struct {
	Sequence id.Sequence
	// Entry is the hash of the proposal's body. A proposal that reuses the sequence number with
	// a different hash is refused.
	Entry id.Digest
	Kind  OutcomeKind // Accepted, Unchanged or Refused
	// Reason is set if Kind is Refused. It is one of the Reason constants or a message for the
	// user. It is not part of the hash chain.
	Reason string
	// Revision is the revision that the proposal created, or 0. See also Folder.IsMirror.
	Revision id.Revision
	// Hash is the first eight bytes of that revision's hash.
	Hash [8]byte
	// Detail is an optional command-specific result, such as the ID of a new folder.
	Detail []byte
}

// ClusterInfo holds the cluster-wide state.
type ClusterInfo struct {
	ID id.Cluster // zero until ClusterCmd is applied
	// Recoveries is the number of times the cluster has been recovered; see RecoverCmd.
	Recoveries uint64
	Created    time.Time
}

// Folder is the replicated record of a synced folder.
type Folder struct {
	ID      id.Folder
	Name    string // unique among folders that are not removed
	Removed bool
	Options map[string]string
	Created time.Time
	// CreatedBy is the node that created the folder.
	CreatedBy id.Node
	// Restorable is true from the folder's removal until it is restored or destroyed.
	Restorable bool
	RemovedAt  time.Time
	RemovedBy  id.Node
	// Purges counts the purges of the folder, and its destruction. After each, stores must erase
	// all content that is no longer retained.
	Purges uint64
}

// Destroyed reports whether the folder is removed for good. Until then its content must be kept.
func (f Folder) Destroyed() bool { return f.Removed && !f.Restorable }

// Invite is a single-use permission to join.
type Invite struct {
	Hash    id.Digest // hash of the invite's secret
	Role    command.Role
	Expires time.Time
	Added   time.Time
	AddedBy id.Node
	// UsedBy is the node that redeemed the invite, or zero if it is unused.
	UsedBy  id.Node
	Revoked bool
}

// Lane is the state of one node's ordered stream of proposals for a folder or for the cluster.
type Lane struct {
	// Session is the node's current session. Proposals from other sessions are refused.
	Session id.Session
	// Last is the sequence number of the last applied proposal.
	Last id.Sequence
}

// Totals counts a folder's live entries at its head.
type Totals struct {
	Files, Dirs, Symlinks uint64
	Bytes                 uint64 // sum of the files' sizes
}

// Tag is a named revision.
type Tag struct {
	Folder   id.Folder
	Name     string
	Revision id.Revision
	Time     time.Time
	Node     id.Node
}

// Envelope identifies a proposal's author and its position in a lane.
type Envelope struct {
	Node     id.Node
	Session  id.Session
	Lane     id.Folder // zero for the cluster lane
	Sequence id.Sequence
}

// IndexedEntry is a Raft log entry. An entry with empty Data only advances the applied index.
type IndexedEntry struct {
	Index uint64
	Data  []byte
}
