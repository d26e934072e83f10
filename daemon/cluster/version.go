package cluster

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

// VersionCause says whether the other node is older or newer, if err means that the two have no
// level in common. Otherwise it returns nil.
func VersionCause(err error) *reason.Reason {
	levels, ok := errors.AsType[*transport.LevelError](err)
	switch {
	case !ok:
		return nil
	case levels.RemoteIsOlder():
		return reason.OlderVersion(levels)
	}
	return reason.NewerVersion(levels)
}
