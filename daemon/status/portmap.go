package status

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
)

// portMapping returns the state of the port mapping, or nil if it is off.
func (p Process) portMapping() *api.PortMapping {
	mapping := p.Mapper.Status()
	if mapping != nil {
		mapping.Message = render.Message(mapping.Cause)
	}
	return mapping
}

// outsideAdvice returns why a machine on another network may be unable to connect to any member, or nil.
func (d *Diagnostics) outsideAdvice() *reason.Reason {
	addresses := d.Cluster.Addresses.Lookup(d.Cluster.Members.Self())
	for _, member := range d.Cluster.Members.Nodes() {
		addresses = append(addresses, d.Cluster.Addresses.Lookup(member)...)
	}
	return portmap.Advice(d.Process.Mapper.Status(), d.Process.Listen, addresses)
}

// AdviseInvite wraps create, a handler for api.OpInvite. The wrapper first refreshes the router's port mapping, so that
// the invite has current addresses. It adds a notice if the invite may not work from another network.
func (d *Diagnostics) AdviseInvite(
	create func(context.Context, api.InviteRequest) (api.Invite, error),
) func(context.Context, api.InviteRequest) (api.Invite, error) {
	return func(ctx context.Context, r api.InviteRequest) (api.Invite, error) {
		d.Process.Mapper.Refresh(ctx)
		invite, err := create(ctx, r)
		if err != nil {
			return api.Invite{}, err
		}
		invite.Cause = d.outsideAdvice()
		invite.Notice = render.Text(invite.Cause)
		return invite, nil
	}
}
