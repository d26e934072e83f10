package sim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/meta/raftnode/catchup"
)

// raftLog is an in-memory Raft log and stable store in which every write is durable.
type raftLog struct {
	*raft.InmemStore
	off *atomic.Bool // set during a crash to reject writes
}

func newRaftLog() raftLog {
	return raftLog{raft.NewInmemStore(), new(atomic.Bool)}
}

var errPower = errors.New("the power is off")

func (l raftLog) Close() error { return nil }

func (l raftLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l raftLog) StoreLogs(e []*raft.Log) error {
	if l.off.Load() {
		return errPower
	}
	return l.InmemStore.StoreLogs(e)
}

func (l raftLog) DeleteRange(lo, hi uint64) error {
	if l.off.Load() {
		return errPower
	}
	return l.InmemStore.DeleteRange(max(lo, 1), hi) // InmemStore miscounts if the range starts at 0
}

func (l raftLog) Set(k, v []byte) error {
	if l.off.Load() {
		return errPower
	}
	return l.InmemStore.Set(k, v)
}

func (l raftLog) SetUint64(k []byte, v uint64) error {
	if l.off.Load() {
		runtime.Goexit() // an error here would make Raft panic and abort all scenarios
	}
	return l.InmemStore.SetUint64(k, v)
}

// GetUint64 reports a missing key as the log on disk does.
func (l raftLog) GetUint64(k []byte) (uint64, error) {
	v, err := l.InmemStore.GetUint64(k)
	if err == nil && v == 0 {
		return 0, errors.New("not found")
	}
	return v, err
}

// rpcTimeout is how long a Raft RPC waits for its response.
const rpcTimeout = 3 * time.Second

var errUnreachable = errors.New("node is unreachable")

// transport implements raft.Transport on the simulated network.
type transport struct {
	m      *machine
	in     chan raft.RPC
	closed chan struct{}
}

func newTransport(m *machine) *transport {
	return &transport{m: m, in: make(chan raft.RPC), closed: make(chan struct{})}
}

// call sends a request and waits for the response.
func (t *transport) call(to raft.ServerAddress, command any, data io.Reader) (any, error) {
	w := t.m.w
	other := w.machineAt(to)
	if other == nil {
		return nil, errUnreachable
	}
	timeout := time.NewTimer(rpcTimeout)
	defer timeout.Stop()
	lost := func() (any, error) {
		select {
		case <-timeout.C:
		case <-t.closed:
		}
		return nil, errUnreachable
	}
	if data != nil { // copy, since the receiver may read after call returns
		b, err := io.ReadAll(data)
		if err != nil {
			return nil, err
		}
		data = bytes.NewReader(b)
	}
	if !w.deliver(t.m, other) {
		return lost()
	}
	p := other.running()
	if p == nil {
		return nil, errUnreachable
	}
	if w.randN(50) == 0 {
		p.redeliver(command, data)
	}
	if r, ok := command.(*raft.InstallSnapshotRequest); ok && w.onSnapshot != nil {
		c, b := *r, *data.(*bytes.Reader)
		w.onSnapshot(p.trans, raft.RPC{Command: &c, Reader: &b, RespChan: make(chan raft.RPCResponse, 1)})
	}
	if r, ok := command.(*raft.AppendEntriesRequest); ok && len(r.Entries) > 5 && w.cutAfterBatch.Swap(false) {
		w.setLinkDown(other, t.m, true)
	}
	answer := make(chan raft.RPCResponse, 1)
	select {
	case p.trans.in <- raft.RPC{Command: command, Reader: data, RespChan: answer}:
	case <-p.trans.closed:
		return nil, errUnreachable
	case <-t.closed:
		return nil, errUnreachable
	case <-timeout.C:
		return nil, errUnreachable
	}
	select {
	case r := <-answer:
		if !w.deliver(other, t.m) {
			return lost()
		}
		return r.Response, r.Error
	case <-p.trans.closed:
	case <-t.closed:
	case <-timeout.C:
	}
	return nil, errUnreachable
}

// redeliver delivers a delayed duplicate of a request and discards the response.
func (p *process) redeliver(command any, data io.Reader) {
	if r, ok := command.(*raft.AppendEntriesRequest); ok { // the sender reuses the request
		c := *r
		command = &c
	}
	if r, ok := data.(*bytes.Reader); ok {
		c := *r
		data = &c
	}
	late := time.Duration(p.m.w.randN(50)) * 100 * time.Millisecond
	p.tasks.Go(func() {
		select {
		case <-p.ctx.Done():
			return
		case <-time.After(late):
		}
		select {
		case p.trans.in <- raft.RPC{Command: command, Reader: data, RespChan: make(chan raft.RPCResponse, 1)}:
		case <-p.trans.closed:
		case <-p.ctx.Done():
		}
	})
}

func into[T any](resp *T, r any, err error) error {
	if err != nil {
		return err
	}
	*resp = *r.(*T)
	return nil
}

func (t *transport) Consumer() <-chan raft.RPC     { return t.in }
func (t *transport) LocalAddr() raft.ServerAddress { return t.m.address }
func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *transport) AppendEntries(_ raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	x, err := t.call(to, a, nil)
	return into(r, x, err)
}

func (t *transport) RequestVote(_ raft.ServerID, to raft.ServerAddress, a *raft.RequestVoteRequest, r *raft.RequestVoteResponse) error {
	x, err := t.call(to, a, nil)
	return into(r, x, err)
}

func (t *transport) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, a *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse) error {
	x, err := t.call(to, a, nil)
	return into(r, x, err)
}

func (t *transport) InstallSnapshot(_ raft.ServerID, to raft.ServerAddress, a *raft.InstallSnapshotRequest, r *raft.InstallSnapshotResponse, data io.Reader) error {
	x, err := t.call(to, a, data)
	return into(r, x, err)
}

func (t *transport) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, a *raft.TimeoutNowRequest, r *raft.TimeoutNowResponse) error {
	x, err := t.call(to, a, nil)
	return into(r, x, err)
}

func (t *transport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }
func (t *transport) DecodePeer(b []byte) raft.ServerAddress                  { return raft.ServerAddress(b) }
func (t *transport) SetHeartbeatHandler(func(raft.RPC))                      {}

func (t *transport) Close() error {
	select {
	case <-t.closed:
	default:
		close(t.closed)
	}
	return nil
}

// followPeers catches up from the machines that are further ahead while there is no leader. Unlike the
// daemon, it does so even if a leader is about to make contact, so that the two race.
func (p *process) followPeers(ctx context.Context) error {
	w := p.m.w
	for ctxutil.Sleep(ctx, 500*time.Millisecond) == nil {
		for _, m := range w.members() {
			peer := m.running()
			if peer != nil && w.online(p.m, m.id) && peer.raft.AppliedIndex() > p.raft.AppliedIndex() {
				_ = p.raft.CatchUp(ctx, p.logSource(peer)) // faults and leaders interrupt it
			}
		}
	}
	return nil
}

// logSource asks a peer for its log over the simulated network.
func (p *process) logSource(peer *process) catchup.Source {
	return func(ctx context.Context, request []byte) (io.ReadCloser, error) {
		w := p.m.w
		if !w.deliver(p.m, peer.m) {
			return nil, errUnreachable
		}
		var response bytes.Buffer
		if err := peer.raft.ServeLog(ctx, request, &response); err != nil {
			return nil, err
		}
		if !w.deliver(peer.m, p.m) {
			response.Truncate(w.randN(response.Len()))
		}
		return io.NopCloser(&response), nil
	}
}
