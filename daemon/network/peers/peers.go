package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// streamsPerMember limits the concurrent object requests of one priority to one peer. Each uses a
	// connection. Four TLS streams saturate two cores. A distant peer gets more; see reach.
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
	StateSource
	ObjectSource
	Proposer
}

// ObjectSource is the part of a Backend that Objects uses.
type ObjectSource interface {
	// Objects returns a reader for one object request. It is closed after the response.
	Objects() ObjectReader
}

// Proposer is the part of a Backend that serves Requests.Propose.
type Proposer interface {
	// Propose handles a peer's proposal. If this node is not the leader, it returns
	// ErrNotLeader and the leader's ID, or zero if that is unknown.
	Propose(
		ctx context.Context, from id.Node, env meta.Envelope, body command.Body,
	) (out meta.Outcome, leader id.Node, err error)
}

// StateSource is the part of a Backend that Presence uses.
type StateSource interface {
	// Heartbeat receives a peer's heartbeat and returns this node's. It must not block.
	Heartbeat(from id.Node, h Heartbeat) Heartbeat
	// State returns the part of a heartbeat that is the same for all peers. Presence fills in the
	// protocol fields such as Node and Seq. Call Kick or KickSoon when the result changes.
	State() Heartbeat
	// Tailor adds to a result of State what concerns only one peer. It must not modify what state
	// refers to.
	Tailor(to id.Node, state Heartbeat) Heartbeat
	// Head returns the newest revision of a folder that this node knows.
	Head(f id.Folder) id.Revision
}

// An ObjectReader reads the objects for one response. It is used by one goroutine.
type ObjectReader interface {
	// Object returns an object in its stored form, which is compressed if zstd is true. The
	// caller does not modify data or use it after the next call. The error matches
	// chunks.ErrMissing if the object is absent and ErrSoon if it is being pulled. Other errors
	// are treated as temporary.
	Object(ctx context.Context, kind chunks.Kind, d id.Digest) (data []byte, zstd bool, err error)
	Close() error
}

// ErrSoon is returned by ObjectReader.Object for an object that this node is still pulling. The peer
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
	// Origin, if set, replaces peers and backups as the source of all objects.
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

// identities is the part of the transport that knows who this node and the members are.
type identities interface {
	Self() id.Node
	IsMember(id.Node) bool
}

// Peers assembles and runs the parts of the peer protocol. Other components take only the parts that they need.
type Peers struct {
	Presence *Presence
	Objects  *Objects
	Requests *Requests
	Pauses   *Pauses

	server        *server
	bulk, streams *http.Transport
}

// New returns a Peers. Call Run to start it. Pulls use a peer only after a heartbeat has been
// exchanged with it.
func New(o Options) *Peers {
	o = o.withDefaults()
	bulk := newClient(o.Transport.DialBulk, maxTurns)
	streams := newClient(o.Transport.DialPeer, streamsPerMember)
	watchers := newWatchers()
	traffic := &trafficTable{folders: make(map[id.Folder]*counters)}
	serving := &quotas{serving: make(map[id.Node]*peerQuota)}
	pauses := newPauses(watchers)
	presence := newPresence(o, streams, watchers, pauses, serving)
	objects := &Objects{
		transport: o.Transport, backend: o.Backend, origin: o.Origin, log: o.Log,
		presence: presence, pauses: pauses, watchers: watchers, traffic: traffic,
		stallAfter: o.StallAfter, hedgeAfter: o.HedgeAfter, decode: o.Decode, bulk: bulk, streams: streams,
		memory: semaphore.NewWeighted(memoryInFlight), backupSlots: semaphore.NewWeighted(streamsPerMember),
		up: limitOf(newUpload(o.LimitUp)), down: limitOf(newDownload(o.LimitDown)),
	}
	requests := &Requests{
		transport: o.Transport, client: streams, backend: o.Backend, traffic: traffic, log: o.Log,
		stallAfter: o.StallAfter, saveSlots: presence.saveSlots,
	}
	return &Peers{
		Presence: presence, Objects: objects, Requests: requests, Pauses: pauses, bulk: bulk, streams: streams,
		server: &server{transport: o.Transport, routes: routes(presence, objects, requests), quotas: serving, log: o.Log},
	}
}

func (o Options) withDefaults() Options {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.Log = o.Log.With("component", "peers")
	setDefault(&o.HeartbeatEvery, heartbeatEvery)
	setDefault(&o.StallAfter, stallAfter)
	setDefault(&o.HedgeAfter, hedgeAfter)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Decode == nil {
		o.Decode = chunks.Decode
	}
	return o
}

func setDefault(d *time.Duration, fallback time.Duration) {
	if *d <= 0 {
		*d = fallback
	}
}

// Run serves requests and sends heartbeats until ctx is canceled. It then waits for its
// goroutines. It returns nil after cancellation.
func (p *Peers) Run(ctx context.Context) error {
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.server.serve(gctx) })
	g.Go(func() error { p.Presence.runHeartbeats(gctx); return nil })
	err := g.Wait()
	p.bulk.CloseIdleConnections()
	p.streams.CloseIdleConnections()
	p.Presence.stopTimers()
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("serve peers: %w", err)
	}
	return nil
}
