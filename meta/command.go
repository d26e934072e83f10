package meta

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Command is what a proposal asks the state machine to do. The set is closed:
// the types of this file.
type Command interface{ kind() commandKind }

// commandKind is a command's number in its encoding. Append only.
type commandKind uint8

const (
	kindSession   commandKind = 1
	kindCommit    commandKind = 2
	kindRollback  commandKind = 3
	kindResolve   commandKind = 4
	kindFolder    commandKind = 5
	kindNode      commandKind = 6
	kindInvite    commandKind = 7
	kindCluster   commandKind = 8
	kindTag       commandKind = 9
	kindRetention commandKind = 10
	kindPrune     commandKind = 11
	kindFeature   commandKind = 12
	kindRecover   commandKind = 13
)

// Session starts a run of a daemon: from its entry on, proposals of the
// envelope's node count only under the envelope's session. It is proposed in the
// cluster's lane with sequence 0 and consumes none.
type Session struct{}

// CommitCmd commits an atomic set of changes to one folder. It is proposed in
// that folder's lane.
type CommitCmd struct {
	Folder  id.Folder
	Origin  Origin
	Message string
	Changes []Change
	// Acked: the author has taken in its outcomes up to this sequence and will name
	// none of them in a base own(sequence); the state machine forgets them.
	Acked id.Sequence
	// Seen is the newest revision of which the author's disk held every path when
	// it made the changes. A delete or move of a directory takes what is below it as
	// seen up to Seen (and the author's own work), for a base speaks of its path
	// only. Without Seen, as after a restart, the author's own work alone counts as seen.
	// So a directory is sent as one change only if all in it is as at Seen; else path by path, with DeleteAlone.
	Seen Base
}

// RollbackCmd commits, as one revision, the state that Path ("" is the whole
// folder) had at Target. TargetHash is the prefix of that revision's hash: on
// another history the command is refused.
type RollbackCmd struct {
	Folder     id.Folder
	Path       id.Path
	Target     id.Revision
	TargetHash [8]byte
	Message    string
}

// Keep says how a conflict is resolved. The numbers are part of the format.
type Keep uint8

// The resolutions. KeepWinner removes the copy; KeepLoser puts the copy's content
// at the path and removes the copy; KeepBoth only closes the record; KeepWith
// puts a given entry at the path and removes the copy, and KeepMerged likewise what
// a node made of both versions by itself: a commit of origin merge.
const (
	KeepWinner Keep = 1
	KeepLoser  Keep = 2
	KeepBoth   Keep = 3
	KeepWith   Keep = 4
	KeepMerged Keep = 5
)

// String returns the word that `conflicts --json` shows as the resolution.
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
	// Seen is the head that the user looked at: if path or copy changed after it the
	// command is refused.
	Seen    Base
	Entry   Entry // KeepWith and KeepMerged only
	Message string
}

// FolderOp is what a FolderCmd does. The numbers are part of the format.
type FolderOp uint8

// The operations on folders.
const (
	FolderCreate FolderOp = 1
	FolderRemove FolderOp = 2
	FolderSet    FolderOp = 3
)

// FolderCmd creates, removes or changes a folder. A create of a name that exists
// is refused; Options are merged, an empty value removes an option.
type FolderCmd struct {
	Op      FolderOp
	ID      id.Folder
	Name    string
	Options map[string]string
}

// NodeOp is what a NodeCmd does. The numbers are part of the format.
type NodeOp uint8

// The operations on nodes.
const (
	NodeAdmit  NodeOp = 1
	NodeUpdate NodeOp = 2
	NodeRemove NodeOp = 3
	// NodeReplace removes the member Old and admits Record in its place.
	NodeReplace NodeOp = 4
)

// NodeCmd admits, changes or removes a member. An admit needs the hash of an
// invite's secret: the invite must exist, be unexpired by the entry's time and
// unused, and is used up by it. The same node may repeat its admit. An update
// takes over Name, Address and Role where they are not zero.
//
// A replacement is one machine under a new key: the record takes over the old one's
// name, role and lanes, so what the machine has queued goes on under the numbers that it
// has, and its bases own(sequence) are good. That the old key agreed is checked by who
// proposes it. The same replacement may be repeated.
type NodeCmd struct {
	Op     NodeOp
	Record NodeRecord
	Invite id.Digest
	Old    id.Node // NodeReplace only
	// Limit, of NodeRemove only: unless it is 0 the removal is refused, with ReasonProposedSince, once the
	// node has made that many proposals for folders (View.Proposals).
	Limit id.Sequence
}

// InviteOp is what an InviteCmd does. The numbers are part of the format.
type InviteOp uint8

// The operations on invites.
const (
	InviteAdd    InviteOp = 1
	InviteRevoke InviteOp = 2
)

// InviteCmd adds or revokes an invite. Hash is of its secret, which no node keeps.
type InviteCmd struct {
	Op      InviteOp
	Hash    id.Digest
	Role    Role
	Expires time.Time
}

// ClusterCmd is the first command of a cluster: it names the cluster and admits
// its first node. It is proposed with sequence 0 and refused ever after.
type ClusterCmd struct {
	ID    id.Cluster
	First NodeRecord
	// Level is the feature level the cluster starts with; 0 means 1, as in old logs.
	Level uint32
}

// RecoverCmd makes its author the only member: the others are lost, as a person has said.
// One that comes back may replace its identity, as a member may. Like ClusterCmd it is
// proposed with sequence 0; nobody but who recovers a cluster writes it into a log.
type RecoverCmd struct {
	// Recoveries is the number of this one: another is refused, so that an entry that is
	// applied twice counts once.
	Recoveries uint64
}

// TagCmd names a revision, or drops the name when Remove is set.
type TagCmd struct {
	Folder   id.Folder
	Name     string
	Revision id.Revision
	Remove   bool
}

// RetentionCmd sets a folder's retention policy. Refused at this feature level.
type RetentionCmd struct {
	Folder id.Folder
	Policy string
}

// RevisionRange is a range of revisions, both ends included.
type RevisionRange struct{ First, Last id.Revision }

// PruneCmd drops whole revisions from a folder's history; their headers stay. The head, and
// what tags and open conflicts name, is left out of what it drops. It is proposed in the
// folder's lane, and refused below feature level LevelPrune. Applying it takes time in
// proportion to what was changed from each revision to the next that is kept: who proposes it bounds that.
type PruneCmd struct {
	Folder id.Folder
	Drop   []RevisionRange
	// Policy is the folder's OptionRetention as it was when this was planned. Where that is
	// another one by now the command is refused: it may have waited while somebody
	// changed his mind.
	Policy string
	// Later leaves the versions that go with Drop to commands with Until: one revision may have too many.
	Later bool
	// Until has those go that were left, up to before there: see View.Unswept. Both need feature level LevelSweep.
	Until Position
}

// FeatureCmd raises the cluster's feature level. A node that does not know the
// level stops.
type FeatureCmd struct{ Level uint32 }

func (Session) kind() commandKind      { return kindSession }
func (CommitCmd) kind() commandKind    { return kindCommit }
func (RollbackCmd) kind() commandKind  { return kindRollback }
func (ResolveCmd) kind() commandKind   { return kindResolve }
func (FolderCmd) kind() commandKind    { return kindFolder }
func (NodeCmd) kind() commandKind      { return kindNode }
func (InviteCmd) kind() commandKind    { return kindInvite }
func (ClusterCmd) kind() commandKind   { return kindCluster }
func (TagCmd) kind() commandKind       { return kindTag }
func (RetentionCmd) kind() commandKind { return kindRetention }
func (PruneCmd) kind() commandKind     { return kindPrune }
func (FeatureCmd) kind() commandKind   { return kindFeature }
func (RecoverCmd) kind() commandKind   { return kindRecover }
