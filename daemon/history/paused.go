package history

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// PauseOf returns the pause that may keep content of folder f from this node: a reason.Paused for its own, or a
// reason.SourcesPaused for those of online members. It returns nil if there is none.
func PauseOf(members *cluster.Members, network *peers.Presence, f id.Folder) *reason.Reason {
	if network.PausedOn(members.Self(), f) {
		return reason.Paused("", time.Time{})
	}
	var paused []string
	for _, m := range members.Nodes() {
		if network.Online(m) && network.PausedOn(m, f) {
			paused = append(paused, members.Name(m))
		}
	}
	if len(paused) == 0 {
		return nil
	}
	return reason.SourcesPaused("", paused)
}
