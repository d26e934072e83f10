// Package connlimit limits the connections of an HTTP/1 server, in a way that lets no client lock out another.
//
// A new connection is always accepted. If there are then too many, whoever has the most loses one. So it does not
// matter how a client holds on to its connections: in a handshake, a header, a body, a response or between requests.
package connlimit

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// checkInterval is how often the credential of a running request is checked.
const checkInterval = 2 * time.Second

// Client is what limits apply to: an IPv4 address, or the IPv6 network that one subscriber gets.
type Client = netip.Prefix

// ClientAt returns the client that has an address.
func ClientAt(address netip.Addr) Client {
	const subscriberBits = 64
	prefix, _ := address.Prefix(min(address.BitLen(), subscriberBits)) // the length is in range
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
// A connection is spare unless its current request has a Holder. Spare ones make way first, down to a quarter
// of the limit. That quarter gives newcomers the time to show their credentials.
type Limiter struct {
	limit int
	all   sync.WaitGroup // counts connections and their watchers

	mu    sync.Mutex // guards the fields below, and those of each connection
	open  map[net.Conn]*connection
	clock uint64 // counts the changes of holders
}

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
func New(limit int) *Limiter { return &Limiter{limit: limit, open: make(map[net.Conn]*connection)} }

// Accept is for http.Server.ConnContext.
func (l *Limiter) Accept(ctx context.Context, conn net.Conn) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	added := &connection{limiter: l, conn: conn, cancel: cancel}
	l.all.Add(1)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[conn] = added
	l.makeSpare(added)
	if len(l.open) > l.limit {
		l.drop(l.leastNeeded())
	}
	return context.WithValue(ctx, connectionKey{}, added)
}

// leastNeeded returns the connection that makes way for a new one.
func (l *Limiter) leastNeeded() *connection {
	var spare, held []*connection
	for _, x := range l.open {
		if x.holder.Credential == "" {
			spare = append(spare, x)
		} else {
			held = append(held, x)
		}
	}
	credential := func(x *connection) string { return x.holder.Credential }
	client := func(x *connection) Client { return x.holder.From }
	byAge := func(a, b *connection) int { return cmp.Compare(a.since, b.since) }
	if len(spare) > l.limit/4 {
		// The oldest has had the most time to show a credential.
		return slices.MinFunc(largestGroups(spare, client), byAge)
	}
	// The newest has the least progress to lose.
	return slices.MaxFunc(largestGroups(largestGroups(held, credential), client), byAge)
}

// largestGroups returns the connections whose key is among the most common.
func largestGroups[K comparable](all []*connection, key func(*connection) K) []*connection {
	sizes := make(map[K]int)
	largest := 0
	for _, x := range all {
		sizes[key(x)]++
		largest = max(largest, sizes[key(x)])
	}
	return slices.DeleteFunc(all, func(x *connection) bool { return sizes[key(x)] < largest })
}

func (l *Limiter) setHolder(x *connection, holder Holder) {
	if x.stopWatching != nil {
		x.stopWatching()
	}
	l.clock++
	x.holder = holder
	x.since = l.clock
}

func (l *Limiter) makeSpare(x *connection) {
	l.setHolder(x, Holder{From: ClientAt(PeerAt(x.conn.RemoteAddr().String()))})
}

// drop closes a connection, and ends its request. The server notices that.
func (l *Limiter) drop(x *connection) {
	delete(l.open, x.conn)
	l.makeSpare(x)
	x.cancel()
	socket := x.conn
	if encrypted, ok := socket.(*tls.Conn); ok {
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
	if l.open[x.conn] != x {
		return
	}
	l.setHolder(x, holder)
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
	x := l.open[conn]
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
