package transport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// MaxProof is the size limit of a proof of membership in bytes.
	MaxProof = 4 << 10
	// meetRate and meetBurst limit the calls of Meet that lead to a dial, per second.
	meetRate  = 1
	meetBurst = 4
)

// Proofs issues and checks proofs of membership, with which a node is accepted by members that were
// off when it joined. The transport carries them without looking inside. An implementation must be
// safe for concurrent use.
type Proofs interface {
	// Own returns this node's proof, which may be empty.
	Own() []byte
	// Issue returns what this node can add to the proof of a member, which may be nothing.
	Issue(member id.Node) []byte
	// Collect adds the result of a member's Issue to Own, and reports whether Own has changed.
	Collect(issued []byte) bool
	// Wanted reports whether Accept can succeed at present.
	Wanted() bool
	// Accept makes a stranger a provisional member, or returns the reason why its proof does not do.
	Accept(stranger id.Node, proof []byte) error
}

// noProofs is the Proofs of a node that accepts only the members that it knows.
type noProofs struct{}

func (noProofs) Own() []byte                  { return nil }
func (noProofs) Issue(id.Node) []byte         { return nil }
func (noProofs) Collect([]byte) bool          { return false }
func (noProofs) Wanted() bool                 { return false }
func (noProofs) Accept(id.Node, []byte) error { return ErrNotMember }

// Meet asks the unknown node at address for a proof of membership, in the background. It does
// nothing if no proofs are wanted or it is called too often.
func (t *Transport) Meet(address string) {
	if t.proofs.Wanted() && t.meetings.Allow() {
		select {
		case t.strangers <- address:
		default:
		}
	}
}

// meetStrangers serves Meet until the transport stops.
func (t *Transport) meetStrangers() {
	for {
		select {
		case address := <-t.strangers:
			t.meet(t.ctx, address, id.Node{})
		case <-t.ctx.Done():
			return
		}
	}
}

// dialOrMeet implements dialFunc. If the two ends of a direct route turn out not to know each
// other, it has them exchange proofs.
func (t *Transport) dialOrMeet(ctx context.Context, node id.Node, route candidate) error {
	err := t.dialSession(ctx, node, route)
	if route.throughMember() {
		return err
	}
	if errors.Is(err, ErrRefused) && len(t.proofs.Own()) > 0 && t.meet(ctx, route.address, node) {
		return t.dialSession(ctx, node, route)
	}
	// A member that has rejoined has a new key at its old address.
	if other, ok := errors.AsType[*WrongKeyError](err); ok && !t.members.IsMember(other.Got) && t.proofs.Wanted() {
		t.meet(ctx, route.address, other.Got)
	}
	return err
}

// meet exchanges proofs with the node at address, which must have the key want unless that is
// zero. It reports whether that node has read this one's proof.
func (t *Transport) meet(ctx context.Context, address string, want id.Node) bool {
	err := t.offerProof(ctx, address, want)
	if err != nil {
		t.log.Debug("cannot exchange proofs of membership", "address", address, "err", err)
	}
	return err == nil
}

func (t *Transport) offerProof(ctx context.Context, address string, want id.Node) error {
	raw, err := dialTCP(ctx, address)
	if err != nil {
		return err
	}
	c, err := clientHandshake(ctx, t.countTraffic(raw), t.Levels.identity(), want, ProtoMeet)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := c.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return err
	}
	if err := t.sendProof(c); err != nil {
		return err
	}
	accepted, err := t.receiveProof(c)
	if accepted {
		t.recordVerified(c.node, address)
	}
	return err
}

// serveMeeting answers offerProof.
func (t *Transport) serveMeeting(c *Conn) error {
	if err := c.SetDeadline(time.Now().Add(t.acceptor.timeout)); err != nil {
		return err
	}
	if _, err := t.receiveProof(c); err != nil {
		return err
	}
	if err := t.sendProof(c); err != nil {
		return err
	}
	return c.Close()
}

// sendProof writes this node's proof. It names other members, so a stranger gets an empty one.
func (t *Transport) sendProof(c *Conn) error {
	var proof []byte
	if t.members.IsMember(c.node) {
		proof = t.proofs.Own()
	}
	message := binary.BigEndian.AppendUint16(nil, uint16(len(proof)))
	if _, err := c.Write(append(message, proof...)); err != nil {
		return fmt.Errorf("send proof of membership: %w", err)
	}
	return nil
}

// receiveProof reads the proof of c's node, and reports whether that has made it a member.
func (t *Transport) receiveProof(c *Conn) (accepted bool, err error) {
	proof, err := readProof(c)
	if err != nil {
		return false, err
	}
	if len(proof) == 0 || t.members.IsMember(c.node) {
		return false, nil
	}
	if err := t.proofs.Accept(c.node, proof); err != nil {
		t.log.Debug("refused a proof of membership", "node", c.node, "err", err)
		return false, nil
	}
	return true, nil
}

func readProof(r io.Reader) ([]byte, error) {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, fmt.Errorf("read proof of membership: %w", err)
	}
	if size > MaxProof {
		return nil, fmt.Errorf("read proof of membership: over %d bytes", MaxProof)
	}
	proof := make([]byte, size)
	if _, err := io.ReadFull(r, proof); err != nil {
		return nil, fmt.Errorf("read proof of membership: %w", err)
	}
	return proof, nil
}
