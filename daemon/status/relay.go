package status

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// relay returns the state of the connection to the relay, or nil if there is none.
func (p Process) relay() *api.RelayStatus {
	if p.Relay == nil {
		return nil
	}
	state := p.Relay()
	if state != nil {
		state.Message = render.Message(state.Cause)
	}
	return state
}
