package connlimit

import (
	"io"
	"net"
)

// Rationed is a connection that seems to end when its ration has been read. It goes below a TLS server, which would
// otherwise buffer and parse handshake messages of up to 256 KiB, even long after the handshake.
type Rationed struct {
	net.Conn
	ration io.LimitedReader
}

// Ration returns c with a first ration of n bytes.
func Ration(c net.Conn, n int64) *Rationed {
	return &Rationed{Conn: c, ration: io.LimitedReader{R: c, N: n}}
}

// Allow replaces what is left of the ration. It must not overlap with Read.
func (r *Rationed) Allow(n int64) { r.ration.N = n }

// Read implements net.Conn. Calls must not overlap.
func (r *Rationed) Read(b []byte) (int, error) { return r.ration.Read(b) }
