package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// maxInFlight limits the number of concurrent proposals. Further calls to Propose block.
	maxInFlight = 128
	// partsInFlight limits the uncommitted parts of one proposal, to 4 MiB.
	partsInFlight = 16
	// largeBody is the size in bytes above which bodies are validated one at a time.
	largeBody = 1 << 20
	// enqueueTimeout bounds how long raft may take to accept an entry.
	enqueueTimeout = 10 * time.Second
	// drainTimeout limits how long closing waits for proposals in flight.
	drainTimeout = time.Second
)

// ErrUnknown is returned by Propose if the proposal may or may not have been committed, for
// example because leadership was lost or the context ended. It is safe to retry with the same
// sequence number.
var ErrUnknown = errors.New("outcome of the proposal is unknown")

// NotLeaderError is returned when a leader-only method is called on another node. The call had
// no effect.
type NotLeaderError struct {
	// Leader is the leader as far as this node knows; zero if there is none.
	Leader id.Node
}

// Error implements error.
func (e *NotLeaderError) Error() string {
	if e.Leader.IsZero() {
		return "not the leader, and no leader is known"
	}
	return "not the leader (the leader is " + e.Leader.Short() + ")"
}

// Propose appends a proposal to the log, waits until this node has applied it, and returns its
// brief outcome. A Refused outcome is not an error. Errors include *NotLeaderError, ErrUnknown
// and ErrStopped.
//
// Concurrent calls share log writes. A proposal that arrives before its predecessor in the lane
// waits briefly for it.
func (n *Node) Propose(ctx context.Context, env meta.Envelope, body meta.Body) (meta.Outcome, error) {
	if !n.IsLeader() {
		return meta.Outcome{}, n.notLeader()
	}
	if err := n.awaitPredecessor(ctx, env); err != nil {
		return meta.Outcome{}, fmt.Errorf("propose: %w", err)
	}
	select {
	case n.slots <- struct{}{}:
		defer func() { <-n.slots }()
	case <-ctx.Done():
		return meta.Outcome{}, fmt.Errorf("propose: %w", context.Cause(ctx))
	case <-n.stop:
		return meta.Outcome{}, ErrStopped
	}
	entries, err := n.entries(ctx, env, body)
	if err != nil {
		return meta.Outcome{}, fmt.Errorf("propose: %w", err)
	}
	defer n.appending.remove(env)
	var index uint64
	for i, data := range entries {
		isLast := i == len(entries)-1
		if isLast {
			n.appending.add(env)
		}
		wait := isLast || i%partsInFlight == partsInFlight-1
		if index, err = n.append(ctx, data, wait); err != nil {
			// Parts that were already appended have no effect without the last one.
			return meta.Outcome{}, fmt.Errorf("propose: %w", err)
		}
	}
	return n.outcome(env, body, index)
}

// entries validates a body and converts it to log entries. Validation takes many times the
// body's size in memory, so large bodies are processed one at a time.
func (n *Node) entries(ctx context.Context, env meta.Envelope, body meta.Body) ([][]byte, error) {
	if body.Size() > largeBody {
		select {
		case n.large <- struct{}{}:
			defer func() { <-n.large }()
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-n.stop:
			return nil, ErrStopped
		}
	}
	return n.m.LogEntries(env, body, n.opts.Now())
}

// append appends one entry. If wait is true, it waits until the entry is applied and returns
// its index. Otherwise it returns 0 immediately.
func (n *Node) append(ctx context.Context, data []byte, wait bool) (uint64, error) {
	if !n.addInflight() {
		return 0, ErrStopped
	}
	timeout := enqueueTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(time.Until(deadline), time.Millisecond))
	}
	future := n.raft.ApplyLog(raft.Log{Data: data}, timeout)
	done := make(chan error, 1)
	go func() {
		defer n.inflight.Done()
		err := future.Error()
		if err == nil {
			if failed, ok := future.Response().(error); ok {
				err = fmt.Errorf("%w: %w", ErrUnknown, failed)
			}
		}
		done <- err
	}()
	if !wait {
		return 0, nil
	}
	select {
	case err := <-done:
		if err != nil {
			return 0, n.translateError(err)
		}
		return future.Index(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
	case <-n.stopped:
		return 0, fmt.Errorf("%w: %w", ErrUnknown, ErrStopped)
	}
}

// translateError maps the library's errors to this package's.
func (n *Node) translateError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return n.notLeader()
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("raft is busy: %w", err)
	case errors.Is(err, ErrUnknown):
		return err
	}
	// After ErrLeadershipLost, ErrAbortedByRestore, ErrRaftShutdown or a failed log write, the
	// entry may or may not be committed.
	return fmt.Errorf("%w: %w", ErrUnknown, err)
}

func (n *Node) notLeader() error { return &NotLeaderError{Leader: n.Leader()} }

// outcome returns the outcome of an applied proposal whose last entry is at index. It tries
// Result first, because session and sequence refusals are not stored.
func (n *Node) outcome(env meta.Envelope, body meta.Body, index uint64) (meta.Outcome, error) {
	if result, ended := n.m.Result(index); ended {
		return result, nil
	}
	if env.Sequence != 0 {
		out, stored, err := n.m.Outcome(env)
		if err != nil {
			return meta.Outcome{}, fmt.Errorf("read outcome: %w", err)
		}
		if stored && out.Entry == body.Hash {
			return out, nil
		}
	}
	return meta.Outcome{}, fmt.Errorf("%w: no result is recorded for log entry %d", ErrUnknown, index)
}

// Barrier waits until everything committed before the call has been applied, so that a
// subsequent read is linearizable. It returns *NotLeaderError unless this node is the leader.
func (n *Node) Barrier(ctx context.Context) error {
	if !n.IsLeader() {
		return n.notLeader()
	}
	if _, err := n.append(ctx, nil, true); err != nil {
		return fmt.Errorf("barrier: %w", err)
	}
	return nil
}

// addInflight increments n.inflight. It reports false if the node is closing.
func (n *Node) addInflight() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.draining {
		return false
	}
	n.inflight.Add(1)
	return true
}

// drain rejects new entries and waits briefly for those in flight. Raft never completes the
// future of an entry that is committed but not yet applied at shutdown.
func (n *Node) drain() {
	n.mu.Lock()
	n.draining = true
	n.mu.Unlock()
	done := make(chan struct{})
	go func() {
		n.inflight.Wait()
		close(done)
	}()
	timer := time.NewTimer(drainTimeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}
