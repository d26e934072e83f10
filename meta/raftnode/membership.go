package raftnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode/voters"
)

const (
	// stepTimeout limits one configuration change.
	stepTimeout = 10 * time.Second
	// maxLag is the number of entries that a node may be missing and still count as caught up.
	maxLag = 1000
)

// membership applies the voter policy to the Raft configuration while this node is the leader.
type membership struct {
	raft      *raft.Raft
	machine   machine
	peers     *peers
	transfers *transfers
	life      *lifetime
	policy    voters.Policy
	timings   Timings
	log       *slog.Logger
	// barrier is Node.Barrier, and setReconfiguring is that of quietTransport.
	barrier          func(context.Context) error
	setReconfiguring func(bool)

	peersChanged chan struct{} // signalled by Node.PeersChanged
	// change is a semaphore held during a membership change. frozen prevents another from starting.
	change chan struct{}
	frozen atomic.Bool
}

// tenure is what a leader has observed during one term. It is not safe for concurrent use.
type tenure struct {
	term     uint64
	presence map[id.Node]presence
}

// presence records since when a node has been online or offline.
type presence struct {
	online bool
	since  time.Time
}

// run changes the configuration as needed until ctx is done.
func (m *membership) run(ctx context.Context) error {
	changed, cancel := m.machine.WatchRecords()
	defer cancel()
	next := time.NewTimer(m.timings.Manage)
	defer next.Stop()
	var t *tenure
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-m.peersChanged:
		case <-next.C:
		case <-m.raft.LeaderCh():
		}
		if !isLeader(m.raft) {
			next.Stop()
			continue
		}
		// Look again soon, unless the configuration turns out to be settled.
		next.Reset(m.timings.Manage)
		if term := m.raft.CurrentTerm(); t == nil || t.term != term {
			// Apply the entries of earlier terms first. A member that they admit would otherwise
			// appear to have been removed.
			if err := m.barrier(ctx); err != nil {
				continue
			}
			t = &tenure{term: term}
		}
		if m.reconcile(ctx, t) {
			next.Reset(m.untilNextCheck(t))
		}
	}
}

// freeze prevents further changes, and waits for the one in progress, if any.
func (m *membership) freeze(ctx context.Context) error {
	m.frozen.Store(true)
	select {
	case m.change <- struct{}{}:
		<-m.change
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for a membership change: %w", context.Cause(ctx))
	}
}

// reconcile commits the policy's steps until there are none or one fails. settled is true if
// there are none and no online node is still becoming ready.
func (m *membership) reconcile(ctx context.Context, t *tenure) (settled bool) {
	// Hold the semaphore throughout, so that Shutdown does not leave an even number of voters.
	select {
	case m.change <- struct{}{}:
		defer func() { <-m.change }()
	case <-ctx.Done():
		return false
	}
	if m.frozen.Load() {
		return false
	}
	defer m.setReconfiguring(false) // plan sets it
	// Plan each step afresh, because nodes come and go while the previous one commits.
	for m.leading(ctx, t) {
		step, nodes, err := m.plan(ctx, t)
		if err != nil {
			m.log.Error("failed to read the cluster membership", "error", err)
			break
		}
		if step.Action == voters.None {
			return !slices.ContainsFunc(nodes, m.becomingReady)
		}
		if !m.leading(ctx, t) {
			break // planning can take seconds
		}
		log := m.log.With("step", string(step.Action), "node", m.peers.name(step.Node))
		if err := m.execute(ctx, step); err != nil {
			if m.leading(ctx, t) { // otherwise the failure is expected
				log.Warn("membership change failed", "error", err)
			}
			break
		}
		log.Info("membership changed")
		if step.Action == voters.Transfer {
			break // the new leader takes the remaining steps
		}
	}
	return false
}

// becomingReady reports whether x is connected but cannot vote yet, which includes missing a ping.
func (m *membership) becomingReady(x voters.Node) bool {
	return m.peers.online(x.ID) && !m.policy.Ready(x)
}

// untilNextCheck returns how long a settled configuration stays right unless something happens.
func (m *membership) untilNextCheck(t *tenure) time.Duration {
	wait := untilRecheck(m.timings.Heartbeat)
	for _, p := range t.presence {
		if left := m.policy.Replace - time.Since(p.since); left > 0 {
			wait = min(wait, left)
		}
	}
	return wait
}

// leading reports whether t is still going on. In a later term, the members may be out of date until run
// has passed its barrier.
func (m *membership) leading(ctx context.Context, t *tenure) bool {
	return ctx.Err() == nil && isLeader(m.raft) && m.raft.CurrentTerm() == t.term
}

// plan returns the next step and the view that it is based on.
func (m *membership) plan(ctx context.Context, t *tenure) (voters.Step, []voters.Node, error) {
	nodes, err := m.observe(t, m.peers.online)
	step := m.policy.Next(nodes)
	if err != nil {
		return step, nodes, err
	}
	if step.Action != voters.Promote && step.Action != voters.Demote {
		return step, nodes, nil
	}
	m.setReconfiguring(true)
	// A node appears to be online for several seconds after a crash. A change that needed its
	// vote would never commit, and would block all later entries.
	responsive := m.peers.responsive(ctx, m.peers.servers(configurationOf(m.raft)))
	nodes, err = m.observe(t, func(node id.Node) bool { return slices.Contains(responsive, node) })
	return m.policy.Next(nodes), nodes, err
}

// observe describes all members and Raft servers, and updates t.presence.
func (m *membership) observe(t *tenure, online func(id.Node) bool) ([]voters.Node, error) {
	records, err := m.machine.Members()
	if err != nil {
		return nil, err
	}
	suffrages := make(map[id.Node]voters.Suffrage)
	for node := range records {
		suffrages[node] = voters.Unlisted
	}
	for _, s := range m.peers.servers(configurationOf(m.raft)) {
		suffrages[s.Node] = voters.Learner
		if s.Voter {
			suffrages[s.Node] = voters.Voter
		}
	}
	now, previous := time.Now(), t.presence
	t.presence = make(map[id.Node]presence)
	var nodes []voters.Node
	for node, suffrage := range suffrages {
		x := voters.Node{ID: node, Suffrage: suffrage, Leader: node == m.peers.self}
		record, isMember := records[node]
		x.Member = isMember
		x.Role = record.Role
		x.Server = record.Server
		x.Online = x.Leader || online(node)
		x.CaughtUp = m.peers.applied == nil || m.peers.applied(node)+maxLag >= m.machine.AppliedIndex()
		if m.peers.uptime != nil {
			x.Uptime = m.peers.uptime(node)
		}
		p, known := previous[node]
		if !known || p.online != x.Online {
			p = presence{x.Online, now}
		}
		t.presence[node] = p
		x.For = now.Sub(p.since)
		nodes = append(nodes, x)
	}
	return nodes, nil
}

// execute takes one step and waits until it is committed.
func (m *membership) execute(ctx context.Context, step voters.Step) error {
	if step.Action == voters.Transfer {
		return m.transfers.transferTo(ctx, step.Node)
	}
	ctx, cancel := withStepTimeout(ctx)
	defer cancel()
	sid, addr := serverID(step.Node), serverAddress(step.Node)
	var f raft.Future
	switch step.Action {
	case voters.Add:
		f = m.raft.AddNonvoter(sid, addr, 0, stepTimeout)
	case voters.Remove:
		f = m.raft.RemoveServer(sid, 0, stepTimeout)
	case voters.Promote:
		f = m.raft.AddVoter(sid, addr, 0, stepTimeout)
		// The library sends the entry before it counts the node as a voter, and ignores an
		// acknowledgement that arrives in between. A barrier makes the node acknowledge again.
		// Do not wait for it: if a second voter has just died, only promoting a third restores the quorum.
		m.raft.ApplyLog(raft.Log{}, stepTimeout)
	case voters.Demote:
		f = m.raft.DemoteVoter(sid, 0, stepTimeout)
	default:
		return fmt.Errorf("unknown membership action %q", step.Action)
	}
	return m.life.await(ctx, f)
}

func withStepTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, stepTimeout, errors.New("timed out waiting for the change to commit"))
}
