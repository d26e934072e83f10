package raftnet

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// trackedStream wraps a stream layer to validate incoming data and enforce per-peer limits. It
// also closes all connections on Close, which Raft's transport does not.
type trackedStream struct {
	raft.StreamLayer
	intake *Intake

	mu    sync.Mutex                // guards the fields below and trackedConn.large
	conns map[*trackedConn]struct{} // nil after Close
	large map[any]int               // number of large requests in memory per sender
}

// maxLarge limits the large requests from one peer that are in memory at once. A leader sends
// one at a time, but may resend it while an abandoned copy is still being processed.
const maxLarge = 4

var errTooManyLarge = fmt.Errorf("bad message: more than %d large requests at once", maxLarge)

func trackStream(s raft.StreamLayer, in *Intake) *trackedStream {
	return &trackedStream{StreamLayer: s, intake: in, conns: map[*trackedConn]struct{}{}, large: map[any]int{}}
}

// Accept implements net.Listener.
func (s *trackedStream) Accept() (net.Conn, error) {
	for {
		c, err := s.StreamLayer.Accept()
		if err == nil && s.atConnLimit(c) {
			_ = c.Close()
			continue
		}
		return s.track(c, err, false)
	}
}

// maxConnsPerPeer limits the open connections of one peer. Raft holds a connection and its
// buffers until it has responded, even if the peer has hung up, and it does not respond while
// it installs a snapshot. During that time a leader abandons one connection per rpcTimeout, and
// a candidate one every few seconds.
const maxConnsPerPeer = 128

// atConnLimit reports whether c's peer has reached maxConnsPerPeer.
func (s *trackedStream) atConnLimit(c net.Conn) bool {
	from, n := sender(c), 0
	s.mu.Lock()
	defer s.mu.Unlock()
	for t := range s.conns {
		if t.from == from {
			n++
		}
	}
	return n >= maxConnsPerPeer
}

// Dial implements raft.StreamLayer.
func (s *trackedStream) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := s.StreamLayer.Dial(a, timeout)
	return s.track(c, err, true)
}

// track wraps and registers c. Dialled connections receive responses and accepted ones receive
// requests.
func (s *trackedStream) track(c net.Conn, err error, dialled bool) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	t := &trackedConn{Conn: c, from: sender(c), stream: s, dialled: dialled, validator: newStreamValidator(dialled)}
	s.mu.Lock()
	open := s.conns != nil
	if open {
		s.conns[t] = struct{}{}
	}
	s.mu.Unlock()
	if !open {
		return nil, errors.Join(net.ErrClosed, c.Close())
	}
	return t, nil
}

// Close closes the listener and every connection.
func (s *trackedStream) Close() error {
	err := s.StreamLayer.Close()
	s.mu.Lock()
	conns := s.conns
	s.conns = nil
	s.mu.Unlock()
	for c := range conns {
		// Unsent data no longer matters.
		_ = c.Conn.Close()
	}
	return err
}

type trackedConn struct {
	net.Conn
	from       any // see sender
	stream     *trackedStream
	validator  *streamValidator // used only by Read
	err        error            // sticky validation error
	large      bool             // a large request has been read, at least in part, and not yet answered
	dialled    bool
	unanswered atomic.Int64 // bytes read since the last write

	deadlineMu                  sync.Mutex
	readDeadline, writeDeadline time.Time // zero if there is none
}

// Read implements net.Conn. It returns only validated bytes, and fails permanently at the first
// invalid one.
func (c *trackedConn) Read(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.Conn.Read(p)
	if n, c.err = c.validator.check(p[:n]); c.err != nil {
		return n, c.err
	}
	if !c.dialled && n > 0 && c.unanswered.Add(int64(n)) > heartbeatSize {
		c.stream.intake.add(n)
	}
	if c.validator.large() && !c.acquireLarge() {
		c.err = errTooManyLarge
		return 0, c.err
	}
	return n, err
}

// Write implements net.Conn. On an accepted connection a write is a response, so it releases
// the large-request slot.
func (c *trackedConn) Write(p []byte) (int, error) {
	c.stream.mu.Lock()
	c.releaseLarge()
	c.stream.mu.Unlock()
	c.unanswered.Store(0)
	written := 0
	for piece := range slices.Chunk(p, writePiece) {
		n, err := c.Conn.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
		if n == writePiece {
			c.extendDeadlines()
		}
	}
	return written, nil
}

// writePiece is the number of bytes that a request must send to get more time.
const writePiece = 32 << 10

// extendDeadlines gives a request that is making progress another rpcTimeout. Raft sets one deadline for
// all of it, and would send a batch that is too large for the line again and again.
func (c *trackedConn) extendDeadlines() {
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()
	next := time.Now().Add(rpcTimeout)
	// The next read or write reports a broken connection.
	if !c.readDeadline.IsZero() && c.readDeadline.Before(next) {
		_ = c.Conn.SetReadDeadline(next)
	}
	if !c.writeDeadline.IsZero() && c.writeDeadline.Before(next) {
		_ = c.Conn.SetWriteDeadline(next)
	}
}

// SetDeadline implements net.Conn.
func (c *trackedConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *trackedConn) SetReadDeadline(t time.Time) error {
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()
	c.readDeadline = t
	return c.Conn.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (c *trackedConn) SetWriteDeadline(t time.Time) error {
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()
	c.writeDeadline = t
	return c.Conn.SetWriteDeadline(t)
}

// acquireLarge takes one of the peer's large-request slots, unless c already has one. It
// reports false if none is free.
func (c *trackedConn) acquireLarge() bool {
	s := c.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.large {
		return true
	}
	if s.large[c.from] == maxLarge {
		return false
	}
	s.large[c.from]++
	c.large = true
	return true
}

// releaseLarge frees c's large-request slot, if any. The caller must hold c.stream.mu.
func (c *trackedConn) releaseLarge() {
	if !c.large {
		return
	}
	c.large = false
	c.stream.large[c.from]--
	if c.stream.large[c.from] == 0 {
		delete(c.stream.large, c.from)
	}
}

// sender returns the key for per-peer limits: the remote node's ID if c provides it, and c
// itself otherwise.
func sender(c net.Conn) any {
	if n, ok := c.(interface{ Node() id.Node }); ok {
		return n.Node()
	}
	return c
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.stream.mu.Lock()
	delete(c.stream.conns, c)
	c.releaseLarge()
	c.stream.mu.Unlock()
	return c.Conn.Close()
}
