package raftnode

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
)

// oneSnapshot is a snapshot store with a single snapshot of term 1, or none if at is 0.
type oneSnapshot struct {
	raft.SnapshotStore
	at uint64
}

func (s oneSnapshot) List() ([]*raft.SnapshotMeta, error) {
	if s.at == 0 {
		return nil, nil
	}
	return []*raft.SnapshotMeta{{Index: s.at, Term: 1}}, nil
}

func TestSkipCompacted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		snapshot, first, last uint64 // the follower's snapshot index and log range
		prev, to, term        uint64 // the request has entries (prev, to]; those from 13 on have this term
		want                  string
	}{
		{0, 1, 15, 12, 17, 1, "after 12: 13 to 17"},
		{0, 0, 0, 0, 3, 1, "after 0: 1 to 3"},
		{10, 9, 15, 9, 17, 1, "after 9: 10 to 17"},
		{10, 11, 15, 5, 17, 1, "after 15: 16 to 17"},
		{10, 11, 15, 0, 17, 1, "after 15: 16 to 17"},
		{10, 11, 15, 10, 17, 1, "after 15: 16 to 17"},
		{10, 11, 15, 5, 12, 1, "after 12"},
		{10, 11, 15, 5, 8, 1, "after 0"},
		{10, 11, 15, 5, 17, 2, "after 12: 13 to 17"},
		{10, 0, 0, 10, 12, 1, "after 0: 11 to 12"},
		{10, 11, 15, 16, 17, 1, "after 16: 17 to 17"},
		{10, 11, 15, 0, 0, 1, "after 0"},
	} {
		logs := newMemLog()
		for i := c.first; i != 0 && i <= c.last; i++ {
			if err := logs.StoreLog(&raft.Log{Index: i, Term: 1}); err != nil {
				t.Fatal(err)
			}
		}
		req := &raft.AppendEntriesRequest{PrevLogEntry: c.prev, PrevLogTerm: 1}
		for i := c.prev + 1; i <= c.to; i++ {
			e := &raft.Log{Index: i, Term: 1}
			if i >= 13 {
				e.Term = c.term
			}
			req.Entries = append(req.Entries, e)
		}
		out := skipCompacted(req, logs, oneSnapshot{at: c.snapshot})
		got := fmt.Sprint("after ", out.PrevLogEntry)
		if n := len(out.Entries); n > 0 {
			got += fmt.Sprintf(": %d to %d", out.Entries[0].Index, out.Entries[n-1].Index)
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
