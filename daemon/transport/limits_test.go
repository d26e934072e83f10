package transport

import (
	"container/list"
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestSlowHandshakesDoNotBlock(t *testing.T) {
	t.Parallel()
	m := &members{}
	a := start(t, m)
	b := start(t, m, func(o *Options) { o.MaxHandshakes = 8 })
	var idle []net.Conn
	for range 40 {
		c, err := net.Dial("tcp", b.ListenAddr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		idle = append(idle, c)
	}
	c, err := a.DialPeer(context.Background(), b.Self())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	exchange(t, c, accept(t, b.PeerListener()))
	// The oldest handshakes were evicted to make room.
	_ = idle[0].SetReadDeadline(time.Now().Add(testWait))
	if _, err := idle[0].Read(make([]byte, 1)); err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the oldest handshake was not evicted: %v", err)
	}
	b.mu.Lock()
	n := b.pending.Len()
	b.mu.Unlock()
	if n > 8 {
		t.Errorf("%d handshakes in progress, want at most 8", n)
	}
}

// fakeConn has a fixed remote IP address and records whether it was closed.
type fakeConn struct {
	net.Conn
	ip     string
	closed bool
}

func (f *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(f.ip), Port: 1} }
func (f *fakeConn) Close() error         { f.closed = true; return nil }

// A flood of handshakes from one network must not evict a slow handshake from another.
func TestFloodEvictsOnlyItsOwnHandshakes(t *testing.T) {
	t.Parallel()
	for _, flood := range []string{"198.51.100.9", "2001:db8::%d"} {
		tr := &Transport{pending: list.New(), maxHandshakes: 8}
		honest := &fakeConn{ip: "192.0.2.1"}
		tr.addPending(honest)
		var all []*fakeConn
		for i := range 100 {
			c := &fakeConn{ip: strings.Replace(flood, "%d", strconv.Itoa(i+1), 1)}
			tr.addPending(c)
			all = append(all, c)
		}
		if honest.closed || !all[0].closed || all[99].closed || tr.pending.Len() != 8 {
			t.Errorf("%s: closed: honest %v, first of flood %v, last of flood %v; %d pending; want false, true, false, 8", flood, honest.closed, all[0].closed, all[99].closed, tr.pending.Len())
		}
	}
}

func TestHandshakeTimeout(t *testing.T) {
	t.Parallel()
	m := &members{}
	b := start(t, m, func(o *Options) { o.HandshakeTimeout = 50 * time.Millisecond })
	c, err := net.Dial("tcp", b.ListenAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetReadDeadline(time.Now().Add(testWait))
	if _, err := io.Copy(io.Discard, c); err != nil {
		t.Errorf("slow handshake did not time out: %v", err)
	}
}

func TestConnectionLimitPerNode(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	b.maxConns = 4
	var conns []net.Conn
	for range 10 {
		c, err := a.DialPeer(context.Background(), b.Self())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		accept(t, b.PeerListener())
		conns = append(conns, c)
	}
	b.conns.mu.Lock()
	n := len(b.conns.conns)
	b.conns.mu.Unlock()
	if n != 4 {
		t.Errorf("%d connections, want 4", n)
	}
	_ = conns[0].SetReadDeadline(time.Now().Add(testWait))
	if _, err := conns[0].Read(make([]byte, 1)); err == nil {
		t.Error("the oldest connection is still open")
	}
}

func TestShutdownWithOpenConnections(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	if _, err := a.DialPeer(context.Background(), b.Self()); err != nil {
		t.Fatal(err)
	}
	accept(t, b.PeerListener())
	// Leave one connection unaccepted and another in its handshake. The cleanup checks that Run
	// returns, and goleak checks that no goroutine is left.
	if _, err := a.Raft().Dial(raft.ServerAddress(b.Self().String()), 0); err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp", b.ListenAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
}

// Hold keeps the transport usable after Run's context is canceled.
func TestHold(t *testing.T) {
	t.Parallel()
	m := &members{}
	b := start(t, m)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a := New(Options{Identity: newTestIdentity(t), Listener: l, Members: m})
	m.set(a.Self(), l.Addr().String())
	release := a.Hold()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	done := make(chan error, 1)
	go func() { done <- a.Run(ctx) }()
	c, err := a.DialPeer(context.Background(), b.Self())
	if err != nil {
		t.Fatal(err)
	}
	exchange(t, c, accept(t, b.PeerListener()))
	release()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if _, err := a.DialPeer(context.Background(), b.Self()); err == nil {
		t.Error("DialPeer succeeded after Run returned")
	}
}
