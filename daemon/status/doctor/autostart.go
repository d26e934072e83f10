package doctor

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// checkAutostart never finds a problem, because the user may prefer to start the daemon by hand.
func checkAutostart(f Facts) []api.Finding {
	var found api.Finding
	switch f.Autostart.State {
	case api.AutostartBoot:
		found = ok("Lockstep starts when this machine does")
	case api.AutostartLogin:
		found = ok("Lockstep starts when you log in")
	case api.AutostartNeedsLogin:
		found = note("after a reboot, this machine syncs only while you are logged in")
		found.Fix = "let it run without a login"
	case api.AutostartOff:
		found = note("Lockstep does not start automatically, so syncing ends at the next reboot")
		found.Fix = "start it automatically"
		if f.Autostart.Command == "" {
			found.Fix = render.FixNoAutostart
		}
	default:
		return nil
	}
	found.Command = f.Autostart.Command
	return []api.Finding{found}
}
