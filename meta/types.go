package meta

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Base names a revision. Hash is the first eight bytes of its hash, because revision numbers can
// be reused after a cluster recovery.
type Base struct {
	Revision id.Revision
	Hash     [8]byte
}

// IsNone reports whether b is the zero Base.
func (b Base) IsNone() bool { return b == Base{} }

// Origin records why a commit was made. The values are part of the stored format.
type Origin uint8

// Commit origins.
const (
	OriginEdit     Origin = 1
	OriginRollback Origin = 2
	OriginResolve  Origin = 3
	OriginMerge    Origin = 4
	OriginImport   Origin = 5
	// OriginForget marks a commit whose deletes untrack paths without removing any files.
	OriginForget Origin = 6
	// OriginTransaction marks a commit that is applied exactly, or refused with ReasonStale.
	OriginTransaction Origin = 7
	// OriginUndo marks the commit of a CommitCmd that has Undoes. It is not valid in a command.
	OriginUndo Origin = 8
)

// Restores reports whether a commit of this origin brings back what history already had.
func (o Origin) Restores() bool { return o == OriginRollback || o == OriginUndo }

// String returns the name used by `lockstep log --json`.
func (o Origin) String() string {
	switch o {
	case OriginEdit:
		return "edit"
	case OriginRollback:
		return "rollback"
	case OriginResolve:
		return "resolve"
	case OriginMerge:
		return "merge"
	case OriginImport:
		return "import"
	case OriginTransaction:
		return "transaction"
	case OriginForget:
		return "forget"
	case OriginUndo:
		return "undo"
	}
	return "unknown"
}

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
	ID       CommitID
	Sequence id.Sequence // in the folder's lane of the Proposer; 0 for a guest's save
	Origin   Origin
	Message  string
	// Target is the revision that a rollback restored, or that an undo took back.
	Target id.Revision
	// Changes is the number of versions that this revision created, apart from DirTimes. Those only
	// set the time of a directory and accompany other changes.
	Changes, DirTimes uint64
	// Effects is the digest of those versions, and Records is the running digest of all
	// conflict records. Hash covers the whole header and the previous revision's hash.
	Effects id.Digest
	Records id.Digest
	Hash    id.Digest
}

// Base returns a Base that refers to this revision.
func (c Commit) Base() Base { return Base{Revision: c.Revision, Hash: c.Hash.Prefix()} }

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
	// is Absent, so no node writes it to disk. Lost is Absent in all other versions.
	Lost entry.Entry
}

// ConflictKind identifies the operations that conflicted. The values are part of the stored
// format.
type ConflictKind uint8

// Conflict kinds. ConflictKinds is a conflict between file types, such as a file and a
// directory.
const (
	ConflictEditEdit     ConflictKind = 1
	ConflictEditDelete   ConflictKind = 2
	ConflictCreateCreate ConflictKind = 3
	ConflictRenameRename ConflictKind = 4
	ConflictKinds        ConflictKind = 5
)

// String returns the name used by `lockstep conflicts --json`.
func (k ConflictKind) String() string {
	switch k {
	case ConflictEditEdit:
		return "edit/edit"
	case ConflictEditDelete:
		return "edit/delete"
	case ConflictCreateCreate:
		return "create/create"
	case ConflictRenameRename:
		return "rename/rename"
	case ConflictKinds:
		return "kind"
	}
	return "unknown"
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
	Kind       ConflictKind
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

// Role is the Raft role requested for a member. The values are part of the stored format.
type Role uint8

// Member roles. RoleAuto lets the leader decide.
const (
	RoleAuto    Role = 0
	RoleVoter   Role = 1
	RoleLearner Role = 2
)

// String returns "auto", "voter" or "learner".
func (r Role) String() string {
	switch r {
	case RoleAuto:
		return "auto"
	case RoleVoter:
		return "voter"
	case RoleLearner:
		return "learner"
	}
	return "unknown"
}

// Vote returns the role as a value of the vote setting: "auto", "always" or "never".
func (r Role) Vote() string {
	switch r {
	case RoleVoter:
		return "always"
	case RoleLearner:
		return "never"
	default:
		return r.String()
	}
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

// NodeRecord is the replicated record of a cluster member.
type NodeRecord struct {
	ID      id.Node
	Name    string // unique; duplicates get a suffix such as "-2"
	Address string // host:port that peers dial
	Role    Role
	// AdmittedBy is the member that admitted this node, and Signature is that member's
	// signature over the node and cluster IDs. A copy has none. They are only a record, and grant nothing.
	AdmittedBy id.Node
	Signature  []byte
	Added      time.Time
}

// Invite is a single-use permission to join.
type Invite struct {
	Hash    id.Digest // hash of the invite's secret
	Role    Role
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

// Body is an encoded command, split into parts that each fit in a log entry. It is the form in
// which proposals are queued and sent to the leader.
type Body struct {
	Parts [][]byte
	// Hash is the hash of the concatenated parts. It distinguishes a retry from a reused
	// sequence number.
	Hash id.Digest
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
