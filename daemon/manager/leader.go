package manager

import (
	"context"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Raft tells the manager about the leader. See raftnode.Node.
type Raft interface {
	Leader() id.Node
	WatchLeader() (changed <-chan struct{}, cancel func())
}

func (m *Manager) hasLeader() bool { return m.opts.Raft == nil || !m.opts.Raft.Leader().IsZero() }

// followLeader tells the engines when the leader changes, until ctx is done.
func (m *Manager) followLeader(ctx context.Context) error {
	if m.opts.Raft == nil {
		return nil
	}
	changed, stop := m.opts.Raft.WatchLeader()
	defer stop()
	for {
		for _, e := range m.Engines() {
			e.LeaderChanged()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}
