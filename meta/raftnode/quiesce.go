package raftnode

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// View is the part of a node's Raft state that its peers need in order to stay quiet while idle.
//
// The library sends several messages per second to each follower. If both nodes have reported
// matching views and their connection is alive, those messages carry no information. The leader
// then answers them itself, and the follower generates its own heartbeats. CockroachDB's leader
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

// View returns this node's view. It does not change while the cluster is idle.
func (n *Node) View() View {
	return View{Term: n.raft.CurrentTerm(), Leader: n.Leader(), Commit: n.raft.CommitIndex()}
}

// quietTransport is the transport that the library uses. It omits redundant requests and hides
// connection failures from replication.
type quietTransport struct {
	Transport
	node      *Node
	heartbeat atomic.Pointer[func(raft.RPC)]
}

// SetHeartbeatHandler implements raft.Transport.
func (t *quietTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	handler := func(rpc raft.RPC) {
		// Like the library, leave the request unanswered if the node has stopped.
		_ = t.node.trans.withoutHeartbeats(func() error {
			handle(rpc)
			return nil
		})
	}
	t.heartbeat.Store(&handler)
	t.Transport.SetHeartbeatHandler(handler)
}

// AppendEntriesPipeline implements raft.Transport. Pipelining would bypass AppendEntries, and the
// library waits for a commit timeout after a pipeline breaks.
func (t *quietTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport. Except for heartbeats, it retries for as long as this
// node leads the follower. The library's own backoff grows to ten seconds and does not end when a
// follower reconnects.
func (t *quietTransport) AppendEntries(to raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	n, follower := t.node, nodeOf(string(to))
	if v := n.opts.PeerView(follower); v.SameLeader(View{Term: req.Term, Leader: n.self}) &&
		len(req.Entries) == 0 && max(req.PrevLogEntry, req.LeaderCommitIndex) <= v.Commit {
		*resp = raft.AppendEntriesResponse{Term: req.Term, LastLog: v.Commit, Success: true}
		return nil
	}
	heartbeat := len(req.Entries) == 0 && req.PrevLogEntry == 0
	for wait := 10 * time.Millisecond; ; wait = min(2*wait, n.timings.Heartbeat/4) {
		// The library reuses req, and a transport may still be reading a request that timed out.
		attempt := *req
		err := t.Transport.AppendEntries(to, addr, &attempt, resp)
		if err == nil || heartbeat {
			return err
		}
		select {
		case <-n.stop:
			return err
		case <-time.After(wait):
		}
		if !n.leads(to, req.Term) {
			return err
		}
	}
}

// leads reports whether this node is the leader in term and server is in its configuration.
func (n *Node) leads(server raft.ServerID, term uint64) bool {
	r := n.started.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == server })
}

// generateHeartbeats delivers the heartbeats that the leader omits, until ctx is done.
func (t *quietTransport) generateHeartbeats(ctx context.Context) error {
	n := t.node
	tick := time.NewTicker(n.timings.Heartbeat / 3)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		v := n.View()
		if v.Leader == n.self || !v.SameLeader(n.opts.PeerView(v.Leader)) {
			continue
		}
		header := raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax,
			ID:              []byte(serverID(v.Leader)),
			Addr:            t.EncodePeer(serverID(v.Leader), serverAddress(v.Leader)),
		}
		(*t.heartbeat.Load())(raft.RPC{
			Command:  &raft.AppendEntriesRequest{RPCHeader: header, Term: v.Term},
			RespChan: make(chan raft.RPCResponse, 1),
		})
	}
}
