package doctor

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// checkRelay reports on the connection to the relay, if there is one.
func checkRelay(f Facts) []api.Finding {
	state := f.Node.Relay
	switch {
	case state == nil:
		return nil
	case state.Problem() != nil:
		return []api.Finding{withFix(problem("%s", render.Message(state.Cause)), "%s", render.Hint(state.Cause))}
	}
	return []api.Finding{ok("%s", render.Message(state.Cause))}
}
