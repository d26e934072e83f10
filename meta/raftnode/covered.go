package raftnode

import "github.com/hashicorp/raft"

// skipCompacted returns req without the entries that this node has already compacted into a
// snapshot. That is safe because they are committed and so identical on every later leader. req
// is not modified.
//
// A leader resends such entries when responses were lost. The library would reject the request
// because it cannot find the preceding entry. The leader would then back up to the start of its
// log, and this node would make no progress until the leader also took a snapshot.
func skipCompacted(req *raft.AppendEntriesRequest, logs raft.LogStore, snaps raft.SnapshotStore) *raft.AppendEntriesRequest {
	if req.PrevLogEntry == 0 && len(req.Entries) == 0 {
		return req // a heartbeat
	}
	var local raft.Log
	if req.PrevLogEntry != 0 && logs.GetLog(req.PrevLogEntry, &local) == nil {
		return req
	}
	list, err := snaps.List()
	if err != nil || len(list) == 0 || req.PrevLogEntry > list[0].Index {
		return req
	}
	out := *req
	out.PrevLogEntry, out.PrevLogTerm = list[0].Index, list[0].Term
	for len(out.Entries) > 0 {
		e := out.Entries[0]
		if e.Index > list[0].Index {
			if logs.GetLog(e.Index, &local) != nil || local.Term != e.Term {
				break
			}
			out.PrevLogEntry, out.PrevLogTerm = e.Index, e.Term
		}
		out.Entries = out.Entries[1:]
	}
	if out.PrevLogEntry == list[0].Index {
		// The preceding entry is committed, so skip the consistency check. The library would
		// compare against its cached last entry, which the snapshot may have superseded.
		out.PrevLogEntry, out.PrevLogTerm = 0, 0
	}
	return &out
}
