package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// transferTo transfers leadership to a voter.
//
// It uses the library's transfer at most once per term and target, to work around a bug. A
// transfer that times out leaves a request queued for the target's replication goroutine, and a
// second transfer blocks behind it. If this node then loses leadership, the transfer never
// finishes and the node rejects all proposals whenever it leads again. Later attempts therefore
// send TimeoutNow directly, and the target wins if its log is up to date.
func (n *Node) transferTo(ctx context.Context, to id.Node) error {
	if n.firstTransfer(to) {
		defer n.firstTransfer(to) // the term may have advanced in the meantime
		return n.await(ctx, n.raft.LeadershipTransferToServer(serverID(to), serverAddress(to)))
	}
	var resp raft.TimeoutNowResponse
	if err := n.trans.TimeoutNow(serverID(to), serverAddress(to), n.timeoutNow(), &resp); err != nil {
		return fmt.Errorf("request an election: %w", err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 2*n.timings.Heartbeat, errors.New("election timed out"))
	defer cancel()
	tick := time.NewTicker(pollState)
	defer tick.Stop()
	for n.IsLeader() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// firstTransfer records a transfer to a member and reports whether it is the first in this
// term.
func (n *Node) firstTransfer(to id.Node) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	term := n.raft.CurrentTerm()
	prev := n.transferTerm[to]
	n.transferTerm[to] = term
	return prev != term
}
