package transport

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
)

// startCopy starts another run of original's key. It has its own view of the membership, in which
// only the given nodes have addresses, and nobody else knows its address.
func startCopy(t *testing.T, original *Transport, reachable ...*Transport) *Transport {
	t.Helper()
	m := &members{}
	for _, node := range original.members.Nodes() {
		m.set(node, "127.0.0.1:1")
	}
	for _, tr := range reachable {
		m.set(tr.Self(), tr.ListenAddr().String())
	}
	identity, err := newIdentity(original.identity.key)
	must(t, err)
	return start(t, m, func(o *Options) { o.Identity = identity })
}

// wantCopyRefused checks that peer keeps refusing clone, and that ends, its connections with the
// original, survive.
func wantCopyRefused(t *testing.T, clone, peer *Transport, ends []net.Conn) {
	t.Helper()
	eventually(t, "repeated refusals", func() bool { return clone.Link(peer.Self()).RefusedFor > 0 })
	if route := clone.Link(peer.Self()).Route; route != Unreachable {
		t.Errorf("the copy's route is %s", route)
	}
	if _, ok := peer.Copies()[clone.Self()]; !ok {
		t.Error("the peer does not report the copy")
	}
	exchange(t, ends[0], ends[1])
	exchange(t, ends[2], ends[3])
}

func TestCopyIsRefused(t *testing.T) {
	t.Parallel()
	m := &members{}
	original, peer := start(t, m), start(t, m)
	ends := connect(t, original, peer)
	wantCopyRefused(t, startCopy(t, original, peer), peer, ends)
	if !peer.Answers(t.Context(), original.Self()) {
		t.Error("the original does not answer")
	}
}

// A direct route would otherwise replace the relayed session, whichever side dials it.
func TestCopyOfRelayedNodeIsRefused(t *testing.T) {
	t.Parallel()
	_, original, peer, _ := startRelayed(t)
	ends := connect(t, original, peer)
	clone := startCopy(t, original)
	must(t, peer.book.Set(clone.Self(), addrbook.Discovered, clone.ListenAddr().String()))
	wantCopyRefused(t, clone, peer, ends)
}

func TestCopyIsRefusedThroughRelay(t *testing.T) {
	t.Parallel()
	m := &members{}
	original, peer := start(t, m, behindNAT), start(t, m)
	ends := connect(t, original, peer)

	// The relay can reach only the peer, and the original does not know it.
	known := &members{}
	known.set(original.Self(), "127.0.0.1:1")
	known.set(peer.Self(), peer.ListenAddr().String())
	relay := start(t, known)
	clone := startCopy(t, original)
	clone.members.(*members).set(relay.Self(), relay.ListenAddr().String())
	waitRoute(t, clone, relay, Direct)
	m.set(relay.Self(), "127.0.0.1:1")

	wantCopyRefused(t, clone, peer, ends)
}

// mutedListener accepts connections that stop sending once muted is set, like those of a machine
// that has lost power.
type mutedListener struct {
	net.Listener
	muted *atomic.Bool
}

func (l mutedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return mutedConn{c, l.muted}, err
}

type mutedConn struct {
	net.Conn
	muted *atomic.Bool
}

func (c mutedConn) Write(b []byte) (int, error) {
	if c.muted.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// A new run is not a copy if the previous one has vanished without closing its session.
func TestRestartAfterPowerLossIsNoCopy(t *testing.T) {
	t.Parallel()
	m := &members{}
	var muted atomic.Bool
	before := start(t, m, func(o *Options) { o.Listener = mutedListener{o.Listener, &muted} })
	peer := start(t, m, behindNAT)
	connect(t, peer, before)
	muted.Store(true)
	peer.links.session(before.Self()).alive.probe() // only to shorten the test

	after := startCopy(t, before)
	socket := peer.acceptor.listener.(hiddenListener).Listener
	must(t, after.book.Set(peer.Self(), addrbook.Discovered, socket.Addr().String()))
	connect(t, after, peer)
	if copies := peer.Copies(); len(copies) > 0 {
		t.Errorf("the restart was taken for a copy: %v", copies)
	}
}

func TestFindOriginal(t *testing.T) {
	t.Parallel()
	m := &members{}
	original, peer := start(t, m), start(t, m)
	clone := startCopy(t, original)
	others := []string{"127.0.0.1:1", peer.ListenAddr().String(), clone.ListenAddr().String()}
	if got := clone.FindOriginal(t.Context(), others); got != "" {
		t.Errorf("found an original at %s", got)
	}
	want := original.ListenAddr().String()
	if got := clone.FindOriginal(t.Context(), append(others, want)); got != want {
		t.Errorf("found the original at %q, want %q", got, want)
	}
	eventually(t, "the original to notice", func() bool { return len(original.Copies()) == 1 })
}
