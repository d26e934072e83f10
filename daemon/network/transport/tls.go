package transport

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Proto is the ALPN name of a protocol.
type Proto string

// The supported protocols. The suffix is the major version, so incompatible nodes fail during
// the handshake.
const (
	ProtoMember Proto = "lockstep-member/2"
	ProtoJoin   Proto = "lockstep-join/2"
	ProtoMeet   Proto = "lockstep-meet/1"
	ProtoGuest  Proto = "lockstep-guest/1"
	// ProtoRelay is spoken between a node and a relay that is not a member. No Transport accepts it.
	ProtoRelay Proto = "lockstep-relay/1"
)

var (
	// ErrNotMember means that the remote node is not in this node's view of the membership.
	// Dials and reads can return it.
	ErrNotMember = errors.New("not a member of the cluster")
	// ErrNoAddress is returned by a dial to a node whose address is not known.
	ErrNoAddress = errors.New("no address known")
	// ErrRefused means that the remote node has proven its identity and does not consider
	// this node a member.
	ErrRefused = errors.New("refused by the other machine")
	// ErrWrongKey is matched by a *WrongKeyError.
	ErrWrongKey = errors.New("another machine answers at this address")
	// ErrOwnAddress accompanies ErrWrongKey if this node has reached itself. Two homes often use the same
	// private addresses.
	ErrOwnAddress = errors.New("on this network, the address is this machine's own")
	// ErrNotAtRelay means that a relay has hung up in place of connecting the remote node.
	ErrNotAtRelay = errors.New("the machine does not answer through the relay")
	// ErrIncompatible means that the remote end rejected the handshake before it was authenticated.
	// A *LevelError also matches it.
	ErrIncompatible = errors.New("an incompatible version of Lockstep or another program answers at this address")
	// ErrBadPeer means that the remote certificate is not a valid node certificate, or that
	// protocol negotiation failed.
	ErrBadPeer = errors.New("not a Lockstep machine")
)

// WrongKeyError reports that a dial reached a different node than intended. It matches
// ErrWrongKey.
type WrongKeyError struct{ Want, Got id.Node }

// Error implements error.
func (e *WrongKeyError) Error() string {
	return fmt.Sprintf("expected machine %s: %v: %s", e.Want.Short(), ErrWrongKey, e.Got.Short())
}

// Is makes errors.Is(err, ErrWrongKey) true.
func (e *WrongKeyError) Is(target error) bool { return target == ErrWrongKey }

// maxCert is the maximum certificate size in bytes. Ours are about 370.
const maxCert = 2 << 10

// baseConfig returns the settings shared by clients and servers. Resumption is disabled because
// it skips the certificate exchange and could let a removed member back in. Dynamic record
// sizing is disabled because most traffic is bulk data.
func baseConfig(i *Identity) *tls.Config {
	return &tls.Config{
		Certificates:                []tls.Certificate{i.cert},
		MinVersion:                  tls.VersionTLS13,
		MaxVersion:                  tls.VersionTLS13,
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
		VerifyPeerCertificate: func(raw [][]byte, _ [][]*x509.Certificate) error {
			if len(raw) != 1 || len(raw[0]) > maxCert {
				return fmt.Errorf("%w: %d certificates", ErrBadPeer, len(raw))
			}
			return nil
		},
	}
}

// serverConfig requires a client certificate and calls admit during the handshake. A rejected
// client gets an alert before any of its application data is parsed.
func serverConfig(i *Identity, admit func(id.Node, Proto) error) *tls.Config {
	c := baseConfig(i)
	c.NextProtos = []string{string(ProtoMember), string(ProtoJoin), string(ProtoMeet), string(ProtoGuest)}
	c.ClientAuth = tls.RequireAnyClientCert
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		node, proto, err := peerOf(cs)
		if err != nil {
			return err
		}
		return admit(node, proto)
	}
	return c
}

// clientConfig returns a configuration that accepts only the key want. For ProtoMeet, a zero want
// stands for any key.
func clientConfig(i *Identity, want id.Node, proto Proto) *tls.Config {
	c := baseConfig(i)
	c.NextProtos = []string{string(proto)}
	// There is no chain to verify. VerifyConnection compares the public key, and the handshake
	// proves that the server has the private key.
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		node, got, err := peerOf(cs)
		if err != nil {
			return err
		}
		anyKey := proto == ProtoMeet && want.IsZero()
		if node != want && !anyKey {
			return &WrongKeyError{Want: want, Got: node}
		}
		if got != proto {
			return fmt.Errorf("%w: negotiated protocol %q, want %q", ErrBadPeer, got, proto)
		}
		return nil
	}
	return c
}

// peerOf validates a handshake and returns the remote node and the negotiated protocol.
func peerOf(cs tls.ConnectionState) (id.Node, Proto, error) {
	if cs.Version != tls.VersionTLS13 || cs.DidResume || len(cs.PeerCertificates) != 1 {
		return id.Node{}, "", fmt.Errorf("%w: not a full TLS 1.3 handshake with one certificate", ErrBadPeer)
	}
	key, ok := cs.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	if !ok || len(key) != ed25519.PublicKeySize {
		return id.Node{}, "", fmt.Errorf("%w: its key is not Ed25519", ErrBadPeer)
	}
	if id.Node(key).IsZero() {
		return id.Node{}, "", fmt.Errorf("%w: zero key", ErrBadPeer)
	}
	p := Proto(cs.NegotiatedProtocol)
	if !slices.Contains([]Proto{ProtoMember, ProtoJoin, ProtoMeet, ProtoGuest, ProtoRelay}, p) {
		return id.Node{}, "", fmt.Errorf("%w: no protocol was negotiated", ErrBadPeer)
	}
	return id.Node(key), p, nil
}

// wrapAlert adds ErrRefused to err if it is a TLS alert. A TLS 1.3 client finishes its
// handshake before the server has verified its certificate, so the alert does not arrive until
// the first read. Earlier alerts are not authenticated and must not be passed to wrapAlert.
func wrapAlert(err error) error {
	if isAlert(err) {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return err
}

func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}
