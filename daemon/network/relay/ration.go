package relay

import (
	"io"
	"net"

	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

const (
	// handshakeRation has room for a ClientHello and a node's certificate.
	handshakeRation = clienthello.MaxSize + 4<<10
	// maxRecord is the most data in a TLS record, and recordOverhead is ample for the rest of it.
	maxRecord      = 16 << 10
	recordOverhead = 512
)

// rationed is a node's TLS connection. It fails if TLS consumes much more than it is asked for. Package tls
// would otherwise buffer 256 KiB of an unfinished handshake message, even long after the handshake.
type rationed struct {
	*transport.Conn
	ration *io.LimitedReader
}

func acceptRationed(s *socket, identity *transport.Identity) (rationed, error) {
	ration := &io.LimitedReader{R: s.stream, N: handshakeRation}
	c, err := transport.AcceptKey(s.ctx, readingFrom{Conn: s.stream, from: ration}, identity, transport.ProtoRelay)
	return rationed{Conn: c, ration: ration}, err
}

// Read needs room for the next record. Calls must not overlap.
func (r rationed) Read(b []byte) (int, error) {
	r.ration.N = int64(min(len(b), maxRecord) + recordOverhead)
	return r.Conn.Read(b)
}

type readingFrom struct {
	net.Conn
	from io.Reader
}

func (r readingFrom) Read(b []byte) (int, error) { return r.from.Read(b) }
