package raftnode

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// requestFilter checks and rewrites the requests of peers before the library sees them. It is safe for
// concurrent use.
type requestFilter struct {
	self  id.Node
	logs  raft.LogStore
	snaps raft.SnapshotStore
	raft  atomic.Pointer[raft.Raft] // nil at first, because requests can arrive before Raft has started
}

// rewrite validates an incoming request and returns the request to pass to Raft. It does
// not modify command.
func (f *requestFilter) rewrite(command any) (any, error) {
	if err := raftnet.CheckRequest(command); err != nil {
		return nil, err
	}
	if req, ok := command.(*raft.AppendEntriesRequest); ok {
		return skipCompacted(limitCommit(req), f.logs, f.snaps), nil
	}
	r := f.raft.Load()
	if r == nil {
		return command, nil
	}
	known := configurationOf(r)
	if _, ok := command.(*raft.TimeoutNowRequest); ok && !isVoter(known, serverID(f.self)) {
		return nil, errNotVoter
	}
	return asVoter(command, known), nil
}

// alreadyApplied reports whether the node has applied everything in a snapshot. It returns
// false for a request from an old term, so that Raft rejects it.
func (f *requestFilter) alreadyApplied(req *raft.InstallSnapshotRequest) bool {
	r := f.raft.Load()
	return r != nil && req.Term >= r.CurrentTerm() && req.LastLogIndex <= r.AppliedIndex()
}

// errNotVoter rejects a leadership transfer to a learner. The library would let the learner
// become leader and stay so.
var errNotVoter = errors.New("this node is not a voter")

// limitCommit returns req with a commit index no greater than its last entry, as in the Raft paper.
// The library would commit whatever follows in the receiver's log, which may be stale. req is not
// modified.
func limitCommit(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	out := *req
	out.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	return &out
}

// skipCompacted returns req without the entries that this node has already compacted into a
// snapshot. That is safe because they are committed and so identical on every later leader. req
// is not modified.
//
// A leader resends such entries when responses were lost. The library would reject the request
// because it cannot find the preceding entry. The leader would then back up to the start of its
// log, and this node would make no progress until the leader also took a snapshot.
func skipCompacted(req *raft.AppendEntriesRequest, logs raft.LogStore,
	snaps raft.SnapshotStore,
) *raft.AppendEntriesRequest {
	if req.PrevLogEntry == 0 && len(req.Entries) == 0 {
		return req // a heartbeat
	}
	var local raft.Log
	if req.PrevLogEntry != 0 && logs.GetLog(req.PrevLogEntry, &local) == nil {
		return req // the library can find the preceding entry
	}
	list, err := snaps.List()
	if err != nil || len(list) == 0 || req.PrevLogEntry > list[0].Index {
		return req // a real gap, so the leader has to back up
	}
	snapshot := list[0]
	// Let the request start at the snapshot, and then after each later entry that the log has too.
	out := *req
	out.PrevLogEntry = snapshot.Index
	out.PrevLogTerm = snapshot.Term
	for len(out.Entries) > 0 {
		e := out.Entries[0]
		if e.Index > snapshot.Index {
			if logs.GetLog(e.Index, &local) != nil || local.Term != e.Term {
				break
			}
			out.PrevLogEntry = e.Index
			out.PrevLogTerm = e.Term
		}
		out.Entries = out.Entries[1:]
	}
	if out.PrevLogEntry == snapshot.Index {
		// The preceding entry is committed, so skip the consistency check. The library would
		// compare against its cached last entry, which the snapshot may have superseded.
		out.PrevLogEntry = 0
		out.PrevLogTerm = 0
	}
	return &out
}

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
