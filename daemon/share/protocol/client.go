package protocol

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// maxCalls limits how many calls a Client makes at the same time. Each call needs a connection of its own.
	maxCalls = 8
	// spareTime is how long idle connections stay open. The most recently used one is never closed for being idle, so
	// that sending an edit does not have to wait for a TLS handshake.
	spareTime = time.Minute
)

var (
	// ErrUnreachable means that Dial reached no member.
	ErrUnreachable = errors.New("cannot reach any of the owner's machines")
	// ErrIncompatible means that Dial could connect to no member, and that at least one member answered but does not
	// speak this version of the protocol.
	ErrIncompatible = errors.New("the owner's machine and this one have versions of Lockstep that cannot share folders; upgrade both")
	// ErrUnavailable means that the member cannot answer now, for example because it is behind, is cut
	// off from its cluster or has been removed. Another member may.
	ErrUnavailable = errors.New("the owner's machine cannot answer at present")
)

// Client is a guest's connection to one member. It implements Owner.
type Client struct {
	identity *transport.Identity
	member   id.Node
	address  string
	calls    chan struct{} // has an element for each call in progress

	ctx    context.Context // ends with Close
	cancel context.CancelCauseFunc

	mu     sync.Mutex // guards the fields below
	limits Limits
	idle   []*link // connections that no call is using; the most recently used is last
	trim   *time.Timer
}

var _ Owner = (*Client)(nil)

// Dial tries all addresses of the contacts at once, and returns a Client for the first member that proves to have the
// expected key. ctx limits only the dialing, not the life of the Client. The error matches ErrUnreachable or
// ErrIncompatible.
func Dial(ctx context.Context, identity *transport.Identity, contacts []Contact) (*Client, error) {
	type attempt struct {
		conn    *transport.Conn
		address string
		err     error
	}
	race, stop := context.WithCancel(ctx)
	defer stop()
	attempts := make(chan attempt)
	pending := 0
	for _, contact := range safeContacts(contacts) {
		for _, address := range contact.Addresses {
			pending++
			go func() {
				conn, err := transport.DialKey(race, identity, address, contact.Key, transport.ProtoGuest)
				select {
				case attempts <- attempt{conn, address, err}:
				case <-race.Done():
					if err == nil {
						_ = conn.Close()
					}
				}
			}()
		}
	}
	failed := &dialError{error: ErrUnreachable}
	for range pending {
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", failed, context.Cause(ctx))
		case a := <-attempts:
			wrong, isWrongKey := errors.AsType[*transport.WrongKeyError](a.err)
			switch {
			case a.err == nil:
				return newClient(identity, a.conn, a.address), nil
			case errors.Is(a.err, transport.ErrIncompatible):
				failed.error = ErrIncompatible
			case isWrongKey:
				failed.strangers = append(failed.strangers, Contact{Key: wrong.Got, Addresses: []string{a.address}})
			}
		}
	}
	return nil, failed
}

func newClient(identity *transport.Identity, conn *transport.Conn, address string) *Client {
	c := &Client{identity: identity, member: conn.Node(), address: address, calls: make(chan struct{}, maxCalls)}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.idle = []*link{newLink(c.ctx, conn, math.MaxInt64)}
	c.trim = time.AfterFunc(spareTime, c.closeSpares)
	return c
}

// Member returns the key of the member that c talks to.
func (c *Client) Member() id.Node { return c.member }

// SetLimits applies bandwidth limits to the calls that follow.
func (c *Client) SetLimits(limits Limits) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limits = limits
}

// Close closes all connections, which fails the calls in progress. It always returns nil.
func (c *Client) Close() error {
	c.cancel(net.ErrClosed)
	c.trim.Stop()
	return nil
}

func (c *Client) closeSpares() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.idle) > 1 {
		c.idle[0].close(net.ErrClosed)
		c.idle = slices.Delete(c.idle, 0, 1)
	}
}

// connect returns an unused connection, or makes one.
func (c *Client) connect(ctx context.Context) (*link, Limits, error) {
	c.mu.Lock()
	limits := c.limits
	c.idle = slices.DeleteFunc(c.idle, func(l *link) bool { return l.err() != nil })
	if last := len(c.idle) - 1; last >= 0 {
		l := c.idle[last]
		c.idle = c.idle[:last]
		c.mu.Unlock()
		return l, limits, nil
	}
	c.mu.Unlock()
	if err := context.Cause(c.ctx); err != nil {
		return nil, limits, err
	}
	conn, err := transport.DialKey(ctx, c.identity, c.address, c.member, transport.ProtoGuest)
	if err != nil {
		// Drop err, because its text may quote the certificate of an untrusted machine.
		return nil, limits, ErrUnreachable
	}
	return newLink(c.ctx, conn, math.MaxInt64), limits, nil
}

// call sends a request on a connection of its own, and runs finish for the rest of the call.
func (c *Client) call(ctx context.Context, k kind, request any, finish func(*exchange) error) error {
	select {
	case c.calls <- struct{}{}:
		defer func() { <-c.calls }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	l, limits, err := c.connect(ctx)
	if ctx.Err() != nil && err != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { l.close(context.Cause(ctx)) })
	err = l.send(k, encode(request))
	if err == nil {
		err = finish(&exchange{link: l, limits: limits})
	}
	interrupted := !stop()
	// Reuse the connection only after a successful call. The member treats a key without an active share as a
	// stranger, and hangs up on a stranger after one request. That applies to every Accept, and to some refusals.
	if err != nil || interrupted || k == kindAccept {
		l.close(net.ErrClosed)
	} else {
		c.release(l)
	}
	if err != nil && interrupted {
		return context.Cause(ctx)
	}
	return err
}

func (c *Client) release(l *link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle = append(c.idle, l)
	if len(c.idle) > 1 {
		c.trim.Reset(spareTime)
	}
}

// Accept implements Owner.
func (c *Client) Accept(ctx context.Context, secret Secret) (Grant, error) {
	var grant Grant
	err := c.call(ctx, kindAccept, acceptRequest{secret}, func(x *exchange) error {
		r, err := x.receive(refuseFrames)
		if err != nil {
			return err
		}
		if r.Grant == nil {
			return fmt.Errorf("%w: no grant", ErrMalformed)
		}
		grant = *r.Grant
		return nil
	})
	return grant, err
}

// Follow implements Owner. It never returns nil.
func (c *Client) Follow(ctx context.Context, after Cursor, emit func(Item) error) error {
	return c.call(ctx, kindFollow, followRequest{after}, func(x *exchange) error {
		_, err := x.receive(func(k kind, payload []byte) error {
			item, err := decodeItem(k, payload)
			if err != nil {
				return err
			}
			return emit(item)
		})
		if err != nil {
			return err
		}
		return ErrUnavailable
	})
}

// Read implements Owner. It calls got at most once for each part, and never concurrently.
func (c *Client) Read(ctx context.Context, parts []Part, got func(i int, data []byte) error) error {
	for first := 0; first < len(parts); first += maxShortList {
		some := parts[first:min(first+maxShortList, len(parts))]
		seen := make([]bool, len(some))
		deliver := func(k kind, payload []byte) error {
			end := len(payload) - indexSize
			if k != kindPart || end < 0 {
				return unexpected(k)
			}
			i := int(binary.BigEndian.Uint16(payload[end:]))
			if i >= len(some) || seen[i] {
				return fmt.Errorf("%w: a part that was not asked for", ErrMalformed)
			}
			seen[i] = true
			return got(first+i, payload[:end:end])
		}
		err := c.call(ctx, kindRead, readRequest{some}, func(x *exchange) error {
			defer x.reportProgress(ctx)()
			_, err := x.receive(deliver)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// reportProgress calls peers.NoteProgress for every second in which the connection has carried any bytes, until stop
// is called. It does nothing unless ctx comes from peers.WithProgress.
func (x *exchange) reportProgress(ctx context.Context) (stop func()) {
	if !peers.WantsProgress(ctx) {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() {
		before := x.link.traffic.bytes.Load()
		for ctxutil.Sleep(ctx, time.Second) == nil {
			now := x.link.traffic.bytes.Load()
			if now != before {
				peers.NoteProgress(ctx)
			}
			before = now
		}
	})
	return func() {
		cancel()
		reporter.Wait()
	}
}

// Commit implements Owner. content may be nil. If the member answers before the upload has finished, for example with
// a refusal, the rest of content is not read.
func (c *Client) Commit(ctx context.Context, save Save, content io.Reader) (Receipt, error) {
	var receipt Receipt
	err := c.call(ctx, kindCommit, save, func(x *exchange) error {
		if err := x.upload(content); err != nil {
			return err
		}
		r, err := x.receive(refuseFrames)
		if err != nil {
			return err
		}
		if r.Receipt == nil {
			return fmt.Errorf("%w: no receipt", ErrMalformed)
		}
		receipt = *r.Receipt
		return nil
	})
	return receipt, err
}

// exchange is the guest's end of one call.
type exchange struct {
	link   *link
	limits Limits
	// early is the header of an answer that arrived during the upload.
	early *header
}

func refuseFrames(k kind, _ []byte) error { return unexpected(k) }

// receive passes each frame of the member's answer to handle, until the result frame ends the call. handle must not
// keep the payload, because its buffer may be reused.
func (x *exchange) receive(handle func(kind, []byte) error) (result, error) {
	var buf []byte
	for {
		h, err := x.next()
		if err != nil {
			return result{}, err
		}
		payload, err := x.link.payload(h, buf, x.limits.Down)
		if err != nil {
			return result{}, err
		}
		if h.kind == kindResult {
			return decodeResult(payload)
		}
		if err := handle(h.kind, payload); err != nil {
			return result{}, err
		}
		// Reuse the buffer only for parts. A feed runs indefinitely, and would otherwise hold on to a buffer the size
		// of its largest batch.
		if h.kind == kindPart {
			buf = payload
		}
	}
}

func (x *exchange) next() (header, error) {
	if h := x.early; h != nil {
		x.early = nil
		return *h, nil
	}
	return x.link.next(context.Background())
}

// answered reports whether the member has begun its answer.
func (x *exchange) answered() bool {
	select {
	case h := <-x.link.headers:
		x.early = &h
		return true
	default:
		return false
	}
}

var contentBuffers = sync.Pool{New: func() any { return new([maxContent]byte) }}

// upload sends content until content ends or the member begins to answer. It returns an error only if content cannot
// be read. Write errors are ignored on purpose: the caller goes on to receive, which reports either the broken
// connection or the member's refusal that explains it.
func (x *exchange) upload(content io.Reader) error {
	buf := contentBuffers.Get().(*[maxContent]byte)
	defer contentBuffers.Put(buf)
	for content != nil {
		if x.answered() {
			return nil
		}
		n, err := readSome(content, buf[:])
		if err != nil && err != io.EOF { //nolint:errorlint // a wrapped EOF is a failure
			return fmt.Errorf("read the content to upload: %w", err)
		}
		if err != nil {
			content = nil
		}
		if n > 0 && x.link.queue(kindContent, buf[:n], x.limits.Up) != nil {
			return nil
		}
	}
	_ = x.link.send(kindContent, nil)
	return nil
}

// readSome fills buf unless r ends or fails first. Unlike io.ReadFull, it returns the error of r as it is.
func readSome(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var more int
		more, err = r.Read(buf[n:])
		n += more
	}
	return n, err
}
