package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for start := time.Now(); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Since(start) > testWait {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// hiddenListener reports an address at which it cannot be reached.
type hiddenListener struct{ net.Listener }

func (hiddenListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// behindNAT makes a node outbound-only.
func behindNAT(o *Options) { o.Listener = hiddenListener{o.Listener} }

func waitRoute(t *testing.T, a, b *Transport, want Route) {
	t.Helper()
	eventually(t, "route "+want.String(), func() bool { return a.Link(b.Self()).Route == want && b.Link(a.Self()).Route == want })
}

// connect opens and tests a stream and a bulk connection. It returns a's and b's end of each.
func connect(t *testing.T, a, b *Transport) (ends []net.Conn) {
	t.Helper()
	eventually(t, "a session", func() bool { return a.Link(b.Self()).Route != Unreachable })
	bulk := func(ctx context.Context, node id.Node) (net.Conn, error) {
		return a.dial(ctx, node, purposePeer, onBulk) // DialBulk would hide a failure
	}
	for _, dial := range []func(context.Context, id.Node) (net.Conn, error){a.DialPeer, bulk} {
		c, err := dial(t.Context(), b.Self())
		must(t, err)
		s := accept(t, b.PeerListener())
		if node, _ := NodeOf(s); node != a.Self() {
			t.Errorf("the caller is %s, want %s", node.Short(), a.Self().Short())
		}
		exchange(t, c, s)
		exchange(t, s, c)
		ends = append(ends, c, s)
	}
	return ends
}

func wantClosed(t *testing.T, conns ...net.Conn) {
	t.Helper()
	for _, c := range conns {
		_ = c.SetReadDeadline(time.Now().Add(testWait))
		if n, err := c.Read(make([]byte, 1)); n > 0 || err == nil || os.IsTimeout(err) {
			t.Errorf("connection is still open: read %d bytes, %v", n, err)
		}
	}
}

func TestOutboundOnlyNode(t *testing.T) {
	t.Parallel()
	m := &members{}
	server, laptop := start(t, m), start(t, m, behindNAT)
	connect(t, laptop, server)
	connect(t, server, laptop)
	eventually(t, "the round-trip time", func() bool { return server.Link(laptop.Self()).RTT > 0 })
	if st := laptop.Link(server.Self()); st.Route != Direct || !st.Outbound || st.Address != server.ListenAddr().String() || st.Err != nil {
		t.Errorf("link = %+v", st)
	}
}

// Nodes that dial each other at the same time agree on one session.
func TestSimultaneousDials(t *testing.T) {
	t.Parallel()
	for range 20 {
		m := &members{}
		a, b := start(t, m), start(t, m)
		connect(t, a, b)
		connect(t, b, a)
		if a.Link(b.Self()).Outbound == b.Link(a.Self()).Outbound {
			t.Fatal("the nodes use different sessions")
		}
	}
}

// startRelayed starts two outbound-only nodes and waits until a third relays between them.
func startRelayed(t *testing.T) (m *members, a, b, relay *Transport) {
	m = &members{}
	relay, a, b = start(t, m), start(t, m, behindNAT), start(t, m, behindNAT)
	waitRoute(t, a, b, Relayed)
	return m, a, b, relay
}

func TestRelayUntilDirect(t *testing.T) {
	t.Parallel()
	_, a, b, relay := startRelayed(t)
	ends := append(connect(t, a, b), connect(t, b, a)...)
	before := a.Link(b.Self())
	if before.Via != relay.Self() {
		t.Errorf("link = %+v", before)
	}
	// a learns b's new address through the relay.
	must(t, b.book.Set(b.Self(), addrbook.Announced, b.acceptor.listener.(hiddenListener).Listener.Addr().String()))
	waitRoute(t, a, b, Direct)
	connect(t, a, b)
	wantClosed(t, ends...)
	eventually(t, "an idle relay", func() bool { return circuits(relay) == 0 })
}

func circuits(relay *Transport) int {
	relay.circuits.mu.Lock()
	defer relay.circuits.mu.Unlock()
	return relay.circuits.total
}

func TestRelayFailover(t *testing.T) {
	t.Parallel()
	m, a, b, first := startRelayed(t)
	second := start(t, m)
	m.remove(first.Self())
	eventually(t, "the second relay", func() bool { return a.Link(b.Self()).Via == second.Self() })
	connect(t, a, b)
}

// A relay stops reading when the receiver does, instead of buffering.
func TestRelayAppliesBackpressure(t *testing.T) {
	t.Parallel()
	_, a, b, _ := startRelayed(t)
	for pair := range slices.Chunk(connect(t, a, b), 2) {
		var err error
		for sent := 0; err == nil; sent++ {
			if sent == 128 { // well above the kernel's socket buffers
				t.Fatal("sent 128 MiB that nobody read")
			}
			_ = pair[0].SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
			_, err = pair[0].Write(make([]byte, 1<<20))
		}
	}
	connect(t, a, b)
}

func TestRelayRefusals(t *testing.T) {
	t.Parallel()
	_, a, b, relay := startRelayed(t)
	stranger := newTestIdentity(t)
	toB := header{purposeRelay, b.Self()}

	t.Run("from a stranger", func(t *testing.T) {
		c, err := DialKey(t.Context(), stranger, relay.ListenAddr().String(), relay.Self(), ProtoMember)
		must(t, err)
		_ = c.writeHeader(toB)
		if _, err := clientHandshake(t.Context(), c, stranger, b.Self(), ProtoJoin); err == nil {
			t.Error("reached the target")
		}
	})
	t.Run("to a stranger", func(t *testing.T) {
		if _, err := a.dialMember(t.Context(), stranger.ID(), candidate{via: relay.Self()}, onStream); err == nil {
			t.Error("the request succeeded")
		}
	})
	t.Run("for a stranger", func(t *testing.T) {
		for _, proto := range []Proto{ProtoMember, ProtoJoin, ProtoGuest} {
			hop, err := a.openDirect(t.Context(), relay.Self(), toB, onStream)
			must(t, err)
			c, err := clientHandshake(t.Context(), hop, stranger, b.Self(), proto)
			must(t, err)
			_ = c.writeHeader(header{purpose: purposeSession})
			wantClosed(t, c)
		}
	})
	t.Run("second hop", func(t *testing.T) {
		hop, err := a.links.session(b.Self()).openStream(header{purposeRelay, relay.Self()})
		must(t, err)
		if _, err := clientHandshake(t.Context(), hop, a.identity, relay.Self(), ProtoMember); err == nil {
			t.Error("reached the target")
		}
	})
	t.Run("flood", func(t *testing.T) {
		for range 3 * maxCircuitsPerPair {
			_, _ = a.dialMember(t.Context(), b.Self(), candidate{via: relay.Self()}, onStream)
		}
		if n := circuits(relay); n > maxCircuitsPerPair+1 { // the session may count as b's
			t.Errorf("the relay carries %d connections", n)
		}
		connect(t, relay, b)
		connect(t, b, a)
	})
}

// startSilentPeer returns a transport that has a session with a member that never sends anything.
func startSilentPeer(t *testing.T) (*Transport, id.Node) {
	m := &members{}
	a, peer := start(t, m), newTestIdentity(t)
	m.set(peer.ID(), "")
	c, err := DialKey(t.Context(), peer, a.ListenAddr().String(), a.Self(), ProtoMember)
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	must(t, c.writeHeader(header{purpose: purposeSession}))
	eventually(t, "a session", func() bool { return a.Link(peer.ID()).Route == Direct })
	return a, peer.ID()
}

func TestNetworkChangeEndsDeadSessions(t *testing.T) {
	t.Parallel()
	a, peer := startSilentPeer(t)
	c, err := a.DialPeer(t.Context(), peer)
	must(t, err)
	a.NetworkChanged()
	wantClosed(t, c)
}

// The keepalive ends a dead session and preserves an idle one.
func TestKeepAlive(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	_, a, b, _ := startRelayed(t)
	idle := connect(t, a, b)
	c, peer := startSilentPeer(t)
	eventually(t, "the end of the session", func() bool { return c.Link(peer).Route == Unreachable })
	exchange(t, idle[0], idle[1])
}

// Raft relies on this to notice a silent leader before its session ends.
func TestSilenceIsAnnounced(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	a, peer := startSilentPeer(t)
	for changed := a.Changed(); a.Link(peer).Responsive(); changed = a.Changed() {
		<-changed
	}
	if a.Link(peer).Route == Unreachable {
		t.Error("the silence was announced only when the session ended")
	}
}

func TestRedialsHappenTogether(t *testing.T) {
	tick := slowclock.Next(time.Now(), fastRetry)
	for _, offset := range []time.Duration{0, time.Millisecond, fastRetry - time.Millisecond} {
		a := attempts{failures: 10}
		a.finish(tick.Add(offset), ErrNoAddress, true)
		if got := a.next.Sub(tick); got != fastRetry {
			t.Errorf("an attempt %v after a tick is repeated %v after it, want %v", offset, got, fastRetry)
		}
	}
}

// Anyone can send an alert before the handshake is complete, so it says nothing about membership.
func TestUnauthenticatedAlertIsNotARefusal(t *testing.T) {
	t.Parallel()
	client, server := net.Pipe()
	defer server.Close()
	go func() { _ = tls.Server(server, &tls.Config{MaxVersion: tls.VersionTLS12}).Handshake() }()
	if _, err := clientHandshake(t.Context(), client, newTestIdentity(t), id.Node{1}, ProtoMember); err == nil || errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want an error other than ErrRefused", err)
	}
}

// singleUseListener closes all connections but the first.
type singleUseListener struct {
	net.Listener
	used bool
}

func (l *singleUseListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil && l.used {
		_ = c.Close()
	}
	l.used = true
	return c, err
}

func TestBulkFallsBackToTheSession(t *testing.T) {
	t.Parallel()
	m := &members{}
	b := start(t, m, func(o *Options) { o.Listener = &singleUseListener{Listener: o.Listener} })
	c, err := start(t, m, behindNAT).DialBulk(t.Context(), b.Self())
	must(t, err)
	exchange(t, c, accept(t, b.PeerListener()))
}

// Connecting at home must not make a node forget the address that works elsewhere.
func TestSeveralVerifiedAddresses(t *testing.T) {
	t.Parallel()
	m := &members{}
	b := start(t, m)
	book := addrbook.New()
	must(t, book.Set(b.Self(), addrbook.Verified, "127.0.0.1:1"))
	start(t, m, behindNAT, func(o *Options) { o.Addresses = book })
	eventually(t, "the new address", func() bool { return book.Get(b.Self(), addrbook.Verified)[0] == b.ListenAddr().String() })
	if got := book.Get(b.Self(), addrbook.Verified); len(got) != 2 {
		t.Errorf("verified addresses = %q, want two", got)
	}
}
