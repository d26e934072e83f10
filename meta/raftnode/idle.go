package raftnode

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"
)

// suspended is the heartbeat timeout of a follower that relies on its connection to the leader.
// It is longer than any run of the daemon.
const suspended = 10 * 365 * 24 * time.Hour

// timeoutSuspender keeps the library's heartbeat timeout suspended while this node follows a leader
// that confirms it. It is the follower's counterpart of quietTransport. See View.
type timeoutSuspender struct {
	raft      *raft.Raft
	tuner     *tuner
	peers     *peers
	changed   *broadcast // see Node.changed
	heartbeat time.Duration
}

// run suspends and restores the timeout until ctx is done.
func (s *timeoutSuspender) run(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := s.changed.next()
		if s.leaderConfirms() {
			s.tuner.setTimeout(suspended)
			s.awaitLeaderLoss(ctx)
			if ctx.Err() == nil { // a node that is stopping must not start an election
				s.tuner.setTimeout(s.heartbeat)
			}
			continue
		}
		var recheck <-chan time.Time
		if !isLeader(s.raft) && !leaderOf(s.raft).IsZero() {
			// The leader may hear this node again, and go quiet, with no call of PeersChanged here.
			recheck = time.After(s.heartbeat / 3)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-recheck:
		}
	}
	return nil
}

// awaitLeaderLoss returns when no leader has confirmed for a randomized timeout like the library's,
// when this node is no longer a follower, or when ctx is done. Once its timeout is restored, the
// library starts an election at once unless it has just heard from a leader.
func (s *timeoutSuspender) awaitLeaderLoss(ctx context.Context) {
	var deadline time.Time // zero while the leader confirms
	for ctx.Err() == nil {
		changed := s.changed.next()
		if s.raft.State() != raft.Follower {
			return
		}
		wait := untilRecheck(s.heartbeat)
		if s.leaderConfirms() {
			deadline = time.Time{}
		} else {
			if deadline.IsZero() {
				deadline = time.Now().Add(s.heartbeat + rand.N(s.heartbeat))
			}
			wait = time.Until(deadline)
			if wait <= 0 {
				return
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(wait):
		}
	}
}

// leaderConfirms reports whether this node follows a leader that is responsive and says that it leads.
func (s *timeoutSuspender) leaderConfirms() bool {
	v := viewOf(s.raft)
	if s.raft.State() != raft.Follower || v.Leader.IsZero() || v.Leader == s.peers.self {
		return false
	}
	return v.SameLeader(s.peers.view(v.Leader))
}
