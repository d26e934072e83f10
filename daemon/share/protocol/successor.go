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

// A successor is a machine of the owner whose key the guest has never been told, typically because the machine was
// recovered from a backup. It proves that it has the owner's state by knowing Grant.Recognition.

// Proof shows that its sender knows a Grant.Recognition. It is an HMAC of the keys of both ends of a connection, so it
// cannot be replayed on a connection between other keys.
type Proof [sha256.Size]byte

// Challenges and answers are computed with different prefixes. Otherwise an impostor could answer a challenge by
// sending it back.
const (
	challengeDomain = "lockstep 2026 successor challenge v1\x00"
	answerDomain    = "lockstep 2026 successor answer v1\x00"
)

func (s Secret) proof(domain string, caller, member id.Node) Proof {
	mac := hmac.New(sha256.New, s[:])
	mac.Write(slices.Concat([]byte(domain), caller[:], member[:]))
	return Proof(mac.Sum(nil))
}

// Answer checks that the caller has derived challenge from s, and returns the proof that the member knows s too. It
// returns false if the challenge was not derived from s.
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
	// strangers lists the machines that answered at a dialed address with a key other than the expected one. One of
	// them may be a successor.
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

// FindSuccessor challenges the strangers, and returns the first that proves to know recognition. Their errors and
// refusals are ignored, because they are not trusted. All are asked concurrently, so that a stranger that never
// answers cannot keep the real successor from being found.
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

// Challenge returns nil only if the machine at the contact's first address proves that it knows recognition. It
// connects with a throwaway key. That way an impostor does not learn which guest is asking, and cannot replay the
// answer to an earlier challenge.
func Challenge(ctx context.Context, recognition Secret, machine Contact) error {
	anonymous, err := transport.NewIdentity()
	if err != nil {
		return err
	}
	conn, err := transport.DialKey(ctx, anonymous, machine.Addresses[0], machine.Key, transport.ProtoGuest)
	if err != nil {
		// Drop err, because its text may quote the certificate of an untrusted machine.
		return ErrUnreachable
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
