package protocol

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

const (
	// pingInterval is the time between pings. It is fixed, so that the timing of pings tells the other end nothing
	// about what else this machine is doing. It must stay well below the idleTimeout of every release, or the other
	// end would close healthy connections.
	pingInterval = 8 * slowclock.Period
	// idleTimeout ends a connection on which nothing arrives.
	idleTimeout = 35 * time.Second
	// stallTimeout ends a connection on which a single write, of about writePiece bytes, stays blocked for this long.
	// idleTimeout would not catch a peer that keeps pinging but has stopped reading.
	stallTimeout = 5 * time.Minute
	writePiece   = 64 << 10
	// recordSize is the most that fits in one TLS record.
	recordSize = 16 << 10
)

// Limits holds the bandwidth limits for content. The zero value is unlimited.
type Limits struct{ Up, Down peers.Limit }

// link is one end of a connection. It sends pings, and notices when the other end is gone. One
// goroutine at a time may receive, and any number may send.
type link struct {
	conn net.Conn
	// ctx ends when the link is closed, with the reason as its cause.
	ctx     context.Context
	close   context.CancelCauseFunc
	workers sync.WaitGroup
	traffic *traffic

	// in is shared by the readHeaders goroutine and the receiver (the caller of next), which take turns. readHeaders
	// reads a header, sends it on headers and waits. The receiver then reads the payload from in, and signals consumed
	// to hand in back.
	in       *bufio.Reader
	headers  chan header
	consumed chan struct{}

	// writing is a lock for the fields below: send to it to lock, and receive from it to unlock. It may be held for as
	// long as a slow write takes.
	writing chan struct{}
	out     *bufio.Writer
	speed   speedometer
}

// newLink takes over conn until ctx is done or the link is closed. It reads at most budget bytes.
func newLink(ctx context.Context, conn net.Conn, budget int64) *link {
	timed := timedConn{conn, new(traffic)}
	l := &link{
		traffic:  timed.traffic,
		conn:     conn,
		in:       bufio.NewReader(io.LimitReader(timed, budget)),
		out:      bufio.NewWriterSize(timed, recordSize),
		headers:  make(chan header),
		consumed: make(chan struct{}, 1),
		writing:  make(chan struct{}, 1),
	}
	l.ctx, l.close = context.WithCancelCause(ctx)
	context.AfterFunc(l.ctx, func() { _ = conn.Close() })
	l.workers.Go(func() { l.close(l.readHeaders()) })
	l.workers.Go(func() { l.close(l.ping()) })
	return l
}

// err returns why the link was closed, or nil.
func (l *link) err() error { return context.Cause(l.ctx) }

func (l *link) ping() error {
	for {
		// Do not use slowclock.After here. It can wait half an interval longer than asked, and the gap between two
		// pings would then exceed the other end's idleTimeout.
		due := slowclock.Next(time.Now(), pingInterval)
		select {
		case <-l.ctx.Done():
			return nil
		case <-time.After(time.Until(due)):
		}
		if err := l.send(kindPing, nil); err != nil {
			return err
		}
	}
}

// readHeaders reads the header of each frame, and hands it to the caller of next. It discards pings and frames of
// unknown kinds, so that newer releases can add kinds. Unknown requests are passed on, because the guest is waiting
// for an answer and must be told Unsupported.
func (l *link) readHeaders() error {
	var b [headerSize]byte
	for {
		if _, err := io.ReadFull(l.in, b[:]); err != nil {
			return lost(err)
		}
		h, err := decodeHeader(b)
		if err != nil {
			return err
		}
		_, known := h.kind.limit()
		ignored := !known && !h.kind.isRequest()
		if ignored || h.kind == kindPing {
			if _, err := l.in.Discard(h.sent); err != nil {
				return lost(err)
			}
			continue
		}
		select {
		case l.headers <- h:
		case <-l.ctx.Done():
			return nil
		}
		select {
		case <-l.consumed:
		case <-l.ctx.Done():
			return nil
		}
	}
}

// lost wraps the error of a failed read. It replaces io.EOF with io.ErrUnexpectedEOF, because callers would mistake
// io.EOF for the normal end of an upload.
func lost(err error) error {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("connection lost: %w", err)
}

// next waits for a frame. The caller must pass its header to payload or skip, or close the link.
func (l *link) next(ctx context.Context) (header, error) {
	defer l.traffic.wait()()
	select {
	case h := <-l.headers:
		return h, nil
	case <-l.ctx.Done():
		return header{}, l.err()
	case <-ctx.Done():
		return header{}, context.Cause(ctx)
	}
}

// payload reads and decompresses the payload that follows h, using buf if buf is large enough. Any failure closes the
// link.
func (l *link) payload(h header, buf []byte, down peers.Limit) ([]byte, error) {
	if cap(buf) < h.size {
		buf = make([]byte, h.size)
	}
	buf = buf[:h.size]
	if !h.kind.isContent() {
		down = peers.Limit{}
	}
	if err := l.readPayload(h, buf, down); err != nil {
		l.close(err)
		return nil, l.err()
	}
	l.consumed <- struct{}{}
	return buf, nil
}

func (l *link) readPayload(h header, out []byte, down peers.Limit) error {
	if h.sent == h.size {
		return l.fill(out, down)
	}
	packed := make([]byte, h.sent)
	if err := l.fill(packed, down); err != nil {
		return err
	}
	return unpackPayload(out, packed)
}

func (l *link) fill(b []byte, down peers.Limit) error {
	for len(b) > 0 {
		n, err := down.Take(l.ctx, len(b))
		if err != nil {
			return err
		}
		done := l.traffic.wait()
		_, err = io.ReadFull(l.in, b[:n])
		done()
		if err != nil {
			return lost(err)
		}
		b = b[n:]
	}
	return nil
}

// skip discards the payload of h.
func (l *link) skip(h header) error {
	if _, err := l.in.Discard(h.sent); err != nil {
		l.close(lost(err))
		return l.err()
	}
	l.consumed <- struct{}{}
	return nil
}

// send writes a frame that is not content, and everything that was queued before.
func (l *link) send(k kind, payload []byte) error {
	if err := l.queue(k, payload, peers.Limit{}); err != nil {
		return err
	}
	return l.flush()
}

func (l *link) flush() error {
	l.writing <- struct{}{}
	defer func() { <-l.writing }()
	return l.out.Flush()
}

// queue writes a frame, whose end may stay in a buffer until the next send or flush.
func (l *link) queue(k kind, payload []byte, up peers.Limit) error {
	return l.queueSized(k, payload, len(payload), up)
}

// queueSized is like queue, but takes the uncompressed size of the payload separately. If payload is shorter than
// size, it is already compressed and is sent as it is.
func (l *link) queueSized(k kind, payload []byte, size int, up peers.Limit) error {
	if limit, _ := k.limit(); size > limit {
		return fmt.Errorf("frame of kind %d is too large: %d bytes", k, size)
	}
	l.writing <- struct{}{}
	defer func() { <-l.writing }()
	h := header{kind: k, size: size}
	if len(payload) == size && k.mayCompress() && !l.speed.fast && !chunks.LooksIncompressible(payload) {
		if packed, ok := chunks.Compress(payload); ok {
			payload = packed
		}
	}
	h.sent = len(payload)
	started := time.Now()
	if _, err := l.out.Write(h.appendTo(l.out.AvailableBuffer())); err != nil {
		return err
	}
	for len(payload) > 0 {
		n, err := up.Take(l.ctx, min(len(payload), writePiece))
		if err != nil {
			return err
		}
		if _, err := l.out.Write(payload[:n]); err != nil {
			return err
		}
		// Under a low bandwidth limit, the buffer could take so long to fill that the other end would hear nothing and
		// time out. So flush each piece.
		if up.IsSet() {
			if err := l.out.Flush(); err != nil {
				return err
			}
		}
		payload = payload[n:]
	}
	l.speed.add(h.sent, time.Since(started))
	return nil
}

const (
	// speedWindow is the number of bytes over which the speed is measured. It must be enough to fill the socket's
	// buffer, because until then writes return at once and even a slow network looks fast.
	speedWindow = 4 << 20
	// fastLink is the rate in bytes per second above which compressing takes longer than sending.
	fastLink = 100 << 20
)

// speedometer estimates the speed of the network from how long writes take. It sets fast if the network is so quick
// that compressing a payload would take longer than sending it uncompressed.
type speedometer struct {
	fast  bool
	bytes int
	took  time.Duration
}

func (s *speedometer) add(bytes int, took time.Duration) {
	s.bytes += bytes
	s.took += took
	slow := s.took.Seconds() > float64(speedWindow)/fastLink
	if slow || s.bytes >= speedWindow {
		*s = speedometer{fast: float64(s.bytes) > fastLink*s.took.Seconds()}
	}
}

// timedConn renews the deadline for each read and write, so that only a lack of progress is a timeout.
type timedConn struct {
	conn    net.Conn
	traffic *traffic
}

func (c timedConn) Read(b []byte) (int, error) {
	_ = c.conn.SetReadDeadline(time.Now().Add(idleTimeout))
	n, err := c.conn.Read(b)
	c.traffic.bytes.Add(int64(n))
	return n, err
}

func (c timedConn) Write(b []byte) (int, error) {
	_ = c.conn.SetWriteDeadline(time.Now().Add(stallTimeout))
	defer c.traffic.wait()()
	n, err := c.conn.Write(b)
	c.traffic.bytes.Add(int64(n))
	return n, err
}
