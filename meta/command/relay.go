package command

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Relay is what a member needs to register with a relay that is not a member. The zero value stands for none.
type Relay struct {
	Address string // host:port
	Key     id.Node
	// Secret is known to all who are or were members. It must not be logged, or be given to guests.
	Secret [32]byte `json:"-"`
}

// IsZero reports whether r stands for no relay.
func (r Relay) IsZero() bool { return r == Relay{} }

// Displaces reports whether setting r ends the use of old. A new secret alone does not.
func (r Relay) Displaces(old Relay) bool {
	same := r.Address == old.Address && r.Key == old.Key
	return !same && !old.IsZero()
}

// RelayCmd sets the cluster's relay, or removes it.
type RelayCmd struct{ Relay Relay }

func (RelayCmd) isCommand() {}

type wireRelayCmd struct {
	Address string `codec:"a,omitempty"`
	Key     []byte `codec:"k,omitempty"`
	Secret  []byte `codec:"s,omitempty"`
}

func toWireRelayCmd(c RelayCmd) *wireRelayCmd {
	return &wireRelayCmd{c.Relay.Address, wire.PutFixed(c.Relay.Key), wire.PutFixed(c.Relay.Secret)}
}

func fromWireRelayCmd(w *wireRelayCmd) (c RelayCmd, err error) {
	c.Relay.Address = w.Address
	if c.Relay.Key, err = wire.GetFixed[id.Node](w.Key); err != nil {
		return c, err
	}
	c.Relay.Secret, err = wire.GetFixed[[32]byte](w.Secret)
	return c, err
}
