package gateway

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	maxHeaderLines = 128
	// maxHeaderCommas is needed because net/http makes a field of each name that Trailer lists.
	maxHeaderCommas = 512
	// headerStep is how much of a header is read between two checks of those limits.
	headerStep = 1 << 10
	// tlsRation has room for a client's part of the handshake, or for the largest record.
	tlsRation = 20 << 10

	useHTTPS = "HTTP/1.0 400 Bad Request\r\n\r\nThis address must begin with https://.\n"
)

var errTooManyFields = errors.New("the header has too many fields")

// limitedListener adds TLS and the limits on what a client sends. Every connection to a Server comes through one.
type limitedListener struct {
	net.Listener
	config *tls.Config // nil for plain HTTP
}

func (l limitedListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if l.config == nil {
		return &headerConn{Conn: socket, socket: socket}, nil
	}
	ration := connlimit.Ration(socket, tlsRation)
	encrypted := tls.Server(ration, l.config)
	if l.config.NextProtos[0] != ProtocolHTTP {
		return encrypted, nil // net/http ends another protocol only if it sees this type
	}
	return &headerConn{Conn: rationedTLS{Conn: encrypted, ration: ration}, socket: socket}, nil
}

// rationedTLS fails if the handshake or one Read consumes more than tlsRation. The first Read includes the handshake.
type rationedTLS struct {
	*tls.Conn
	ration *connlimit.Rationed
}

func (c rationedTLS) Read(p []byte) (int, error) {
	if err := c.HandshakeContext(context.Background()); err != nil { // the header's deadline applies
		if notTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok && notTLS.Conn != nil {
			_, _ = io.WriteString(notTLS.Conn, useHTTPS)
			_ = notTLS.Conn.Close()
		}
		return 0, err
	}
	c.ration.Allow(tlsRation)
	return c.Conn.Read(p)
}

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

// headerConn limits the fields of each request's header. net/http limits only its bytes, and a header of tiny fields
// takes many times its size in memory.
type headerConn struct {
	net.Conn
	socket        net.Conn // below any TLS
	pastHeader    atomic.Bool
	lines, commas atomic.Int64
}

// NetConn lets a connlimit.Limiter close c without waiting for the client.
func (c *headerConn) NetConn() net.Conn { return c.socket }

// CloseWrite lets net/http finish its refusal of an upload that is still arriving.
func (c *headerConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// track must be told what http.Server.ConnState is.
func (c *headerConn) track(state http.ConnState) {
	c.pastHeader.Store(state == http.StateActive)
	c.lines.Store(0)
	c.commas.Store(0)
}

func (c *headerConn) Read(p []byte) (int, error) {
	if c.pastHeader.Load() {
		return c.Conn.Read(p)
	}
	// Only a call for more shows that the lines so far were the header's, and not the body's.
	if c.lines.Load() > maxHeaderLines || c.commas.Load() > maxHeaderCommas {
		return 0, errTooManyFields
	}
	n, err := c.Conn.Read(p[:min(len(p), headerStep)])
	c.lines.Add(int64(bytes.Count(p[:n], []byte("\n"))))
	c.commas.Add(int64(bytes.Count(p[:n], []byte(","))))
	return n, err
}
