package transport

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/yamux"
	"golang.org/x/time/rate"
)

// newMux starts yamux on c. It keeps the default window of 256 KiB, so that a stream cannot queue
// much data ahead of the others. Transfers that need more use bulk connections.
func newMux(c io.ReadWriteCloser, client bool) (*yamux.Session, error) {
	config := yamux.DefaultConfig()
	config.AcceptBacklog = maxStreams / 2
	config.EnableKeepAlive = false // see keepAlive
	config.ConnectionWriteTimeout = time.Minute
	config.StreamOpenTimeout = 0
	config.StreamCloseTimeout = 10 * time.Second
	config.LogOutput = io.Discard
	if client {
		return yamux.Client(c, config)
	}
	return yamux.Server(c, config)
}

// The frame header is version[1] type[1] flags[2] stream[4] length[4], according to spec.md in
// the yamux repository. Only data frames have a body.
const (
	frameHeaderLen = 12
	frameData      = 0
	framePing      = 2
	flagACK        = 2
)

// isPong reports whether a frame answers a ping.
func isPong(header []byte) bool {
	return header[1] == framePing && binary.BigEndian.Uint16(header[2:])&flagACK != 0
}

func frameBodyLen(header []byte) int64 {
	if header[1] != frameData {
		return 0
	}
	return int64(binary.BigEndian.Uint32(header[8:]))
}

var errFlood = errors.New("the other machine sent too many requests")

// frameConn is the connection below yamux. It records activity for the keepalive, sends each frame
// in one write, and limits incoming pings, for each of which yamux would start a goroutine. It
// supports one reader and one writer.
type frameConn struct {
	conn                io.ReadWriteCloser
	lastRead, lastWrite atomicTime
	pongs               chan struct{} // signalled when either side has answered a ping

	in     *bufio.Reader
	unread int64 // bytes left in the incoming frame
	pings  *rate.Limiter

	out []byte // a header that is waiting for its body
}

func newFrameConn(c io.ReadWriteCloser) *frameConn {
	f := &frameConn{conn: c, in: bufio.NewReader(c), pings: rate.NewLimiter(10, 100), pongs: make(chan struct{}, 1)}
	f.lastRead.touch()
	f.lastWrite.touch()
	return f
}

func (f *frameConn) Read(b []byte) (int, error) {
	if f.unread == 0 {
		header, err := f.in.Peek(frameHeaderLen)
		if err != nil {
			return 0, err
		}
		if header[1] == framePing && !f.pings.Allow() {
			return 0, errFlood
		}
		f.unread = frameHeaderLen + frameBodyLen(header)
	}
	n, err := f.in.Read(b[:min(int64(len(b)), f.unread)])
	f.unread -= int64(n)
	if n > 0 {
		f.lastRead.touch()
	}
	return n, err
}

// Write relies on yamux passing each header and each body in one call.
func (f *frameConn) Write(b []byte) (int, error) {
	f.out = append(f.out, b...)
	if len(f.out) == frameHeaderLen && frameBodyLen(f.out) > 0 {
		return len(b), nil
	}
	pong := isPong(f.out)
	_, err := f.conn.Write(f.out)
	f.out = f.out[:0]
	if err != nil {
		return 0, err
	}
	f.lastWrite.touch()
	if pong {
		f.notePong()
	}
	return len(b), nil
}

func (f *frameConn) notePong() {
	select {
	case f.pongs <- struct{}{}:
	default:
	}
}

func (f *frameConn) Close() error { return f.conn.Close() }

// atomicTime is a monotonic time that is safe for concurrent use.
type atomicTime struct{ sinceStart atomic.Int64 }

var processStart = time.Now()

func (t *atomicTime) touch()          { t.sinceStart.Store(int64(time.Since(processStart))) }
func (t *atomicTime) load() time.Time { return processStart.Add(time.Duration(t.sinceStart.Load())) }

// maxFrameBody is the most that a stream sends before the other streams get a turn.
const maxFrameBody = 32<<10 - frameHeaderLen

// stream gives a yamux stream the Close semantics of net.Conn. The library's own Close can block,
// and does not interrupt Read.
type stream struct {
	*yamux.Stream
	used   func()     // called when data passes
	mu     sync.Mutex // orders deadline changes with Close
	closed atomic.Bool
}

func (s *stream) Read(b []byte) (int, error) {
	n, err := s.Stream.Read(b)
	if n > 0 {
		s.used()
	}
	if s.closed.Load() {
		return 0, net.ErrClosed
	}
	return n, err
}

func (s *stream) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		if s.closed.Load() {
			return written, net.ErrClosed
		}
		s.used()
		var n int
		n, err = s.Stream.Write(b[written:min(len(b), written+maxFrameBody)])
		written += n
	}
	return written, err
}

func (s *stream) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

func (s *stream) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed.Load() {
		return net.ErrClosed
	}
	return s.Stream.SetReadDeadline(t)
}

func (s *stream) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed.Store(true)
	go s.Stream.Close() // returns when the session ends, at the latest
	return s.Stream.SetDeadline(processStart)
}
