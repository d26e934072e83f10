package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// pollState is the interval for polling Raft's leadership state.
const pollState = 2 * time.Millisecond

// Shutdown stops the node gracefully. A leader transfers leadership to an online voter. If the
// remaining online voters would not form a quorum, the voter set is first reduced to an odd
// number of online nodes.
//
// If ctx ends first, Shutdown stops the node anyway, which is always safe, and returns an error
// for the unfinished step.
func (n *Node) Shutdown(ctx context.Context) error {
	n.leaving.Store(true)
	err := n.waitForChange(ctx)
	if err == nil {
		err = n.depart(ctx)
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

func (n *Node) depart(ctx context.Context) error {
	select {
	case <-n.stop:
		return nil
	case <-n.fatal:
		return nil
	default:
	}
	var voters, others []id.Node
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, nodeOf(string(s.ID)))
		}
	}
	if !slices.Contains(voters, n.self) {
		return nil
	}
	for _, node := range voters {
		if node != n.self {
			others = append(others, node)
		}
	}
	answers := n.answering(ctx, others)
	d := depart(n.self, voters, func(node id.Node) bool { return answers[node] })
	switch {
	case d.Successor.IsZero():
		return nil
	case len(d.Demote) == 0:
		return n.handOver(ctx, voters)
	}
	if err := n.becomeLeader(ctx); err != nil {
		return err
	}
	for _, node := range d.Demote {
		err := n.execute(ctx, step{stepDemote, node})
		// Demoting the leader itself can succeed and still return ErrLeadershipLost.
		if err != nil && !(node == n.self && errors.Is(err, raft.ErrLeadershipLost)) {
			return fmt.Errorf("demote voter %s: %w", node.Short(), err)
		}
		n.log.Info("membership changed", "step", stepDemote.String(), "node", node)
	}
	return n.promptElection(d.Successor)
}

// handOver transfers leadership to an online voter if this node is the leader.
func (n *Node) handOver(ctx context.Context, voters []id.Node) error {
	var errs []error
	for _, node := range voters {
		if !n.IsLeader() {
			return nil
		}
		if node == n.self || !n.opts.Online(node) {
			continue
		}
		err := n.execute(ctx, step{stepTransfer, node})
		if err == nil || !n.IsLeader() {
			n.log.Info("leadership transferred", "node", node)
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// becomeLeader starts an election by sending this node a TimeoutNow request, and waits to win
// it. Only a leader can change the membership.
func (n *Node) becomeLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*n.timings.Heartbeat, errors.New("election timed out"))
	defer cancel()
	tick := time.NewTicker(pollState)
	defer tick.Stop()
	for asked := false; !n.IsLeader(); {
		if !asked {
			if err := n.trans.inject(ctx, n.timeoutNow()); err != nil {
				return fmt.Errorf("become leader: %w", err)
			}
			asked = true
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("become leader: %w", context.Cause(ctx))
		}
	}
	return nil
}

// promptElection asks a remaining voter to start an election without waiting for a heartbeat
// timeout.
func (n *Node) promptElection(successor id.Node) error {
	var resp raft.TimeoutNowResponse
	err := n.trans.TimeoutNow(serverID(successor), serverAddress(successor), n.timeoutNow(), &resp)
	if err != nil {
		// The successor will start an election on its own after the timeout.
		n.log.Warn("failed to ask the next leader to start an election", "node", successor, "error", err)
	}
	return nil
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
	if err := n.execute(ctx, step{stepTransfer, node}); err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", node.Short(), err)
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
