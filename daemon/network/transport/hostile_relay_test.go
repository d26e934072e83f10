package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// startHostileRelay returns a route whose callers get to serve, which can read the ClientHello in one piece.
func startHostileRelay(t *testing.T, serve func(caller net.Conn)) candidate {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	context.AfterFunc(t.Context(), func() { _ = l.Close() })
	var workers sync.WaitGroup
	t.Cleanup(workers.Wait)
	workers.Go(func() {
		for {
			raw, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = raw.Close() })
			if _, caller, err := clienthello.Peek(raw, testWait); err == nil {
				workers.Go(func() { serve(caller) })
			}
		}
	})
	return candidate{address: addrbook.ThroughRelay(l.Addr().String())}
}

func TestWithheldOffersDoNotBlockDirectRoutes(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m, behindNAT), start(t, m, behindNAT)
	direct := b.acceptor.listener.(hiddenListener).Listener.Addr().String()
	var withheld atomic.Int32
	route := startHostileRelay(t, func(caller net.Conn) {
		node, err := net.Dial("tcp", direct)
		if err != nil {
			return
		}
		defer node.Close()
		go func() { _, _ = io.Copy(caller, node) }()
		buffer := make([]byte, clienthello.MaxSize)
		n, _ := caller.Read(buffer)
		_, _ = node.Write(buffer[:n])
		_, _ = caller.Read(buffer)
		withheld.Add(1)
		<-t.Context().Done()
	})
	const offers = int32(2 * testWait / handshakeTimeout)
	for range offers {
		go func() { _ = a.dialSession(t.Context(), b.Self(), route) }()
	}
	eventually(t, "the offers", func() bool { return withheld.Load() == offers })
	must(t, a.book.Set(b.Self(), addrbook.Announced, direct))
	waitRoute(t, a, b, Direct)
}

func TestLateRelayedSessionDoesNotReplaceADirectOne(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m, behindNAT)
	waitRoute(t, a, b, Direct)
	late := &session{node: b.Self(), route: candidate{address: addrbook.ThroughRelay("relay.example:443")}}
	late.ctx, late.close = context.WithCancelCause(t.Context())
	a.links.add(late)
	if a.links.session(b.Self()) == late || late.ctx.Err() == nil {
		t.Error("the relayed session was kept")
	}
}

func TestRelayCannotPileUpDials(t *testing.T) {
	t.Parallel()
	table := &linkTable{ctx: t.Context(), links: make(map[id.Node]*link), changed: make(chan struct{})}
	route := candidate{address: addrbook.ThroughRelay("relay.example:443")}
	l := table.link(id.Node{1})
	l.attempts[route] = &attempts{running: true, failures: 9}
	table.retryRelayed()
	if a := l.attempts[route]; a == nil || a.failures != 0 {
		t.Errorf("the running attempt is now %+v; want it kept, without backoff", a)
	}
}

func TestRelayCannotClaimAnotherVersion(t *testing.T) {
	t.Parallel()
	noProtocolAlert := []byte{21, 3, 3, 0, 2, 2, 120}
	route := startHostileRelay(t, func(caller net.Conn) { _, _ = caller.Write(noProtocolAlert) })
	_, err := DialKey(t.Context(), newTestIdentity(t), route.address, id.Node{1}, ProtoGuest)
	if err == nil || errors.Is(err, ErrIncompatible) || isAlert(err) {
		t.Errorf("got %v, want a lost connection", err)
	}
}
