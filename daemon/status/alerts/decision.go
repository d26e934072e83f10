package alerts

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/meta"
)

// isActivity returns the value of api.Alert.Activity. Banners, `status` and desktop notifications all follow it.
// since is what has happened after the alert, and v is the current state.
func (a alert) isActivity(since *reason.Reason, v *meta.View) bool {
	onlyInforms := summary.IsActivity(&a.Cause) && !a.WasServer
	if a.Own || onlyInforms {
		return true
	}
	// A folded alert knows only what became of its last action. Undoing that must not hide the others.
	return a.Folded == 0 && a.hasEnded(since, v)
}

// hasEnded reports whether the cause of the alert has gone. Removing or destroying the folder ends no alert,
// because an attacker could otherwise hide one harm behind another.
func (a alert) hasEnded(since *reason.Reason, v *meta.View) bool {
	switch {
	case since.Is(reason.SinceUndone):
		return true
	case since.Is(reason.SinceMachineRemoved): // An intruder must not end the alert by leaving.
		removal, found, err := v.Members().Removal(a.Author)
		return err == nil && found && removal.By != a.Author
	case since.Is(reason.SinceNameGone) && a.Cause.Is(reason.ServerMarked): // A server may go on under another name.
		members, err := v.Members().All()
		return err == nil && !slices.ContainsFunc(members, isServer)
	}
	return false
}
