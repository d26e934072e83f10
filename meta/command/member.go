package command

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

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
	// Server is true if the user has said that the machine stays on. Only NodeSetServer changes it. It is left
	// out of node.json.
	Server bool `json:"-"`
	// PublicURL is the origin at which the machine serves links and logins to other machines, such as
	// "https://files.example.org", or is empty. Only NodeSetPublicURL changes it. It is left out of node.json.
	PublicURL string `json:"-"`
	// Title is Name as it was written, such as "Home NAS", or is empty. Show it only through spelling.MachineTitle. It is
	// left out of node.json.
	Title string `json:"-"`
}

type wireNode struct {
	ID         []byte `codec:"i"`
	Name       string `codec:"n,omitempty"`
	Address    string `codec:"a,omitempty"`
	Role       uint8  `codec:"r,omitempty"`
	AdmittedBy []byte `codec:"b,omitempty"`
	Signature  []byte `codec:"s,omitempty"`
	Added      int64  `codec:"t,omitempty"`
	Server     bool   `codec:"v,omitempty"`
	PublicURL  string `codec:"u,omitempty"`
	Title      string `codec:"l,omitempty"`
}

func toWireNode(r NodeRecord) wireNode {
	return wireNode{
		wire.PutFixed(r.ID), r.Name, r.Address, uint8(r.Role), wire.PutFixed(r.AdmittedBy), r.Signature,
		wire.Nanos(r.Added), r.Server, r.PublicURL, r.Title,
	}
}

func fromWireNode(w wireNode) (r NodeRecord, err error) {
	r = NodeRecord{
		Name: w.Name, Address: w.Address, Role: Role(w.Role), Signature: w.Signature, Added: wire.FromNanos(w.Added),
		Server: w.Server, PublicURL: w.PublicURL, Title: w.Title,
	}
	if r.ID, err = wire.GetFixed[id.Node](w.ID); err != nil {
		return r, err
	}
	r.AdmittedBy, err = wire.GetFixed[id.Node](w.AdmittedBy)
	return r, err
}

// Session starts a new session for the proposing node. A daemon proposes it at startup, and
// from then on proposals from the node's earlier sessions are refused. It is proposed in the
// cluster lane with sequence number 0.
type Session struct{}

func (Session) isCommand() {}

type wireSession struct{}

func toWireSession(Session) *wireSession { return &wireSession{} }

func fromWireSession(*wireSession) (Session, error) { return Session{}, nil }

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
	// NodeSetServer sets a member's Server to that of Record.
	NodeSetServer NodeOp = 7
	// NodeSetPublicURL sets the proposer's own PublicURL to that of Record. A new key does not inherit it.
	NodeSetPublicURL NodeOp = 8
)

// NodeCmd admits, updates, removes or replaces a member.
//
// NodeAdmit consumes Invite, which must be the hash of an unused invite that has not expired at
// the log entry's timestamp. If Old is set, it is the removed key of the same machine, whose lanes the
// new one inherits; the proposer must verify that it signed for that.
//
// NodeUpdate copies the non-zero values of Name, Address and Role. With a Name, it also copies Title.
//
// NodeReplace gives an existing machine a new key. The new record inherits the old one's name,
// settings and lanes, so queued proposals keep their sequence numbers.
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

func (NodeCmd) isCommand() {}

type wireNodeCmd struct {
	Op     uint8    `codec:"o"`
	Record wireNode `codec:"r"`
	Invite []byte   `codec:"i,omitempty"`
	Old    []byte   `codec:"w,omitempty"`
	Limit  uint64   `codec:"l,omitempty"`
}

func toWireNodeCmd(c NodeCmd) *wireNodeCmd {
	return &wireNodeCmd{
		Op: uint8(c.Op), Record: toWireNode(c.Record),
		Invite: wire.PutFixed(c.Invite), Old: wire.PutFixed(c.Old), Limit: uint64(c.Limit),
	}
}

func fromWireNodeCmd(w *wireNodeCmd) (c NodeCmd, err error) {
	c = NodeCmd{Op: NodeOp(w.Op), Limit: id.Sequence(w.Limit)}
	if c.Record, err = fromWireNode(w.Record); err != nil {
		return c, err
	}
	if c.Invite, err = wire.GetFixed[id.Digest](w.Invite); err != nil {
		return c, err
	}
	c.Old, err = wire.GetFixed[id.Node](w.Old)
	return c, err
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

func (InviteCmd) isCommand() {}

type wireInviteCmd struct {
	Op      uint8  `codec:"o"`
	Hash    []byte `codec:"h"`
	Role    uint8  `codec:"r,omitempty"`
	Expires int64  `codec:"e,omitempty"`
}

func toWireInviteCmd(c InviteCmd) *wireInviteCmd {
	return &wireInviteCmd{uint8(c.Op), wire.PutFixed(c.Hash), uint8(c.Role), wire.Nanos(c.Expires)}
}

func fromWireInviteCmd(w *wireInviteCmd) (c InviteCmd, err error) {
	c = InviteCmd{Op: InviteOp(w.Op), Role: Role(w.Role), Expires: wire.FromNanos(w.Expires)}
	c.Hash, err = wire.GetFixed[id.Digest](w.Hash)
	return c, err
}

// ClusterCmd initializes a cluster with its ID and first member. It is proposed with sequence
// number 0 and is refused if the cluster already exists.
type ClusterCmd struct {
	ID    id.Cluster
	First NodeRecord
}

func (ClusterCmd) isCommand() {}

type wireClusterCmd struct {
	ID       []byte   `codec:"i"`
	First    wireNode `codec:"f"`
	Reserved uint32   `codec:"l,omitempty"` // It has no meaning, but is always 1 in the stored format.
}

func toWireClusterCmd(c ClusterCmd) *wireClusterCmd {
	return &wireClusterCmd{ID: wire.PutFixed(c.ID), First: toWireNode(c.First), Reserved: 1}
}

func fromWireClusterCmd(w *wireClusterCmd) (c ClusterCmd, err error) {
	if c.ID, err = wire.GetFixed[id.Cluster](w.ID); err != nil {
		return c, err
	}
	c.First, err = fromWireNode(w.First)
	return c, err
}

// RecoverCmd makes its author the only member after the user has declared the others lost. A
// lost member that returns can rejoin through NodeReplace. Only the recovery procedure writes
// this command to the log, with sequence number 0.
type RecoverCmd struct {
	// Recoveries must be ClusterInfo.Recoveries plus one, so that a duplicate entry has no
	// effect.
	Recoveries uint64
}

func (RecoverCmd) isCommand() {}

type wireRecover struct {
	Recoveries uint64 `codec:"n"`
}

func toWireRecover(c RecoverCmd) *wireRecover { return &wireRecover{c.Recoveries} }

func fromWireRecover(w *wireRecover) (RecoverCmd, error) { return RecoverCmd{w.Recoveries}, nil }
