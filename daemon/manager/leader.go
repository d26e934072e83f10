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

func (s *supervisor) hasLeader() bool { return s.opts.Raft == nil || !s.opts.Raft.Leader().IsZero() }

// followLeader tells the engines when the leader changes, until ctx is done.
func (s *supervisor) followLeader(ctx context.Context) error {
	if s.opts.Raft == nil {
		return nil
	}
	changed, stop := s.opts.Raft.WatchLeader()
	defer stop()
	for {
		for _, e := range s.folders.Engines() {
			e.LeaderChanged()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}
