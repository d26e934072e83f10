package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

const (
	// handshakeTimeout limits each step of setting up a connection, on either side.
	handshakeTimeout = 10 * time.Second
	maxHandshakes    = 128
	maxJoins         = 32
	maxInvitees      = 32
)

// Members is this node's view of the cluster membership. It must be safe for concurrent use.
type Members interface {
	// IsMember reports whether the node is in the cluster now. It must be about as cheap as a map
	// lookup, because every read consults it.
	IsMember(id.Node) bool
	// Nodes returns the members, optionally including this node.
	Nodes() []id.Node
}

// Options configures a Transport. Identity, Listener and Members are required.
type Options struct {
	// Identity also gives the level at which the node starts; see Identity.AtLevel.
	Identity *Identity
	// SaveLevel durably records a higher level before the node works at it. from is the member that it came
	// from, or this node. Calls do not overlap. It may be nil.
	SaveLevel func(l level.Level, from id.Node) error
	// Listener becomes the transport's property. Run closes it.
	Listener net.Listener
	Members  Members
	// Proofs lets members that have never met accept each other. It may be nil.
	Proofs Proofs
	// IsGuest reports whether a key belongs to a guest whose share is in force. Other keys on
	// GuestListener count as strangers. It may be nil.
	IsGuest func(id.Node) bool
	// ServeWeb takes over a visitor's connection, or returns false to have it refused. It must not block, and
	// must limit and close what it takes. It may be nil.
	ServeWeb func(Visitor) bool
	// RedirectHTTP returns the origin to which a visitor that speaks plain HTTP is sent, or "" to have it refused.
	// It must not use the connection. It may be nil.
	RedirectHTTP func(Visitor) string
	// Addresses provides the addresses to dial and those to announce for this node. The transport
	// adds the ones that it learns. The default is an empty book.
	Addresses *addrbook.Book
	Log       *slog.Logger // nil disables logging
	// MaxHandshakes limits pending inbound handshakes. The default is 128.
	MaxHandshakes int
	// HandshakeTimeout limits an inbound handshake. The default is 10 seconds.
	HandshakeTimeout time.Duration
}

// Transport keeps a node connected to the other members.
type Transport struct {
	// Levels is the level at which the node works.
	Levels *Levels

	identity *Identity
	members  Members
	proofs   Proofs
	book     *addrbook.Book
	log      *slog.Logger

	acceptor       *acceptor
	links          *linkTable
	circuits       circuitLimiter
	sent, received atomic.Uint64

	meetings  *rate.Limiter // see Meet
	strangers chan string   // addresses from Meet

	raftListener, peerListener *queueListener

	ctx     context.Context // canceled when Run shuts down
	cancel  context.CancelCauseFunc
	workers sync.WaitGroup
}

// New returns a Transport. It connects to nothing until Run is called.
func New(o Options) *Transport {
	self := o.Identity.ID()
	t := &Transport{
		identity:     o.Identity,
		members:      o.Members,
		proofs:       o.Proofs,
		meetings:     rate.NewLimiter(meetRate, meetBurst),
		strangers:    make(chan string, meetBurst),
		book:         cmp.Or(o.Addresses, addrbook.New()),
		log:          cmp.Or(o.Log, slog.New(slog.DiscardHandler)).With("component", "transport"),
		raftListener: newQueueListener(self),
		peerListener: newQueueListener(self),
	}
	if t.proofs == nil {
		t.proofs = noProofs{}
	}
	t.acceptor = newAcceptor(t, o)
	t.ctx, t.cancel = context.WithCancelCause(context.Background())
	t.links = &linkTable{
		ctx: t.ctx, self: self, members: t.members, book: t.book,
		links: make(map[id.Node]*link), copies: make(map[id.Node]Copy), changed: make(chan struct{}),
		relayedEnded: make(chan struct{}, 1),
		dialed:       make(chan struct{}, 1),
	}
	t.Levels = newLevels(o, t.links)
	return t
}

// Run accepts connections and dials members until ctx is done or the listener is closed. It then
// closes all connections and waits for its goroutines. It returns nil if ctx is done. Run may be
// called only once.
func (t *Transport) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = t.acceptor.listener.Close() })()
	t.workers.Go(func() { t.links.run(t.dialOrMeet) })
	t.workers.Go(t.meetStrangers)
	t.workers.Go(t.acceptor.acceptCalls)
	err := t.acceptor.accept(ctx)

	t.cancel(net.ErrClosed)
	t.acceptor.close()
	_ = t.raftListener.Close()
	_ = t.peerListener.Close()
	t.workers.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// startSession makes c the session with its node and serves it in the background.
func (t *Transport) startSession(c *Conn, frames *frameConn, outbound bool) error {
	// Each node has now accepted the other as a member, and has received nothing else from it.
	if err := t.Levels.takeOn(c.level, c.node); err != nil {
		return err
	}
	s, err := newSession(t.ctx, c, frames, outbound)
	if err != nil {
		return err
	}
	t.links.add(s)
	t.workers.Go(func() { s.close(t.sendAnnouncements(s)) })
	t.workers.Go(func() {
		t.log.Debug("session started", "node", s.node, "address", s.route.address, "relayed", !s.direct(), "outbound", outbound)
		s.run(func(c *Conn) { t.serveRequest(s, c, onStream) }, t.links.notify)
		t.log.Debug("session ended", "node", s.node, "err", context.Cause(s.ctx))
	})
	return nil
}

// DialPeer opens a stream to a member's PeerListener. If the member is connected, this takes no
// round trip. Otherwise DialPeer waits until each route has been tried once since the connection
// was lost, and from then on fails immediately with LinkStatus.Err.
func (t *Transport) DialPeer(ctx context.Context, node id.Node) (net.Conn, error) {
	return t.dial(ctx, node, purposePeer, onStream)
}

// DialBulk is like DialPeer, but makes a separate connection. That takes a few round trips. In
// return it has a higher throughput and does not delay the streams. If the connection
// cannot be made, as on a congested mobile network, DialBulk returns a stream.
func (t *Transport) DialBulk(ctx context.Context, node id.Node) (net.Conn, error) {
	t.Wake() // A better route is now worth looking for.
	c, err := t.dial(ctx, node, purposePeer, onBulk)
	if err == nil || ctx.Err() != nil || errors.Is(err, errBusy) {
		return c, err
	}
	t.log.Debug("using a stream instead of a bulk connection", "err", err)
	return t.DialPeer(ctx, node)
}

func (t *Transport) dial(ctx context.Context, node id.Node, p purpose, on carrier) (net.Conn, error) {
	var c *Conn
	s, err := t.links.await(ctx, node)
	if err == nil {
		c, err = t.open(ctx, s, header{purpose: p}, on)
	}
	if err != nil {
		return nil, fmt.Errorf("dial machine %s: %w", node.Short(), err)
	}
	return c, nil
}

// Link describes the connection to a member. It returns the zero value for other nodes.
func (t *Transport) Link(node id.Node) LinkStatus { return t.links.status(node) }

// Changed returns a channel that is closed when the route or error of any link may have changed,
// or a link has stopped or resumed being responsive.
func (t *Transport) Changed() <-chan struct{} { return t.links.watch() }

// MembersChanged connects to new members and disconnects from removed ones. Call it after every
// change to the membership.
func (t *Transport) MembersChanged() { t.links.dropFormerMembers() }

// NetworkChanged closes the sessions that do not respond within two seconds, and retries all
// routes immediately. Call it when this machine wakes or its addresses change.
func (t *Transport) NetworkChanged() { t.links.recheck() }

// Wake makes an idle node ping and dial the members now, and at short intervals for a while. It does not block.
func (t *Transport) Wake() { t.links.wake() }

// Confirm calls Wake, and waits until Link is as current for the given members as if the node had never been
// idle, or until ctx is done. That takes a round trip at most, or a few seconds if one has gone unnoticed.
func (t *Transport) Confirm(ctx context.Context, nodes ...id.Node) {
	t.Wake()
	for _, node := range nodes {
		for s := t.links.session(node); s != nil && s.alive.uncertain(); s = t.links.session(node) {
			if ctxutil.Sleep(ctx, confirmPoll) != nil {
				return
			}
		}
	}
}

// Self returns this node's ID.
func (t *Transport) Self() id.Node { return t.identity.ID() }

// IsMember reports whether node is currently a member.
func (t *Transport) IsMember(node id.Node) bool { return t.members.IsMember(node) }

// ListenAddr returns the bound TCP address, which may differ from the advertised ones.
func (t *Transport) ListenAddr() net.Addr { return t.acceptor.listener.Addr() }

// Raft returns the stream layer for Raft. Its Addr, and the addresses that it dials, are node IDs
// in hex.
func (t *Transport) Raft() raft.StreamLayer { return raftLayer{t.raftListener, t} }

// PeerListener returns the listener for peer requests from members. NodeOf identifies the caller.
func (t *Transport) PeerListener() net.Listener { return t.peerListener }

// JoinListener returns the listener for join requests. Callers have proven that they own their
// key but need not be members.
func (t *Transport) JoinListener() net.Listener { return t.acceptor.joinListener }

// GuestListener returns the listener for the guest protocol. Callers have proven that they own their
// key, which may be any key. The receiver must limit and close the connections of guests.
func (t *Transport) GuestListener() net.Listener { return t.acceptor.guestListener }

// Traffic returns the bytes sent and received on all connections since New, including TLS
// overhead, failed handshakes and relayed data.
func (t *Transport) Traffic() (sent, received uint64) { return t.sent.Load(), t.received.Load() }

func (t *Transport) countTraffic(c net.Conn) net.Conn {
	return &countingConn{Conn: c, sent: &t.sent, received: &t.received}
}
