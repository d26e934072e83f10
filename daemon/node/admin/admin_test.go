package admin

import (
	"context"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// fakeRaft returns each of leaders in turn from Leader, and then repeats the last.
type fakeRaft struct{ leaders []id.Node }

func (h *fakeRaft) Leader() id.Node {
	now := h.leaders[0]
	if len(h.leaders) > 1 {
		h.leaders = h.leaders[1:]
	}
	return now
}

func (h *fakeRaft) WatchLeader() (<-chan struct{}, func()) {
	changed := make(chan struct{})
	close(changed)
	return changed, func() {}
}

func (h *fakeRaft) TransferLeadership(context.Context, id.Node) error { return nil }

func TestTransferWaitsForNewLeader(t *testing.T) {
	self, target := id.Node{1}, id.Node{2}
	h := &fakeRaft{leaders: []id.Node{self, {}, target}}
	leads, err := transferLeadership(t.Context(), h, target)
	if now := h.Leader(); err != nil || !leads || now != target {
		t.Errorf("transferLeadership() = %v, %v; leader is %s", leads, err, now.Short())
	}
}
