// Package raftnet stands between hashicorp/raft, which trusts its peers, and the network.
//
// To keep a faulty member from crashing the others, the transport of [NewTransport] limits messages
// before they are decoded and limits each peer's connections, and [CheckRequest] rejects requests
// that would cause a panic. An [Interceptor] decides which requests reach Raft, and when.
package raftnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// ErrStopped is returned once an Interceptor has been closed, which happens when its node stops.
var ErrStopped = errors.New("raft node is stopped")

// Transport is what a node needs of a raft transport. raft.NetworkTransport and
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

// NewTransport returns a Raft transport over a stream layer whose addresses are node
// IDs. It counts arriving entries and snapshots in in.
func NewTransport(stream raft.StreamLayer, in *Intake, log hclog.Logger) Transport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  trackStream(stream, in),
		MaxPool:                 maxPool,
		Timeout:                 rpcTimeout,
		Logger:                  log,
		MsgpackUseNewTimeFormat: true,
	})
}

// Interceptor sits between a transport and Raft. It can reject or rewrite incoming requests,
// and inject local ones such as TimeoutNow. It is safe for concurrent use.
type Interceptor struct {
	Transport
	filter         func(command any) (any, error)
	alreadyApplied func(*raft.InstallSnapshotRequest) bool
	out            chan raft.RPC
	requests       chan struct{} // semaphore; see Exclusively
	heartbeats     chan struct{} // semaphore; see WithoutHeartbeats
	stop           chan struct{}
	once           sync.Once
	done           sync.WaitGroup
}

// NewInterceptor starts to pass on t's requests, until Close is called. filter returns the request that
// Raft gets instead, or the error that the sender gets. It does not see the heartbeats that t hands
// straight to Raft. A snapshot for which alreadyApplied returns true is acknowledged and dropped.
func NewInterceptor(t Transport, filter func(command any) (any, error),
	alreadyApplied func(*raft.InstallSnapshotRequest) bool,
) *Interceptor {
	i := &Interceptor{
		Transport: t, filter: filter, alreadyApplied: alreadyApplied, out: make(chan raft.RPC),
		requests: make(chan struct{}, 1), heartbeats: make(chan struct{}, 1), stop: make(chan struct{}),
	}
	i.done.Go(i.forward)
	return i
}

func (i *Interceptor) forward() {
	in := i.Transport.Consumer()
	for {
		select {
		case rpc := <-in:
			if i.Exclusively(context.Background(), func() error { return i.handle(rpc) }) != nil {
				return
			}
		case <-i.stop:
			return
		}
	}
}

// handle filters and delivers a request. It returns ErrStopped once the transport is closed.
func (i *Interceptor) handle(rpc raft.RPC) error {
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

// Exclusively calls fn while no snapshot is being installed and no request from a peer is passed to Raft,
// apart from heartbeats.
func (i *Interceptor) Exclusively(ctx context.Context, fn func() error) error {
	return i.holding(ctx, i.requests, fn)
}

// WithoutHeartbeats calls fn while Raft's heartbeat handler is not running.
func (i *Interceptor) WithoutHeartbeats(fn func() error) error {
	return i.holding(context.Background(), i.heartbeats, fn)
}

// holding calls fn with a semaphore held, unless the transport is closed.
func (i *Interceptor) holding(ctx context.Context, semaphore chan struct{}, fn func() error) error {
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
func (i *Interceptor) deliver(rpc raft.RPC) (open bool) {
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
func (i *Interceptor) respond(rpc raft.RPC, r raft.RPCResponse) {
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
func (i *Interceptor) Consumer() <-chan raft.RPC { return i.out }

// Close implements raft.WithClose. It also closes the underlying transport, and waits for a
// running call of WithoutHeartbeats.
func (i *Interceptor) Close() error {
	i.once.Do(func() { close(i.stop) })
	err := i.Transport.Close() // unblocks goroutines that are draining snapshots
	i.done.Wait()
	// Raft's shutdown does not wait for its heartbeat handler, which panics if the log is closed under it.
	i.heartbeats <- struct{}{}
	<-i.heartbeats
	return err
}

// Call delivers a request to the local Raft instance as if a peer had sent it, and returns the
// response. data is nil except for a snapshot.
func (i *Interceptor) Call(ctx context.Context, command any, data io.Reader) (any, error) {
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
