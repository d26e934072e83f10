package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Transport is what a Node needs of a raft transport. raft.NetworkTransport and
// raft.InmemTransport implement it.
type Transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

const (
	// rpcTimeout is the I/O timeout of a Raft request. It starts again whenever a part of
	// the request has been sent. The stream layer detects dead connections much sooner.
	rpcTimeout = 90 * time.Second
	// maxPool is the number of idle raft connections kept to a peer.
	maxPool = 3
)

// newNetworkTransport returns a Raft transport over a stream layer whose addresses are node
// IDs.
func newNetworkTransport(stream raft.StreamLayer, in *intake, log *raftLogger) Transport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  trackStream(stream, in),
		MaxPool:                 maxPool,
		Timeout:                 rpcTimeout,
		Logger:                  log,
		MsgpackUseNewTimeFormat: true,
	})
}

// interceptor sits between a transport and Raft. It can reject or rewrite incoming requests,
// and inject local ones such as TimeoutNow.
type interceptor struct {
	Transport
	filter         func(command any) (any, error) // see Node.filterRequest
	alreadyApplied func(*raft.InstallSnapshotRequest) bool
	out            chan raft.RPC
	requests       chan struct{} // semaphore; see exclusively
	heartbeats     chan struct{} // semaphore; see withoutHeartbeats
	stop           chan struct{}
	once           sync.Once
	done           sync.WaitGroup
}

func newInterceptor(t Transport, filter func(command any) (any, error), alreadyApplied func(*raft.InstallSnapshotRequest) bool) *interceptor {
	i := &interceptor{
		Transport: t, filter: filter, alreadyApplied: alreadyApplied, out: make(chan raft.RPC),
		requests: make(chan struct{}, 1), heartbeats: make(chan struct{}, 1), stop: make(chan struct{}),
	}
	i.done.Go(i.forward)
	return i
}

func (i *interceptor) forward() {
	in := i.Transport.Consumer()
	for {
		select {
		case rpc := <-in:
			if i.exclusively(context.Background(), func() error { return i.handle(rpc) }) != nil {
				return
			}
		case <-i.stop:
			return
		}
	}
}

// handle filters and delivers a request. It returns ErrStopped once the transport is closed.
func (i *interceptor) handle(rpc raft.RPC) error {
	command, err := i.filter(rpc.Command)
	if err != nil {
		i.respond(rpc, raft.RPCResponse{Error: err})
		return nil
	}
	rpc.Command = command
	if !i.deliver(rpc) {
		return ErrStopped
	}
	return nil
}

// exclusively calls fn while no snapshot is being installed and no request from a peer is passed to Raft,
// apart from heartbeats.
func (i *interceptor) exclusively(ctx context.Context, fn func() error) error {
	return i.holding(ctx, i.requests, fn)
}

// withoutHeartbeats calls fn while Raft's heartbeat handler is not running.
func (i *interceptor) withoutHeartbeats(fn func() error) error {
	return i.holding(context.Background(), i.heartbeats, fn)
}

// holding calls fn with a semaphore held, unless the transport is closed.
func (i *interceptor) holding(ctx context.Context, semaphore chan struct{}, fn func() error) error {
	select {
	case semaphore <- struct{}{}:
	case <-i.stop:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-semaphore }()
	select {
	case <-i.stop: // the previous holder may have left its request unfinished
		return ErrStopped
	default:
		return fn()
	}
}

// deliver passes a request to Raft. It reports false once the transport is closed.
//
// Raft installs any snapshot it receives, so a delayed old one would roll the state back.
// deliver acknowledges such snapshots without passing them on. It also waits for each
// installation to finish, so that the check for the next snapshot sees the result.
func (i *interceptor) deliver(rpc raft.RPC) (open bool) {
	req, installs := rpc.Command.(*raft.InstallSnapshotRequest)
	if installs && i.alreadyApplied(req) {
		i.respond(rpc, raft.RPCResponse{Response: &raft.InstallSnapshotResponse{Term: req.Term, Success: true}})
		return true
	}
	original, response := rpc, make(chan raft.RPCResponse, 1)
	if installs {
		rpc.RespChan = response
	}
	select {
	case i.out <- rpc:
	case <-i.stop:
		return false
	}
	if !installs {
		return true
	}
	select {
	case r := <-response:
		i.respond(original, r)
		return true
	case <-i.stop:
		return false
	}
}

// respond sends a response after draining any snapshot data. Raft leaves the data unread when
// it rejects a request, and those unvalidated bytes must not be decoded as the next request.
func (i *interceptor) respond(rpc raft.RPC, r raft.RPCResponse) {
	if rpc.Reader == nil {
		rpc.Respond(r.Response, r.Error)
		return
	}
	i.done.Go(func() { // a slow sender must not block other requests
		if _, err := io.Copy(io.Discard, rpc.Reader); err != nil && r.Error == nil {
			r.Error = err
		}
		rpc.Respond(r.Response, r.Error)
	})
}

// Consumer implements raft.Transport.
func (i *interceptor) Consumer() <-chan raft.RPC { return i.out }

// Close implements raft.WithClose. It also closes the underlying transport.
func (i *interceptor) Close() error {
	i.once.Do(func() { close(i.stop) })
	err := i.Transport.Close() // unblocks goroutines that are draining snapshots
	i.done.Wait()
	return err
}

// call delivers a request to the local Raft instance as if a peer had sent it, and returns the
// response. data is nil except for a snapshot.
func (i *interceptor) call(ctx context.Context, command any, data io.Reader) (any, error) {
	response := make(chan raft.RPCResponse, 1)
	select {
	case i.out <- raft.RPC{Command: command, Reader: data, RespChan: response}:
	case <-i.stop:
		return nil, ErrStopped
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	select {
	case r := <-response:
		if r.Error != nil {
			return nil, fmt.Errorf("local raft request: %w", r.Error)
		}
		return r.Response, nil
	case <-i.stop:
		return nil, ErrStopped
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// filterRequest validates an incoming request and returns the request to pass to Raft. It does
// not modify command.
func (n *Node) filterRequest(command any) (any, error) {
	if err := checkRequest(command); err != nil {
		return nil, err
	}
	if req, ok := command.(*raft.AppendEntriesRequest); ok {
		return skipCompacted(limitCommit(req), n.logs, n.snaps), nil
	}
	r := n.started.Load()
	if r == nil {
		return command, nil
	}
	known := r.GetConfiguration().Configuration()
	if _, ok := command.(*raft.TimeoutNowRequest); ok && !isVoter(known, serverID(n.self)) {
		return nil, errNotVoter
	}
	return asVoter(command, known), nil
}

// alreadyApplied reports whether the node has applied everything in a snapshot. It returns
// false for a request from an old term, so that Raft rejects it.
func (n *Node) alreadyApplied(req *raft.InstallSnapshotRequest) bool {
	r := n.started.Load()
	return r != nil && req.Term >= r.CurrentTerm() && req.LastLogIndex <= r.AppliedIndex()
}

// errNotVoter rejects a leadership transfer to a learner. The library would let the learner
// become leader and stay so.
var errNotVoter = errors.New("this node is not a voter")

// limitCommit returns req with a commit index no greater than its last entry, as in the Raft paper.
// The library would commit whatever follows in the receiver's log, which may be stale. req is not
// modified.
func limitCommit(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	out := *req
	out.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	return &out
}

// skipCompacted returns req without the entries that this node has already compacted into a
// snapshot. That is safe because they are committed and so identical on every later leader. req
// is not modified.
//
// A leader resends such entries when responses were lost. The library would reject the request
// because it cannot find the preceding entry. The leader would then back up to the start of its
// log, and this node would make no progress until the leader also took a snapshot.
func skipCompacted(req *raft.AppendEntriesRequest, logs raft.LogStore, snaps raft.SnapshotStore) *raft.AppendEntriesRequest {
	if req.PrevLogEntry == 0 && len(req.Entries) == 0 {
		return req // a heartbeat
	}
	var local raft.Log
	if req.PrevLogEntry != 0 && logs.GetLog(req.PrevLogEntry, &local) == nil {
		return req
	}
	list, err := snaps.List()
	if err != nil || len(list) == 0 || req.PrevLogEntry > list[0].Index {
		return req
	}
	out := *req
	out.PrevLogEntry = list[0].Index
	out.PrevLogTerm = list[0].Term
	for len(out.Entries) > 0 {
		e := out.Entries[0]
		if e.Index > list[0].Index {
			if logs.GetLog(e.Index, &local) != nil || local.Term != e.Term {
				break
			}
			out.PrevLogEntry = e.Index
			out.PrevLogTerm = e.Term
		}
		out.Entries = out.Entries[1:]
	}
	if out.PrevLogEntry == list[0].Index {
		// The preceding entry is committed, so skip the consistency check. The library would
		// compare against its cached last entry, which the snapshot may have superseded.
		out.PrevLogEntry = 0
		out.PrevLogTerm = 0
	}
	return &out
}
