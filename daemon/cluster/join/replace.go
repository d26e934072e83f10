package join

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func replacementMessage(old, next id.Node) []byte { return slices.Concat(old[:], next[:]) }

// MemberStatus is one member's view of the calling node and of the cluster. It is zero for a key that the
// cluster has never known.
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
	// LacksCommit and KnownVersions answer the functions of those names. WelcomesSaves and ShutsOut answer
	// JudgeAuthor, and earlier versions never set them.
	LacksCommit   bool `json:"lacks_commit,omitempty"`
	KnownVersions int  `json:"known_versions,omitempty"`
	WelcomesSaves bool `json:"welcomes_saves,omitempty"`
	ShutsOut      bool `json:"shuts_out,omitempty"`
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
	return queryStatus(ctx, identity, wireRequest{Cluster: t.Cluster, Ask: true, Secret: id.Digest(t.Secret)}, t.Members()...)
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
	resp, err := roundTrip(ctx, next, replacement(old, next, cluster, advertise), m)
	if err != nil {
		return Response{}, err
	}
	return resp.response()
}

// Return is like Request for next, which also takes over the queued proposals and the revisions of the
// removed key old. Afterwards, Replace succeeds for the two keys without changing anything.
func Return(ctx context.Context, old, next *transport.Identity, token Token, name, advertise string) error {
	w := replacement(old, next, token.Cluster, advertise)
	w.Secret = id.Digest(token.Secret)
	w.Name = name
	_, err := roundTrip(ctx, next, w, token.Members()...)
	return err
}

func replacement(old, next *transport.Identity, cluster id.Cluster, advertise string) wireRequest {
	proof := old.Sign(transport.DomainReplacement, cluster, replacementMessage(old.ID(), next.ID()))
	return wireRequest{Cluster: cluster, Old: old.ID(), Proof: hex.EncodeToString(proof), Advertise: advertise}
}

// checkProof verifies that w.Old signed its replacement by node, or that w.CopyOf signed for node as its copy.
// Other requests need no proof.
func (w wireRequest) checkProof(node id.Node) error {
	signature, _ := hex.DecodeString(w.Proof) // What is left of a malformed one does not verify.
	switch {
	case !w.Old.IsZero():
		if !transport.Verify(w.Old, transport.DomainReplacement, w.Cluster, replacementMessage(w.Old, node), signature) {
			return fmt.Errorf("%w: the old key did not sign this replacement", ErrBadRequest)
		}
	case !w.CopyOf.IsZero():
		if !transport.Verify(w.CopyOf, transport.DomainCopy, w.Cluster, node[:], signature) {
			return fmt.Errorf("%w: the original's key did not sign for this copy", ErrBadRequest)
		}
	}
	return nil
}

// StatusReporter is an optional interface of an Admitter that answers QueryStatus without
// writing to the log.
type StatusReporter interface {
	Standing(from id.Node) (MemberStatus, error)
	// KnowsInvite reports whether the invite has been applied, whatever has become of it since.
	KnowsInvite(Secret) (bool, error)
	LacksCommit(Commit) (bool, error)
	KnownVersions(Versions) (int, error)
	JudgeAuthor(author id.Node, folder id.Folder) (Trust, error)
}

func (s *Server) memberStatus(node id.Node, w wireRequest) (wireResponse, error) {
	a, ok := s.opts.Admit.(StatusReporter)
	if !ok {
		return wireResponse{}, ErrBadRequest
	}
	// A member that knows the caller's invite is no further behind than the token.
	if !w.Secret.IsZero() {
		known, err := a.KnowsInvite(Secret(w.Secret))
		if err != nil {
			return wireResponse{}, err
		}
		if !known {
			return wireResponse{}, ErrUnknownToken
		}
	}
	st, err := a.Standing(node)
	if err != nil {
		return wireResponse{}, err
	}
	switch {
	case !st.Member: // history is for members only
	case w.Versions != nil && len(w.Versions.List) == 0:
		var trust Trust
		trust, err = a.JudgeAuthor(w.Versions.Author, w.Versions.Folder)
		st.WelcomesSaves = trust.Welcome
		st.ShutsOut = trust.ShutOut
	case w.Versions != nil:
		st.KnownVersions, err = a.KnownVersions(*w.Versions)
	case w.Commit.Revision > 0:
		st.LacksCommit, err = a.LacksCommit(w.Commit)
	}
	return wireResponse{Code: codeOK, Status: &st}, err
}
