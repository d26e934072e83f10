package protocol

import (
	"context"
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// prover is ServeOptions.Prove with the key of the machine that runs it.
type prover func(self, caller id.Node, challenge Proof) (Proof, error)

// answerWith serves prove at a new key.
func answerWith(t *testing.T, prove prover) Contact {
	self := make(chan id.Node, 1)
	machine := serveScript(t, script{}, ServeOptions{
		Admit: func(id.Node) (context.Context, error) { return nil, &Refusal{Code: UnknownGuest} },
		Prove: func(_ context.Context, caller id.Node, challenge Proof) (Proof, error) {
			key := <-self
			self <- key
			return prove(key, caller, challenge)
		},
	})[0]
	self <- machine.Key
	return machine
}

func TestOnlyTheOwnerPassesForASuccessor(t *testing.T) {
	t.Parallel()
	recognition := Secret{1}
	honest := func(self, caller id.Node, challenge Proof) (Proof, error) {
		proof, ok := recognition.Answer(challenge, caller, self)
		if !ok {
			return Proof{}, &Refusal{Code: UnknownGuest}
		}
		return proof, nil
	}
	owner := answerWith(t, honest)
	guest := newKey(t)
	find := func(machines ...Contact) (Contact, bool) {
		lost := Contact{Key: id.Node{1}}
		for _, machine := range machines {
			lost.Addresses = append(lost.Addresses, machine.Addresses...)
		}
		_, err := Dial(t.Context(), guest, []Contact{lost})
		if !errors.Is(err, ErrUnreachable) || len(StrangersIn(err)) != len(machines) {
			t.Fatalf("dialing the lost key: %v, with the strangers %v", err, StrangersIn(err))
		}
		return FindSuccessor(t.Context(), recognition, StrangersIn(err))
	}

	var impostors []Contact
	for name, prove := range map[string]prover{
		"echoes":  func(_, _ id.Node, challenge Proof) (Proof, error) { return challenge, nil },
		"refuses": func(_, _ id.Node, _ Proof) (Proof, error) { return Proof{}, &Refusal{Code: Revoked} },
		"is another guest": func(self, caller id.Node, _ Proof) (Proof, error) {
			return Secret{2}.proof(answerDomain, caller, self), nil
		},
		"relays": func(_, caller id.Node, challenge Proof) (Proof, error) {
			return honest(owner.Key, caller, challenge)
		},
		"has the owner's answer": func(_, caller id.Node, _ Proof) (Proof, error) {
			return recognition.proof(answerDomain, caller, owner.Key), nil
		},
		"replays": func(self, _ id.Node, _ Proof) (Proof, error) {
			return recognition.proof(answerDomain, id.Node{2}, self), nil
		},
	} {
		impostor := answerWith(t, func(self, caller id.Node, challenge Proof) (Proof, error) {
			if caller == guest.ID() {
				t.Errorf("a machine that %s has learned the guest's key", name)
			}
			return prove(self, caller, challenge)
		})
		if _, found := find(impostor); found {
			t.Errorf("a machine that %s passes for the owner's", name)
		}
		impostors = append(impostors, impostor)
	}
	if got, _ := find(append(impostors, owner)...); got.Key != owner.Key {
		t.Errorf("found %v, want %v", got, owner)
	}
}
