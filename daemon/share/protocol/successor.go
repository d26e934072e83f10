package protocol

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"net"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// A successor is a machine of the owner with a key that the guest has never been told, as after a recovery
// from a bucket. It proves that it has the owner's state by knowing Grant.Recognition.

// Proof shows that its sender knows a Grant.Recognition. It is bound to the keys of both ends of a
// connection, so it is worthless on any other.
type Proof [sha256.Size]byte

// Domain separators, which keep a challenge from serving as its own answer.
const (
	challengeDomain = "lockstep 2026 successor challenge v1\x00"
	answerDomain    = "lockstep 2026 successor answer v1\x00"
)

func (s Secret) proof(domain string, caller, member id.Node) Proof {
	mac := hmac.New(sha256.New, s[:])
	mac.Write(slices.Concat([]byte(domain), caller[:], member[:]))
	return Proof(mac.Sum(nil))
}

// Answer returns the member's proof, if the caller has made the challenge from s.
func (s Secret) Answer(challenge Proof, caller, member id.Node) (Proof, bool) {
	want := s.proof(challengeDomain, caller, member)
	if !hmac.Equal(challenge[:], want[:]) {
		return Proof{}, false
	}
	return s.proof(answerDomain, caller, member), true
}

// proveRequest is the payload of kindProve.
type proveRequest struct {
	Challenge Proof `codec:"challenge"`
}

// dialError is the failure of Dial.
type dialError struct {
	error
	// strangers has the keys that answered in place of the expected ones.
	strangers []Contact
}

func (e *dialError) Unwrap() error { return e.error }

// StrangersIn returns the unexpected keys that a failed Dial has met, each with one address.
func StrangersIn(err error) []Contact {
	if failure, ok := errors.AsType[*dialError](err); ok {
		return failure.strangers
	}
	return nil
}

// FindSuccessor returns the first of the strangers that proves to know recognition. Whatever else they say
// is ignored. They are asked at once, so that a silent one hides no other.
func FindSuccessor(ctx context.Context, recognition Secret, strangers []Contact) (Contact, bool) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	proven := make(chan *Contact, len(strangers))
	for _, stranger := range strangers {
		go func() {
			if Challenge(ctx, recognition, stranger) != nil {
				proven <- nil
				return
			}
			proven <- &stranger
		}()
	}
	for range strangers {
		if successor := <-proven; successor != nil {
			return *successor, true
		}
	}
	return Contact{}, false
}

var errWrongProof = errors.New("the machine has not proven that it is the owner's")

// Challenge fails unless the machine at the first address of a contact proves to know recognition. It calls
// with a new key, so that the machine cannot tell who is asking, and no earlier answer fits.
func Challenge(ctx context.Context, recognition Secret, machine Contact) error {
	anonymous, err := transport.NewIdentity()
	if err != nil {
		return err
	}
	conn, err := transport.DialKey(ctx, anonymous, machine.Addresses[0], machine.Key, transport.ProtoGuest)
	if err != nil {
		return ErrUnreachable // the cause may quote the other end's certificate
	}
	l := newLink(ctx, conn, strangerBytes)
	defer l.close(net.ErrClosed)
	request := proveRequest{Challenge: recognition.proof(challengeDomain, anonymous.ID(), machine.Key)}
	if err := l.send(kindProve, encode(request)); err != nil {
		return err
	}
	r, err := (&exchange{link: l}).receive(refuseFrames)
	if err != nil {
		return err
	}
	want := recognition.proof(answerDomain, anonymous.ID(), machine.Key)
	if r.Proof == nil || !hmac.Equal(r.Proof[:], want[:]) {
		return errWrongProof
	}
	return nil
}

func (c *caller) prove(ctx context.Context, request proveRequest) (result, error) {
	prove := c.server.opts.Prove
	if prove == nil {
		return result{}, &Refusal{Code: Unsupported}
	}
	proof, err := prove(ctx, c.key, request.Challenge)
	return result{Proof: &proof}, err
}
