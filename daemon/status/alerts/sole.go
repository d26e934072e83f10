package alerts

import (
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// leftToServer is called when the keeper ended stops storing the history of folder f. It returns the cause of an alert
// if the setting copies=auto then leaves the history to a single server, and nil otherwise. Handing history to a server
// is routine, but the user is told because any member can declare itself a server.
func leftToServer(v *meta.View, f id.Folder, ended id.Node) (*reason.Reason, error) {
	r, err := v.Keepers(f).Replication()
	if err != nil {
		return nil, err
	}
	if r.SoleServer.IsZero() || r.SoleServer == ended {
		return nil, nil
	}
	server, _, err := v.Members().Get(r.SoleServer)
	if err != nil {
		return nil, err
	}
	return reason.LeftToServer(safeName(server.Name)), nil
}

// stillHeld is for an alert that history was left to a server. It returns a reason that says until when a checkpoint on
// this machine still holds the folder's history, which is how long the user has to object. It returns nil if no
// checkpoint does, or if this machine is a keeper of the folder.
func (s *Service) stillHeld(a alert, v *meta.View) *reason.Reason {
	r, err := v.Keepers(a.Folder).Replication()
	if err == nil && r.Keeper(s.opts.Self).Active {
		return nil
	}
	expires := s.opts.HeldUntil(a.Folder)
	if expires.IsZero() {
		return nil
	}
	if a.Cause.Since.Is(reason.SinceUndone) {
		return reason.Sayingf("that has since been undone; this machine keeps its former copy in a checkpoint until %s",
			render.Date(expires))
	}
	return reason.SinceCheckpoint(a.Cause.Folder, expires)
}
