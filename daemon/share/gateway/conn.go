package gateway

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
)

const (
	maxHeaderLines = 128
	// headerStep is how much of a header is read between two checks of maxHeaderLines.
	headerStep = 1 << 10
)

var errTooManyLines = errors.New("the header has too many lines")

// waitingConn is a connection from which nothing is read before its turn.
type waitingConn struct {
	net.Conn
	awaitTurn   func() error // returns at once after the first call
	stopWaiting func()
}

func (c *waitingConn) Close() error {
	c.stopWaiting()
	return c.Conn.Close()
}

func (c *waitingConn) Read(p []byte) (int, error) {
	if err := c.awaitTurn(); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// headerConn limits the lines of each request's header. net/http limits only its bytes, and a header of tiny fields
// takes many times its size in memory. The first Read includes the handshake.
type headerConn struct {
	*tls.Conn
	pastHeader atomic.Bool
	lines      atomic.Int64
}

// track must be told what http.Server.ConnState is.
func (c *headerConn) track(state http.ConnState) {
	c.pastHeader.Store(state == http.StateActive)
	c.lines.Store(0)
}

func (c *headerConn) Read(p []byte) (int, error) {
	if c.pastHeader.Load() {
		return c.Conn.Read(p)
	}
	// Only a call for more shows that the lines so far were the header's, and not the body's.
	if c.lines.Load() > maxHeaderLines {
		return 0, errTooManyLines
	}
	n, err := c.Conn.Read(p[:min(len(p), headerStep)])
	c.lines.Add(int64(bytes.Count(p[:n], []byte("\n"))))
	return n, err
}
