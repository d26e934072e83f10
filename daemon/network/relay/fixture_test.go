package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const patience = time.Minute

var quiet = slog.New(slog.DiscardHandler)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newKey(t *testing.T) *transport.Identity {
	t.Helper()
	key, err := transport.NewIdentity()
	must(t, err)
	return key
}

func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !ok(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out: %s", what)
		}
	}
}

func background(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		must(t, <-done)
	})
	t.Cleanup(stop)
	return stop
}

// fixture is a running relay.
type fixture struct {
	t      *testing.T
	dir    Dir
	relay  command.Relay
	server *Server
	stop   func()
}

func startRelay(t *testing.T, l limits) *fixture {
	f := &fixture{t: t, dir: Dir(t.TempDir())}
	f.start(testutil.PrivateLoopback(), l)
	return f
}

func (f *fixture) start(address string, l limits) {
	listener, err := net.Listen("tcp", address)
	must(f.t, err)
	must(f.t, f.dir.Prepare(listener.Addr().String()))
	f.relay, err = f.dir.Relay()
	must(f.t, err)
	f.server, err = newServer(f.dir, quiet, l)
	must(f.t, err)
	f.stop = background(f.t, func(ctx context.Context) error { return f.server.Run(ctx, listener) })
}

// testNode is a Client whose transport is the test.
type testNode struct {
	*Client
	t       *testing.T
	key     *transport.Identity
	calls   chan net.Conn
	retries chan struct{}
	ended   chan struct{}
}

func startNode(t *testing.T, r command.Relay) *testNode {
	n := &testNode{t: t, key: newKey(t), calls: make(chan net.Conn), retries: make(chan struct{}, 1)}
	n.ended = make(chan struct{})
	n.Client = NewClient(ClientOptions{Identity: n.key, Transport: n, Changed: func() {}, Log: quiet})
	n.Use(r)
	background(t, n.Run)
	return n
}

func (f *fixture) node() *testNode {
	n := startNode(f.t, f.relay)
	next(f.t, n.retries)
	return n
}

func (f *fixture) setWeb(n *testNode) {
	must(f.t, f.dir.SetWeb(n.key.ID()))
	until(f.t, "the node gets the web traffic", func() bool { return n.Status().Web })
}

func (n *testNode) RetryRelayed() { signal(n.retries) }

func (n *testNode) RelayedEnded() <-chan struct{} { return n.ended }

func (n *testNode) AcceptRelayed(ctx context.Context, c net.Conn, _ string, _ netip.Addr) {
	select {
	case n.calls <- c:
	case <-ctx.Done():
		_ = c.Close()
	}
}

func (n *testNode) name() string { return transport.RelayName(n.key.ID()) }

func (n *testNode) await(code reason.Code) {
	n.t.Helper()
	until(n.t, string(code), func() bool { return n.Status().Cause.Is(code) })
}

func next[T any](t *testing.T, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(patience):
		t.Fatal("nothing arrived")
	}
	return value
}

// deaf makes a TLS client give up after its ClientHello.
type deaf struct{ net.Conn }

func (deaf) Read([]byte) (int, error) { return 0, io.EOF }

const (
	member  = string(transport.ProtoMember)
	browser = "http/1.1"
)

// call sends a ClientHello to the relay.
func (f *fixture) call(name, protocol string) net.Conn {
	c, err := net.Dial("tcp", f.relay.Address)
	must(f.t, err)
	f.t.Cleanup(func() { _ = c.Close() })
	_ = tls.Client(deaf{c}, &tls.Config{ServerName: name, NextProtos: []string{protocol}}).Handshake()
	return c
}

// ends are the two ends of a circuit.
type ends struct{ caller, node net.Conn }

// connect makes a call, which must reach n.
func (f *fixture) connect(n *testNode, name, protocol string) ends {
	f.t.Helper()
	e := ends{caller: f.call(name, protocol), node: next(f.t, n.calls)}
	f.t.Cleanup(func() { _ = e.node.Close() })
	hello, _, err := clienthello.Peek(e.node, patience)
	if err != nil || hello.ServerName != name {
		f.t.Fatalf("the node got %v, %v; want a call for %s", hello, err, name)
	}
	e.exchange(f.t)
	return e
}

func (e ends) exchange(t *testing.T) {
	t.Helper()
	for _, way := range [][2]net.Conn{{e.caller, e.node}, {e.node, e.caller}} {
		sent := message{kind: 77, body: [bodySize]byte{1, 2, 3}}
		must(t, send(way[0], sent))
		if got, err := receive(way[1], patience); err != nil || got != sent {
			t.Fatalf("the circuit delivered %v, %v", got, err)
		}
	}
}

// wantClosed checks that c ends without another byte.
func wantClosed(t *testing.T, c net.Conn) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(patience))
	if got, err := io.ReadAll(c); len(got) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("got %d bytes and %v, want a closed connection", len(got), err)
	}
}

// open speaks the relay's protocol by hand.
func (f *fixture) open(key *transport.Identity, first message) net.Conn {
	c, err := dial(f.t.Context(), key, f.relay, first)
	must(f.t, err)
	f.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (f *fixture) register(key *transport.Identity) net.Conn {
	c := f.open(key, message{kind: kindRegister, body: f.relay.Secret})
	expect(f.t, c, kindAccepted)
	return c
}

func expect(t *testing.T, c net.Conn, k kind) message {
	t.Helper()
	m, err := receive(c, patience)
	if err != nil || m.kind != k {
		t.Fatalf("got a message of kind %d, %v; want %d", m.kind, err, k)
	}
	return m
}
