package transport

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// handshakeTimeout bounds dialing and a handshake on either side.
	handshakeTimeout = 10 * time.Second
	// defaultHandshakes limits pending inbound handshakes. See evictionCandidate.
	defaultHandshakes = 128
	// defaultConns is the limit passed to registry.add. Raft needs a few connections per node,
	// and package peers up to 12.
	defaultConns = 32
	// sweepInterval is how often connections of former members are closed, in case Drop was not
	// called. This only frees resources, since their data is already rejected.
	sweepInterval = 15 * time.Second
	// lingerTime and lingerBytes bound how long a refused connection is kept, so
	// that its alert is not lost in a TCP reset.
	lingerTime  = time.Second
	lingerBytes = 64 << 10
	// holdTime is how long shutdown waits for callers of Hold.
	holdTime = time.Second
)

// Members is this node's view of the cluster membership. It must be safe for concurrent use and
// about as cheap as a map lookup, because every read of a Raft connection consults it.
type Members interface {
	// Address returns the host:port at which to dial a node. This may be a proxy.
	Address(id.Node) (string, bool)
	// IsMember reports whether the node is in the cluster now.
	IsMember(id.Node) bool
}

// Options configures a Transport. Identity, Listener and Members are required.
type Options struct {
	Identity *Identity
	// Listener becomes the transport's property. Run closes it.
	Listener net.Listener
	Members  Members
	Log      *slog.Logger // nil disables logging
	// MaxHandshakes limits pending inbound handshakes. The default is 128.
	MaxHandshakes int
	// HandshakeTimeout limits an inbound handshake. The default is 10 seconds.
	HandshakeTimeout time.Duration
	// SweepInterval is how often connections of former members are closed. The default is 15
	// seconds.
	SweepInterval time.Duration
}

// Transport accepts and dials a node's connections.
type Transport struct {
	identity *Identity
	listener net.Listener
	members  Members
	log      *slog.Logger

	maxHandshakes int
	maxConns      int
	timeout       time.Duration
	sweepInterval time.Duration

	server    *tls.Config
	listeners map[Proto]*protoListener
	conns     registry

	ctx    context.Context // canceled when Run shuts down
	cancel context.CancelFunc

	mu      sync.Mutex // guards pending and holds
	pending *list.List // of net.Conn: handshakes in progress, oldest first
	holds   map[chan struct{}]struct{}

	handshakes     sync.WaitGroup
	sent, received atomic.Uint64

	created     time.Time
	lastContact sync.Map // id.Node -> *atomic.Int64: time of the last Raft read in ns since created, or 0
}

// New returns a Transport. Call Run to accept connections.
func New(o Options) *Transport {
	t := &Transport{
		identity:      o.Identity,
		listener:      o.Listener,
		members:       o.Members,
		log:           o.Log,
		maxHandshakes: o.MaxHandshakes,
		maxConns:      defaultConns,
		timeout:       o.HandshakeTimeout,
		sweepInterval: o.SweepInterval,
		pending:       list.New(),
		holds:         make(map[chan struct{}]struct{}),
		listeners:     make(map[Proto]*protoListener),
		created:       time.Now(),
	}
	if t.log == nil {
		t.log = slog.New(slog.DiscardHandler)
	}
	t.log = t.log.With("component", "transport")
	if t.maxHandshakes <= 0 {
		t.maxHandshakes = defaultHandshakes
	}
	if t.timeout <= 0 {
		t.timeout = handshakeTimeout
	}
	if t.sweepInterval <= 0 {
		t.sweepInterval = sweepInterval
	}
	t.server = serverConfig(o.Identity, t.admit)
	for _, p := range []Proto{ProtoRaft, ProtoPeer, ProtoJoin} {
		t.listeners[p] = newProtoListener(nodeAddr(o.Identity.ID()))
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Identity returns this node's identity.
func (t *Transport) Identity() *Identity { return t.identity }

// Self returns this node's ID.
func (t *Transport) Self() id.Node { return t.identity.ID() }

// IsMember reports whether node is currently a member.
func (t *Transport) IsMember(node id.Node) bool { return t.members.IsMember(node) }

// ListenAddr returns the bound TCP address, which may differ from the advertised one.
func (t *Transport) ListenAddr() net.Addr { return t.listener.Addr() }

// Raft returns the stream layer for Raft. Its Addr, and the addresses that it
// dials, are node IDs in hex.
func (t *Transport) Raft() raft.StreamLayer { return raftLayer{t.listeners[ProtoRaft], t} }

// PeerListener returns the listener for peer requests from members. The server must identify
// the caller with NodeOf and check IsMember on every request.
func (t *Transport) PeerListener() net.Listener { return t.listeners[ProtoPeer] }

// JoinListener returns the listener for join requests. Callers have proven that they own their
// key but need not be members.
func (t *Transport) JoinListener() net.Listener { return t.listeners[ProtoJoin] }

// Traffic returns the bytes sent and received on all connections since New, including TLS
// overhead and failed handshakes.
func (t *Transport) Traffic() (sent, received uint64) { return t.sent.Load(), t.received.Load() }

// LastContact returns when data last arrived from node on a Raft connection, or the zero time
// if none has. An open but silent connection does not count, which voter selection relies on.
func (t *Transport) LastContact(node id.Node) time.Time {
	at, ok := t.lastContact.Load(node)
	if !ok || at.(*atomic.Int64).Load() == 0 {
		return time.Time{}
	}
	return t.created.Add(time.Duration(at.(*atomic.Int64).Load()))
}

// trackContact makes reads of c update LastContact if c is a Raft connection. It must be called
// before the first read.
func (t *Transport) trackContact(c *Conn) {
	if c.proto == ProtoRaft {
		at, _ := t.lastContact.LoadOrStore(c.node, new(atomic.Int64))
		c.lastContact = at.(*atomic.Int64)
	}
}

// Drop closes every connection to and from node. Call it after removing node from the
// membership, so that connections still being established fail their own check.
func (t *Transport) Drop(node id.Node) {
	if n := t.conns.closeIf(func(c *Conn) bool { return c.node == node }); n > 0 {
		t.log.Info("dropped connections", "node", node, "count", n)
	}
}

// Hold keeps the transport usable for up to a second after Run's context is canceled, for
// example to notify peers of the shutdown. Call release exactly once.
func (t *Transport) Hold() (release func()) {
	done := make(chan struct{})
	t.mu.Lock()
	t.holds[done] = struct{}{}
	t.mu.Unlock()
	return func() {
		t.mu.Lock()
		delete(t.holds, done)
		t.mu.Unlock()
		close(done)
	}
}

// awaitHolders waits up to holdTime for every Hold to be released.
func (t *Transport) awaitHolders() {
	timeout := time.NewTimer(holdTime)
	defer timeout.Stop()
	for {
		var next chan struct{}
		t.mu.Lock()
		for next = range t.holds {
			break
		}
		t.mu.Unlock()
		if next == nil {
			return
		}
		select {
		case <-next:
		case <-timeout.C:
			return
		}
	}
}

// Run accepts connections until ctx is done or the listener is closed. It then closes all
// connections and waits for its goroutines. It returns nil if ctx is done. Run may be called
// only once.
func (t *Transport) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = t.listener.Close() })
	swept := make(chan struct{})
	go func() { defer close(swept); t.sweep() }()

	err := t.accept(ctx)
	stop()
	t.awaitHolders()
	t.cancel()
	_ = t.listener.Close()
	t.closePending()
	t.handshakes.Wait()
	for _, l := range t.listeners {
		_ = l.Close()
	}
	t.conns.closeAll()
	<-swept
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// accept loops until the listener is closed. It backs off after other errors, such as running
// out of file descriptors.
func (t *Transport) accept(ctx context.Context) error {
	var wait time.Duration
	for {
		raw, err := t.listener.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || ctx.Err() != nil {
				return err
			}
			wait = min(max(2*wait, 5*time.Millisecond), time.Second)
			t.log.Warn("accept failed", "err", err, "retry_in", wait)
			select {
			case <-ctx.Done():
				return err
			case <-time.After(wait):
			}
			continue
		}
		wait = 0
		enableKeepAlive(raw)
		e := t.addPending(raw)
		t.handshakes.Go(func() { t.handshake(raw, e) })
	}
}

// addPending records a handshake in progress, evicting another if the limit is reached.
func (t *Transport) addPending(raw net.Conn) *list.Element {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pending.Len() >= t.maxHandshakes {
		oldest := t.evictionCandidate()
		_ = oldest.Value.(net.Conn).Close()
		t.pending.Remove(oldest)
	}
	return t.pending.PushBack(raw)
}

// evictionCandidate returns the oldest pending handshake from the network that has the most. A
// flood therefore evicts its own handshakes and not those of distant peers. The caller holds
// t.mu, and t.pending is not empty.
func (t *Transport) evictionCandidate() *list.Element {
	count, most := make(map[netip.Prefix]int), 0
	for e := t.pending.Front(); e != nil; e = e.Next() {
		from := remoteNetwork(e.Value.(net.Conn))
		count[from]++
		most = max(most, count[from])
	}
	e := t.pending.Front()
	for count[remoteNetwork(e.Value.(net.Conn))] < most {
		e = e.Next()
	}
	return e
}

// remoteNetwork returns c's remote IPv4 address or IPv6 /64, the smallest block normally
// assigned to one subscriber.
func remoteNetwork(c net.Conn) netip.Prefix {
	a, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	ip := a.AddrPort().Addr().Unmap()
	p, _ := ip.Prefix(min(ip.BitLen(), 64))
	return p
}

func (t *Transport) removePending(e *list.Element) {
	t.mu.Lock()
	t.pending.Remove(e) // no-op if already evicted
	t.mu.Unlock()
}

func (t *Transport) closePending() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for e := t.pending.Front(); e != nil; e = e.Next() {
		_ = e.Value.(net.Conn).Close()
	}
}

func (t *Transport) countTraffic(c net.Conn) net.Conn {
	return &countingConn{Conn: c, sent: &t.sent, received: &t.received}
}

// handshake authenticates one accepted connection and hands it to its protocol.
func (t *Transport) handshake(raw net.Conn, e *list.Element) {
	defer t.removePending(e)
	ctx, cancel := context.WithTimeout(t.ctx, t.timeout)
	defer cancel()
	tc := tls.Server(t.countTraffic(raw), t.server)
	if err := tc.HandshakeContext(ctx); err != nil {
		t.log.Debug("handshake failed", "remote", raw.RemoteAddr(), "err", err)
		linger(raw)
		return
	}
	node, proto, err := peerOf(tc.ConnectionState())
	if err != nil { // defense in depth: VerifyConnection has checked this
		_ = raw.Close()
		return
	}
	c := &Conn{Conn: tc, raw: raw, t: t, node: node, proto: proto, inbound: true}
	if !t.conns.add(c, t.maxConns) {
		_ = c.Close()
		return
	}
	// Drop can now see the connection. Check for a removal that happened earlier.
	if err := t.admit(node, proto); err != nil {
		_ = c.Close()
		return
	}
	t.trackContact(c)
	if !t.listeners[proto].enqueue(c) {
		t.log.Warn("dropping connection: listener is closed or its backlog is full", "proto", proto, "node", node)
		_ = c.Close()
	}
}

// admit returns an error unless node may use proto.
func (t *Transport) admit(node id.Node, proto Proto) error {
	if proto.membersOnly() && !t.members.IsMember(node) {
		return fmt.Errorf("node %s: %w", node.Short(), ErrNotMember)
	}
	return nil
}

// sweep closes connections of nodes that are no longer members.
func (t *Transport) sweep() {
	tick := time.NewTicker(t.sweepInterval)
	defer tick.Stop()
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-tick.C:
		}
		t.conns.closeIf(func(c *Conn) bool { return t.admit(c.node, c.proto) != nil })
	}
}

// linger drains and closes a refused connection. Closing it with unread data would send a TCP
// reset, which could discard the TLS alert.
func linger(raw net.Conn) {
	defer raw.Close()
	tcp, ok := raw.(*net.TCPConn)
	if !ok || tcp.CloseWrite() != nil {
		return
	}
	_ = tcp.SetReadDeadline(time.Now().Add(lingerTime))
	_, _ = io.CopyN(io.Discard, tcp, lingerBytes)
}
