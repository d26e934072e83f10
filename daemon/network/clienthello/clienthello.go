// Package clienthello reads the first message of a TLS connection without answering it, so that one port can serve
// several protocols, and a relay can route what it cannot decrypt.
package clienthello

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"time"
)

// MaxSize limits the bytes that are read. A browser sends about 2 KiB.
const MaxSize = 16 << 10

// ErrPlainHTTP means that the client has begun a GET request without TLS.
var ErrPlainHTTP = errors.New("plain HTTP instead of TLS")

// Hello is what a client asks for. Nothing in it is authenticated.
type Hello struct {
	// ServerName is the SNI in lower case, or empty.
	ServerName string
	// Protocols are the ALPN names on offer.
	Protocols []string
}

// IsLockstep reports whether the client offers any version of one of Lockstep's own protocols.
func (h Hello) IsLockstep() bool {
	return slices.ContainsFunc(h.Protocols, func(p string) bool { return strings.HasPrefix(p, "lockstep-") })
}

// IsACME reports whether the client asks for the TLS-ALPN challenge of RFC 8737.
func (h Hello) IsACME() bool { return slices.Equal(h.Protocols, []string{"acme-tls/1"}) }

// Peek waits up to timeout for a ClientHello on c. It returns a connection that reads c from its first byte again.
// It never writes to c or closes it. With ErrPlainHTTP it returns the connection too, and the timeout still runs.
func Peek(c net.Conn, timeout time.Duration) (Hello, net.Conn, error) {
	if err := c.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return Hello{}, nil, err
	}
	var seen bytes.Buffer
	hello, err := readHello(io.TeeReader(c, &seen))
	again := &rewound{Conn: c, from: io.MultiReader(&seen, c)}
	if bytes.HasPrefix(seen.Bytes(), []byte("GET /")) {
		return Hello{}, again, ErrPlainHTTP
	}
	if err != nil {
		return Hello{}, nil, err
	}
	if err := c.SetReadDeadline(time.Time{}); err != nil {
		return Hello{}, nil, err
	}
	return hello, again, nil
}

type rewound struct {
	net.Conn
	from io.Reader
}

func (r *rewound) Read(b []byte) (int, error) { return r.from.Read(b) }
