package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode/voters"
)

// pollState is the interval for polling Raft's leadership state.
const pollState = 2 * time.Millisecond

// Shutdown stops the node gracefully. A leader transfers leadership to an online voter. The voter
// set does not change, so any majority of it can resume later.
//
// If ctx ends first, Shutdown stops the node anyway, which is always safe, and returns an error
// for the unfinished step.
func (n *Node) Shutdown(ctx context.Context) error {
	n.leaving.Store(true)
	err := n.waitForChange(ctx)
	if err == nil {
		err = n.handOver(ctx)
	}
	if err != nil {
		err = fmt.Errorf("hand over before shutdown: %w", err)
	}
	return errors.Join(err, n.Close())
}

// waitForChange waits for the membership change in progress, if any. No new one starts once
// n.leaving is set.
func (n *Node) waitForChange(ctx context.Context) error {
	select {
	case n.change <- struct{}{}:
		<-n.change
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for a membership change: %w", context.Cause(ctx))
	}
}

// handOver transfers leadership to a responsive voter if this node is the leader.
func (n *Node) handOver(ctx context.Context) error {
	select {
	case <-n.stop:
		return nil
	case <-n.fatal:
		return nil
	default:
	}
	if !n.IsLeader() {
		return nil
	}
	servers := slices.DeleteFunc(n.Status().Servers, func(s Server) bool { return !s.Voter })
	successors := n.ping(ctx, servers)
	if 2*len(successors) <= len(servers) {
		return nil // a successor would have no quorum
	}
	var errs []error
	for _, node := range successors {
		err := n.TransferLeadership(ctx, node)
		if err == nil || !n.IsLeader() {
			n.log.Info("leadership transferred", "node", n.opts.Name(node))
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (n *Node) timeoutNow() *raft.TimeoutNowRequest {
	return &raft.TimeoutNowRequest{RPCHeader: n.header()}
}

// header returns the header for requests that this package sends directly.
func (n *Node) header() raft.RPCHeader {
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(serverID(n.self)),
		Addr:            n.trans.EncodePeer(serverID(n.self), serverAddress(n.self)),
	}
}

// TransferLeadership transfers leadership to node. It returns *NotLeaderError unless this node
// is the leader.
func (n *Node) TransferLeadership(ctx context.Context, node id.Node) error {
	if !n.IsLeader() {
		return n.notLeader()
	}
	if err := n.execute(ctx, voters.Step{Action: voters.Transfer, Node: node}); err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", n.opts.Name(node), err)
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
