package join

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Compare is like QueryStatus, but also tells m how the caller regards it. Both nodes thus learn of
// a disagreement, even if only one of them can dial the other.
func Compare(ctx context.Context, identity *transport.Identity, cluster id.Cluster, m Member, mine MemberStatus) (MemberStatus, error) {
	return queryStatus(ctx, identity, wireRequest{Cluster: cluster, Ask: true, Standing: mine}, m)
}

// compare answers Compare.
func (s *Server) compare(node id.Node, theirs MemberStatus) (wireResponse, error) {
	st, err := s.opts.Compare(node, theirs)
	return wireResponse{Code: codeOK, Status: &st}, err
}
