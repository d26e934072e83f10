package join

import (
	"crypto/ed25519"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// MaxRequest is the maximum size of a request in bytes. No other application data from a
	// non-member is ever parsed.
	MaxRequest = 4 << 10
	// MaxResponse is the maximum size of a response in bytes. Each member takes about 400.
	MaxResponse = 4 << 20
	// MaxNodes is the maximum number of members in a response.
	MaxNodes = 4096

	maxMessage = 512
)

// Reasons for refusing a request. An Admitter returns them, possibly wrapped. Each has a wire
// code, so the client's error matches the same value.
var (
	// ErrUnknownToken means that the invite never existed, or was lost in a recovery.
	ErrUnknownToken = errors.New("the cluster does not know this token")
	// ErrRevokedToken means that the invite was revoked, or that its inviter was removed.
	ErrRevokedToken = errors.New("this token has been revoked")
	// ErrUsedToken means that another node has joined with the token.
	ErrUsedToken = errors.New("this token has already been used")
	// ErrExpiredToken means that the invite has expired.
	ErrExpiredToken = errors.New("this token has expired")
	// ErrWrongCluster means that the inviter is not in the token's cluster.
	ErrWrongCluster = errors.New("the machine that created this token now belongs to a different cluster")
	// ErrUnavailable means that the cluster has no quorum or no leader. Nothing was proposed,
	// and the token is still valid.
	ErrUnavailable = errors.New("too few machines are online, so the cluster cannot admit machines now")
	// ErrUndecided means that the admission was proposed but not committed in time. It may
	// still commit and consume the token. The same identity may retry.
	ErrUndecided = errors.New("the cluster did not commit the admission in time")
	// ErrBusy means that there are too many requests. The token is still valid.
	ErrBusy = errors.New("too many join requests at once; try again")
	// ErrBadRequest means that a message is malformed or has an invalid name or address.
	ErrBadRequest = errors.New("bad join request")
	// ErrRemoved means that the identity belongs to a removed member and cannot be reused.
	ErrRemoved = errors.New("this machine was removed from the cluster")
	// ErrFormerKey means that a copy or a replacement has a key that the cluster has known before. Such a key
	// needs an invite. The same request can succeed with a new key.
	ErrFormerKey = errors.New("this key has been used in the cluster before")
	// ErrInviterRemoved means that the inviter is no longer a member.
	ErrInviterRemoved = errors.New("the machine that created this token was removed from its cluster")
	// ErrOriginalRunning means that the member to be replaced is still running on another machine.
	ErrOriginalRunning = errors.New("another machine with this machine's key is still running")
	// ErrFailed covers all other errors. The details are only in the inviter's log.
	ErrFailed = errors.New("the inviter failed to admit this machine; see its log")
)

// codes maps wire codes to errors. The codes are part of the protocol.
var codes = []struct {
	code string
	err  error
}{
	{"unknown_token", ErrUnknownToken},
	{"revoked_token", ErrRevokedToken},
	{"used_token", ErrUsedToken},
	{"expired_token", ErrExpiredToken},
	{"wrong_cluster", ErrWrongCluster},
	{"unavailable", ErrUnavailable},
	{"undecided", ErrUndecided},
	{"busy", ErrBusy},
	{"bad_request", ErrBadRequest},
	{"removed", ErrRemoved},
	{"former_key", ErrFormerKey},
	{"inviter_removed", ErrInviterRemoved},
	{"original_running", ErrOriginalRunning},
	{"failed", ErrFailed},
}

const codeOK = "ok"

func codeOf(err error) string {
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return c.code
		}
	}
	return "failed"
}

func errorOf(code string) error {
	for _, c := range codes {
		if c.code == code {
			return c.err
		}
	}
	return fmt.Errorf("%w (code %.40q)", ErrFailed, code)
}

// AdmitRequest is a decoded join request. The server has checked the syntax of the name and
// address and the signature of Old or CopyOf. Everything else is untrusted.
type AdmitRequest struct {
	// Secret proves possession of the invite, which is stored under Secret.Hash().
	Secret Secret
	// Name is the requested node name. If it is empty, the cluster chooses one.
	Name string
	// Advertise is the host:port at which peers should dial the node.
	Advertise string
	// Old is the member that the caller replaces, or zero for an ordinary join. A replacement
	// has a Secret only if Old has been removed.
	Old id.Node
	// CopyOf is the member that the caller is a copy of, or zero. Such a request has neither Secret nor Old.
	CopyOf id.Node
	// Confirm is true if the caller confirms an earlier admission. It then sends nothing else.
	Confirm bool
}

// IsReplacement reports whether the caller asks for the place of Old without an invite.
func (r AdmitRequest) IsReplacement() bool { return !r.Old.IsZero() && r.Secret == Secret{} }

// Response contains what a new member needs in order to start.
type Response struct {
	Cluster id.Cluster
	// Name is the assigned name. It differs from the requested name if that was taken.
	Name string
	// Nodes lists all members, including the new node and the inviter.
	Nodes []command.NodeRecord
	// Index is the Raft log index that the response reflects, and Recoveries counts the recoveries up to it.
	Index      uint64
	Recoveries uint64
	// Addresses holds the members' addresses as the responding member knows them.
	Addresses map[id.Node][]string
	// From is the responding member, with the address that worked. The client sets it.
	From Member
}

// SaveAddresses stores the addresses of the members other than self in book.
func (r Response) SaveAddresses(book *addrbook.Book, self id.Node) error {
	// An address takes effect even if it cannot be saved, so a failure does not stop the others.
	var firstErr error
	set := func(node id.Node, source addrbook.Source, addrs []string) {
		err := book.Set(node, source, addrs...)
		if firstErr == nil {
			firstErr = err
		}
	}
	for _, n := range r.Nodes {
		if addrs := r.Addresses[n.ID]; n.ID != self && len(addrs) > 0 {
			set(n.ID, addrbook.Referred, addrs)
		}
	}
	set(r.From.ID, addrbook.Verified, r.From.Addresses)
	return firstErr
}

// wireRequest is the JSON form of a request. See the package comment.
type wireRequest struct {
	Cluster   id.Cluster `json:"cluster"`
	Secret    id.Digest  `json:"secret"` // id.Digest is used only for its hex encoding
	Name      string     `json:"name"`
	Advertise string     `json:"advertise"`
	// Old and Proof are set in a key replacement. Ask is set in a status query.
	Old   id.Node `json:"old,omitzero"`
	Proof string  `json:"proof,omitempty"`
	Ask   bool    `json:"ask,omitempty"`

	// CopyOf and Proof are set when a copy joins. Commit and Versions are optional in a status query.
	CopyOf   id.Node   `json:"copy_of,omitzero"`
	Commit   Commit    `json:"commit,omitzero"`
	Versions *Versions `json:"versions,omitempty"`

	Confirm bool `json:"confirm,omitempty"`

	Standing MemberStatus `json:"standing,omitzero"` // see Compare
}

// Voters tells a caller with a valid credential why there is no quorum.
type Voters struct {
	// Online counts the voters that are online, and Offline names the others.
	Online  int      `json:"online"`
	Offline []string `json:"offline"`
}

type wireResponse struct {
	Code    string `json:"code"`
	Message string `json:"message,omitempty"` // human-readable error detail
	Voters  Voters `json:"voters,omitzero"`

	Name       string     `json:"name,omitempty"`
	Nodes      []wireNode `json:"nodes,omitempty"`
	Index      uint64     `json:"index,omitempty"`
	Recoveries uint64     `json:"recoveries,omitempty"`

	Status    *MemberStatus        `json:"standing,omitempty"`
	Addresses map[id.Node][]string `json:"addresses,omitempty"`

	// roundTrip sets these.
	cluster id.Cluster
	from    Member
}

func writeFrame(w io.Writer, v any, limit int) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(data) > limit {
		return fmt.Errorf("message is too large (%d bytes, limit %d)", len(data), limit)
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...))
	return err
}

func readFrame(r io.Reader, v any, limit int) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n == 0 || int64(n) > int64(limit) {
		return fmt.Errorf("%w: invalid message size (%d bytes, limit %d)", ErrBadRequest, n, limit)
	}
	data, err := io.ReadAll(io.LimitReader(r, int64(n))) // allocate only as data arrives
	if err != nil {
		return err
	}
	if len(data) != int(n) {
		return io.ErrUnexpectedEOF
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: %w", ErrBadRequest, err)
	}
	return nil
}

// decode validates w and converts it to an AdmitRequest.
func (w wireRequest) decode() (AdmitRequest, error) {
	if w.Ask || w.Confirm {
		return AdmitRequest{Confirm: w.Confirm}, nil
	}
	if !w.Old.IsZero() && !w.CopyOf.IsZero() {
		return AdmitRequest{}, fmt.Errorf("%w: a copy cannot also be a replacement", ErrBadRequest)
	}
	if w.Name != "" {
		if err := id.CheckName(w.Name); err != nil {
			return AdmitRequest{}, fmt.Errorf("%w: %w", ErrBadRequest, err)
		}
	}
	if len(w.Advertise) > meta.MaxAddress {
		return AdmitRequest{}, fmt.Errorf("%w: the address exceeds %d bytes", ErrBadRequest, meta.MaxAddress)
	}
	if err := addrbook.Check(w.Advertise); err != nil {
		return AdmitRequest{}, fmt.Errorf("%w: %w", ErrBadRequest, err)
	}
	return AdmitRequest{Secret: Secret(w.Secret), Name: w.Name, Advertise: w.Advertise, Old: w.Old, CopyOf: w.CopyOf}, nil
}

// wireNode is a member's record on the wire.
type wireNode struct {
	ID         id.Node      `json:"id"`
	Name       string       `json:"name"`
	Address    string       `json:"address"`
	Role       command.Role `json:"role"`
	AdmittedBy id.Node      `json:"admitted_by"`
	Signature  []byte       `json:"signature"` // base64
	Added      time.Time    `json:"added"`
}

func encodeNodes(nodes []command.NodeRecord) []wireNode {
	out := make([]wireNode, len(nodes))
	for i, n := range nodes {
		out[i] = wireNode{
			ID: n.ID, Name: n.Name, Address: n.Address, Role: n.Role,
			AdmittedBy: n.AdmittedBy, Signature: n.Signature, Added: n.Added,
		}
	}
	return out
}

// decodeNodes validates the inviter's member list. The inviter is trusted, but records that the
// state machine would reject are rejected here too.
func decodeNodes(in []wireNode) ([]command.NodeRecord, error) {
	if len(in) > MaxNodes {
		return nil, fmt.Errorf("%w: %d machines", ErrBadRequest, len(in))
	}
	out := make([]command.NodeRecord, len(in))
	for i, n := range in {
		if n.ID.IsZero() || n.Role > command.RoleLearner || len(n.Signature) > ed25519.SignatureSize {
			return nil, fmt.Errorf("%w: invalid record for machine %s", ErrBadRequest, n.ID.Short())
		}
		if err := id.CheckName(n.Name); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrBadRequest, err)
		}
		if n.Address != "" {
			if err := addrbook.Check(n.Address); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrBadRequest, err)
			}
		}
		out[i] = command.NodeRecord{
			ID: n.ID, Name: n.Name, Address: n.Address, Role: n.Role,
			AdmittedBy: n.AdmittedBy, Signature: n.Signature, Added: n.Added,
		}
	}
	return out, nil
}

// SignAdmission returns the Signature for a node record. It notes that by admitted node to cluster, and
// entitles nobody to anything.
func SignAdmission(by *transport.Identity, cluster id.Cluster, node id.Node) []byte {
	return by.Sign(transport.DomainAdmission, cluster, node[:])
}
