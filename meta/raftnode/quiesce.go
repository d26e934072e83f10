package raftnode

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// View is the part of a node's Raft state that its peers need in order to stay quiet while idle.
//
// The library sends several messages per second to each follower. If both nodes have reported
// the same leader and their connection is alive, those messages carry no information. The leader
// then holds them back, and the follower suspends its timeout. CockroachDB's leader
// fortification also replaces heartbeats with a shared liveness signal.
//
// This affects only when elections start. A request without entries never counts towards a
// commit, and reads do not rely on a leader lease.
type View struct {
	Term   uint64  `json:"term"`
	Leader id.Node `json:"leader,omitzero"`
	Commit uint64  `json:"commit"`
}

// SameLeader reports whether both views have the same leader in the same term.
func (v View) SameLeader(o View) bool {
	return !v.Leader.IsZero() && v.Leader == o.Leader && v.Term == o.Term
}

// quietTransport is the transport that the library uses. It omits redundant requests and hides
// connection failures from replication. It is safe for concurrent use.
type quietTransport struct {
	*raftnet.Interceptor
	logs      raft.LogStore
	peers     *peers
	changed   *broadcast // see Node.changed
	stop      <-chan struct{}
	heartbeat time.Duration
	raft      atomic.Pointer[raft.Raft] // nil at first, because Raft needs its transport to start

	logGrew       broadcast   // announces that entries have been stored
	reconfiguring atomic.Bool // see setReconfiguring
	renewals      leaseRenewals
}

// SetHeartbeatHandler implements raft.Transport.
func (t *quietTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	handler := func(rpc raft.RPC) {
		// Like the library, leave the request unanswered if the node has stopped.
		_ = t.WithoutHeartbeats(func() error {
			handle(rpc)
			return nil
		})
	}
	t.Interceptor.SetHeartbeatHandler(handler)
}

// AppendEntriesPipeline implements raft.Transport. Pipelining would bypass AppendEntries, and the
// library waits for a commit timeout after a pipeline breaks.
func (t *quietTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport. It retries for as long as this node leads the follower.
// The library's own backoff grows to ten seconds and does not end when a follower reconnects.
//
// The library calls it from two goroutines per follower, one for heartbeats and one for entries.
// Neither sets a timer while its call is waiting here.
func (t *quietTransport) AppendEntries(to raft.ServerID, addr raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	follower := nodeOf(string(to))
	delays := retry.Doubling(10*time.Millisecond, t.heartbeat/4)
	for {
		if t.holdWhileRedundant(follower, req) {
			*resp = raft.AppendEntriesResponse{Term: req.Term, LastLog: req.PrevLogEntry, Success: true}
			return nil
		}
		changed := t.changed.next()
		// The library reuses req, and a transport may still be reading a request that timed out.
		attempt := *req
		err := t.Interceptor.AppendEntries(to, addr, &attempt, resp)
		if err == nil || !t.leads(follower, req.Term) {
			return err
		}
		wait := delays.NextBackOff()
		if !t.peers.online(follower) { // its return is announced
			wait = untilRecheck(t.heartbeat)
		}
		select {
		case <-t.stop:
			return err
		case <-changed:
		case <-time.After(wait):
		}
		if !t.leads(follower, req.Term) {
			return err
		}
	}
}

// holdWhileRedundant blocks while req would tell the follower nothing new and the library has no
// use for an answer. It returns true if req should be answered locally, and false if it must be sent.
func (t *quietTransport) holdWhileRedundant(follower id.Node, req *raft.AppendEntriesRequest) bool {
	if len(req.Entries) > 0 {
		return false
	}
	isHeartbeat := req.PrevLogEntry == 0
	// All followers' heartbeats wake at the same ticks, twice per lease, so that they can share out the answers.
	renewalInterval := t.heartbeat / 2
	renewal := slowclock.Next(time.Now(), renewalInterval)
	for {
		changed := t.changed.next()
		if !t.isRedundant(follower, req) {
			return false
		}
		// If this node no longer leads the follower, the library wants its goroutine to end.
		if !t.leads(follower, req.Term) || t.reconfiguring.Load() {
			return true
		}
		r := t.raft.Load() // not nil, since this node leads
		wait := untilRecheck(t.heartbeat)
		var grew <-chan struct{}
		if !isHeartbeat {
			// This call blocks the goroutine that sends entries, so it must return as soon as there are any.
			grew = t.logGrew.next()
			if last, err := t.logs.LastIndex(); err != nil || last > req.PrevLogEntry {
				return true
			}
		} else if isVoter(configurationOf(r), serverID(follower)) {
			// Only voters count towards the lease. Those that are not needed wait for the next tick.
			if time.Until(renewal) <= 0 {
				if t.renewals.claim(renewal, answersNeeded(configurationOf(r))) {
					return true
				}
				renewal = slowclock.Next(time.Now(), renewalInterval)
			}
			wait = time.Until(renewal)
		}
		select {
		case <-t.stop:
			return true
		case <-changed:
		case <-grew:
		case <-time.After(wait):
		}
	}
}

// isRedundant reports whether a follower already knows what a request without entries says.
func (t *quietTransport) isRedundant(follower id.Node, req *raft.AppendEntriesRequest) bool {
	v := t.peers.view(follower)
	followsThisNode := v.SameLeader(View{Term: req.Term, Leader: t.peers.self})
	return followsThisNode && max(req.PrevLogEntry, req.LeaderCommitIndex) <= v.Commit
}

// leaseRenewals counts the heartbeats that are answered locally to renew the leader's lease. The
// library steps down unless a majority has answered within Timings.Heartbeat, and that timeout
// cannot be suspended. Each answer starts a timer, so no more are given than needed.
type leaseRenewals struct {
	mu      sync.Mutex
	tick    time.Time
	answers int
}

// claim reports whether the caller is among the first needed to ask for this tick.
func (r *leaseRenewals) claim(tick time.Time, needed int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.tick.Equal(tick) {
		r.tick = tick
		r.answers = 0
	}
	r.answers++
	return r.answers <= needed
}

// answersNeeded returns how many other voters make a majority with this one.
func answersNeeded(c raft.Configuration) int {
	voters := 0
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters / 2
}

// setReconfiguring sets whether the voters are about to change. No request is held meanwhile, so
// that the library has recently heard from the new majority, whichever it is.
func (t *quietTransport) setReconfiguring(on bool) {
	if t.reconfiguring.Swap(on) != on {
		t.changed.notify()
	}
}

// leads reports whether this node is the leader in term and follower is in its configuration.
func (t *quietTransport) leads(follower id.Node, term uint64) bool {
	r := t.raft.Load()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	server := serverID(follower)
	return slices.ContainsFunc(configurationOf(r).Servers, func(s raft.Server) bool { return s.ID == server })
}
