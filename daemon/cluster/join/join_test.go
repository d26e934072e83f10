package join

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testWait = time.Minute

type noMembers struct{}

func (noMembers) Nodes() []id.Node      { return nil }
func (noMembers) IsMember(id.Node) bool { return false }

type admitFunc func(ctx context.Context, from id.Node, r AdmitRequest) (Response, error)

func (f admitFunc) Admit(ctx context.Context, from id.Node, r AdmitRequest) (Response, error) {
	return f(ctx, from, r)
}

// inviter is a node that answers join requests.
type inviter struct {
	token Token
	node  *transport.Identity
}

func identity(t testing.TB) *transport.Identity {
	t.Helper()
	i, err := transport.NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return i
}

func start(t testing.TB, a Admitter) inviter {
	t.Helper()
	return startWithLog(t, a, nil)
}

func startWithLog(t testing.TB, a Admitter, log *slog.Logger) inviter {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	self := identity(t)
	tr := transport.New(transport.Options{Identity: self, Listener: l, Members: noMembers{}})
	cluster := id.Cluster{1}
	s := NewServer(ServerOptions{Listener: tr.JoinListener(), Cluster: cluster, Admit: a, Log: log})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = tr.Run(ctx) })
	wg.Go(func() {
		if err := s.Run(ctx); err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	t.Cleanup(func() { cancel(); wg.Wait() })
	return inviter{node: self, token: Token{
		Cluster: cluster, Inviter: self.ID(), Secret: NewSecret(), Addresses: []string{l.Addr().String()},
	}}
}

func TestJoin(t *testing.T) {
	t.Parallel()
	type call struct {
		from id.Node
		r    AdmitRequest
	}
	calls := make(chan call, 1)
	me := identity(t)
	nodes := []command.NodeRecord{
		{ID: id.Node{1}, Name: "a", Address: "192.0.2.1:7417", Role: command.RoleVoter, Added: time.Unix(5, 6).UTC()},
		{ID: me.ID(), Name: "new-2", Address: "proxy.example:1"},
	}
	inv := start(t, admitFunc(func(ctx context.Context, from id.Node, r AdmitRequest) (Response, error) {
		calls <- call{from, r}
		return Response{Name: "new-2", Nodes: nodes}, nil
	}))
	nodes[1].AdmittedBy = inv.node.ID()
	nodes[1].Signature = SignAdmission(inv.node, inv.token.Cluster, me.ID())

	got, err := Request(context.Background(), me, inv.token, "new", "proxy.example:1")
	if err != nil {
		t.Fatal(err)
	}
	if got.Cluster != inv.token.Cluster || got.Name != "new-2" || !reflect.DeepEqual(got.Nodes, nodes) {
		t.Errorf("got %+v, want %+v", got, nodes)
	}
	c := <-calls
	want := AdmitRequest{Secret: inv.token.Secret, Name: "new", Advertise: "proxy.example:1"}
	if c.from != me.ID() || c.r != want {
		t.Errorf("Admit saw %+v", c)
	}
}

func TestJoinRefusals(t *testing.T) {
	t.Parallel()
	cases := []error{
		ErrUnknownToken, ErrUsedToken, ErrExpiredToken, ErrWrongCluster, ErrUnavailable, ErrUndecided, ErrBadRequest, ErrRemoved, ErrInviterRemoved, ErrFailed,
		ErrRevokedToken, ErrFormerKey,
	}
	for _, want := range cases {
		t.Run(want.Error(), func(t *testing.T) {
			t.Parallel()
			inv := start(t, admitFunc(func(context.Context, id.Node, AdmitRequest) (Response, error) {
				return Response{}, fmt.Errorf("admit: %w", want)
			}))
			_, err := Request(context.Background(), identity(t), inv.token, "n", "h:1")
			for _, c := range codes {
				if got := errors.Is(err, c.err); got != (c.err == want) {
					t.Errorf("errors.Is(%v, %v) = %v", err, c.err, got)
				}
			}
		})
	}
	t.Run("internal errors are not disclosed", func(t *testing.T) {
		t.Parallel()
		inv := start(t, admitFunc(func(context.Context, id.Node, AdmitRequest) (Response, error) {
			return Response{}, errors.New("open /secret/place")
		}))
		_, err := Request(context.Background(), identity(t), inv.token, "n", "h:1")
		if !errors.Is(err, ErrFailed) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v", err)
		}
	})
	never := admitFunc(func(context.Context, id.Node, AdmitRequest) (Response, error) {
		t.Error("Admit was called")
		return Response{}, nil
	})
	t.Run("token of another cluster", func(t *testing.T) {
		t.Parallel()
		inv := start(t, never)
		inv.token.Cluster = id.NewCluster()
		if _, err := Request(context.Background(), identity(t), inv.token, "n", "h:1"); !errors.Is(err, ErrWrongCluster) {
			t.Errorf("got %v", err)
		}
	})
	t.Run("another node at the address", func(t *testing.T) {
		t.Parallel()
		inv := start(t, never)
		inv.token.Inviter = identity(t).ID()
		_, err := Request(context.Background(), identity(t), inv.token, "n", "h:1")
		if !errors.Is(err, transport.ErrWrongKey) || !errors.Is(err, ErrUnreachable) {
			t.Errorf("got %v", err)
		}
	})
	t.Run("bad name or address", func(t *testing.T) {
		t.Parallel()
		inv := start(t, never)
		for _, r := range [][2]string{{"Bad Name", "h:1"}, {"n", "no port"}, {"n", ""}} {
			if _, err := Request(context.Background(), identity(t), inv.token, r[0], r[1]); !errors.Is(err, ErrBadRequest) {
				t.Errorf("%q: %v", r, err)
			}
		}
	})
}

// Request skips addresses that are unreachable or belong to another node.
func TestJoinTriesAddresses(t *testing.T) {
	t.Parallel()
	inv := start(t, admitFunc(func(context.Context, id.Node, AdmitRequest) (Response, error) { return Response{Name: "n"}, nil }))
	other := start(t, nil) // not the inviter
	dead, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = dead.Close()
	inv.token.Addresses = []string{dead.Addr().String(), other.token.Addresses[0], inv.token.Addresses[0]}
	if _, err := Request(context.Background(), identity(t), inv.token, "n", "h:1"); err != nil {
		t.Error(err)
	}
	inv.token.Addresses = inv.token.Addresses[:1]
	if _, err := Request(context.Background(), identity(t), inv.token, "n", "h:1"); !errors.Is(err, ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}
}

// Another member admits the node if the inviter cannot, even if that member lags behind at first.
func TestJoinThroughAnotherMember(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // never completes a handshake
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	isolated := start(t, admitFunc(func(context.Context, id.Node, AdmitRequest) (Response, error) { return Response{}, ErrUnavailable }))
	inviterID := id.Node{9}
	var caughtUp atomic.Bool
	server := start(t, admitFunc(func(context.Context, id.Node, AdmitRequest) (Response, error) {
		if !caughtUp.Swap(true) {
			return Response{}, ErrUnknownToken
		}
		return Response{
			Nodes:     []command.NodeRecord{{ID: inviterID, Name: "a"}},
			Addresses: map[id.Node][]string{inviterID: {"a:1", "a:2"}},
		}, nil
	}))
	token := Token{
		Cluster: server.token.Cluster, Inviter: inviterID, Addresses: []string{silent.Addr().String()},
		Others: append(isolated.token.Members(), server.token.Members()...),
	}
	me, book := identity(t), addrbook.New()
	r, err := Request(t.Context(), me, token, "n", "h:1")
	if err = errors.Join(err, r.SaveAddresses(book, me.ID())); err != nil {
		t.Fatal(err)
	}
	if got := book.Get(server.node.ID(), addrbook.Verified); !slices.Equal(got, server.token.Addresses) {
		t.Errorf("verified addresses = %v, want %v", got, server.token.Addresses)
	}
	if got := book.Lookup(inviterID); len(got) != 2 {
		t.Errorf("the inviter's addresses = %v, want both", got)
	}
}

func dial(t *testing.T, inv inviter) *transport.Conn {
	t.Helper()
	c, err := transport.DialKey(context.Background(), identity(t), inv.token.Addresses[0], inv.token.Inviter, transport.ProtoJoin)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(testWait))
	return c
}

// The server must not trust the length prefix.
func TestMalformedRequest(t *testing.T) {
	t.Parallel()
	inv := start(t, admitFunc(func(context.Context, id.Node, AdmitRequest) (Response, error) {
		t.Error("Admit was called")
		return Response{}, nil
	}))
	for _, size := range []uint32{0, MaxRequest + 1, 1 << 31, 1<<32 - 1} {
		c := dial(t, inv)
		if _, err := c.Write(binary.BigEndian.AppendUint32(nil, size)); err != nil {
			t.Fatal(err)
		}
		var resp wireResponse
		if err := readFrame(c, &resp, MaxResponse); err != nil || resp.Code != "bad_request" {
			t.Errorf("%d bytes: %+v, %v", size, resp, err)
		}
	}
	c := dial(t, inv)
	_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, 5), "[1,2]"...))
	var resp wireResponse
	if err := readFrame(c, &resp, MaxResponse); err != nil || resp.Code != "bad_request" {
		t.Errorf("JSON array: %+v, %v; want bad_request", resp, err)
	}
}

// Under a flood the server limits concurrent Admit calls and rejects the excess as busy.
func TestFloodIsBounded(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	active, peak, calls := 0, 0, 0
	gate := make(chan struct{})
	inv := start(t, admitFunc(func(ctx context.Context, _ id.Node, _ AdmitRequest) (Response, error) {
		mu.Lock()
		calls++
		active++
		peak = max(peak, active)
		mu.Unlock()
		<-gate
		mu.Lock()
		active--
		mu.Unlock()
		return Response{}, ErrUnknownToken
	}))
	const n = 30
	answers := make(chan string, n)
	var conns []*transport.Conn
	for range n {
		conns = append(conns, dial(t, inv))
	}
	for _, c := range conns {
		go func() {
			var resp wireResponse
			_ = writeFrame(c, wireRequest{Cluster: inv.token.Cluster, Advertise: "h:1"}, MaxRequest)
			_ = readFrame(c, &resp, MaxResponse)
			answers <- resp.Code
		}()
	}
	// Admit is blocked, so the first response must be to a rate-limited request.
	first := <-answers
	close(gate)
	for range n - 1 {
		<-answers
	}
	mu.Lock()
	defer mu.Unlock()
	if peak > maxConcurrent || calls > n {
		t.Errorf("%d concurrent Admit calls (limit %d), %d in total", peak, maxConcurrent, calls)
	}
	if first != "busy" {
		t.Errorf("the first answer is %q, want busy", first)
	}
}

func TestRateLimit(t *testing.T) {
	t.Parallel()
	limiter := NewServer(ServerOptions{}).limiter
	at := time.Unix(1000, 0)
	allowed := 0
	for range 1000 {
		if limiter.AllowN(at, 1) {
			allowed++
		}
	}
	if allowed != rateBurst {
		t.Errorf("allowed a burst of %d, want %d", allowed, rateBurst)
	}
	for s := 1; s <= 10; s++ {
		for range 1000 {
			if limiter.AllowN(at.Add(time.Duration(s)*time.Second), 1) {
				allowed++
			}
		}
	}
	if want := rateBurst + 10*ratePerSecond; allowed != want {
		t.Errorf("allowed %d in ten seconds, want %d", allowed, want)
	}
}

func TestRequestCancellation(t *testing.T) {
	t.Parallel()
	called := make(chan struct{})
	inv := start(t, admitFunc(func(ctx context.Context, _ id.Node, _ AdmitRequest) (Response, error) {
		close(called)
		<-ctx.Done()
		return Response{}, ctx.Err()
	}))
	ctx, cancel := context.WithCancel(context.Background())
	go func() { <-called; cancel() }()
	if _, err := Request(ctx, identity(t), inv.token, "n", "h:1"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte{0, 0, 0, 2, '{', '}'})
	f.Add([]byte{255, 255, 255, 255})
	f.Add(append([]byte{0, 0, 0, 60}, `{"cluster":"00000000000000000000000000000000","advertise":""}`...))
	f.Fuzz(func(t *testing.T, data []byte) {
		var w wireRequest
		if err := readFrame(bytes.NewReader(data), &w, MaxRequest); err == nil {
			if r, err := w.decode(); err == nil && !w.Ask && !w.Confirm && (addrbook.Check(r.Advertise) != nil || len(r.Name) > id.MaxName) {
				t.Errorf("decoded %+v", r)
			}
		} else if !errors.Is(err, ErrBadRequest) && err != io.EOF && err != io.ErrUnexpectedEOF {
			t.Errorf("error %v", err)
		}
		var a wireResponse
		if err := readFrame(bytes.NewReader(data), &a, MaxResponse); err == nil {
			_, _ = decodeNodes(a.Nodes)
		}
	})
}

// Replacing a member's key requires a signature from the old key.
func TestReplace(t *testing.T) {
	t.Parallel()
	old, next := identity(t), identity(t)
	inv := start(t, admitFunc(func(_ context.Context, from id.Node, r AdmitRequest) (Response, error) {
		if from != next.ID() || r.Old != old.ID() {
			return Response{}, ErrRemoved
		}
		return Response{Name: "b", Index: 7}, nil
	}))
	m := inv.token.Members()[0]
	r, err := Replace(t.Context(), old, next, inv.token.Cluster, m, "h:1")
	if err != nil || r.Name != "b" || r.Index != 7 {
		t.Errorf("%+v, %v", r, err)
	}
	w := wireRequest{Cluster: inv.token.Cluster, Old: old.ID(), Proof: hex.EncodeToString(next.Sign(transport.DomainReplacement, inv.token.Cluster, replacementMessage(old.ID(), next.ID()))), Advertise: "h:1"}
	if _, err := roundTrip(t.Context(), next, w, m); !errors.Is(err, ErrBadRequest) {
		t.Errorf("signed by the new key: %v", err)
	}
	if _, err := QueryStatus(t.Context(), old, inv.token.Cluster, m); !errors.Is(err, ErrBadRequest) {
		t.Errorf("status query to a server without a StatusReporter: %v, want ErrBadRequest", err)
	}
}

type lineCounter struct{ atomic.Int64 }

func (c *lineCounter) Write(line []byte) (int, error) {
	c.Add(1)
	return len(line), nil
}

func TestStrangersCannotFloodTheLog(t *testing.T) {
	t.Parallel()
	var lines lineCounter
	inv := startWithLog(t, nil, slog.New(slog.NewTextHandler(&lines, nil)))
	inv.token.Cluster = id.Cluster{2}
	for range 3 * refusalBurst {
		if _, err := Request(t.Context(), identity(t), inv.token, "n", "h:1"); !errors.Is(err, ErrWrongCluster) {
			t.Fatalf("got %v, want a refusal", err)
		}
	}
	if n := lines.Load(); n != refusalBurst {
		t.Errorf("logged %d lines, want %d", n, refusalBurst)
	}
}
