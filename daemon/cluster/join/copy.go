package join

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// RequestAsCopy asks one of the members to admit next as a new node. It needs no invite, because
// original, the key of a member, signs the request. The other arguments and the errors are as
// for Request.
func RequestAsCopy(ctx context.Context, original, next *transport.Identity, cluster id.Cluster, members []Member, name, advertise string) (Response, error) {
	subject := next.ID()
	proof := hex.EncodeToString(original.Sign(transport.DomainCopy, cluster, subject[:]))
	w := wireRequest{Cluster: cluster, Name: name, Advertise: advertise, CopyOf: original.ID(), Proof: proof}
	resp, err := roundTrip(ctx, next, w, members...)
	if err != nil {
		return Response{}, err
	}
	return resp.response()
}

// Commit identifies a revision together with all history before it.
type Commit struct {
	Folder   id.Folder   `json:"folder"`
	Revision id.Revision `json:"revision"`
	Hash     id.Digest   `json:"hash"`
}

// LacksCommit asks m whether it has the folder of c but not c itself. identity must be a member.
func LacksCommit(ctx context.Context, identity *transport.Identity, cluster id.Cluster, m Member, c Commit) (bool, error) {
	st, err := queryStatus(ctx, identity, wireRequest{Cluster: cluster, Ask: true, Commit: c}, m)
	return st.LacksCommit, err
}

// MaxVersions is the number of versions that fit in one request.
const MaxVersions = 12

// Version identifies the result of one change.
type Version struct {
	Entry entry.ID        `json:"entry"`
	ID    entry.VersionID `json:"id"`
	// Sequence and Saved are those of the meta.Commit that the change is part of. They identify it
	// after pruning. Sequence alone would not, because copies of a node use the same numbers.
	Sequence id.Sequence `json:"sequence,omitempty"`
	Saved    time.Time   `json:"saved,omitzero"`
}

// Versions is a series of at most MaxVersions versions in one folder, in the order in which Author
// proposed them.
type Versions struct {
	Folder id.Folder `json:"folder"`
	Author id.Node   `json:"author,omitzero"`
	List   []Version `json:"list"`
}

// Known returns the length of the series up to its last version that the history of v has, or
// has pruned.
func (s Versions) Known(v *meta.View) (int, error) {
	folder := v.In(s.Folder)
	retained, err := s.retained(folder)
	if err != nil || retained == len(s.List) {
		return retained, err
	}
	committed, err := s.committed(folder)
	return max(retained, committed), err
}

// committed is like Known, but looks only at the headers of commits, which are never pruned.
func (s Versions) committed(folder *meta.FolderView) (int, error) {
	head, err := folder.Head()
	if err != nil {
		return 0, err
	}
	for r := head.Revision; r > 0; r-- {
		c, _, err := folder.Commit(r)
		if err != nil {
			return 0, err
		}
		if c.Proposer() != s.Author || c.Sequence == 0 { // The number is the proposer's, and a guest's save has none.
			continue
		}
		if c.Sequence < s.List[0].Sequence {
			break
		}
		for i, want := range slices.Backward(s.List) {
			if want.Sequence == c.Sequence && !want.Saved.IsZero() && want.Saved.Equal(c.Saved) {
				return i + 1, nil
			}
		}
	}
	return 0, nil
}

// retained is like Known, but looks only at the versions that have not been pruned.
func (s Versions) retained(folder *meta.FolderView) (int, error) {
	tree := folder.Entries()
	for i, want := range slices.Backward(s.List) {
		if _, moved := tree.Alias(want.ID); moved {
			return i + 1, nil
		}
		for have := range tree.Versions(want.Entry) {
			if have.Version == want.ID {
				return i + 1, nil
			}
		}
	}
	return 0, tree.Err()
}

// KnownVersions asks m for the result of s.Known on its history. identity must be a member.
func KnownVersions(ctx context.Context, identity *transport.Identity, cluster id.Cluster, m Member, s Versions) (int, error) {
	st, err := queryStatus(ctx, identity, wireRequest{Cluster: cluster, Ask: true, Versions: &s}, m)
	return min(st.KnownVersions, len(s.List)), err
}

// Trust is what a history says about the saves of one author in one folder. Both fields can be false, for example for
// an author whom it does not know.
type Trust struct {
	// Welcome and ShutOut are the results of meta.View.WelcomesSavesOf and meta.View.ShutOut.
	Welcome, ShutOut bool
}

// TrustIn returns the Trust of the history of v.
func TrustIn(v *meta.View, author id.Node, folder id.Folder) (Trust, error) {
	shutOut, err := v.ShutOut(author, folder)
	if err != nil {
		return Trust{}, err
	}
	welcome, err := v.WelcomesSavesOf(author, folder)
	return Trust{Welcome: welcome, ShutOut: shutOut}, err
}

// JudgeAuthor asks m for the result of TrustIn on its history. The request is a series by author that has no versions.
// identity must be a member.
func JudgeAuthor(
	ctx context.Context, identity *transport.Identity, cluster id.Cluster, m Member, author id.Node, folder id.Folder,
) (Trust, error) {
	request := wireRequest{Cluster: cluster, Ask: true, Versions: &Versions{Folder: folder, Author: author}}
	st, err := queryStatus(ctx, identity, request, m)
	return Trust{Welcome: st.WelcomesSaves, ShutOut: st.ShutsOut}, err
}
