package relay

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	// bufferSize is the memory for one direction of a circuit.
	bufferSize = 32 << 10
	// stallTimeout ends a circuit whose receiver takes nothing, and so hides that the sender has gone.
	stallTimeout = 5 * time.Minute
	// lingerTime lets a caller read the node's last bytes, which a TCP reset would discard.
	lingerTime = 2 * time.Second
)

// socket is a connection that the server has accepted.
type socket struct {
	raw net.Conn
	// stream is raw from its first byte for a caller, and the TLS connection for a node.
	stream net.Conn
	from   netip.Addr
	// end closes raw and cancels ctx. It does not block.
	ctx context.Context
	end context.CancelFunc
	// pace counts the bytes written, and fades with each samplePace.
	pace atomic.Int64
}

func newSocket(ctx context.Context, raw net.Conn) *socket {
	limitUnsent(raw)
	s := &socket{raw: raw, from: connlimit.PeerAt(raw.RemoteAddr().String())}
	s.ctx, s.end = context.WithCancel(ctx)
	context.AfterFunc(s.ctx, func() { _ = raw.Close() })
	return s
}

// Close is how a connlimit.Set evicts s. It waits for the descriptor, so that a flood cannot outrun the limit.
func (s *socket) Close() error {
	s.end()
	return s.raw.Close()
}

func (s *socket) network() netip.Prefix { return connlimit.NetworkAt(s.from) }

// Write writes to the stream within stallTimeout.
func (s *socket) Write(b []byte) (int, error) {
	if err := s.raw.SetWriteDeadline(time.Now().Add(stallTimeout)); err != nil {
		return 0, err
	}
	n, err := s.stream.Write(b)
	s.pace.Add(int64(n))
	return n, err
}

func (s *socket) samplePace() int64 {
	pace := s.pace.Load()
	s.pace.Add(-pace / paceIntervals)
	return pace
}

// discardOnClose keeps the kernel from holding on to undelivered data after s is closed.
func (s *socket) discardOnClose() {
	if tcp, ok := s.raw.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
}

// copyFrom passes on all that source sends, and then its end. The ends of the circuit detect any truncation.
func (s *socket) copyFrom(source *socket) {
	_, _ = io.CopyBuffer(s, source.stream, make([]byte, bufferSize))
	if tcp, ok := s.raw.(interface{ CloseWrite() error }); ok {
		_ = tcp.CloseWrite()
	}
}

// run copies in both directions until the node has finished, or the caller is ended.
func (c circuit) run() {
	callerDone := make(chan struct{})
	go func() {
		defer close(callerDone)
		c.node.copyFrom(c.caller)
		_, _ = io.Copy(io.Discard, c.caller.stream)
	}()
	c.caller.copyFrom(c.node)
	linger := time.AfterFunc(lingerTime, c.caller.end)
	defer linger.Stop()
	<-callerDone
}
