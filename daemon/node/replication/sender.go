package replication

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Sender delivers proposals to the leader, whether that is this node or a peer.
// It implements propose.Sender.
type Sender struct {
	Self     id.Node
	Raft     *raftnode.Node
	Requests *peers.Requests
}

var errNoLeader = errors.New("no leader is known")

// Propose makes one attempt to commit a proposal. The caller retries on error.
func (s Sender) Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	out, err := s.Raft.Propose(ctx, env, body)
	var notLeader *raftnode.NotLeaderError
	if !errors.As(err, &notLeader) {
		return out, err
	}
	if notLeader.Leader.IsZero() || notLeader.Leader == s.Self {
		return out, errNoLeader
	}
	ctx, cancel := s.Raft.WhileLeader(ctx, notLeader.Leader) // do not wait for a leader that has gone to sleep
	defer cancel()
	out, _, err = s.Requests.Propose(ctx, notLeader.Leader, env, body)
	return out, err
}
