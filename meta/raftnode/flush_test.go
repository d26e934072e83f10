package raftnode

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// lateFollower rejects its first requests, as if their previous entry had not arrived.
type lateFollower struct {
	raft.Transport
	rejections, requests int
}

func (f *lateFollower) AppendEntries(
	_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	f.requests++
	resp.Success = f.requests > f.rejections
	return nil
}

// A nudge that is not delivered costs an entry, and so a flush on every node.
func TestNudgeThatOvertakesItsEntryIsRepeated(t *testing.T) {
	for _, c := range []struct {
		rejections, requests int
		delivered            bool
	}{{0, 1, true}, {2, 3, true}, {100, nudgeTries, false}} {
		follower := &lateFollower{rejections: c.rejections}
		n := nudger{trans: follower}
		delivered := n.deliver(id.Node{1}, &raft.AppendEntriesRequest{})
		if delivered != c.delivered || follower.requests != c.requests {
			t.Errorf("%+v: delivered is %v after %d requests", c, delivered, follower.requests)
		}
	}
}
