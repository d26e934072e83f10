package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// streamsPerMember limits the concurrent object requests of one priority to one peer. Each uses a
	// connection. Four TLS streams saturate two cores.
	streamsPerMember = 4
	// memoryInFlight limits the bytes that all pulls together have received but not yet
	// delivered.
	memoryInFlight = 16 << 20
	// smallPull is the size in bytes up to which a pull uses streams. It then waits neither for a
	// handshake nor behind larger pulls.
	smallPull = 256 << 10
	// idleConn is how long an unused connection is kept. Bulk connections have no keepalive, so
	// they must be closed before a NAT router forgets them.
	idleConn = time.Minute

	// heartbeatEvery is how often this node looks for changes that nothing signals, such as a
	// clock that was set.
	heartbeatEvery = 15 * time.Second
	// refreshInterval is how often an unchanged state is sent, to track clock drift.
	refreshInterval = 10 * time.Minute

	stallAfter = 10 * time.Second
	hedgeAfter = 3 * time.Second
)

// A Backend handles requests from peers. It must be safe for concurrent use.
type Backend interface {
	// Objects returns a reader for one object request. It is closed after the response.
	Objects() Objects
	// Propose handles a peer's proposal. If this node is not the leader, it returns
	// ErrNotLeader and the leader's ID, or zero if that is unknown.
	Propose(ctx context.Context, from id.Node, env meta.Envelope, body meta.Body) (out meta.Outcome, leader id.Node, err error)
	// Heartbeat receives a peer's heartbeat and returns this node's. It must not block.
	Heartbeat(from id.Node, h Heartbeat) Heartbeat
	// State returns the part of a heartbeat that is the same for all peers. Peers fills in the
	// protocol fields such as Node and Seq. Call Kick or KickSoon when the result changes.
	State() Heartbeat
	// Tailor adds to a result of State what concerns only one peer. It must not modify what state
	// refers to.
	Tailor(to id.Node, state Heartbeat) Heartbeat
	// Head returns the newest revision of a folder that this node knows.
	Head(f id.Folder) id.Revision
}

// Objects reads the objects for one response. It is used by one goroutine.
type Objects interface {
	// Object returns an object in its stored form, which is compressed if zstd is true. The
	// caller does not modify data or use it after the next call. The error matches
	// chunks.ErrMissing if the object is absent and ErrSoon if it is being pulled. Other errors
	// are treated as temporary.
	Object(ctx context.Context, kind chunks.Kind, d id.Digest) (data []byte, zstd bool, err error)
	Close() error
}

// ErrSoon is returned by Objects.Object for an object that this node is still pulling. The peer
// may retry instead of asking another node.
var ErrSoon = errors.New("object is still being pulled")

// Members lists the members of the cluster.
type Members interface {
	// Nodes returns the members, optionally including this node. The caller does not modify the
	// slice.
	Nodes() []id.Node
}

// Options configures Peers. Transport, Backend and Members are required.
type Options struct {
	Transport *transport.Transport
	Backend   Backend
	Members   Members
	Log       *slog.Logger // nil discards
	// Origin, if set, replaces peers and buckets as the source of all objects.
	Origin Origin
	// LimitUp and LimitDown limit the total object traffic in bytes per second. Zero means
	// unlimited. Other traffic is never limited.
	LimitUp, LimitDown int64

	// These override the default timings in tests. A request fails after StallAfter without
	// data, and its objects may be requested elsewhere after HedgeAfter.
	HeartbeatEvery, StallAfter, HedgeAfter time.Duration
	// Now is the clock reported in heartbeats. It defaults to time.Now.
	Now func() time.Time
	// Decode decompresses and verifies an object. It defaults to chunks.Decode.
	Decode func(k chunks.Kind, d id.Digest, data []byte, zstd bool, n int, buf []byte) ([]byte, error)
}

// Peers is a node's client and server for the peer protocol. It is safe for concurrent use.
type Peers struct {
	transport  *transport.Transport
	backend    Backend
	membership Members
	origin     Origin
	log        *slog.Logger

	interval, stallAfter, hedgeAfter time.Duration
	now                              func() time.Time
	decode                           func(chunks.Kind, id.Digest, []byte, bool, int, []byte) ([]byte, error)

	// Large pulls use bulk, so that they do not delay the other requests, which use streams.
	bulk, streams *http.Transport
	memory        *semaphore.Weighted
	remoteSlots   *semaphore.Weighted // limits requests for objects in buckets
	up, down      *throttle           // nil if unlimited
	compressor    compressor
	flows         flows

	run uint64        // Heartbeat.Run
	seq atomic.Uint64 // the last Heartbeat.Seq

	soon chan struct{} // signaled by KickSoon; capacity 1

	mu       sync.Mutex // guards the fields below
	links    map[id.Node]*link
	serving  map[id.Node]*peerQuota
	traffic  map[id.Folder]*counters
	watchers map[chan struct{}]interest
	awaited  map[id.Folder]id.Revision // see FolderState.Awaited
	pauses   map[id.Folder]pauseState
	round    *round        // ended and replaced by Kick
	hurry    chan struct{} // closed and replaced by Hurry
}

// New returns a Peers. Call Run to start it. Pull uses a peer only after a heartbeat has been
// exchanged with it.
func New(o Options) *Peers {
	p := &Peers{
		transport: o.Transport, backend: o.Backend, membership: o.Members, origin: o.Origin, log: o.Log,
		interval: o.HeartbeatEvery, stallAfter: o.StallAfter, hedgeAfter: o.HedgeAfter, now: o.Now, decode: o.Decode,
		memory: semaphore.NewWeighted(memoryInFlight), remoteSlots: semaphore.NewWeighted(streamsPerMember),
		up: newUpload(o.LimitUp), down: newDownload(o.LimitDown),
		links:    make(map[id.Node]*link),
		serving:  make(map[id.Node]*peerQuota),
		traffic:  make(map[id.Folder]*counters),
		watchers: make(map[chan struct{}]interest),
		awaited:  make(map[id.Folder]id.Revision),
		pauses:   make(map[id.Folder]pauseState),
		soon:     make(chan struct{}, 1),
		hurry:    make(chan struct{}),
		run:      rand.Uint64(),
	}
	p.round = p.newRound()
	if p.log == nil {
		p.log = slog.New(slog.DiscardHandler)
	}
	p.log = p.log.With("component", "peers")
	setDefault(&p.interval, heartbeatEvery)
	setDefault(&p.stallAfter, stallAfter)
	setDefault(&p.hedgeAfter, hedgeAfter)
	if p.now == nil {
		p.now = time.Now
	}
	if p.decode == nil {
		p.decode = chunks.Decode
	}
	p.bulk = newClient(p.transport.DialBulk)
	p.streams = newClient(p.transport.DialPeer)
	return p
}

func setDefault(d *time.Duration, fallback time.Duration) {
	if *d <= 0 {
		*d = fallback
	}
}

// client returns an HTTP transport that treats host names as node IDs. The underlying
// connections are already encrypted and authenticated.
func newClient(dial func(context.Context, id.Node) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			host, _, err := net.SplitHostPort(addr)
			if err != nil {
				return nil, err
			}
			node, err := id.ParseNode(host)
			if err != nil {
				return nil, err
			}
			return dial(ctx, node)
		},
		DisableCompression:     true,
		MaxIdleConnsPerHost:    streamsPerMember,
		MaxConnsPerHost:        2 * servingPerMember,
		IdleConnTimeout:        idleConn,
		MaxResponseHeaderBytes: 8 << 10,
		Protocols:              http1(),
	}
}

func http1() *http.Protocols {
	var p http.Protocols
	p.SetHTTP1(true)
	return &p
}

// Run serves requests and sends heartbeats until ctx is canceled. It then waits for its
// goroutines. It returns nil after cancellation.
func (p *Peers) Run(ctx context.Context) error {
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.serve(gctx) })
	g.Go(func() error { p.runHeartbeats(gctx); return nil })
	err := g.Wait()
	p.bulk.CloseIdleConnections()
	p.streams.CloseIdleConnections()
	p.stopTimers()
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("serve peers: %w", err)
	}
	return nil
}
