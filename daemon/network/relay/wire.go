package relay

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"time"
)

const (
	// stepTimeout limits each step of setting up a connection, and the wait for the answer to a ping.
	stepTimeout = 10 * time.Second
	// pingInterval is below the minute after which many proxies and routers forget an idle connection.
	pingInterval = 45 * time.Second
	// maxRinging limits the unanswered calls of one kind to one node.
	maxRinging = 32
)

// kind is the first byte of a message. The comments give the body.
type kind byte

const (
	// From a node. A connection starts with one of the first three.
	kindRegister kind = iota + 1 // the secret
	kindCheck                    // the secret; answered like kindRegister, but changes nothing
	kindAnswer                   // a ticket; the caller's bytes follow
	kindPing

	// From the relay.
	kindAccepted // the key that gets the web traffic, or zero; also answers a ping, and reports a new key
	kindWrongSecret
	kindFull
	kindSyncCall // a ticket and the caller's IP address
	kindWebCall  // likewise
)

var errUnexpected = errors.New("unexpected message")

// ticket matches a call-back to its caller.
type ticket [ticketSize]byte

const (
	ticketSize = 16
	bodySize   = 32
)

type message struct {
	kind kind
	body [bodySize]byte
}

func callMessage(k kind, t ticket, caller netip.Addr) message {
	m := message{kind: k}
	address := caller.As16()
	copy(m.body[:], t[:])
	copy(m.body[ticketSize:], address[:])
	return m
}

func (m message) ticket() ticket { return ticket(m.body[:ticketSize]) }

func (m message) caller() netip.Addr { return netip.AddrFrom16([16]byte(m.body[ticketSize:])).Unmap() }

func (m message) encode() []byte { return append([]byte{byte(m.kind)}, m.body[:]...) }

func decodeMessage(r io.Reader) (message, error) {
	var b [1 + bodySize]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return message{}, err
	}
	return message{kind: kind(b[0]), body: [bodySize]byte(b[1:])}, nil
}

// send writes m within stepTimeout. Calls for one connection must not overlap.
func send(c net.Conn, m message) error {
	if err := c.SetWriteDeadline(time.Now().Add(stepTimeout)); err != nil {
		return err
	}
	if _, err := c.Write(m.encode()); err != nil {
		return err
	}
	return c.SetWriteDeadline(time.Time{})
}

func receive(c net.Conn, timeout time.Duration) (message, error) {
	if err := c.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return message{}, err
	}
	m, err := decodeMessage(c)
	if err != nil {
		return message{}, err
	}
	return m, c.SetReadDeadline(time.Time{})
}
