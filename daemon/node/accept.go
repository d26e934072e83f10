package node

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/share/guest"
)

// AcceptOptions configures AcceptShare.
type AcceptOptions = guest.AcceptOptions

// AcceptShare creates the home directory of a share, in which Run then syncs it. See [guest.Accept].
func AcceptShare(ctx context.Context, o AcceptOptions) (guest.Settings, error) {
	return guest.Accept(ctx, o)
}
