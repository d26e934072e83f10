package status

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// webDAV returns the state of the listener for logins and links, or nil if it is off.
func (p Process) webDAV() *api.WebDAVStatus {
	if p.WebDAV == nil {
		return nil
	}
	state := p.WebDAV()
	if state == nil {
		return nil
	}
	if state.Problem != nil {
		state.Message = render.Text(state.Problem)
		return state
	}
	serving := &reason.Reason{Code: reason.WebDAVServing, Detail: state.URL}
	state.Message = render.Text(serving, api.AudienceLimit(state.URL))
	return state
}

// public returns the state of the web site on the sync port, or nil if it is off.
func (p Process) public() *api.PublicStatus {
	if p.Public == nil {
		return nil
	}
	return p.Public()
}
