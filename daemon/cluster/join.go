package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/join"
)

// joinError gives what time may mend its class, and says what to do.
func JoinError(home string, err error) error {
	switch {
	case errors.Is(err, join.ErrUnavailable):
		return control.Errorf(control.CodeNoQuorum, "join: %w", err).
			WithHint("nothing was changed and the token is still good: run the same command again when more of the cluster's nodes are online")
	case errors.Is(err, join.ErrUndecided):
		return control.Errorf(control.CodeNoQuorum, "join: %w", err).
			WithHint("this node becomes a member as soon as the cluster commits again, unless the token expires first; to finish, run the same command again with this home (%s)", home)
	case errors.Is(err, join.ErrUnreachable):
		return control.Errorf(control.CodeFailed, "join: %w", err).
			WithHint("is the daemon there running, and does its firewall let the port in? where this machine has to dial another address, set \"advertise\" in config.toml there, restart it, and make a new token")
	case errors.Is(err, join.ErrExpiredToken), errors.Is(err, join.ErrUsedToken), errors.Is(err, join.ErrUnknownToken):
		return control.Errorf(control.CodeFailed, "join: %w", err).
			WithHint("a token is good for one machine and a short time: run `lockstep invite` on the other machine for a new one")
	case errors.Is(err, join.ErrInviterRemoved):
		return control.Errorf(control.CodeFailed, "join: %w", err).
			WithHint("run `lockstep invite` on a machine that is still in the cluster (`lockstep node ls`)")
	case errors.Is(err, join.ErrBusy):
		return control.Errorf(control.CodeTimeout, "join: %w", err)
	case errors.Is(err, context.DeadlineExceeded):
		return control.Errorf(control.CodeTimeout, "join: %w", err).
			WithHint("if it was admitted all the same, running the same command again with this home (%s) finishes it", home)
	}
	return fmt.Errorf("join: %w", err)
}
