package transport

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testWait = time.Minute

// members is a mutable membership. It keeps the transports that use it informed.
type members struct {
	mu    sync.Mutex
	addr  map[id.Node]string
	books map[*Transport]*addrbook.Book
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
		m.addr, m.books = map[id.Node]string{}, map[*Transport]*addrbook.Book{}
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

func newTestIdentity(t testing.TB) *Identity {
	t.Helper()
	i, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// start runs a transport with the membership m and adds it to m.
func start(t testing.TB, m *members, change ...func(*Options)) *Transport {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Identity: newTestIdentity(t), Listener: l, Members: m}
	for _, f := range change {
		f(&o)
	}
	tr := New(o)
	m.update(func() { m.books[tr], m.addr[tr.Self()] = tr.book, o.Listener.Addr().String() })
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- tr.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Errorf("Run: %v", err)
			}
		case <-time.After(testWait):
			t.Error("Run did not return")
		}
	})
	return tr
}

func accept(t testing.TB, l net.Listener) net.Conn {
	t.Helper()
	type result struct {
		c   net.Conn
		err error
	}
	ch := make(chan result, 1)
	go func() { c, err := l.Accept(); ch <- result{c, err} }()
	select {
	case r := <-ch:
		if r.err != nil {
			t.Fatal(r.err)
		}
		return r.c
	case <-time.After(testWait):
		t.Fatal("timed out waiting for a connection")
	}
	return nil
}

// assertNoConnection fails the test if tr has accepted a session or a connection.
func assertNoConnection(t *testing.T, tr *Transport) {
	t.Helper()
	select {
	case <-tr.raftListener.queue:
	case <-tr.peerListener.queue:
	case <-tr.acceptor.joinListener.queue:
	case <-tr.acceptor.guestListener.queue:
	default:
		if len(tr.links.neighbors()) == 0 {
			return
		}
	}
	t.Error("a connection was accepted")
}

func exchange(t *testing.T, a, b net.Conn) {
	t.Helper()
	msg := []byte("hello over there")
	go func() { _, _ = a.Write(msg) }()
	got := make([]byte, len(msg))
	_ = b.SetReadDeadline(time.Now().Add(testWait))
	if _, err := io.ReadFull(b, got); err != nil || !bytes.Equal(got, msg) {
		t.Fatalf("read %q, %v", got, err)
	}
}

func TestMembersReachEachOther(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)

	c, err := a.DialPeer(context.Background(), b.Self())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := accept(t, b.PeerListener())
	if n, ok := NodeOf(s); !ok || n != a.Self() {
		t.Errorf("server sees node %s, want %s", n.Short(), a.Self().Short())
	}
	if n, ok := NodeOf(c); !ok || n != b.Self() {
		t.Errorf("client sees node %s, want %s", n.Short(), b.Self().Short())
	}
	exchange(t, c, s)
	exchange(t, s, c)

	r, err := a.Raft().Dial(raft.ServerAddress(b.Self().String()), testWait)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	exchange(t, r, accept(t, b.Raft()))
	if got := b.Raft().Addr().String(); got != b.Self().String() {
		t.Errorf("raft address %q, want the node ID", got)
	}
	if sent, received := a.Traffic(); sent == 0 || received == 0 {
		t.Errorf("wire counters %d, %d", sent, received)
	}
}

func TestNonMembersMayOnlyJoin(t *testing.T) {
	t.Parallel()
	m := &members{}
	b := start(t, m)
	nonMember := newTestIdentity(t)
	addr := b.ListenAddr().String()
	c, err := DialKey(context.Background(), nonMember, addr, b.Self(), ProtoMember)
	if err == nil {
		_ = c.SetDeadline(time.Now().Add(testWait))
		_, err = c.Read(make([]byte, 1))
		_ = c.Close()
	}
	if !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want ErrRefused", err)
	}
	assertNoConnection(t, b)
	// A non-member may use the join protocol and is identified by its key.
	c, err = DialKey(context.Background(), nonMember, addr, b.Self(), ProtoJoin)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := accept(t, b.JoinListener())
	if n, _ := NodeOf(s); n != nonMember.ID() {
		t.Errorf("joiner seen as %s, want %s", n.Short(), nonMember.ID().Short())
	}
	exchange(t, c, s)
}

func TestRefusedHandshakes(t *testing.T) {
	t.Parallel()
	m := &members{}
	b := start(t, m)
	member := newTestIdentity(t)
	m.set(member.ID(), "127.0.0.1:1")
	valid := clientConfig(member, b.Self(), ProtoMember)
	cases := map[string]func() *tls.Config{
		"TLS 1.2": func() *tls.Config {
			c := clientConfig(member, b.Self(), ProtoMember)
			c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
			return c
		},
		"no certificate": func() *tls.Config {
			c := clientConfig(member, b.Self(), ProtoMember)
			c.Certificates = nil
			return c
		},
		"two certificates": func() *tls.Config {
			c := valid.Clone()
			cert := member.cert
			cert.Certificate = [][]byte{cert.Certificate[0], cert.Certificate[0]}
			c.Certificates = []tls.Certificate{cert}
			return c
		},
		"member's certificate without its key": func() *tls.Config {
			c := valid.Clone()
			_, key, _ := ed25519.GenerateKey(rand.Reader)
			c.Certificates = []tls.Certificate{{Certificate: member.cert.Certificate, PrivateKey: key}}
			return c
		},
		"no protocol": func() *tls.Config {
			c := valid.Clone()
			c.NextProtos, c.VerifyConnection = nil, nil
			return c
		},
		"unknown protocol": func() *tls.Config {
			c := valid.Clone()
			c.NextProtos, c.VerifyConnection = []string{"lockstep-member/1"}, nil
			return c
		},
	}
	for name, config := range cases {
		t.Run(name, func(t *testing.T) {
			raw, err := net.Dial("tcp", b.ListenAddr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer raw.Close()
			_ = raw.SetDeadline(time.Now().Add(testWait))
			c := tls.Client(raw, config())
			if err = c.Handshake(); err == nil {
				_, _ = c.Write([]byte{byte(purposeSession)})
				_, err = c.Read(make([]byte, 1))
			}
			if err == nil {
				t.Error("not refused")
			}
			assertNoConnection(t, b)
		})
	}
}

// A resumed session could let a removed member back in.
func TestNoSessionResumption(t *testing.T) {
	t.Parallel()
	m := &members{}
	b := start(t, m)
	member := newTestIdentity(t)
	m.set(member.ID(), "127.0.0.1:1")
	config := clientConfig(member, b.Self(), ProtoJoin)
	cache := &countingCache{ClientSessionCache: tls.NewLRUClientSessionCache(8)}
	config.ClientSessionCache = cache
	for range 2 {
		c, err := tls.Dial("tcp", b.ListenAddr().String(), config)
		if err != nil {
			t.Fatal(err)
		}
		s := accept(t, b.JoinListener())
		exchange(t, s, c) // any session ticket arrives before this data
		if c.ConnectionState().DidResume {
			t.Error("session was resumed")
		}
		_, _ = c.Close(), s.Close()
	}
	if cache.puts != 0 {
		t.Errorf("received %d session tickets, want none", cache.puts)
	}
}

type countingCache struct {
	tls.ClientSessionCache
	puts int
}

func (c *countingCache) Put(k string, s *tls.ClientSessionState) {
	if s != nil {
		c.puts++
	}
	c.ClientSessionCache.Put(k, s)
}

func TestRemovedMemberIsDisconnected(t *testing.T) {
	t.Parallel()
	// Each node has its own view of the membership. Only b's changes.
	ma, mb := &members{}, &members{}
	a, b := start(t, ma), start(t, mb)
	mb.set(a.Self(), "")
	ma.set(b.Self(), b.ListenAddr().String())
	ends := connect(t, a, b)
	mb.remove(a.Self())
	wantClosed(t, ends...)
	eventually(t, "a refusal", func() bool {
		_, err := a.DialPeer(t.Context(), b.Self())
		return errors.Is(err, ErrRefused)
	})
	if _, err := b.DialPeer(t.Context(), a.Self()); !errors.Is(err, ErrNotMember) {
		t.Errorf("dial to removed node: %v, want ErrNotMember", err)
	}
}

// Data from a removed member is discarded even before MembersChanged is called.
func TestReadChecksMembership(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	ends := connect(t, a, b)
	m.mu.Lock()
	delete(m.addr, a.Self())
	m.mu.Unlock()
	for pair := range slices.Chunk(ends, 2) {
		_, _ = pair[0].Write([]byte("request vote"))
		wantClosed(t, pair[1])
	}
}

func TestWrongKey(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	other := newTestIdentity(t).ID()
	m.set(other, b.ListenAddr().String())
	_, err := a.DialPeer(context.Background(), other)
	var wrong *WrongKeyError
	if !errors.As(err, &wrong) || !errors.Is(err, ErrWrongKey) {
		t.Fatalf("got %v, want a WrongKeyError", err)
	}
	if wrong.Want != other || wrong.Got != b.Self() {
		t.Errorf("got %+v", wrong)
	}
	m.set(other, "")
	if _, err := a.DialPeer(context.Background(), other); !errors.Is(err, ErrNoAddress) {
		t.Errorf("without address: %v", err)
	}
	if _, err := a.Raft().Dial("127.0.0.1:80", time.Second); err == nil {
		t.Error("Dial accepted an address that is not a node ID")
	}
}

func TestNewAddressIsDialed(t *testing.T) {
	t.Parallel()
	m := &members{}
	mb := &members{}
	a, b := start(t, m), start(t, mb)
	mb.set(a.Self(), "")
	dead, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = dead.Close()
	m.set(b.Self(), dead.Addr().String())
	if c, err := a.DialPeer(context.Background(), b.Self()); err == nil {
		_ = c.Close()
		t.Fatal("reached a closed port")
	}
	m.set(b.Self(), b.ListenAddr().String())
	c, err := a.DialPeer(context.Background(), b.Self())
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
}
