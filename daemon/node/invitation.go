package node

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
)

// CheckInvitation returns an error unless token has the form of an invitation to a shared folder.
func CheckInvitation(token string) error {
	_, err := protocol.ParseToken(token)
	switch {
	case errors.Is(err, protocol.ErrJoinToken):
		return reason.Errorf(reason.AcceptJoinToken(), "accept share: %w", err)
	case err != nil:
		return reason.Errorf(reason.InvalidRequest(), "accept share: %w", err)
	}
	return nil
}
