package relay

import (
	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	// handshakeRation has room for a ClientHello and a node's certificate.
	handshakeRation = clienthello.MaxSize + 4<<10
	// maxRecord is the most data in a TLS record, and recordOverhead is ample for the rest of it.
	maxRecord      = 16 << 10
	recordOverhead = 512
)

// rationed is a node's TLS connection. It fails if TLS consumes much more than it is asked for.
type rationed struct {
	*transport.Conn
	ration *connlimit.Rationed
}

func acceptRationed(s *socket, identity *transport.Identity) (rationed, error) {
	ration := connlimit.Ration(s.stream, handshakeRation)
	c, err := transport.AcceptKey(s.ctx, ration, identity, transport.ProtoRelay)
	return rationed{Conn: c, ration: ration}, err
}

// Read needs room for the next record. Calls must not overlap.
func (r rationed) Read(b []byte) (int, error) {
	r.ration.Allow(int64(min(len(b), maxRecord) + recordOverhead))
	return r.Conn.Read(b)
}
