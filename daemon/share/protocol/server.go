package protocol

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// Limits for a stranger, which is a caller whose key has no active share. A stranger must send its request within
	// strangerWait, and is disconnected after strangerTime. At most strangerBytes are read from it. That is more than
	// the small Accept and Prove requests need, so that the sender of any other request can finish writing it and then
	// read the refusal.
	strangerWait  = 10 * time.Second
	strangerTime  = 30 * time.Second
	strangerBytes = 64 << 10
	// lingerTime is how long a connection stays open after the member's last answer. Closing it at once with unread
	// input would send a TCP reset, which could make the guest lose that answer.
	lingerTime = 2 * time.Second
)

// ServeOptions configures Serve. The zero value treats every key as a guest.
type ServeOptions struct {
	// Admit is called for each new connection with the caller's key. If the key is a guest's, Admit returns a context
	// that ends when the guest loses its access. The context's cause is the error to send to the guest. For any other
	// key, Admit returns the error to send. The connection can then be used for a single Accept or Prove request at
	// most.
	Admit func(key id.Node) (context.Context, error)
	// MayCommit is called before a guest's commit request is read or given any memory, and only after the guest's
	// previous commit has ended. It may block to throttle the guest. If it returns an error, the commit fails with
	// that error. It may be nil.
	MayCommit func(ctx context.Context, guest id.Node) error
	// Told handles Client.Tell, and is called only with conditions that this version knows. It may block. Its error is
	// the answer to the call. If Told is nil, the call is refused as Unsupported.
	Told func(ctx context.Context, guest id.Node, c Condition) error
	// Prove answers a stranger's challenge; see Secret.Answer. Recall handles Client.Recall. Both may block. If either
	// is nil, its call is refused as Unsupported.
	Prove  func(ctx context.Context, caller id.Node, challenge Proof) (Proof, error)
	Recall func(ctx context.Context, guest id.Node, cursor Cursor) error
	// Supply answers Client.Supply. It may wait. If it is nil, the call is unsupported.
	Supply func(ctx context.Context, guest id.Node, version VersionRef, content io.Reader) error
	Limits Limits
	// Failed is told of each call that fails, and of each guest that breaks the protocol. It may be nil.
	Failed func(key id.Node, err error)
}

// Serve accepts connections from a transport's guest listener. It passes each call to the Owner that the function
// owner returns for the caller's key. If a call fails, the guest receives only the *Refusal that the error wraps, or
// else ErrUnavailable. When ctx is done, Serve closes the listener, waits for all calls to return, and returns nil.
func Serve(ctx context.Context, listener net.Listener, owner func(guest id.Node) Owner, o ServeOptions) error {
	s := &server{opts: o, owner: owner, room: newRoom()}
	var connections sync.WaitGroup
	defer connections.Wait()
	serving, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(serving, func() { _ = listener.Close() })
	for {
		conn, err := listener.Accept()
		if err != nil && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("serve guests: %w", err)
		}
		key, ok := transport.NodeOf(conn)
		if !ok {
			_ = conn.Close()
			continue
		}
		connections.Go(func() { s.serve(serving, conn, key) })
	}
}

type server struct {
	opts  ServeOptions
	owner func(id.Node) Owner
	room  *room
}

func (s *server) admit(key id.Node) (context.Context, error) {
	if s.opts.Admit == nil {
		return context.Background(), nil
	}
	return s.opts.Admit(key)
}

func (s *server) report(key id.Node, err error) {
	if s.opts.Failed != nil {
		s.opts.Failed(key, err)
	}
}

func (s *server) serve(ctx context.Context, conn net.Conn, key id.Node) {
	c := &caller{server: s, key: key}
	access, err := s.admit(key)
	if err == nil {
		c.link = newLink(ctx, conn, math.MaxInt64)
		err = c.serveGuest(access)
	} else {
		c.link = newLink(ctx, conn, strangerBytes)
		err = c.serveStranger(err)
	}
	if errors.Is(err, ErrMalformed) || errors.Is(err, errTooSlow) {
		s.report(key, err)
	}
	c.link.close(net.ErrClosed)
	c.link.workers.Wait()
}

// caller is the member's end of one connection.
type caller struct {
	server *server
	key    id.Node
	link   *link
}

// closeAfter closes the link in d, unless the timer is stopped.
func (c *caller) closeAfter(d time.Duration) *time.Timer {
	return time.AfterFunc(d, func() { c.link.close(context.DeadlineExceeded) })
}

// serveStranger answers a single request from a caller that has no active share. It handles Accept and Prove. Any
// other request is answered with the error why, which says why the caller was not admitted.
func (c *caller) serveStranger(why error) error {
	defer c.closeAfter(strangerTime).Stop()
	waiting := c.closeAfter(strangerWait)
	defer waiting.Stop()
	h, err := c.link.next(c.link.ctx)
	if err != nil {
		return err
	}
	switch h.kind {
	case kindAccept:
		var request acceptRequest
		if err := c.readRequest(h, &request); err != nil {
			return err
		}
		waiting.Stop()
		err = c.answer(c.accept(c.link.ctx, request))
	case kindProve:
		var request proveRequest
		if err := c.readRequest(h, &request); err != nil {
			return err
		}
		waiting.Stop()
		err = c.answer(c.prove(c.link.ctx, request))
	default:
		err = c.link.send(kindResult, encode(failure(why)))
		defer c.closeAfter(lingerTime).Stop()
		_ = c.link.skip(h)
	}
	c.linger()
	return err
}

// linger discards what arrives until the other end hangs up, or for lingerTime.
func (c *caller) linger() {
	defer c.closeAfter(lingerTime).Stop()
	for {
		h, err := c.link.next(c.link.ctx)
		if err != nil || c.link.skip(h) != nil {
			return
		}
	}
}

// serveGuest answers one call after another, until the connection or the guest's access ends.
func (c *caller) serveGuest(access context.Context) error {
	seat := c.server.room.enter(c.key, c.link)
	defer seat.leave()
	ctx, cancel := context.WithCancelCause(c.link.ctx)
	defer cancel(nil)
	defer context.AfterFunc(access, func() {
		cancel(context.Cause(access))
		// Canceling ctx does not interrupt a call that is blocked on the network, so close the connection too, after
		// leaving time to send the reason.
		c.closeAfter(lingerTime)
	})()
	for {
		h, err := c.link.next(c.link.ctx)
		switch {
		case err != nil:
		case h.kind.isRequest():
			err = c.serveCall(ctx, seat, h)
		case h.kind == kindContent:
			// This is the rest of an upload whose call was answered early, for example with a refusal.
			err = c.link.skip(h)
		default:
			err = unexpected(h.kind)
		}
		if err != nil {
			return err
		}
	}
}

// serveCall answers the request that h begins. An error ends the connection.
func (c *caller) serveCall(ctx context.Context, seat *seat, h header) error {
	r, err := c.run(ctx, seat, h)
	if err := c.link.err(); err != nil {
		return err
	}
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return c.answer(r, err)
}

func (c *caller) answer(r result, err error) error {
	if err != nil {
		c.server.report(c.key, err)
		r = failure(err)
	}
	return c.link.send(kindResult, encode(r))
}

// run waits until the resources for a call are free, reads the request that follows h, and performs the call.
func (c *caller) run(ctx context.Context, seat *seat, h header) (result, error) {
	release, err := seat.reserve(ctx, h, c.mayCommit)
	if err != nil {
		_ = c.link.skip(h)
		return result{}, err
	}
	defer release()
	switch h.kind {
	case kindAccept:
		var request acceptRequest
		if err := c.readRequest(h, &request); err != nil {
			return result{}, err
		}
		return c.accept(ctx, request)
	case kindFollow:
		return result{}, c.follow(ctx, h)
	case kindRead:
		return result{}, c.read(ctx, h)
	case kindCommit:
		return c.commit(ctx, h)
	case kindTell:
		return result{}, c.tell(ctx, h)
	case kindRecall:
		return result{}, c.recall(ctx, h)
	case kindSupply:
		return result{}, c.supply(ctx, h)
	}
	_ = c.link.skip(h)
	return result{}, &Refusal{Code: Unsupported}
}

func (c *caller) mayCommit(ctx context.Context) error {
	if c.server.opts.MayCommit == nil {
		return nil
	}
	return c.server.opts.MayCommit(ctx, c.key)
}

// readRequest decodes the payload of h into request.
func (c *caller) readRequest(h header, request any) error {
	payload, err := c.link.payload(h, nil, c.server.opts.Limits.Down)
	if err != nil {
		return err
	}
	maxList := maxShortList
	if h.kind == kindCommit {
		maxList = MaxList
	}
	if err := decode(payload, request, maxList); err != nil {
		return fmt.Errorf("%w: %w", err, &Refusal{Code: Invalid})
	}
	return nil
}

func (c *caller) accept(ctx context.Context, request acceptRequest) (result, error) {
	grant, err := c.server.owner(c.key).Accept(ctx, request.Secret)
	return result{Grant: &grant}, err
}

func (c *caller) follow(ctx context.Context, h header) error {
	var request followRequest
	if err := c.readRequest(h, &request); err != nil {
		return err
	}
	return c.server.owner(c.key).Follow(ctx, request.After, func(item Item) error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		return c.link.send(encodeItem(item))
	})
}

func (c *caller) read(ctx context.Context, h header) error {
	var request readRequest
	if err := c.readRequest(h, &request); err != nil {
		return err
	}
	w := partWriter{link: c.link, up: c.server.opts.Limits.Up}
	return w.answer(ctx, c.server.owner(c.key), request.Parts)
}

func (c *caller) commit(ctx context.Context, h header) (result, error) {
	var save Save
	if err := c.readRequest(h, &save); err != nil {
		return result{}, err
	}
	content := &upload{ctx: ctx, caller: c}
	receipt, err := c.server.owner(c.key).Commit(ctx, save, content)
	return result{Receipt: &receipt}, content.explain(err)
}

// upload reads the content that follows a commit or a supply. It must not be used after the call.
type upload struct {
	ctx    context.Context
	caller *caller
	buf    []byte
	unread []byte
	err    error
}

// explain chooses the error to send to the guest, after a handler has read from u and returned err. If reading the
// upload failed, that failure takes precedence.
func (u *upload) explain(err error) error {
	if u.err != nil && !errors.Is(u.err, io.EOF) && err != nil {
		// The handler may have refused the truncated content as invalid. A refusal is final, whereas the guest should
		// retry an upload that merely broke off.
		return u.err
	}
	return err
}

// Read implements io.Reader.
func (u *upload) Read(b []byte) (int, error) {
	if len(u.unread) == 0 && u.err == nil {
		u.err = u.refill()
	}
	if u.err != nil {
		return 0, u.err
	}
	n := copy(b, u.unread)
	u.unread = u.unread[n:]
	return n, nil
}

func (u *upload) refill() error {
	if err := context.Cause(u.ctx); err != nil {
		return err
	}
	l := u.caller.link
	h, err := l.next(u.ctx)
	if err != nil {
		return err
	}
	if h.kind != kindContent {
		l.close(unexpected(h.kind))
		return l.err()
	}
	if u.buf, err = l.payload(h, u.buf, u.caller.server.opts.Limits.Down); err != nil {
		return err
	}
	if len(u.buf) == 0 {
		return io.EOF
	}
	u.unread = u.buf
	return nil
}
