package cluster

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

// VersionCause says whether the other node is older or newer, if err means that its rules differ
// from this node's. Otherwise it returns nil.
func VersionCause(err error) *reason.Reason {
	rules, ok := errors.AsType[*transport.RulesError](err)
	switch {
	case !ok:
		return nil
	case rules.RemoteIsOlder():
		return &reason.Reason{Code: reason.OlderVersion, Detail: rules.Error()}
	}
	return &reason.Reason{Code: reason.NewerVersion, Detail: rules.Error()}
}
