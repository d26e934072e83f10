package meta

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// FeatureLevel is the highest cluster feature level that this program supports. Applying a
// command that requires a higher level stops the node.
const FeatureLevel uint32 = 3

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

// ClusterInfo holds the cluster-wide state.
type ClusterInfo struct {
	ID           id.Cluster // zero until ClusterCmd is applied
	FeatureLevel uint32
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
}

// NodeRecord is the replicated record of a cluster member.
type NodeRecord struct {
	ID      id.Node
	Name    string // unique; duplicates get a suffix such as "-2"
	Address string // host:port that peers dial
	Role    Role
	// AdmittedBy is the member that admitted this node, and Signature is that member's
	// signature over the node and cluster IDs.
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
