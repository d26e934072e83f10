package join

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// replacementDomain separates key replacement signatures from all others.
const replacementDomain = "lockstep 2026 node replacement v1\x00"

func replacementMessage(cluster id.Cluster, old, next id.Node) []byte {
	b := append([]byte(replacementDomain), cluster[:]...)
	return append(append(b, old[:]...), next[:]...)
}

// MemberStatus is one member's view of the calling node and of the cluster.
type MemberStatus struct {
	Member bool `json:"member,omitempty"`
	// Former is true if the caller was once a member.
	Former bool `json:"former,omitempty"`
	// Lost is true if the cluster was recovered without the caller, which can rejoin with
	// Replace.
	Lost bool `json:"lost,omitempty"`
	// Replaced is true if another daemon has used the caller's key to take its place.
	Replaced bool `json:"replaced,omitempty"`
	// Online is true if the member is in contact with a daemon that has the caller's key.
	Online bool `json:"online,omitempty"`
	// LacksCommit and KnownVersions answer the functions of those names.
	LacksCommit   bool `json:"lacks_commit,omitempty"`
	KnownVersions int  `json:"known_versions,omitempty"`
	// Recoveries counts the cluster's recoveries. Applied is the last log index that the member
	// has applied.
	Recoveries uint64 `json:"recoveries,omitempty"`
	Applied    uint64 `json:"applied,omitempty"`
	// NoLeader is true if the member knows no leader. It is only told to members and lost nodes, and
	// earlier versions never set it.
	NoLeader bool `json:"no_leader,omitempty"`
	// RemovedBy names the member that removed the caller, if that is known.
	RemovedBy string `json:"removed_by,omitempty"`

	// Only Compare sets the remaining fields. Fork is the last log index before the member recovered
	// the cluster without the caller, or 0 if that is not known.
	Fork uint64 `json:"fork,omitempty"`
	// Split is true if the member continues separately from the caller until the user decides.
	Split bool `json:"split,omitempty"`
}

// QueryStatus asks m for the membership status of identity. It changes nothing.
func QueryStatus(ctx context.Context, identity *transport.Identity, cluster id.Cluster, m Member) (MemberStatus, error) {
	return queryStatus(ctx, identity, wireRequest{Cluster: cluster, Ask: true}, m)
}

// QueryStatus asks the token's members for the membership status of identity. The answer is no
// older than the token, which remains unused.
func (t Token) QueryStatus(ctx context.Context, identity *transport.Identity) (MemberStatus, error) {
	return queryStatus(ctx, identity, wireRequest{Cluster: t.Cluster, Ask: true, Index: t.Index}, t.Members()...)
}

func queryStatus(ctx context.Context, identity *transport.Identity, w wireRequest, members ...Member) (MemberStatus, error) {
	resp, err := roundTrip(ctx, identity, w, members...)
	if err != nil {
		return MemberStatus{}, err
	}
	if resp.Status == nil {
		return MemberStatus{}, fmt.Errorf("query machine %s: %w: response has no membership status", resp.from.ID.Short(), ErrBadRequest)
	}
	return *resp.Status, nil
}

// Replace asks m to transfer the membership of old to next, which peers will dial at advertise.
// The request is signed with the old key.
//
// A refusal matches one of this package's errors. After ErrUndecided or a network error the
// outcome is unknown. It is safe to retry with the same identities.
func Replace(ctx context.Context, old, next *transport.Identity, cluster id.Cluster, m Member, advertise string) (Response, error) {
	proof := hex.EncodeToString(old.Sign(replacementMessage(cluster, old.ID(), next.ID())))
	w := wireRequest{Cluster: cluster, Old: old.ID(), Proof: proof, Advertise: advertise}
	resp, err := roundTrip(ctx, next, w, m)
	if err != nil {
		return Response{}, err
	}
	return resp.response()
}

// checkProof verifies that w.Old signed its replacement by node.
func (w wireRequest) checkProof(node id.Node) error {
	sig, err := hex.DecodeString(w.Proof)
	if err != nil || !transport.Verify(w.Old, replacementMessage(w.Cluster, w.Old, node), sig) {
		return fmt.Errorf("%w: the old key did not sign this replacement", ErrBadRequest)
	}
	return nil
}

// StatusReporter is an optional interface of an Admitter that answers QueryStatus without
// writing to the log.
type StatusReporter interface {
	Standing(from id.Node) (MemberStatus, error)
	LacksCommit(Commit) (bool, error)
	KnownVersions(Versions) (int, error)
}

func (s *Server) memberStatus(node id.Node, w wireRequest) (wireResponse, error) {
	a, ok := s.opts.Admit.(StatusReporter)
	if !ok {
		return wireResponse{}, ErrBadRequest
	}
	st, err := a.Standing(node)
	if err != nil {
		return wireResponse{}, err
	}
	switch {
	case !st.Member: // history is for members only
	case w.Versions != nil:
		st.KnownVersions, err = a.KnownVersions(*w.Versions)
	case w.Commit.Revision > 0:
		st.LacksCommit, err = a.LacksCommit(w.Commit)
	}
	return wireResponse{Code: codeOK, Cluster: s.opts.Cluster, Status: &st}, err
}
