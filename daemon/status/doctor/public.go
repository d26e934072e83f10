package doctor

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// checkPublic reports on how links and logins are served, if that is turned on.
func checkPublic(f Facts) []api.Finding {
	state := f.Node.Public
	if state == nil {
		return nil
	}
	cause := cmp.Or(state.Problem, state.Warning)
	if cause == nil {
		return []api.Finding{ok("%s", state.Message)}
	}
	finding := withFix(problem("%s", render.Message(cause)), "%s", render.Hint(cause))
	if slices.Contains(onlyFromInside, cause.Code) {
		finding.Level = api.LevelNote
	}
	return []api.Finding{finding}
}

// onlyFromInside lists the warnings that may only concern access from the local network. The site may well work for
// visitors from the internet, so these are notes and not problems.
var onlyFromInside = []reason.Code{reason.NoHairpin.Code(), reason.ClosedInside.Code(), reason.LocalNameWrong.Code(), reason.NameNotChecked.Code()}
