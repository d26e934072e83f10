package guest

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// dialOwner connects to a member other than those that were tried. If it reaches none that it knows, it accepts
// a successor at one of their addresses. That key is not stored until a grant names it.
func (s Settings) dialOwner(
	ctx context.Context, identity *transport.Identity, tried []id.Node,
) (*protocol.Client, error) {
	client, err := dial(ctx, identity, without(s.contacts(), tried...))
	// A recovered history may lack the revocation.
	if err == nil || s.Grant.Recognition == nil || s.Refused == protocol.Revoked {
		return client, err
	}
	asking, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	strangers := without(protocol.StrangersIn(err), tried...)
	successor, found := protocol.FindSuccessor(asking, *s.Grant.Recognition, strangers)
	if !found {
		return nil, err
	}
	return dial(ctx, identity, []protocol.Contact{successor})
}
