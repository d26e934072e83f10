package status

import "github.com/lockstep-sync/lockstep/daemon/api"

// public returns how links and logins are served, or nil if they are not.
func (p Process) public() *api.PublicStatus {
	if p.Public == nil {
		return nil
	}
	return p.Public()
}
