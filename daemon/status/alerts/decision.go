package alerts

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// isActivity returns the value of api.Alert.Activity. Banners, `status` and desktop notifications all follow it.
// since is what has happened after the alert, v is the current state, and self is this machine.
func (a alert) isActivity(since *reason.Reason, v *meta.View, self id.Node) bool {
	onlyInforms := summary.IsActivity(&a.Cause) && !a.WasServer
	if a.Own || onlyInforms {
		return true
	}
	// A folded alert knows only what became of its last action. Undoing that must not hide the others.
	return a.Folded == 0 && a.hasEnded(since, v, self)
}

// hasEnded reports whether the cause of the alert has gone. Removing or destroying the folder ends no alert,
// because an attacker could otherwise hide one harm behind another.
func (a alert) hasEnded(since *reason.Reason, v *meta.View, self id.Node) bool {
	switch {
	case since.Is(reason.SinceUndone):
		return true
	case since.Is(reason.SinceMachineRemoved):
		// Any other machine may be a thief's, who could invite one, copy every file, and remove it again.
		removal, found, err := v.Members().Removal(a.Author)
		return err == nil && found && removal.By == self
	case since.Is(reason.SinceNameGone) && a.Cause.Is(reason.ServerMarked): // A server may go on under another name.
		members, err := v.Members().All()
		return err == nil && !slices.ContainsFunc(members, isServer)
	}
	return false
}
