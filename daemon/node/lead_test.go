package node

import (
	"context"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// handing is a leader that has stepped down. Each look at who leads finds the next of leaders, the last for good.
type handing struct{ leaders []id.Node }

func (h *handing) Leader() id.Node {
	now := h.leaders[0]
	if len(h.leaders) > 1 {
		h.leaders = h.leaders[1:]
	}
	return now
}

func (h *handing) WatchLeader() (<-chan struct{}, func()) {
	news := make(chan struct{})
	close(news)
	return news, func() {}
}

func (h *handing) TransferLeadership(context.Context, id.Node) error { return nil }

// TestHeirLeadsBeforeThatIsSaid: a leader that steps down has no successor yet.
func TestHeirLeadsBeforeThatIsSaid(t *testing.T) {
	self, heir := id.Node{1}, id.Node{2}
	h := &handing{leaders: []id.Node{self, {}, heir}}
	leads, err := handOver(t.Context(), h, heir)
	if now := h.Leader(); err != nil || !leads || now != heir {
		t.Errorf("said to lead: %v, %v; the leader is %s", leads, err, now.Short())
	}
}
