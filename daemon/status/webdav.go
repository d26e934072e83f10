package status

import "github.com/lockstep-sync/lockstep/daemon/api"

// webDAV returns the state of the listener for logins and links, or nil if it is off.
func (p Process) webDAV() *api.WebDAVStatus {
	if p.WebDAV == nil {
		return nil
	}
	return p.WebDAV()
}

// public returns how links and logins are served, or nil if they are not.
func (p Process) public() *api.PublicStatus {
	if p.Public == nil {
		return nil
	}
	return p.Public()
}
