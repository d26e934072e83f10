package alerts

import (
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// leftToServer judges the end of a keeper's role in folder f. It returns nil unless copies=auto then leaves the
// history to one server. That is routine, but any member can pose as a server.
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

// stillHeld returns the value of reason.Reason.Since that says how long a checkpoint keeps the history of the
// alert's folder on this machine. It is nil if none does, or if the machine is a keeper.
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
		return reason.SinceTakenOver(expires)
	}
	return reason.SinceCheckpoint(a.Cause.Folder, expires)
}
