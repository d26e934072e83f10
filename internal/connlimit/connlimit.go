// Package connlimit limits the connections of a server, so that holding them open locks nobody out.
// A Limiter is for HTTP/1, and a Set for other protocols.
//
// A new connection is always accepted. If there are then too many, whoever has the most loses one. So it does not
// matter how a client holds on to its connections: in a handshake, a header, a body, a response or between requests.
// A fast enough flood can still close a newcomer's connection before its request arrives, unless the flood comes
// from a few other networks.
package connlimit

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// checkInterval is how often the credential of a running request is checked.
const checkInterval = 2 * time.Second

// ordinaryGroup is how many spare connections one network can have without standing out. A browser opens six.
const ordinaryGroup = 8

// Client is what limits apply to: an IPv4 address, or the IPv6 network that one subscriber gets.
type Client = netip.Prefix

// ClientAt returns the client that has an address.
func ClientAt(address netip.Addr) Client {
	const subscriberBits = 64
	prefix, _ := address.Prefix(min(address.BitLen(), subscriberBits)) // the length is in range
	return prefix
}

// NetworkAt returns what connections without a credential are grouped by: an IPv4 address, or an IPv6 /48.
// One subscriber can have that many addresses, and would otherwise pass for thousands of clients.
func NetworkAt(address netip.Addr) netip.Prefix {
	const siteBits = 48
	prefix, _ := address.Prefix(min(address.BitLen(), siteBits)) // the length is in range
	return prefix
}

// PeerAt returns the IP address in HOST:PORT, or zero.
func PeerAt(remote string) netip.Addr {
	address, _ := netip.ParseAddrPort(remote)
	return address.Addr().Unmap()
}

// Holder is who has sent a request with a valid credential.
type Holder struct {
	// Credential identifies the credential. It is not empty.
	Credential string
	// From is the sender, which may be behind a proxy. It may be zero.
	From Client
	// HasEnded, if set, reports whether the credential has expired or was revoked.
	HasEnded func() bool
}

// Limiter limits the open connections of one server. It is safe for concurrent use.
//
// A connection is held while its current request has a Holder, and spare otherwise. Each kind has its own limit.
type Limiter struct {
	all sync.WaitGroup // counts connections and their watchers

	mu          sync.Mutex // guards the fields below, and those of each connection
	spare, held pool
	clock       uint64 // counts the changes of holders
}

// pool has the open connections of one kind.
type pool struct {
	limit int
	open  map[net.Conn]*connection
}

func (p pool) isFull() bool { return len(p.open) >= p.limit }

func (p pool) list() []*connection { return slices.Collect(maps.Values(p.open)) }

type connection struct {
	limiter *Limiter
	conn    net.Conn
	cancel  context.CancelFunc
	// holder has no credential while the connection is spare. since is the clock when it was set.
	holder Holder
	since  uint64
	// stopWatching ends the checks of the holder. It may be nil.
	stopWatching context.CancelFunc
}

// connectionKey is the context key for a request's *connection.
type connectionKey struct{}

// New returns a Limiter. The server must use its Accept and Track.
func New(maxSpare, maxHeld int) *Limiter {
	return &Limiter{
		spare: pool{limit: maxSpare, open: make(map[net.Conn]*connection)},
		held:  pool{limit: maxHeld, open: make(map[net.Conn]*connection)},
	}
}

// Accept is for http.Server.ConnContext.
func (l *Limiter) Accept(ctx context.Context, conn net.Conn) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	added := &connection{limiter: l, conn: conn, cancel: cancel}
	l.all.Add(1)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.makeSpare(added)
	return context.WithValue(ctx, connectionKey{}, added)
}

func credentialOf(x *connection) string { return x.holder.Credential }
func clientOf(x *connection) Client     { return x.holder.From }
func byAge(a, b *connection) int        { return cmp.Compare(a.since, b.since) }

// makeSpare moves x to the spare connections, of which another may have to make way.
func (l *Limiter) makeSpare(x *connection) {
	l.remove(x)
	if l.spare.isFull() {
		// The oldest has had the most time to show a credential.
		l.drop(slices.MinFunc(LargestGroups(l.spare.list(), clientOf, ordinaryGroup), byAge))
	}
	l.add(l.spare, x, Holder{From: NetworkAt(PeerAt(x.conn.RemoteAddr().String()))})
}

// hold moves x to the held connections, of which another may have to make way.
func (l *Limiter) hold(x *connection, holder Holder) {
	l.remove(x)
	if l.held.isFull() {
		// The newest has the least progress to lose.
		ofBusiest := LargestGroups(l.held.list(), credentialOf, 1)
		l.drop(slices.MaxFunc(LargestGroups(ofBusiest, clientOf, 1), byAge))
	}
	l.add(l.held, x, holder)
}

// LargestGroups returns the connections whose key is among the most common. Groups of up to ordinary
// connections count as equal. It keeps the order, and overwrites all.
func LargestGroups[C any, K comparable](all []C, key func(C) K, ordinary int) []C {
	sizes := make(map[K]int)
	largest := 0
	for _, x := range all {
		sizes[key(x)]++
		largest = max(largest, sizes[key(x)])
	}
	if largest <= ordinary {
		return all
	}
	return slices.DeleteFunc(all, func(x C) bool { return sizes[key(x)] < largest })
}

// find returns nil if conn has been dropped.
func (l *Limiter) find(conn net.Conn) *connection {
	return cmp.Or(l.spare.open[conn], l.held.open[conn])
}

func (l *Limiter) add(to pool, x *connection, holder Holder) {
	l.clock++
	x.holder = holder
	x.since = l.clock
	to.open[x.conn] = x
}

func (l *Limiter) remove(x *connection) {
	if x.stopWatching != nil {
		x.stopWatching()
	}
	delete(l.spare.open, x.conn)
	delete(l.held.open, x.conn)
}

// drop closes a connection, and ends its request. The server notices that.
func (l *Limiter) drop(x *connection) {
	l.remove(x)
	x.cancel()
	socket := x.conn
	if encrypted, ok := socket.(interface{ NetConn() net.Conn }); ok {
		socket = encrypted.NetConn() // TLS would wait for the client to take its farewell
	}
	_ = socket.Close() // it may be closed already
}

// Drop closes the connection that ctx belongs to.
func Drop(ctx context.Context) {
	if x, ok := ctx.Value(connectionKey{}).(*connection); ok {
		x.limiter.mu.Lock()
		defer x.limiter.mu.Unlock()
		x.limiter.drop(x)
	}
}

// Keep gives the connection of a request's context to holder, until the response has been sent. If the
// holder's credential ends before that, the connection is closed within a few seconds.
func Keep(ctx context.Context, holder Holder) {
	x, ok := ctx.Value(connectionKey{}).(*connection)
	if !ok {
		return
	}
	l := x.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.find(x.conn) != x {
		return
	}
	l.hold(x, holder)
	if holder.HasEnded == nil {
		return
	}
	// The request's context ends with its handler, after which the server can still wait for the client.
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	x.stopWatching = stop
	l.all.Go(func() { watch(watching, holder) })
}

// watch drops the connection of ctx once the holder's credential has ended, unless ctx is done first.
func watch(ctx context.Context, holder Holder) {
	// Acting one interval late lets a handler that is not stalled tell its client what has happened.
	hasEnded := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(checkInterval):
		}
		if hasEnded {
			Drop(ctx)
			return
		}
		hasEnded = holder.HasEnded()
	}
}

// Track is for http.Server.ConnState.
func (l *Limiter) Track(conn net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.find(conn)
	switch state {
	case http.StateIdle:
		if x != nil {
			l.makeSpare(x)
		}
	case http.StateClosed, http.StateHijacked:
		if x != nil {
			l.drop(x)
		}
		l.all.Done()
	default:
	}
}

// Wait returns when no handler and no Holder.HasEnded is running. The server must have stopped accepting.
func (l *Limiter) Wait() { l.all.Wait() }
