package raftnet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
)

// encoded encodes values as Raft's transport does.
func encoded(values ...any) []byte {
	var b bytes.Buffer
	e := codec.NewEncoder(&b, &codec.MsgpackHandle{})
	for _, v := range values {
		if err := e.Encode(v); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

// validRequests returns encoded requests of every type. The second is the largest possible.
func validRequests() [][]byte {
	self := []byte(strings.Repeat("a", 64))
	head := raft.RPCHeader{ProtocolVersion: 3, ID: self, Addr: self}
	// Raft still sends the deprecated field.
	full := &raft.AppendEntriesRequest{RPCHeader: head, Term: 1 << 63, Leader: self, PrevLogEntry: 1 << 40, LeaderCommitIndex: 300}
	for i := range MaxAppend {
		full.Entries = append(full.Entries, &raft.Log{
			Index: 1<<40 + uint64(i), Term: 70_000, Data: make([]byte, meta.MaxEntry), AppendedAt: time.Unix(1<<31, int64(i)),
		})
	}
	mixed := &raft.AppendEntriesRequest{RPCHeader: head, Entries: []*raft.Log{
		{Type: raft.LogNoop}, {Data: []byte{}, Extensions: []byte("x"), AppendedAt: time.Unix(-1, 5)}, nil, {Data: make([]byte, 40)},
	}}
	snapshot := func(size int64) []byte {
		m := encoded(&raft.InstallSnapshotRequest{RPCHeader: head, SnapshotVersion: 1, Configuration: make([]byte, 70_000), Size: size})
		return append(append([]byte{2}, m...), bytes.Repeat([]byte{0xdd}, int(max(size, 0)))...) // arbitrary snapshot data
	}
	return [][]byte{
		append([]byte{0}, encoded(mixed)...),
		append([]byte{0}, encoded(full)...),
		// Raft still sends the deprecated field.
		append([]byte{1}, encoded(&raft.RequestVoteRequest{RPCHeader: head, Candidate: self, LeadershipTransfer: true})...),
		snapshot(0), snapshot(-1), snapshot(100), snapshot(200), snapshot(40_000), snapshot(1 << 20),
		append([]byte{3}, encoded(&raft.TimeoutNowRequest{RPCHeader: head})...),
		append([]byte{4}, encoded(&raft.RequestPreVoteRequest{RPCHeader: head, Term: 200})...),
	}
}

// validResponses returns a stream of encoded responses.
func validResponses() []byte {
	return encoded("", &raft.AppendEntriesResponse{Term: 5, LastLog: 1 << 50, Success: true}, "bad request: no entry", nil,
		"", &raft.RequestVoteResponse{Peers: []byte("x")}, "", &raft.InstallSnapshotResponse{}, "", &raft.TimeoutNowResponse{})
}

// hostileRequests returns requests that would make Raft's decoder panic or use excessive
// memory.
func hostileRequests() map[string][]byte {
	entries := "\x00\x81\xa7Entries"
	return map[string][]byte{
		"a string of 4 GiB":            []byte("\x00\x81\xa6Leader\xdb\xff\xff\xff\xff"),
		"a time of 4 GiB":              []byte(entries + "\x91\x81\xaaAppendedAt\xdb\xff\xff\xff\xff"),
		"a binary of 4 GiB":            []byte("\x00\x81\xa6Leader\xc6\xff\xff\xff\xff"),
		"an extension of 4 GiB":        []byte("\x00\x81\xa1x\xc9\xff\xff\xff\xff"),
		"an array of 2^32-1":           []byte(entries + "\xdd\xff\xff\xff\xff" + strings.Repeat("\x80", 8<<20)),
		"a map of 2^32-1":              []byte("\x00\xdf\xff\xff\xff\xff" + strings.Repeat("\xa1x\xc0", 2<<20)),
		"tiny entries":                 []byte(entries + "\xdd\x00\x80\x00\x00" + strings.Repeat("\x80", 8<<20)),
		"arrays in arrays":             []byte("\x00\x81\xa1x" + strings.Repeat("\x91", 1_000_000)),
		"maps in maps":                 []byte("\x00" + strings.Repeat("\x81\xa1x", 1_000_000)),
		"many full strings":            []byte(entries + "\x9f" + strings.Repeat("\x8f"+strings.Repeat("\xa1x\xdb\x00\x04\x00\x00"+strings.Repeat("x", 1<<18), 15), 4)),
		"an empty key":                 []byte("\x00\x81\xa0\xc0"),
		"a key spanning two names":     []byte("\x02\x81\xaaPeers\xff\x00\x00\xbdSize\x05"),
		"a key that is an array":       []byte("\x02\x81\x94Size\x05"),
		"not a map":                    []byte("\x02\x9f" + strings.Repeat("\x05", 15)),
		"an unknown request":           []byte("\x05\x80"),
		"bad request after a snapshot": []byte("\x02\x81\xa4Size\x03\xdd\xdd\xdd\x00\xdd\xff\xff\xff\xff"),
		"duplicate snapshot size":      []byte("\x02\x82\xa4Size\xcd\xff\xff\xa4Size\xc0\x00\xdd\xff\xff\xff\xff"),
	}
}

// Valid traffic is accepted however it is split into reads.
func TestValidatorAcceptsRaftTraffic(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct {
		answers bool
		stream  []byte
	}{{false, bytes.Join(validRequests(), nil)}, {true, bytes.Repeat(validResponses(), 100)}} {
		for _, limit := range testutil.Scale([]int{31, 5_000, 1 << 30}, []int{1, 7, 5_000, 300_000, 1 << 30}) {
			b := newStreamValidator(c.answers)
			for rest := c.stream; len(rest) > 0; {
				n := min(len(rest), 1+rng.IntN(limit))
				if good, err := b.check(rest[:n]); good != n || err != nil {
					t.Fatalf("responses=%v: accepted %d of %d bytes: %v", c.answers, good, n, err)
				}
				rest = rest[n:]
			}
			if b.depth != 0 || b.stringLeft != 0 || b.started != c.answers {
				t.Errorf("validator is not at a message boundary: %+v", b)
			}
		}
	}
}

// A hostile request closes the connection before much memory is allocated.
func TestHostileRequests(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	trans := NewTransport(listenerStream{l}, new(Intake), hclog.NewNullLogger())
	refused := errors.New("refused")
	i := NewInterceptor(trans, func(any) (any, error) { return nil, refused }, nil)
	defer func() {
		if err := i.Close(); err != nil {
			t.Error(err)
		}
	}()
	for name, m := range hostileRequests() {
		if _, err := newStreamValidator(false).check(m); err == nil {
			t.Errorf("%s: accepted, want an error", name)
			continue
		}
		took := allocated(func() { sendAll(t, l.Addr().String(), m) })
		if took > 24<<20 {
			t.Errorf("%s: allocated %d MiB", name, took>>20)
		}
	}
}

// allocated returns the number of bytes that the whole process allocates while f runs.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// sendAll sends a request and waits until the other end has closed the connection.
func sendAll(t *testing.T, to string, m []byte) {
	t.Helper()
	c, err := net.Dial("tcp", to)
	if err != nil {
		t.Fatal(err)
	}
	// The server may close the connection early. Under Wine, that does not always end a write, but our own Close does.
	written := make(chan struct{})
	go func() {
		defer close(written)
		_, _ = c.Write(m)
	}()
	_, _ = io.Copy(io.Discard, c) // unread data causes a reset
	_ = c.Close()
	<-written
}

// A hostile response fails the call before much memory is allocated.
func TestHostileResponses(t *testing.T) {
	for name, m := range map[string][]byte{
		"an error of 4 GiB": []byte("\xdb\xff\xff\xff\xff" + strings.Repeat("x", 8<<20)),
		"tiny elements":     []byte("\xa0\x81\xa1x\xdd\x00\x80\x00\x00" + strings.Repeat("\x80", 8<<20)),
		"not a string":      []byte("\xdd\x00\x80\x00\x00" + strings.Repeat("\x01", 8<<20)),
	} {
		local, remote := net.Pipe()
		sent := make(chan struct{})
		go func() {
			defer close(sent)
			_, _ = io.CopyN(io.Discard, remote, 1)
			go func() { _, _ = io.Copy(io.Discard, remote) }()
			_, _ = remote.Write(m)
		}()
		trans := NewTransport(singleConnStream{c: local, done: make(chan struct{})}, new(Intake), hclog.NewNullLogger())
		took := allocated(func() {
			err := trans.RequestVote("x", "x", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
			if err == nil || !strings.Contains(err.Error(), "bad message") {
				t.Errorf("%s: %v", name, err)
			}
		})
		if took > 4<<20 {
			t.Errorf("%s: allocated %d MiB", name, took>>20)
		}
		<-sent
		_ = remote.Close()
		if err := trans.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// listenerStream is a stream layer that only accepts connections.
type listenerStream struct{ net.Listener }

func (listenerStream) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// singleConnStream is a stream layer whose Dial always returns the same connection.
type singleConnStream struct {
	c    net.Conn
	done chan struct{}
}

func (d singleConnStream) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) { return d.c, nil }
func (d singleConnStream) Accept() (net.Conn, error)                                { <-d.done; return nil, net.ErrClosed }
func (d singleConnStream) Addr() net.Addr                                           { return d.c.LocalAddr() }
func (d singleConnStream) Close() error                                             { close(d.done); return nil }

// nodeConn is a connection from a fixed node ID.
type nodeConn struct{ net.Conn }

func (nodeConn) Node() id.Node { return id.Node{7} }

// The limit on large requests applies across all of a peer's connections. Responding or closing
// the connection frees a slot.
func TestLargeRequestLimit(t *testing.T) {
	t.Parallel()
	s := trackStream(nil, new(Intake))
	large := validRequests()[1]
	open := func() (*trackedConn, error) {
		local, remote := net.Pipe()
		t.Cleanup(func() { _ = remote.Close() })
		go func() { _, _ = remote.Write(large) }()
		go func() { _, _ = io.Copy(io.Discard, remote) }()
		c, err := s.track(nodeConn{local}, nil, false)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		_, err = io.CopyN(io.Discard, c, int64(len(large)))
		return c.(*trackedConn), err
	}
	var conns []*trackedConn
	for range maxLarge {
		c, err := open()
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, c)
	}
	if _, err := open(); !errors.Is(err, errTooManyLarge) {
		t.Errorf("request over the limit: got %v, want errTooManyLarge", err)
	}
	if _, err := conns[0].Write([]byte("answer")); err != nil {
		t.Fatal(err)
	}
	if _, err := open(); err != nil {
		t.Errorf("request after a response: %v", err)
	}
	if err := conns[1].Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := open(); err != nil {
		t.Errorf("request after a close: %v", err)
	}
	if _, err := open(); !errors.Is(err, errTooManyLarge) {
		t.Errorf("second request over the limit: got %v, want errTooManyLarge", err)
	}
}

// The data of a rejected snapshot must not be parsed as further requests.
func TestRejectedSnapshotIsDrained(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var seen []string
	i := NewInterceptor(NewTransport(listenerStream{l}, new(Intake), hclog.NewNullLogger()), func(c any) (any, error) {
		seen = append(seen, fmt.Sprintf("%T", c))
		return nil, errors.New("refused")
	}, nil)
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Write([]byte("\x02\x81\xa4Size\x04\x03\x80\x03\x80\x01\x80")); err != nil {
		t.Fatal(err)
	}
	want := encoded("refused", nil, "refused", nil)
	if _, err := io.ReadFull(c, make([]byte, len(want))); err != nil {
		t.Error(err)
	}
	if err := errors.Join(c.Close(), i.Close()); err != nil {
		t.Error(err)
	}
	if got := strings.Join(seen, " "); got != "*raft.InstallSnapshotRequest *raft.RequestVoteRequest" {
		t.Error("seen:", got)
	}
}

// chanListener is a stream layer that accepts connections from a channel.
type chanListener struct {
	raft.StreamLayer
	conns chan net.Conn
}

func (a chanListener) Accept() (net.Conn, error) {
	c, ok := <-a.conns
	if !ok {
		return nil, net.ErrClosed
	}
	return c, nil
}

// A connection counts against the peer's limit until Raft closes it, even if the peer has hung
// up.
func TestConnectionLimit(t *testing.T) {
	t.Parallel()
	a := chanListener{conns: make(chan net.Conn, maxConnsPerPeer+2)}
	for range maxConnsPerPeer + 1 {
		local, remote := net.Pipe()
		_ = remote.Close()
		a.conns <- nodeConn{local}
	}
	other, _ := net.Pipe()
	a.conns <- other
	close(a.conns)
	s := trackStream(a, new(Intake))
	for range maxConnsPerPeer {
		if _, err := s.Accept(); err != nil {
			t.Fatal(err)
		}
	}
	if c, err := s.Accept(); err != nil || c.(*trackedConn).Conn != other {
		t.Errorf("Accept() = %v, %v; want the other node's connection", c, err)
	}
}

// requestOf returns an empty request for a request type byte.
func requestOf(kind byte) any {
	return []any{
		&raft.AppendEntriesRequest{}, &raft.RequestVoteRequest{}, &raft.InstallSnapshotRequest{},
		&raft.TimeoutNowRequest{}, &raft.RequestPreVoteRequest{},
	}[kind]
}

// FuzzStreamValidator checks that the validator's result does not depend on how its input is split, and
// that it finds the same end of a request as Raft's decoder.
func FuzzStreamValidator(f *testing.F) {
	for _, m := range validRequests() {
		if len(m) < 1<<10 {
			f.Add(m, uint16(7))
		}
	}
	for _, m := range hostileRequests() {
		f.Add(m[:min(len(m), 1<<10)], uint16(3))
	}
	f.Add([]byte("\x02\x81\xaaAAAAA0"), uint16(8)) // an invalid key split across reads
	f.Fuzz(func(t *testing.T, p []byte, cut uint16) {
		good, bad := newStreamValidator(false).check(p)
		b, end := newStreamValidator(false), 0
		at := min(int(cut), len(p))
		n, err := b.check(p[:at])
		if err == nil {
			var m int
			m, err = b.check(p[at:])
			n += m
		}
		if n != good || (err == nil) != (bad == nil) {
			t.Fatalf("check(whole) = %d, %v; check(split at %d) = %d, %v", good, bad, at, n, err)
		}

		b = newStreamValidator(false)
		for end < good && (end == 0 || b.started) {
			if _, err := b.check(p[end : end+1]); err != nil {
				t.Fatal(err)
			}
			end++
		}
		if end == 0 || b.started {
			return // incomplete request
		}
		r, req := bytes.NewReader(p[1:]), requestOf(p[0])
		if codec.NewDecoder(r, &codec.MsgpackHandle{}).Decode(req) != nil {
			return // the transport would close the connection
		}
		if got := len(p) - r.Len(); got != end {
			t.Fatalf("decoder stopped at byte %d, validator at %d", got, end)
		}
		if s, ok := req.(*raft.InstallSnapshotRequest); ok && max(0, s.Size) != max(0, b.snapshot) {
			t.Fatalf("decoder read snapshot size %d, validator %d", s.Size, b.snapshot)
		}
	})
}
