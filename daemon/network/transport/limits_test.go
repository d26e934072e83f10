package transport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// stall begins a handshake for proto on c, and returns once the server has answered or closed c.
func stall(c net.Conn, proto Proto) {
	_ = tls.Client(deafConn{c}, &tls.Config{ServerName: "a.example", NextProtos: []string{string(proto)}}).Handshake()
}

type deafConn struct{ net.Conn }

func (c deafConn) Read(b []byte) (int, error) {
	_, _ = c.Conn.Read(b)
	return 0, io.ErrNoProgress
}

func TestSlowHandshakesDoNotBlock(t *testing.T) {
	t.Parallel()
	m := &members{}
	b := start(t, m, func(o *Options) { o.MaxHandshakes, o.HandshakeTimeout = 8, time.Hour })
	var idle []net.Conn
	for i := range 80 {
		c, err := net.Dial("tcp", b.ListenAddr().String())
		must(t, err)
		defer c.Close()
		if i%2 == 0 {
			stall(c, ProtoMember)
		}
		idle = append(idle, c)
	}
	a := start(t, m, behindNAT)
	c, err := a.DialPeer(context.Background(), b.Self())
	must(t, err)
	defer c.Close()
	exchange(t, c, accept(t, b.PeerListener()))
	// The oldest of each kind was evicted to make room.
	for i, oldest := range idle[:2] {
		_ = oldest.SetReadDeadline(time.Now().Add(testWait))
		if _, err := io.Copy(io.Discard, oldest); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("connection %d was not evicted", i)
		}
	}
	if n := b.acceptor.port.handshakes.Len(); n > 8 {
		t.Errorf("%d handshakes in progress, want at most 8", n)
	}
	if n := b.acceptor.port.arrivals.Len(); n > 16 {
		t.Errorf("%d silent connections, want at most 16", n)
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
	for _, flood := range []string{"198.51.100.9", "2001:db8::%d", "2001:db8:0:%d::1"} {
		tr := &connlimit.Set{Limit: 8}
		honest := &fakeConn{ip: "192.0.2.1"}
		tr.Add(honest, remoteNetwork(honest))
		var all []*fakeConn
		for i := range 100 {
			c := &fakeConn{ip: strings.Replace(flood, "%d", strconv.Itoa(i+1), 1)}
			tr.Add(c, remoteNetwork(c))
			all = append(all, c)
		}
		if honest.closed || !all[0].closed || all[99].closed || tr.Len() != 8 {
			t.Errorf("%s: closed: honest %v, first of flood %v, last of flood %v; %d pending; want false, true, false, 8", flood, honest.closed, all[0].closed, all[99].closed, tr.Len())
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

// A member that floods its session loses it, and other members are not affected.
func TestSessionFloods(t *testing.T) {
	t.Parallel()
	for name, frameType := range map[string]byte{"streams": frameData, "pings": framePing} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := &members{}
			a, victim, attacker := start(t, m, behindNAT), start(t, m), newTestIdentity(t)
			ends := connect(t, a, victim)
			m.set(attacker.ID(), "")
			c, err := DialKey(t.Context(), attacker, victim.ListenAddr().String(), victim.Self(), ProtoMember)
			must(t, err)
			defer c.Close()
			must(t, c.writeHeader(header{purpose: purposeSession}))
			go func() { _, _ = io.Copy(io.Discard, c) }()
			_ = c.SetDeadline(time.Now().Add(testWait))
			for stream := uint32(1); err == nil; stream += 2 {
				const flagSYN = 1
				_, err = c.Write(append(binary.BigEndian.AppendUint32([]byte{0, frameType, 0, flagSYN}, stream), 0, 0, 0, 0))
			}
			if errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the flood was tolerated")
			}
			exchange(t, ends[0], ends[1])
			connect(t, victim, a)
		})
	}
}

func TestConnectionLimits(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m, behindNAT), start(t, m)
	for limit, dial := range map[int]func(context.Context, id.Node) (net.Conn, error){maxStreams / 2: a.DialPeer, maxBulk: a.DialBulk} {
		for i := 0; ; i++ {
			c, err := dial(t.Context(), b.Self())
			if errors.Is(err, errBusy) {
				break
			}
			if err != nil || i == limit {
				t.Fatalf("connection %d with a limit of %d: %v", i+1, limit, err)
			}
			exchange(t, c, accept(t, b.PeerListener()))
		}
	}
}

func TestStrangersAreRationedAfterTheHandshake(t *testing.T) {
	t.Parallel()
	const sent = 256 << 10
	guest, stranger := newTestIdentity(t), newTestIdentity(t)
	b := start(t, &members{}, func(o *Options) { o.IsGuest = func(n id.Node) bool { return n == guest.ID() } })
	received := func(from *Identity, proto Proto, l net.Listener) int64 {
		c, err := DialKey(t.Context(), from, b.ListenAddr().String(), b.Self(), proto)
		must(t, err)
		defer c.Close()
		go c.Write(make([]byte, sent))
		served := accept(t, l)
		defer served.Close()
		n, _ := io.CopyN(io.Discard, served, sent)
		return n
	}
	if n := received(guest, ProtoJoin, b.JoinListener()); n > handshakeRation+requestRation {
		t.Errorf("read %d bytes of a join", n)
	}
	if n := received(stranger, ProtoGuest, b.GuestListener()); n > handshakeRation+inviteeRation {
		t.Errorf("read %d bytes from an invitee", n)
	}
	if n := received(guest, ProtoGuest, b.GuestListener()); n != sent {
		t.Errorf("read only %d bytes from a guest", n)
	}
}

func TestPlainHTTPIsRedirectedOnlyToTheSite(t *testing.T) {
	t.Parallel()
	const site = "https://192.168.1.2:7417"
	for _, tt := range []struct{ site, request, want string }{
		{site, "GET /link/a%20b?zip", site + "/link/a%20b?zip"},
		{site, "GET //evil.example", site + "//evil.example"},
		{site, "GET @evil.example", ""},
		{site, "GET /?\rSet-Cookie:a", ""},
		{site, "GET /" + strings.Repeat("a", 4096), ""},
		{site, "PUT /dav/a", ""},
		{"", "GET /", ""},
	} {
		b := start(t, &members{}, func(o *Options) { o.RedirectHTTP = func(Visitor) string { return tt.site } })
		c, err := net.Dial("tcp", b.ListenAddr().String())
		must(t, err)
		_, _ = io.WriteString(c, tt.request+" HTTP/1.1\r\nHost: evil.example\r\n\r\n")
		got := ""
		if response, err := http.ReadResponse(bufio.NewReader(c), nil); err == nil {
			got = response.Header.Get("Location")
			response.Body.Close()
		}
		c.Close()
		if got != tt.want {
			t.Errorf("%.40q: got %q, want %q", tt.request, got, tt.want)
		}
	}
}

func FuzzWire(f *testing.F) {
	f.Add([]byte(`{"addresses":["a:1"],"neighbors":[]}`))
	f.Add(append([]byte{byte(purposeRelay)}, make([]byte, 32)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = decodeHeader(bytes.NewReader(data))
		_, _ = decodeAnnouncement(data)
		got, _ := io.ReadAll(newFrameConn(struct {
			io.Reader
			io.WriteCloser
		}{Reader: bytes.NewReader(data)}))
		if !bytes.HasPrefix(data, got) {
			t.Errorf("read %x from %x", got, data)
		}
	})
}
