package raftnode

import (
	"slices"

	"github.com/hashicorp/raft"
)

// asVoter rewrites a vote or pre-vote request so that it appears to come from a known voter.
// Other requests are returned unchanged.
//
// The library rejects candidates that are not voters in the receiver's configuration, which may
// be stale. If the leader failed just after a promotion, a majority could then be unable to
// elect a new one. Section 4.1 of Ongaro's dissertation has servers grant such votes. The other
// checks still apply: the receiver must have no leader, the candidate's log must be up to date,
// and only members can connect.
func asVoter(command any, known raft.Configuration) any {
	i := slices.IndexFunc(known.Servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter })
	if i < 0 {
		return command
	}
	voter := []byte(known.Servers[i].ID)
	switch r := command.(type) {
	case *raft.RequestVoteRequest:
		out := *r
		out.ID = voter
		return &out
	case *raft.RequestPreVoteRequest:
		out := *r
		out.ID = voter
		return &out
	}
	return command
}
