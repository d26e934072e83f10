package guest

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// dialOwner connects to one of the owner's machines that is not in tried. If no known key answers, it looks for a
// successor: a machine with a new key at one of the known addresses, which proves that it was recovered from the
// owner's backup. The successor's key is not saved here, but only once a grant lists it.
func (s Settings) dialOwner(
	ctx context.Context, identity *transport.Identity, tried []id.Node,
) (*protocol.Client, error) {
	client, err := dial(ctx, identity, without(s.contacts(), tried...))
	// Do not look for a successor if the share was revoked. The backup may be older than the revocation, so the
	// recovered machine might wrongly bring the share back.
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
