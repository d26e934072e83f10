package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/yamux"
	"go.uber.org/goleak"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testWait = time.Minute

// members is a mutable membership. It keeps the transports that use it informed.
type members struct {
	mu    sync.Mutex
	addr  map[id.Node]string
	books map[*transport.Transport]*addrbook.Book
}

func (m *members) IsMember(n id.Node) bool { return slices.Contains(m.Nodes(), n) }

func (m *members) Nodes() []id.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.addr))
}

func (m *members) set(n id.Node, addr string) { m.update(func() { m.addr[n] = addr }) }

func (m *members) remove(n id.Node) { m.update(func() { delete(m.addr, n) }) }

func (m *members) update(change func()) {
	m.mu.Lock()
	if m.addr == nil {
		m.addr, m.books = map[id.Node]string{}, map[*transport.Transport]*addrbook.Book{}
	}
	change()
	addr, books := maps.Clone(m.addr), maps.Clone(m.books)
	m.mu.Unlock()
	for tr, book := range books {
		for n, a := range addr {
			_ = book.Set(n, addrbook.Manual, a)
		}
		tr.MembersChanged()
	}
}

// fakeBackend is an in-memory Backend.
type fakeBackend struct {
	mu      sync.Mutex
	objects map[id.Digest][]byte
	zstd    map[id.Digest]bool
	state   Heartbeat
	heard   map[id.Node]Heartbeat
	// object, if set, overrides objects.
	object  func(ctx context.Context, d id.Digest) ([]byte, bool, error)
	propose func(from id.Node, env meta.Envelope, body command.Body) (meta.Outcome, id.Node, error)
	served  atomic.Int64
}

func (f *fakeBackend) Objects() ObjectReader { return f }

func (f *fakeBackend) Close() error { return nil }

func (f *fakeBackend) Object(ctx context.Context, _ chunks.Kind, d id.Digest) ([]byte, bool, error) {
	f.served.Add(1)
	f.mu.Lock()
	object := f.object
	f.mu.Unlock()
	if object != nil {
		return object(ctx, d)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if data, ok := f.objects[d]; ok {
		return data, f.zstd[d], nil
	}
	return nil, false, chunks.ErrMissing
}

func (f *fakeBackend) Propose(
	_ context.Context, from id.Node, env meta.Envelope, body command.Body,
) (meta.Outcome, id.Node, error) {
	f.mu.Lock()
	propose := f.propose
	f.mu.Unlock()
	return propose(from, env, body)
}

// onObject replaces the backend's object handler.
func (f *fakeBackend) onObject(do func(context.Context, id.Digest) ([]byte, bool, error)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.object = do
}

func (f *fakeBackend) onPropose(do func(id.Node, meta.Envelope, command.Body) (meta.Outcome, id.Node, error)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.propose = do
}

func (f *fakeBackend) Heartbeat(from id.Node, h Heartbeat) Heartbeat {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.heard == nil {
		f.heard = make(map[id.Node]Heartbeat)
	}
	f.heard[from] = h
	return f.state
}

func (f *fakeBackend) Head(folder id.Folder) id.Revision {
	s, _ := f.State().folder(folder)
	return s.Revision
}

func (f *fakeBackend) Tailor(_ id.Node, state Heartbeat) Heartbeat { return state }

func (f *fakeBackend) State() Heartbeat {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state
}

func (f *fakeBackend) set(h Heartbeat) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = h
}

func (f *fakeBackend) put(objects ...[]byte) (want []Want) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.objects == nil {
		f.objects = make(map[id.Digest][]byte)
	}
	for _, o := range objects {
		d := id.Sum(o)
		f.objects[d] = o
		want = append(want, Want{Kind: chunks.Chunk, ID: d, Len: len(o)})
	}
	return want
}

// node is one running node.
type node struct {
	*Presence
	*Objects
	*Requests
	*Pauses
	t       *transport.Transport
	backend *fakeBackend
	quotas  *quotas
	stop    func()
}

func (n *node) id() id.Node { return n.t.Self() }

const testBeat = 200 * time.Millisecond

func start(t testing.TB, m *members, change ...func(*Options)) *node {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	identity, err := transport.NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	n := &node{backend: &fakeBackend{}}
	book := addrbook.New()
	n.t = transport.New(transport.Options{Identity: identity, Listener: l, Members: m, Addresses: book})
	o := Options{Transport: n.t, Backend: n.backend, Members: m, HeartbeatEvery: testBeat, StallAfter: 2 * testWait, HedgeAfter: 2 * testWait}
	for _, f := range change {
		f(&o)
	}
	p := New(o)
	n.Presence, n.Objects, n.Requests, n.Pauses = p.Presence, p.Objects, p.Requests, p.Pauses
	n.quotas = p.server.quotas
	m.update(func() { m.books[n.t], m.addr[n.id()] = book, l.Addr().String() })
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := p.Run(ctx); err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	wg.Go(func() { _ = n.t.Run(ctx) })
	n.stop = sync.OnceFunc(func() {
		cancel()
		wg.Wait()
	})
	t.Cleanup(n.stop)
	return n
}

// waitFor polls until ok returns true.
func waitFor(t testing.TB, n *node, what string, ok func() bool) {
	t.Helper()
	ch, cancel := n.Watch()
	defer cancel()
	deadline := time.After(testWait)
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for !ok() {
		select {
		case <-ch:
		case <-poll.C:
		case <-deadline:
			t.Fatalf("timed out: %s", what)
		}
	}
}

func waitOnline(t testing.TB, n *node, others ...*node) {
	t.Helper()
	for _, o := range others {
		waitFor(t, n, "online", func() bool { return n.Online(o.id()) })
	}
}

func TestHeartbeats(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	waitOnline(t, a, b)
	waitOnline(t, b, a)
	ch, cancel := a.Watch()
	defer cancel()
	select {
	case <-ch:
	default:
	}
	want := Heartbeat{Version: "1", AppliedIndex: 7, Folders: []FolderState{{Folder: id.NewFolder(), Revision: 3, Hash: id.Digest{9}, Applied: 2}}}
	b.backend.set(want)
	b.Kick()
	select {
	case <-ch:
	case <-time.After(testWait):
		t.Fatal("no notification after a folder's head changed")
	}
	waitFor(t, a, "b's state", func() bool {
		h, ok := a.Last(b.id())
		return ok && h.AppliedIndex == 7 && len(h.Folders) == 1 && h.Folders[0] == want.Folders[0] && h.Node == b.id()
	})
	waitFor(t, a, "no error", func() bool { return !a.LastSeen(b.id()).IsZero() && a.LastError(b.id()) == nil })
	waitFor(t, a, "heartbeat passed to the backend", func() bool {
		a.backend.mu.Lock()
		defer a.backend.mu.Unlock()
		return a.backend.heard[b.id()].AppliedIndex == 7
	})
	b.stop()
	waitFor(t, a, "offline", func() bool { return !a.Online(b.id()) })
	if !a.Online(a.id()) {
		t.Error("the local node is reported offline")
	}
}

func TestRemovedMember(t *testing.T) {
	t.Parallel()
	ma, mb := &members{}, &members{}
	a, b := start(t, ma), start(t, mb)
	ma.set(b.id(), b.t.ListenAddr().String())
	mb.set(a.id(), a.t.ListenAddr().String())
	waitOnline(t, a, b)
	want := b.backend.put([]byte("for members only"))
	if missing, err := a.Pull(t.Context(), id.Folder{1}, nil, want, func(int, []byte) error { return nil }); err != nil || len(missing) != 0 {
		t.Fatal(missing, err)
	}
	mb.remove(a.id())
	// Membership is checked for each request, even on an existing connection.
	_, err := a.ping(t.Context(), b.id())
	if err == nil {
		t.Error("a request of a removed member was answered")
	}
	waitFor(t, a, "refusal", func() bool { return errors.Is(a.LastError(b.id()), transport.ErrRefused) })
	if b.Online(a.id()) {
		t.Error("a removed member is online")
	}
}

// ping sends a heartbeat and returns the response.
func (n *node) ping(ctx context.Context, to id.Node) (Heartbeat, error) {
	return n.sendState(ctx, to)
}

func TestOversizedRequests(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	b.backend.onPropose(func(id.Node, meta.Envelope, command.Body) (meta.Outcome, id.Node, error) {
		t.Error("Propose was called")
		return meta.Outcome{}, id.Node{}, nil
	})
	for path, size := range map[string]int{
		objectsPath + "?folder=" + id.Folder{}.String(): maxWantsBody + 1,
		objectsPath:   10,
		heartbeatPath: maxHeartbeat + 1,
		proposePath:   200,
		"/v1/other":   1,
	} {
		body := make([]byte, size)
		if _, err := a.callBytes(t.Context(), b.id(), path, body); !errors.Is(err, ErrStatus) && !isReset(err) {
			t.Errorf("%s with %d bytes: %v, want ErrStatus", path, size, err)
		}
	}
	// The server must still work.
	if _, err := a.ping(t.Context(), b.id()); err != nil {
		t.Error(err)
	}
}

func (n *node) callBytes(ctx context.Context, to id.Node, path string, body []byte) ([]byte, error) {
	return call(ctx, n.streams, to, path, bytes.NewReader(body), 1<<20)
}

// isReset reports whether the server closed the connection, as it may while an oversized
// request is being sent.
func isReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, yamux.ErrConnectionReset) || errors.Is(err, io.EOF)
}
