package alerts

import (
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
)

// serverChanged returns the cause of the alert for a machine that has become a server, or is one no longer.
// Any member can pose as a server, and so draw the vote and the history to itself.
func serverChanged(name string, isServer bool) *reason.Reason {
	if isServer {
		return &reason.Reason{Code: reason.ServerMarked, Detail: safeName(name)}
	}
	return &reason.Reason{Code: reason.ServerUnmarked, Detail: safeName(name)}
}

// serverChanges compares the servers in the inventory with those in v.
func (before inventory) serverChanges(v *meta.View) ([]*reason.Reason, error) {
	if before.servers == nil {
		return nil, nil
	}
	members, err := v.Members().All()
	if err != nil {
		return nil, err
	}
	var causes []*reason.Reason
	for _, member := range members {
		// A server with a new key counts as a new one, because a snapshot can claim any former identity.
		if member.Server != before.servers[member.ID] {
			causes = append(causes, serverChanged(member.Name, member.Server))
		}
	}
	return causes, nil
}
