package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// PauseEnd says how long a reason.Paused lasts, with a leading space. It returns "" if only the user ends it.
func PauseEnd(r *reason.Reason) string {
	switch {
	case r.Cause.Is(reason.Metered):
		return " while " + Message(r.Cause)
	case !r.Time.IsZero():
		return expand(" until {time:date}", r)
	}
	return ""
}

// resumeCommand returns the command that ends a reason.Paused.
func resumeCommand(r *reason.Reason) string {
	if r.Cause.Is(reason.AllPaused) || r.Cause.Is(reason.Metered) {
		return "`lockstep resume`"
	}
	return expand("`lockstep folder resume {folder}`", r)
}
