package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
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

func notLeader(r *raft.Raft) error { return &NotLeaderError{Leader: leaderOf(r)} }

// Error implements error.
func (e *NotLeaderError) Error() string {
	if e.Leader.IsZero() {
		return "not the leader, and no leader is known"
	}
	return "not the leader (the leader is " + e.Leader.Short() + ")"
}

// proposer appends proposals and barriers to the leader's log. It is safe for concurrent use.
type proposer struct {
	raft *raft.Raft
	m    machine
	life *lifetime
	now  func() time.Time

	slots     chan struct{} // bounds proposals in flight
	large     chan struct{} // semaphore for validating large bodies
	appending appending     // see awaitPredecessor
}

func newProposer(r *raft.Raft, m machine, life *lifetime, now func() time.Time) *proposer {
	return &proposer{
		raft: r, m: m, life: life, now: now,
		slots: make(chan struct{}, maxInFlight), large: make(chan struct{}, 1),
	}
}

// propose implements Node.Propose.
func (p *proposer) propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	if !isLeader(p.raft) {
		return meta.Outcome{}, notLeader(p.raft)
	}
	if err := p.awaitPredecessor(ctx, env); err != nil {
		return meta.Outcome{}, fmt.Errorf("propose: %w", err)
	}
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-ctx.Done():
		return meta.Outcome{}, fmt.Errorf("propose: %w", context.Cause(ctx))
	case <-p.life.stop:
		return meta.Outcome{}, ErrStopped
	}
	entries, err := p.entries(ctx, env, body)
	if err != nil {
		return meta.Outcome{}, fmt.Errorf("propose: %w", err)
	}
	defer p.appending.remove(env)
	var index uint64
	for i, data := range entries {
		e, err := p.append(ctx, data)
		if err != nil {
			// Parts that were already appended have no effect without the last one.
			return meta.Outcome{}, fmt.Errorf("propose: %w", err)
		}
		isLast := i == len(entries)-1
		if isLast { // the next proposal of the lane may now get in line
			p.appending.add(env)
		}
		// Entries are applied in order, so waiting for one waits for all before it.
		if isLast || i%partsInFlight == partsInFlight-1 {
			if index, err = p.await(ctx, e); err != nil {
				return meta.Outcome{}, fmt.Errorf("propose: %w", err)
			}
		}
	}
	return p.outcome(env, body, index)
}

// entries validates a body and converts it to log entries. Validation takes many times the
// body's size in memory, so large bodies are processed one at a time.
func (p *proposer) entries(ctx context.Context, env meta.Envelope, body command.Body) ([][]byte, error) {
	if body.Size() > largeBody {
		select {
		case p.large <- struct{}{}:
			defer func() { <-p.large }()
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-p.life.stop:
			return nil, ErrStopped
		}
	}
	return p.m.LogEntries(env, body, p.now())
}

// pendingEntry is an entry that is in line for the log. done receives once it has been applied, or has failed.
type pendingEntry struct {
	future raft.ApplyFuture
	done   <-chan error
}

// append puts one entry in line for the log.
func (p *proposer) append(ctx context.Context, data []byte) (pendingEntry, error) {
	if !p.life.addInflight() {
		return pendingEntry{}, ErrStopped
	}
	timeout := enqueueTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(time.Until(deadline), time.Millisecond))
	}
	future := p.raft.ApplyLog(raft.Log{Data: data}, timeout)
	done := make(chan error, 1)
	go func() {
		defer p.life.inflight.Done()
		err := future.Error()
		if err == nil {
			if failed, ok := future.Response().(error); ok {
				err = fmt.Errorf("%w: %w", ErrUnknown, failed)
			}
		}
		done <- err
	}()
	return pendingEntry{future: future, done: done}, nil
}

// await waits until an entry is applied, and returns its index.
func (p *proposer) await(ctx context.Context, e pendingEntry) (uint64, error) {
	select {
	case err := <-e.done:
		if err != nil {
			return 0, p.translateError(err)
		}
		return e.future.Index(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
	case <-p.life.stopped:
		return 0, fmt.Errorf("%w: %w", ErrUnknown, ErrStopped)
	}
}

// translateError maps the library's errors to this package's.
func (p *proposer) translateError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return notLeader(p.raft)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("raft is busy: %w", err)
	case errors.Is(err, ErrUnknown):
		return err
	}
	// After raft.ErrLeadershipLost, raft.ErrAbortedByRestore, raft.ErrRaftShutdown or a failed log write, the
	// entry may or may not be committed.
	return fmt.Errorf("%w: %w", ErrUnknown, err)
}

// outcome returns the outcome of an applied proposal whose last entry is at index. It tries
// Result first, because session and sequence refusals are not stored.
func (p *proposer) outcome(env meta.Envelope, body command.Body, index uint64) (meta.Outcome, error) {
	if result, ended := p.m.Result(index); ended {
		return result, nil
	}
	if env.Sequence != 0 {
		out, stored, err := p.m.Outcome(env)
		if err != nil {
			return meta.Outcome{}, fmt.Errorf("read outcome: %w", err)
		}
		if stored && out.Entry == body.Hash {
			return out, nil
		}
	}
	return meta.Outcome{}, fmt.Errorf("%w: no result is recorded for log entry %d", ErrUnknown, index)
}

// barrier implements Node.Barrier.
func (p *proposer) barrier(ctx context.Context) error {
	if !isLeader(p.raft) {
		return notLeader(p.raft)
	}
	e, err := p.append(ctx, nil)
	if err != nil {
		return fmt.Errorf("barrier: %w", err)
	}
	if _, err := p.await(ctx, e); err != nil {
		return fmt.Errorf("barrier: %w", err)
	}
	return nil
}
