package raftnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// pollState is the interval for polling Raft's leadership state.
const pollState = 2 * time.Millisecond

// transfers passes this node's leadership to other voters. It is safe for concurrent use.
type transfers struct {
	raft      *raft.Raft
	trans     raft.Transport
	header    raft.RPCHeader
	peers     *peers
	life      *lifetime
	heartbeat time.Duration
	log       *slog.Logger

	mu       sync.Mutex         // guards lastTerm
	lastTerm map[id.Node]uint64 // term of the last transfer to each member
}

// handOver transfers leadership to a responsive voter if this node is the leader.
func (t *transfers) handOver(ctx context.Context) error {
	select {
	case <-t.life.stop:
		return nil
	case <-t.life.fatal:
		return nil
	default:
	}
	if !isLeader(t.raft) {
		return nil
	}
	servers := slices.DeleteFunc(t.peers.servers(configurationOf(t.raft)), func(s Server) bool { return !s.Voter })
	successors := t.peers.responsive(ctx, servers)
	if 2*len(successors) <= len(servers) {
		return nil // a successor would have no quorum
	}
	var errs []error
	for _, node := range successors {
		err := t.transferIfLeader(ctx, node)
		if err == nil || !isLeader(t.raft) {
			t.log.Info("leadership transferred", "node", t.peers.name(node))
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// transferIfLeader implements Node.TransferLeadership.
func (t *transfers) transferIfLeader(ctx context.Context, node id.Node) error {
	if !isLeader(t.raft) {
		return notLeader(t.raft)
	}
	if err := t.transferTo(ctx, node); err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", t.peers.name(node), err)
	}
	return nil
}

// transferTo transfers leadership to a voter.
//
// It uses the library's transfer at most once per term and target, to work around a bug. A
// transfer that times out leaves a request queued for the target's replication goroutine, and a
// second transfer blocks behind it. If this node then loses leadership, the transfer never
// finishes and the node rejects all proposals whenever it leads again. Later attempts therefore
// send TimeoutNow directly, and the target wins if its log is up to date.
func (t *transfers) transferTo(ctx context.Context, to id.Node) error {
	ctx, cancelStep := withStepTimeout(ctx)
	defer cancelStep()
	if t.firstTransfer(to) {
		defer t.firstTransfer(to) // the term may have advanced in the meantime
		return t.life.await(ctx, t.raft.LeadershipTransferToServer(serverID(to), serverAddress(to)))
	}
	request := &raft.TimeoutNowRequest{RPCHeader: t.header}
	var resp raft.TimeoutNowResponse
	if err := t.trans.TimeoutNow(serverID(to), serverAddress(to), request, &resp); err != nil {
		return fmt.Errorf("request an election: %w", err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 2*t.heartbeat, errors.New("election timed out"))
	defer cancel()
	tick := time.NewTicker(pollState)
	defer tick.Stop()
	for isLeader(t.raft) {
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
func (t *transfers) firstTransfer(to id.Node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	term := t.raft.CurrentTerm()
	prev := t.lastTerm[to]
	t.lastTerm[to] = term
	return prev != term
}
